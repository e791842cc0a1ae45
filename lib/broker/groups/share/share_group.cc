#include "broker/groups/share/share_group.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "broker/groups/consumer/consumer_topics.h"
#include "broker/groups/share/share_assignor.h"

namespace quorate::groups {
namespace {

using wire::ShareGroupHeartbeatRequest;
using wire::ShareGroupHeartbeatResponse;

constexpr int32_t kShareJoinEpoch = 0;
constexpr int32_t kShareLeaveEpoch = -1;
constexpr absl::Duration kShareHeartbeatMin = absl::Milliseconds(50);

// Returns why the heartbeat is malformed, or an empty text.
absl::string_view ObjectionTo(const ShareGroupHeartbeatRequest& request, const Options& options) {
  if (request.member_id.empty() || request.member_id.size() > kShareMemberIdBytesMax)
    return "MemberId must have 1 to 36 characters.";
  if (request.group_id.empty()) return "GroupId can't be empty.";
  if (request.rack_id.has_value() && request.rack_id->empty()) return "RackId can't be empty.";
  if (request.member_epoch < kShareLeaveEpoch) return "MemberEpoch is invalid.";
  size_t bytes = request.rack_id.value_or("").size();
  const auto& topics = request.subscribed_topic_names;
  if (request.member_epoch == kShareJoinEpoch && (!topics.has_value() || topics->empty()))
    return "SubscribedTopicNames must be set in first request.";
  for (size_t i = 0; topics.has_value() && i < topics->size(); ++i) bytes += (*topics)[i].size() + 2;
  return bytes > options.batch_bytes_max / 8 ? "SubscribedTopicNames is too large to be stored." : "";
}

ShareGroupHeartbeatResponse RefusedShareHeartbeat(wire::ErrorCode error, std::string message) {
  ShareGroupHeartbeatResponse response;
  response.error_code = error;
  response.error_message = std::move(message);
  return response;
}

std::optional<Response> RefuseOnShareGroup(const Caller& caller, const Request& request) {
  const auto is_not = [&](absl::string_view kind) {
    return Refuse(request, caller.version, wire::kGroupIdNotFound,
                  absl::StrCat("Group ", GroupOf(request), " is not a ", kind, " group."));
  };
  using Verdict = std::optional<Response>;
  return std::visit(
      Overloaded{[&](const wire::ConsumerGroupHeartbeatRequest&) -> Verdict { return is_not("consumer"); },
                 [&](const wire::ConsumerGroupDescribeRequest&) -> Verdict { return is_not("consumer"); },
                 [&](const wire::DescribeGroupsRequest&) -> Verdict {
                   return DescribeDeadGroup(GroupOf(request), caller.version, "is not a classic group");
                 },
                 [&](const wire::OffsetDeleteRequest&) -> Verdict { return is_not("consumer"); },
                 [&](const wire::TxnOffsetCommitRequest&) -> Verdict { return is_not("consumer"); },
                 [&](const wire::JoinGroupRequest&) -> Verdict {
                   return Refuse(request, caller.version, wire::kInconsistentGroupProtocol);
                 },
                 [](const auto&) -> Verdict { return std::nullopt; }},
      request);
}

}  // namespace

bool IsShareRequest(const Request& request) {
  return std::holds_alternative<ShareGroupHeartbeatRequest>(request) ||
         std::holds_alternative<wire::ShareGroupDescribeRequest>(request) ||
         std::holds_alternative<wire::AlterShareGroupOffsetsRequest>(request) ||
         std::holds_alternative<wire::DeleteShareGroupOffsetsRequest>(request);
}

std::optional<Response> RefuseShareMismatch(const Options& options, const Caller& caller, const Request& request,
                                            const Group* group) {
  const bool is_share_group = group != nullptr && group->kind() == GroupKind::kShare;
  if (!IsShareRequest(request)) return is_share_group ? RefuseOnShareGroup(caller, request) : std::nullopt;
  const auto refuse = [&](wire::ErrorCode error, absl::string_view message) {
    return Refuse(request, caller.version, error, message);
  };
  const std::string& id = GroupOf(request);
  const auto* const heartbeat = std::get_if<ShareGroupHeartbeatRequest>(&request);
  if (const absl::string_view why = heartbeat == nullptr ? "" : ObjectionTo(*heartbeat, options); !why.empty())
    return refuse(wire::kInvalidRequest, why);
  if (id.empty()) return refuse(wire::kInvalidGroupId, "The group id is invalid.");
  if (is_share_group) return std::nullopt;
  if (group != nullptr) return refuse(wire::kGroupIdNotFound, absl::StrCat("Group ", id, " is not a share group."));
  const bool creates = heartbeat != nullptr ? heartbeat->member_epoch == kShareJoinEpoch
                                            : std::holds_alternative<wire::AlterShareGroupOffsetsRequest>(request);
  if (creates) return std::nullopt;
  return refuse(wire::kGroupIdNotFound, absl::StrCat("Group ", id, " not found."));
}

// ---- Loading ----

absl::Status ShareGroup::Replay(absl::string_view key, std::optional<absl::string_view> value) {
  const absl::StatusOr<RecordHead> head = ReadRecordHead(key);
  if (!head.ok()) return head.status();
  if (head->type == RecordType::kShareGroup) {
    state_ = {};
    return value.has_value() ? DecodeShareValue(*value, &state_) : absl::OkStatus();
  }
  const absl::StatusOr<std::string> member_id = DecodeShareMemberId(key);
  if (!member_id.ok()) return member_id.status();
  if (!value.has_value()) {
    members_.erase(*member_id);  // a member's two tombstones are in one batch
    return absl::OkStatus();
  }
  Member& member = members_[*member_id];
  return head->type == RecordType::kShareMember ? DecodeShareValue(*value, &member.info)
                                                : DecodeShareValue(*value, &member.has);
}

void ShareGroup::Start(Event* event) {
  const Instant alive_until = event->now.time + event->SettingsOf(id()).share.session_timeout;
  for (auto& [member_id, member] : members_) {
    member.target = member.has.assigned;
    member.alive_until = alive_until;
    CountBytes(&member);
    alarm()->WakeAt(alive_until);
  }
  // Members that haven't received the current epoch's assignment need one.
  const auto is_current = [this](const auto& member) { return member.second.has.epoch == state_.epoch; };
  target_epoch_ = std::ranges::all_of(members_, is_current) ? state_.epoch : 0;
}

// ---- Members ----

void ShareGroup::Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) {
  const auto respond = [&](Response response) { event->Respond(token, std::move(response), true); };
  if (const auto* heartbeat = std::get_if<ShareGroupHeartbeatRequest>(&request))
    return respond(Heartbeat(event, caller, *heartbeat));
  if (std::holds_alternative<wire::ShareGroupDescribeRequest>(request))
    return respond(wire::ShareGroupDescribeResponse{.throttle_time_ms = 0, .groups = {Describe(*event->image)}});
  if (!IsShareRequest(request)) return respond(Refuse(request, caller.version, wire::kUnknownMemberId));
  if (has_members()) return respond(Refuse(request, caller.version, wire::kNonEmptyGroup, "The group is not empty."));
  if (!logged()) Refresh(event, true);
  respond(Refuse(request, caller.version, wire::kNone));
}

