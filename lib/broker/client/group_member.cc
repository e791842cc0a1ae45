#include "broker/client/group_member.h"

#include <algorithm>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "broker/client/partition_fetch.h"
#include "cluster/client/errors.h"
#include "quorate/limits.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

constexpr char kConsumerProtocolType[] = "consumer";
constexpr absl::Duration kMemberRetryBackoff = absl::Milliseconds(50);
constexpr absl::Duration kRefusedJoinBackoff = absl::Seconds(1);
constexpr absl::Duration kMemberRequestTimeout = absl::Seconds(10);  // for Heartbeat and LeaveGroup requests

template <typename Response>
wire::ErrorCode ErrorOf(const absl::StatusOr<Response>& response) {
  return response.ok() ? response->error_code : wire::kNetworkException;
}

bool IsTransient(wire::ErrorCode error) { return RetryConditionOfKafkaError(error) != RetryCondition::kNone; }

std::pair<TopicId, int32_t> ShapeOf(const MetadataImage& image, const std::string& topic) {
  const std::optional<TopicInfo> info = image.FindTopic(topic);
  return info.has_value() ? std::pair(info->id, info->partition_count) : std::pair(TopicId(), 0);
}

}  // namespace

// ---- The consumer's side -------------------------------------------------------------------------------

void GroupMember::Join() {
  node_->Post([self = shared_from_this()] {
    self->owns_ = self->revokes_ = false;
    if (!self->has_left_) self->SendJoin();
  });
}

void GroupMember::Leave(std::shared_ptr<void> token) {
  node_->Post([self = shared_from_this(), token = std::move(token)] {
    self->has_left_ = true;
    ++self->attempt_;
    self->SendLeave(self->membership_.member_id, self->node_->Now().value_or(Instant()) + kMemberRequestTimeout, token);
  });
}

void GroupMember::OnPoll() {
  const Instant now = node_->Now().value_or(Instant());
  const MutexLock lock(mutex_);
  last_poll_ = now;
}

std::optional<GroupEvent> GroupMember::TakeEvent() {
  const MutexLock lock(mutex_);
  if (events_.empty()) return std::nullopt;
  GroupEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

void GroupMember::Report(GroupEvent event) {
  {
    const MutexLock lock(mutex_);
    std::erase_if(events_, [&](const GroupEvent& older) { return older.kind == event.kind; });
    events_.push_back(std::move(event));
  }
  on_event_();
}

// ---- Continuations -------------------------------------------------------------------------------------

void GroupMember::After(absl::Duration delay, Step step) {
  node_->PostAfter(delay, [self = shared_from_this(), attempt = attempt_, step] {
    if (self->attempt_ == attempt) ((*self).*step)();
  });
}

template <typename Result>
LocalNode::Done<Result> GroupMember::Then(void (GroupMember::*handle)(const absl::StatusOr<Result>&)) {
  return [self = shared_from_this(), attempt = attempt_, handle](absl::StatusOr<Result> result) {
    self->node_->Post([self, attempt, handle, result = std::move(result)] {
      if (self->attempt_ == attempt) return ((*self).*handle)(result);
      // Leave may have been called while this JoinGroup was in flight. The coordinator may then have assigned a member
      // id that Leave didn't know about. Send LeaveGroup for that id, so that the next rebalance doesn't wait for this
      // member.
      if constexpr (std::is_same_v<Result, wire::JoinGroupResponse>) {
        if (self->has_left_ && result.ok()) self->SendLeave(result->member_id, Instant(), nullptr);
      }
    });
  };
}

template <typename Request, typename Response>
void GroupMember::Send(Request request, absl::Duration timeout,
                       void (GroupMember::*handle)(const absl::StatusOr<Response>&)) {
  request.group_id = options_.group_id;
  request.member_id = membership_.member_id;
  node_->ToCoordinator(std::make_shared<const Request>(std::move(request)), timeout, Then(handle));
}

// ---- Joining -------------------------------------------------------------------------------------------

void GroupMember::SendJoin() {
  ++attempt_;
  wire::JoinGroupRequest request;
  request.session_timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(options_.session_timeout));
  request.rebalance_timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(options_.max_poll_interval));
  request.protocol_type = kConsumerProtocolType;
  const std::string subscription = EncodeSubscription(topics_);
  request.protocols = {{kRangeAssignor, subscription}, {kRoundRobinAssignor, subscription}};
  Send(std::move(request), options_.max_poll_interval + kResponseGrace, &GroupMember::OnJoined);
}

