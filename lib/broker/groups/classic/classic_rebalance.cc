#include "broker/groups/classic/classic_rebalance.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/groups/classic/classic_protocol.h"
#include "wire/errors.h"

namespace quorate::groups {

// ---- Generations ----

void ClassicRebalance::OnNewcomer(Event* event) {
  member_joined_ = true;
  OnChange(event, "a member joined");
}

void ClassicRebalance::OnChange(Event* event, const char* reason) {
  if (state_ == ClassicState::kPreparing) return EndJoinPhase(event);
  Rebalance(event, reason);
}

void ClassicRebalance::OnTime(Event* event) {
  if (members_.DropOrphans(event)) OnChange(event, kOrphanReason);
  const bool sync_is_over = sync_ends_ <= event->now.time;
  if (sync_is_over) sync_ends_ = Instant::Infinite();
  if (members_.DropLate(event, sync_is_over)) {
    OnChange(event, "a member timed out");
  } else {
    EndJoinPhase(event);
  }
  members_.ScheduleWake();
  if (state_ == ClassicState::kPreparing) alarm_->WakeAt(join_ends_);
  alarm_->WakeAt(sync_ends_);
}

// Starts a rebalance. The members learn of it from their next heartbeat response, and rejoin.
void ClassicRebalance::Rebalance(Event* event, const char* reason) {
  event->out.rebalances.push_back({group_id_, reason});
  const Instant now = event->now.time;
  const absl::Duration most = members_.RebalanceTimeout();
  for (auto& [id, member] : members_) {
    members_.RefuseSync(event, &member, wire::kRebalanceInProgress);
    member.owes_sync = false;
  }
  gather_until_.reset();
  join_ends_ = now + most;
  if (state_ == ClassicState::kEmpty) {
    gather_until_ = join_ends_;
    join_ends_ = std::min(join_ends_, now + event->options.initial_rebalance_delay);
    member_joined_ = false;
  }
  sync_ends_ = Instant::Infinite();
  SetState(*event, ClassicState::kPreparing);
  alarm_->WakeAt(join_ends_);
  EndJoinPhase(event);
}

void ClassicRebalance::EndJoinPhase(Event* event) {
  if (state_ != ClassicState::kPreparing) return;
  // In the join phase, the group waits for its members to send JoinGroup. joins() counts the members that have done so.
  // The phase ends before its timeout only when joins() equals size(). If joins() exceeded size(), every join phase
  // would last until its timeout.
  QUORATE_INVARIANT(members_.joins() <= members_.size(), "joins=", members_.joins(), " members=", members_.size());
  const Instant now = event->now.time;
  const bool over = now >= join_ends_ || members_.empty();
  const bool all_there = members_.joins() == members_.size() && !members_.has_reserved() && !gather_until_.has_value();
  if (!over && !all_there) return;
  if (!members_.empty() && gather_until_.has_value() && member_joined_ && now < *gather_until_) {
    member_joined_ = false;
    join_ends_ = std::min(now + event->options.initial_rebalance_delay, *gather_until_);
    return alarm_->WakeAt(join_ends_);
  }
  members_.DropAbsent(event);
  if (members_.joins() == 0 && !members_.empty()) {
    // Only static members are left, and none has rejoined. Extend the join phase, because static members stay in the
    // group until their sessions expire.
    join_ends_ = now + std::max(members_.RebalanceTimeout(), absl::Seconds(1));
    return alarm_->WakeAt(join_ends_);
  }
  BeginGeneration(event);
}

void ClassicRebalance::BeginGeneration(Event* event) {
  QUORATE_INVARIANT(state_ == ClassicState::kPreparing, "generation=", generation_);
  generation_ = generation_ == INT32_MAX ? 1 : generation_ + 1;
  gather_until_.reset();
  if (members_.empty()) {
    protocol_.clear();
    SetState(*event, ClassicState::kEmpty);
    (void)Log(event);  // the record of an empty group always fits into a batch
    return;
  }
  members_.ChooseLeader();
  // The generation needs a leader to compute its assignment.
  QUORATE_INVARIANT(members_.Find(members_.leader()) != nullptr, "leader=", members_.leader(),
                    " members=", members_.size());
  protocol_ = members_.ChooseProtocol();
  SetState(*event, ClassicState::kCompleting);
  ReadSubscriptions();
  sync_ends_ = event->now.time + members_.RebalanceTimeout();
  alarm_->WakeAt(sync_ends_);
  for (auto& [id, member] : members_) {
    if (!member.join.has_value()) continue;
    member.newcomer = false;
    member.owes_sync = true;
    members_.CompleteJoin(event, &member, Joined(member));
  }
}

// Members get the assignment only after it is committed to __consumer_offsets. Otherwise a new coordinator could
// distribute a different assignment for the same generation.
void ClassicRebalance::TakeAssignment(Event* event, const wire::SyncGroupRequest& request) {
  QUORATE_INVARIANT(state_ == ClassicState::kCompleting && request.generation_id == generation_,
                    "generation=", generation_, " assigned=", request.generation_id);
  for (auto& [id, member] : members_) members_.SetAssignment(&member, "");
  for (const auto& assignment : request.assignments) {
    if (ClassicMember* member = members_.Find(assignment.member_id)) {
      members_.SetAssignment(member, assignment.assignment);
    }
  }
  SetState(*event, ClassicState::kStable);
  if (!Log(event)) {
    event->out.limit_reached = kBatchBytesLimit;
    for (auto& [id, member] : members_) members_.RefuseSync(event, &member, wire::kMessageTooLarge);
    return Rebalance(event, "the assignment is too large");
  }
  for (auto& [id, member] : members_) members_.CompleteSync(event, &member, Synced(member), /*after_log=*/true);
}

wire::JoinGroupResponse ClassicRebalance::Joined(const ClassicMember& member) const {
  wire::JoinGroupResponse response;
  response.generation_id = generation_;
  response.protocol_type = protocol_type_;
  response.protocol_name = protocol_;
  response.leader = members_.leader();
  response.member_id = member.id;
  if (member.id != members_.leader()) return response;
  for (const auto& [id, other] : members_) {
    response.members.push_back(
        {.member_id = id, .group_instance_id = other.instance_id, .metadata = MetadataFor(other, protocol_)});
  }
  return response;
}

wire::SyncGroupResponse ClassicRebalance::Synced(const ClassicMember& member) const {
  return {.protocol_type = protocol_type_, .protocol_name = protocol_, .assignment = member.assignment};
}

void ClassicRebalance::ReadSubscriptions() {
  subscribed_.reset();
  if (protocol_type_ != kConsumerProtocolType) return;
  std::set<std::string, std::less<>> all;
  for (const auto& [id, member] : members_) {
    std::optional<std::vector<std::string>> topics = SubscribedTopics(MetadataFor(member, protocol_));
    if (!topics.has_value()) return;
    for (std::string& topic : *topics) all.insert(std::move(topic));
  }
  subscribed_ = std::move(all);
}

void ClassicRebalance::SetState(const Event& event, ClassicState state) {
  state_ = state;
  state_ms_ = event.now.wall_ms;
}

// ---- The log ----

void ClassicRebalance::Load(const GroupValue& group, bool logged) {
  logged_ = logged;
  state_ = group.members.empty() ? ClassicState::kEmpty : ClassicState::kStable;
  state_ms_ = group.state_ms;
  generation_ = group.generation;
  protocol_type_ = group.protocol_type;
  protocol_ = group.protocol.value_or("");
  members_.Load(group);
}

GroupValue ClassicRebalance::Value() const {
  GroupValue value;
  const std::string protocol = protocol_.empty() ? members_.ChooseProtocol() : protocol_;
  value.protocol_type = protocol_type_;
  value.generation = generation_;
  value.state_ms = state_ms_;
  if (!members_.empty()) {
    value.protocol = protocol;
    value.leader = members_.leader();
  }
  for (const auto& [id, member] : members_) {
    value.members.push_back({.member_id = id,
                             .group_instance_id = member.instance_id,
                             .client_id = member.client_id,
                             .client_host = member.host,
                             .rebalance_timeout_ms = member.rebalance_timeout_ms,
                             .session_timeout_ms = member.session_timeout_ms,
                             .subscription = MetadataFor(member, protocol),
                             .assignment = member.assignment});
  }
  return value;
}

bool ClassicRebalance::Log(Event* event) {
  std::string record = EncodeGroupValue(Value());
  if (record.size() > event->RecordBytesMax()) return false;
  event->Append(EncodeGroupKey(group_id_), std::move(record));
  logged_ = true;
  return true;
}

void ClassicRebalance::Delete(Event* event) {
  if (logged_) event->Append(EncodeGroupKey(group_id_), std::nullopt);
  logged_ = false;
}

}  // namespace quorate::groups