ShareGroupHeartbeatResponse ShareGroup::Heartbeat(Event* event, const Caller& caller,
                                                  const ShareGroupHeartbeatRequest& request) {
  const bool joins = request.member_epoch == kShareJoinEpoch;
  auto member = members_.find(request.member_id);
  const bool is_new = member == members_.end();
  if (is_new && !joins) {
    return RefusedShareHeartbeat(wire::kUnknownMemberId,
                                 absl::StrCat("Member ", request.member_id, " is not a member of group ", id(), "."));
  }
  if (is_new && std::ssize(members_) >= event->options.share_members_max) {
    event->out.limit_reached = "group.share.max.size";
    return RefusedShareHeartbeat(wire::kGroupMaxSizeReached,
                                 absl::StrCat("The share group has reached its maximum capacity of ",
                                              event->options.share_members_max, " members."));
  }
  if (is_new) member = members_.try_emplace(request.member_id).first;
  ShareGroupHeartbeatResponse response;
  response.member_id = request.member_id;
  response.member_epoch = request.member_epoch;
  if (request.member_epoch == kShareLeaveEpoch) {
    Remove(event, member);
    Refresh(event, true);
    return response;
  }
  const ShareAssignmentValue& has = member->second.has;
  // A member that has missed a response still sends an earlier epoch, and gets its assignment again.
  if (request.member_epoch > has.epoch) {
    return RefusedShareHeartbeat(wire::kFencedMemberEpoch,
                                 absl::StrCat("The share group member has a greater member epoch (",
                                              request.member_epoch, ") than the one known by the group coordinator (",
                                              has.epoch, "). The member must abandon all its partitions and rejoin."));
  }
  const bool is_behind = request.member_epoch < has.epoch;
  Refresh(event, Update(event, member, caller, request));
  const config::MembershipTimes times = event->SettingsOf(id()).share;
  // A member can't be given epoch 0, so the first assignment never waits.
  if (target_epoch_ != state_.epoch && (event->now.time >= next_target_ || target_epoch_ == 0)) {
    Assign(*event->image);
    next_target_ = event->now.time + times.assignment_interval;
  }
  if (TakeTarget(event, member) || is_behind || request.subscribed_topic_names.has_value()) {
    auto& topics = response.assignment.emplace().topic_partitions;
    for (const PartitionId& partition : has.assigned) {
      if (topics.empty() || topics.back().topic_id != partition.topic.value())
        topics.push_back({partition.topic.value(), {}});
      topics.back().partitions.push_back(partition.partition);
    }
  }
  member->second.alive_until = event->now.time + times.session_timeout;
  alarm()->WakeAt(member->second.alive_until);
  // While an assignment is due, the member returns as soon as it can be made.
  const absl::Duration due_in =
      target_epoch_ == state_.epoch
          ? absl::InfiniteDuration()
          : std::max(next_target_ - event->now.time, absl::ZeroDuration()) + kShareHeartbeatMin;
  response.heartbeat_interval_ms =
      static_cast<int32_t>(absl::ToInt64Milliseconds(std::min(times.heartbeat_interval, due_in)));
  response.member_epoch = has.epoch;
  return response;
}

