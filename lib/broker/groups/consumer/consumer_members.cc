#include "broker/groups/consumer/consumer_members.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/groups/hosted_members.h"
#include "wire/errors.h"

namespace quorate::groups {

absl::Status ConsumerMembers::Replay(RecordType type, const std::string& member_id,
                                     std::optional<absl::string_view> value) {
  if (!value.has_value() && type == RecordType::kConsumerMember) {
    members_.erase(member_id);
    return absl::OkStatus();
  }
  ConsumerMember& member = *Add(member_id, std::nullopt);
  if (type == RecordType::kConsumerMember) {
    member.is_logged = true;
    return TakeDecoded(DecodeMember(*value), &member.info);
  }
  if (type == RecordType::kConsumerTargetOfMember) {
    return TakeDecoded(value.has_value() ? DecodeTarget(*value) : Partitions(), &member.target);
  }
  return TakeDecoded(value.has_value() ? DecodeMemberAssignment(*value) : MemberAssignmentValue(), &member.has);
}

void ConsumerMembers::Start(Event* event) {
  std::erase_if(members_, [](const auto& entry) { return !entry.second.is_logged; });
  for (auto& [member_id, member] : members_) {
    instances_.Set(member.info.instance_id, member_id);
    topics_.Count(member.info);
    Hold(member.has, 1);
    Recount(&member);
    KeepAlive(*event, &member);
    if (member.has.state != MemberState::kUnrevoked) continue;
    StartRebalanceTimeout(*event, &member);
  }
  topics_.Start(event->now.time);
}

const ConsumerMember* ConsumerMembers::Find(const std::string& id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : &found->second;
}

// ---- Joining and leaving ----

ConsumerMember* ConsumerMembers::Join(Event* event, const Newcomer& newcomer, Refusal* refusal) {
  if (newcomer.instance_id.has_value()) {
    const std::string* const owner = instances_.MemberOf(newcomer.instance_id);
    if (owner == nullptr) return Admit(*event, newcomer, refusal);
    ConsumerMember* const old = &members_.at(*owner);
    const bool is_away = old->has.epoch == kEpochOfAbsence;
    if (old->id == newcomer.id && !is_away) return old;  // the member is retrying after a lost response
    // A new member normally takes over an instance id only after the old member has announced that it is leaving.
    // The classic protocol has no such announcement, so the rule doesn't apply if either member uses that protocol.
    if (is_away || old->info.classic.has_value() || newcomer.is_classic) return TakeOver(event, old, newcomer.id);
    *refusal = {wire::kUnreleasedInstanceId,
                absl::StrCat("Static member ", newcomer.id, " with instance id ", *newcomer.instance_id,
                             " cannot join the group because the instance id is owned by ", old->id, " member.")};
    return nullptr;
  }
  const auto found = members_.find(newcomer.id);
  return found != members_.end() ? &found->second : Admit(*event, newcomer, refusal);
}

ConsumerMember* ConsumerMembers::Admit(const Event& event, const Newcomer& newcomer, Refusal* refusal) {
  if (members_.size() >= static_cast<size_t>(std::max(event.options.consumer_members_max, 0))) {
    event.out.limit_reached = "group.consumer.max.size";
    *refusal = {wire::kGroupMaxSizeReached, absl::StrCat("The consumer group has reached its maximum capacity of ",
                                                         event.options.consumer_members_max, " members.")};
    return nullptr;
  }
  return Add(newcomer.id, newcomer.instance_id);
}

ConsumerMember* ConsumerMembers::Add(const std::string& id, const std::optional<std::string>& instance_id) {
  ConsumerMember& member = members_[id];
  member.id = id;
  instances_.Set(instance_id, id);
  return &member;
}

// Replaces the static member `old`, whose client has stopped. The new member inherits the old member's assignment.
ConsumerMember* ConsumerMembers::TakeOver(Event* event, ConsumerMember* old, const std::string& member_id) {
  // The group may already have a member with the id `member_id`, left over from an earlier join of the same client.
  if (member_id != old->id && members_.contains(member_id)) Remove(event, member_id);
  ConsumerMember taken = std::move(*old);
  members_.erase(taken.id);
  AppendTombstones(event, taken.id);
  taken.id = member_id;
  taken.is_logged = false;
  instances_.Set(taken.info.instance_id, member_id);
  ConsumerMember& member = members_[member_id] = std::move(taken);
  const Partitions target = std::exchange(member.target, {});
  SetTarget(event, &member, target);
  MemberAssignmentValue has = member.has;
  has.epoch = has.previous_epoch = kEpochOfJoin;
  has.state = MemberState::kStable;
  has.revoking.clear();
  Hold(member.has, -1);
  Hold(has, 1);
  member.done_by = Instant::Infinite();
  member.has = std::move(has);  // not logged yet; SetAssignment logs it when the member gets its next epoch
  return &member;
}

void ConsumerMembers::AppendTombstones(Event* event, const std::string& member_id) const {
  for (const RecordType type :
       {RecordType::kConsumerAssignmentOfMember, RecordType::kConsumerTargetOfMember, RecordType::kConsumerMember}) {
    event->Append(EncodeConsumerKey(type, group_id_, member_id), std::nullopt);
  }
}

void ConsumerMembers::Remove(Event* event, const std::string& member_id) {
  const auto found = members_.find(member_id);
  if (!QUORATE_INVARIANT(found != members_.end(), "member=", member_id, " of=", members_.size())) return;
  const ConsumerMember member = std::move(found->second);
  members_.erase(found);
  bytes_ -= member.counted_bytes;
  Hold(member.has, -1);
  instances_.Erase(member.info.instance_id);
  AppendTombstones(event, member.id);
  topics_.Unsubscribe(event, member.info);
}

bool ConsumerMembers::DropLate(Event* event) {
  std::vector<std::string> late;
  for (const auto& [member_id, member] : members_) {
    const bool is_late = event->now.time >= std::min(member.alive_until, member.done_by);
    if (is_late) late.push_back(member_id);
  }
  bool dropped = false;
  for (const std::string& member_id : late) {
    if (event->IsNearlyFull()) break;  // a later event removes the rest
    Remove(event, member_id);
    dropped = true;
  }
  for (const auto& [member_id, member] : members_) alarm_->WakeAt(std::min(member.alive_until, member.done_by));
  return dropped;
}

std::vector<std::string> ConsumerMembers::Orphans(const MetadataImage& image) const {
  std::vector<std::string> orphans;
  for (const auto& [member_id, member] : members_) {
    if (IsGone(image, HostOfMember(member.info.client_id, member.info.client_host))) orphans.push_back(member_id);
  }
  return orphans;
}

bool ConsumerMembers::DropOrphans(Event* event) {
  const size_t before = members_.size();
  for (const std::string& member_id : Orphans(*event->image)) {
    if (event->IsNearlyFull()) {
      alarm_->WakeAt(event->now.time);  // a later event removes the rest
      break;
    }
    Remove(event, member_id);
  }
  return members_.size() < before;
}

void ConsumerMembers::KeepAlive(const Event& event, ConsumerMember* member) {
  const std::optional<MemberValue::Classic>& classic = member->info.classic;
  member->alive_until = event.now.time + (classic.has_value() ? absl::Milliseconds(classic->session_timeout_ms)
                                                              : event.SettingsOf(group_id()).consumer.session_timeout);
  alarm_->WakeAt(member->alive_until);
}

void ConsumerMembers::StartRebalanceTimeout(const Event& event, ConsumerMember* member) {
  member->done_by = event.now.time + absl::Milliseconds(std::max(member->info.rebalance_timeout_ms, 0));
  alarm_->WakeAt(member->done_by);
}

// ---- Subscriptions and partitions ----

bool ConsumerMembers::Update(Event* event, ConsumerMember* member, MemberValue info) {
  if (member->is_logged && info == member->info) return false;
  const bool wants_others = info.topics != member->info.topics || info.regex != member->info.regex;
  const bool anew = wants_others || info.assignor != member->info.assignor;
  event->Append(EncodeConsumerKey(RecordType::kConsumerMember, group_id_, member->id), EncodeMember(info));
  member->is_logged = true;
  const MemberValue before = std::exchange(member->info, std::move(info));
  Recount(member);
  if (before.instance_id != member->info.instance_id) instances_.Erase(before.instance_id);
  if (wants_others) {
    topics_.Subscribe(event, member->info);
    topics_.Unsubscribe(event, before);
    TrimTarget(event, member);
  }
  return anew;
}

void ConsumerMembers::TrimTarget(Event* event, ConsumerMember* member) {
  Partitions kept;
  TopicId looked_up;
  bool wanted = false;
  for (const PartitionId& partition : member->target) {
    if (partition.topic != looked_up) {
      looked_up = partition.topic;
      const std::optional<TopicInfo> topic = event->image->FindTopic(partition.topic);
      wanted = topic.has_value() && topics_.Wants(member->info, topic->name);
    }
    if (wanted) kept.push_back(partition);
  }
  SetTarget(event, member, std::move(kept));
}

void ConsumerMembers::SetTarget(Event* event, ConsumerMember* member, Partitions target) {
  if (target == member->target) return;
  member->target = std::move(target);
  Recount(member);
  event->Append(EncodeConsumerKey(RecordType::kConsumerTargetOfMember, group_id_, member->id),
                EncodeTarget(member->target));
}

void ConsumerMembers::SetAssignment(Event* event, ConsumerMember* member, MemberAssignmentValue next) {
  if (next == member->has) return;
  std::string key = EncodeConsumerKey(RecordType::kConsumerAssignmentOfMember, group_id_, member->id);
  std::string value = EncodeMemberAssignment(next);
  // If the record doesn't fit into the batch, keep the old assignment. The member's next heartbeat tries again.
  if (event->appended_bytes + RecordBytes(key.size(), value.size()) > event->RecordBytesMax()) return;
  event->Append(std::move(key), std::move(value));
  Hold(member->has, -1);
  Hold(next, 1);
  const bool revokes_more = next.state == MemberState::kUnrevoked && next.revoking != member->has.revoking;
  if (next.state != MemberState::kUnrevoked) {
    member->done_by = Instant::Infinite();
  } else if (revokes_more) {
    StartRebalanceTimeout(*event, member);
  }
  member->has = std::move(next);
  Recount(member);
}

// The ids and the subscription count twice, because they are also keys of maps.
void ConsumerMembers::Recount(ConsumerMember* member) {
  const MemberValue& info = member->info;
  const size_t partitions = member->target.size() + member->has.assigned.size() + member->has.revoking.size();
  size_t bytes = kMemberOverheadBytes + partitions * kPartitionOverheadBytes + info.client_id.size() +
                 info.client_host.size() + info.rack_id.value_or("").size() +
                 2 * (member->id.size() + info.instance_id.value_or("").size() + info.regex.size());
  for (const std::string& topic : info.topics) bytes += kNameOverheadBytes + 2 * topic.size();
  if (info.classic.has_value()) {
    for (const auto& [name, metadata] : info.classic->protocols)
      bytes += kNameOverheadBytes + name.size() + metadata.size();
  }
  bytes_ = bytes_ + bytes - std::exchange(member->counted_bytes, bytes);
}

void ConsumerMembers::Hold(const MemberAssignmentValue& assignment, int32_t by) {
  for (const std::vector<OwnedPartition>* partitions : {&assignment.assigned, &assignment.revoking}) {
    for (const OwnedPartition& partition : *partitions) {
      const auto held = held_.try_emplace(std::pair(partition.id.topic, partition.id.partition), 0).first;
      held->second += by;
      // `held_` counts the owners of each partition. If a count were too low, a member could get a partition that
      // another member still reads.
      QUORATE_INVARIANT(held->second >= 0, "topic=", partition.id.topic.ToString(),
                        " partition=", partition.id.partition);
      if (held->second <= 0) held_.erase(held);
    }
  }
}

}  // namespace quorate::groups