void GroupMember::OnJoined(const absl::StatusOr<wire::JoinGroupResponse>& response) {
  const wire::ErrorCode error = ErrorOf(response);
  if (error == wire::kNone || error == wire::kMemberIdRequired) membership_.member_id = response->member_id;
  if (error == wire::kMemberIdRequired) return SendJoin();
  if (error != wire::kNone) return RetryJoin(error);
  membership_.generation = response->generation_id;
  wire::SyncGroupRequest request;
  request.generation_id = response->generation_id;
  request.protocol_type = kConsumerProtocolType;
  request.protocol_name = response->protocol_name;
  assigned_from_.clear();
  if (response->leader == response->member_id) request.assignments = AssignAsLeader(*response);
  Send(std::move(request), options_.max_poll_interval + kResponseGrace, &GroupMember::OnSynced);
}

std::vector<wire::SyncGroupRequest::Assignment> GroupMember::AssignAsLeader(const wire::JoinGroupResponse& response) {
  std::vector<wire::SyncGroupRequest::Assignment> assignments;
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return assignments;
  std::map<std::string, std::set<std::string>> members;
  std::map<std::string, int32_t> counts;
  for (const wire::JoinGroupResponse::Member& member : response.members) {
    members[member.member_id] = DecodeSubscription(member.metadata);
    for (const std::string& topic : members[member.member_id]) {
      assigned_from_[topic] = ShapeOf(*view->image, topic);
      counts[topic] = assigned_from_[topic].second;
    }
  }
  for (const auto& [member, partitions] : AssignPartitions(response.protocol_name.value_or(""), members, counts)) {
    assignments.push_back({member, EncodeAssignment(partitions)});
  }
  return assignments;
}

void GroupMember::OnSynced(const absl::StatusOr<wire::SyncGroupResponse>& response) {
  if (const wire::ErrorCode error = ErrorOf(response); error != wire::kNone) return RetryJoin(error);
  std::optional<std::vector<TopicPartition>> partitions = DecodeAssignment(response->assignment);
  if (!partitions.has_value()) return RetryJoin(wire::kInconsistentGroupProtocol);
  partitions_ = *std::move(partitions);
  last_response_ = node_->Now().value_or(Instant());
  After(options_.heartbeat_interval, &GroupMember::SendHeartbeat);
  FetchOffsets();
}

void GroupMember::RetryJoin(wire::ErrorCode error) {
  if (error == wire::kUnknownMemberId) membership_ = {};
  if (IsTransient(error) || error == wire::kUnknownMemberId || error == wire::kIllegalGeneration ||
      error == wire::kRebalanceInProgress) {
    return After(kMemberRetryBackoff, &GroupMember::SendJoin);
  }
  const char* const remedy =
      error == wire::kInvalidSessionTimeout
          ? ": session_timeout must be between group.min.session.timeout.ms and group.max.session.timeout.ms"
      : error == wire::kInconsistentGroupProtocol
          ? ": its members must all support the range or the roundrobin assignor"
          : "";
  Report({.error = RecordError(error, Outcome::kNotApplied,
                               absl::StrCat("the group ", options_.group_id, " can't be joined", remedy))});
  After(kRefusedJoinBackoff, &GroupMember::SendJoin);
}

void GroupMember::FetchOffsets() {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;
  if (partitions_.empty()) return OnOffsets(EpochPositions());
  // OffsetFetch needs the topic ids. The group's leader may assign a topic that this node doesn't know yet. In that
  // case, wait until this node's metadata has the topic.
  const auto is_unknown = [&](const TopicPartition& each) { return !view->image->FindTopic(each.topic).has_value(); };
  if (std::any_of(partitions_.begin(), partitions_.end(), is_unknown)) {
    return After(kMemberRetryBackoff, &GroupMember::FetchOffsets);
  }
  FetchCommitted(node_, options_, partitions_, Then(&GroupMember::OnOffsets));
}