bool ShareGroup::Update(Event* event, Members::iterator member, const Caller& caller,
                        const ShareGroupHeartbeatRequest& request) {
  ShareMemberValue& known = member->second.info;
  ShareMemberValue info{request.rack_id.has_value() ? request.rack_id : known.rack_id, caller.client_id, caller.host,
                        request.subscribed_topic_names.value_or(known.topics)};
  std::sort(info.topics.begin(), info.topics.end());
  info.topics.erase(std::unique(info.topics.begin(), info.topics.end()), info.topics.end());
  if (info == known) return false;
  const bool subscribes_anew = info.topics != known.topics;
  known = std::move(info);
  CountBytes(&member->second);
  event->Append(EncodeShareMemberKey(RecordType::kShareMember, id(), member->first), EncodeShareValue(known));
  return subscribes_anew;
}

bool ShareGroup::TakeTarget(Event* event, Members::iterator member) {
  ShareAssignmentValue& has = member->second.has;
  if (has.epoch == target_epoch_) return false;
  const bool changes = has.assigned != member->second.target;
  has = {target_epoch_, has.epoch, member->second.target};
  CountBytes(&member->second);
  std::string value = EncodeShareValue(has);
  // An assignment that is too large for a record is stored with the previous epoch, so that a new coordinator computes
  // it again. The member is then fenced once, and rejoins.
  if (event->appended_bytes + value.size() > event->RecordBytesMax())
    value = EncodeShareValue(ShareAssignmentValue{has.previous_epoch, has.previous_epoch, {}});
  event->Append(EncodeShareMemberKey(RecordType::kShareAssignment, id(), member->first), std::move(value));
  return changes;
}

ShareGroup::Members::iterator ShareGroup::Remove(Event* event, Members::iterator member) {
  for (const RecordType type : {RecordType::kShareAssignment, RecordType::kShareMember})
    event->Append(EncodeShareMemberKey(type, id(), member->first), std::nullopt);
  member_bytes_ -= member->second.bytes;
  return members_.erase(member);
}

void ShareGroup::CountBytes(Member* member) {
  size_t bytes = kMemberOverheadBytes + member->info.client_id.size() + member->info.rack_id.value_or("").size() +
                 (member->has.assigned.size() + member->target.size()) * sizeof(PartitionId);
  for (const std::string& topic : member->info.topics) bytes += kNameOverheadBytes + topic.size();
  member_bytes_ = member_bytes_ + bytes - std::exchange(member->bytes, bytes);
}

void ShareGroup::OnTime(Event* event) {
  alarm()->Forget();
  const size_t before = members_.size();
  for (auto member = members_.begin(); member != members_.end();) {
    if (member->second.alive_until <= event->now.time && !event->IsNearlyFull()) {
      member = Remove(event, member);
    } else {
      alarm()->WakeAt((member++)->second.alive_until);
    }
  }
  if (members_.size() != before) Refresh(event, true);
}

// ---- Assignments ----

std::vector<TopicInfo> ShareGroup::SubscribedTopics(const MetadataImage& image) const {
  std::set<absl::string_view> names;
  for (const auto& [member_id, member] : members_) names.insert(member.info.topics.begin(), member.info.topics.end());
  std::vector<TopicInfo> topics;
  for (const absl::string_view name : names) {
    const std::optional<TopicInfo> topic = image.FindTopic(name);
    if (topic.has_value() && image.KindOf(topic->id) == TopicKind::kRecords) topics.push_back(*topic);
  }
  std::ranges::sort(topics, {}, &TopicInfo::id);
  return topics;
}

void ShareGroup::Refresh(Event* event, bool members_changed) {
  const Offset version = event->image->provenance().end;
  if (std::exchange(checked_at_, version) == version && !members_changed) return;
  const int64_t topics_hash = HashOfTopics(SubscribedTopics(*event->image));
  if (!members_changed && topics_hash == state_.topics_hash) return;
  state_ = {state_.epoch + 1, topics_hash};
  if (members_.empty()) {
    target_epoch_ = state_.epoch;
    next_target_ = Instant();
  }
  event->Append(EncodeShareGroupKey(id()), EncodeShareValue(state_));
  event->out.rebalances.push_back({id(), members_changed ? "the members have changed" : "the topics have changed"});
}

void ShareGroup::Assign(const MetadataImage& image) {
  std::vector<SubscribedTopic> topics;
  std::map<absl::string_view, uint32_t> indexes;
  for (const TopicInfo& topic : SubscribedTopics(image)) {
    indexes.emplace(topic.name, topics.size());
    topics.push_back({topic.id, topic.partition_count});
  }
  std::vector<Subscriber> subscribers;
  for (const auto& [member_id, member] : members_) {
    Subscriber& subscriber = subscribers.emplace_back(Subscriber{member_id, "", {}, &member.target});
    for (const std::string& name : member.info.topics) {
      if (const auto index = indexes.find(name); index != indexes.end()) subscriber.topics.push_back(index->second);
    }
  }
  std::vector<Partitions> targets = AssignShares(topics, subscribers);
  auto target = targets.begin();
  for (auto& [member_id, member] : members_) {
    member.target = std::move(*target++);
    CountBytes(&member);
  }
  target_epoch_ = state_.epoch;
}

// ---- For tools ----

wire::ListGroupsResponse::ListedGroup ShareGroup::List() const {
  return {.group_id = id(),
          .protocol_type = "share",
          .group_state = has_members() ? "Stable" : "Empty",
          .group_type = "share"};
}

wire::ShareGroupDescribeResponse::DescribedGroup ShareGroup::Describe(const MetadataImage& image) const {
  wire::ShareGroupDescribeResponse::DescribedGroup out;
  out.group_id = id();
  out.group_state = List().group_state;
  out.group_epoch = state_.epoch;
  out.assignment_epoch = target_epoch_;
  out.assignor_name = "simple";
  for (const auto& [member_id, member] : members_) {
    const ShareMemberValue& info = member.info;
    out.members.push_back(
        {member_id, info.rack_id, member.has.epoch, info.client_id, info.client_host, info.topics, {}});
    auto& topics = out.members.back().assignment.topic_partitions;
    for (const PartitionId& partition : member.has.assigned) {
      if (topics.empty() || topics.back().topic_id != partition.topic.value()) {
        const std::optional<TopicInfo> topic = image.FindTopic(partition.topic);
        if (!topic.has_value()) continue;  // the topic was just deleted
        topics.push_back({partition.topic.value(), std::string(topic->name), {}});
      }
      topics.back().partitions.push_back(partition.partition);
    }
  }
  return out;
}

void ShareGroup::Delete(Event* event) {
  if (logged()) event->Append(EncodeShareGroupKey(id()), std::nullopt);
  state_ = {};
}

}  // namespace quorate::groups