void GroupMember::OnOffsets(const absl::StatusOr<EpochPositions>& positions) {
  if (!positions.ok()) {
    Report({.error = positions.status()});
    return After(kRefusedJoinBackoff, &GroupMember::FetchOffsets);
  }
  owns_ = true;
  Report({.kind = GroupEvent::Kind::kAssigned, .membership = membership_, .positions = *positions});
}

// ---- Staying and leaving -------------------------------------------------------------------------------

void GroupMember::SendHeartbeat() {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;
  bool is_stalled = false;
  {
    const MutexLock lock(mutex_);
    is_stalled = view->now - last_poll_ > options_.max_poll_interval;
  }
  if (is_stalled && owns_) {
    SendLeave(std::exchange(membership_, {}).member_id, view->now + kMemberRequestTimeout, nullptr);
    return Rebalance(true);
  }
  const absl::Duration session_left = last_response_ + options_.session_timeout - view->now;
  if (session_left <= absl::ZeroDuration()) return Rebalance(true);
  for (const std::string& topic : topics_) {
    if (!IsMissing(*view, node_->id(), {topic, 0})) continue;
    Report({.error = RecordError(wire::kUnknownTopicOrPartition, Outcome::kNotApplied,
                                 absl::StrCat("there is no topic ", topic))});
  }
  wire::HeartbeatRequest request;
  request.generation_id = membership_.generation;
  Send(std::move(request), std::min(session_left, kMemberRequestTimeout), &GroupMember::OnHeartbeat);
  // The group's leader starts a rebalance when a topic is created, deleted or given more partitions.
  const auto has_changed = [&](const auto& topic) { return ShapeOf(*view->image, topic.first) != topic.second; };
  if (std::any_of(assigned_from_.begin(), assigned_from_.end(), has_changed)) Rebalance(false);
}

void GroupMember::OnHeartbeat(const absl::StatusOr<wire::HeartbeatResponse>& response) {
  const wire::ErrorCode error = ErrorOf(response);
  if (error == wire::kUnknownMemberId) membership_ = {};
  if (error == wire::kUnknownMemberId || error == wire::kIllegalGeneration) return Rebalance(true);
  const bool is_alive = error == wire::kNone || error == wire::kRebalanceInProgress;
  if (is_alive) last_response_ = node_->Now().value_or(Instant());
  After(is_alive ? options_.heartbeat_interval : kMemberRetryBackoff, &GroupMember::SendHeartbeat);
  if (error == wire::kRebalanceInProgress) Rebalance(false);
}

void GroupMember::Rebalance(bool lost) {
  if (!owns_) return SendJoin();
  if (lost) ++attempt_;
  if (!std::exchange(revokes_, true)) {
    return Report({.kind = lost ? GroupEvent::Kind::kLost : GroupEvent::Kind::kRevoked});
  }
  const MutexLock lock(mutex_);
  for (GroupEvent& event : events_) {
    if (lost && event.kind == GroupEvent::Kind::kRevoked) event.kind = GroupEvent::Kind::kLost;
  }
}

void GroupMember::SendLeave(const std::string& member_id, Instant deadline, std::shared_ptr<void> token) {
  if (member_id.empty()) return;
  auto request = std::make_shared<wire::LeaveGroupRequest>();
  request->group_id = options_.group_id;
  request->members.emplace_back().member_id = member_id;
  LocalNode::Done<wire::LeaveGroupResponse> done =
      [self = shared_from_this(), member_id, deadline,
       token = std::move(token)](const absl::StatusOr<wire::LeaveGroupResponse>& response) {
        if (!IsTransient(ErrorOf(response)) || self->node_->Now().value_or(deadline) >= deadline) return;
        self->node_->PostAfter(kMemberRetryBackoff,
                               [self, member_id, deadline, token] { self->SendLeave(member_id, deadline, token); });
      };
  node_->ToCoordinator(std::shared_ptr<const wire::LeaveGroupRequest>(std::move(request)), kMemberRequestTimeout,
                       std::move(done));
}

}  // namespace quorate::client
