#include "groups/classic/classic_group.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "groups/classic/classic_protocol.h"
#include "groups/classic_join.h"
#include "groups/consumer_protocol.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

constexpr int16_t kCommitVersionWithUnknownGroups = 9;

const char* NameOf(ClassicState state) {
  switch (state) {
    case ClassicState::kEmpty:
      return "Empty";
    case ClassicState::kPreparing:
      return "PreparingRebalance";
    case ClassicState::kCompleting:
      return "CompletingRebalance";
    case ClassicState::kStable:
      return "Stable";
  }
  return "";
}

}  // namespace

absl::Status ClassicGroup::Replay(absl::string_view /*key*/, std::optional<absl::string_view> value) {
  const absl::StatusOr<GroupValue> group =
      value.has_value() ? DecodeGroupValue(*value) : absl::StatusOr<GroupValue>(GroupValue());
  if (!group.ok()) return group.status();
  rebalance_.Load(*group, value.has_value());
  return absl::OkStatus();
}

void ClassicGroup::Start(Event* event) {
  for (auto& [id, member] : members_) members_.KeepAlive(event, &member);
  rebalance_.ReadSubscriptions();
}

void ClassicGroup::Ask(Event* event, const Caller& caller, uint64_t token, const Request& request) {
  std::visit(
      Overloaded{[&](const wire::JoinGroupRequest& r) {
                   ClassicJoin(&members_, &rebalance_).Join(event, {caller, token, r});
                 },
                 [&](const wire::SyncGroupRequest& r) { Sync(event, caller, token, r); },
                 [&](const wire::HeartbeatRequest& r) {
                   event->Answer(token, wire::HeartbeatResponse{.error_code = Heartbeat(event, r)});
                 },
                 [&](const wire::LeaveGroupRequest& r) { event->Answer(token, Leave(event, caller, r), true); },
                 [&](const wire::DescribeGroupsRequest&) {
                   wire::DescribeGroupsResponse response;
                   response.groups.push_back(DescribeGroup());
                   event->Answer(token, std::move(response), true);
                 },
                 [&](const wire::ConsumerGroupDescribeRequest&) {
                   wire::ConsumerGroupDescribeResponse response;
                   auto& group = response.groups.emplace_back();
                   group.group_id = id();
                   group.error_code = wire::kGroupIdNotFound;
                   group.error_message = absl::StrCat("Group ", id(), " is not a consumer group.");
                   event->Answer(token, std::move(response));
                 },
                 [&](const wire::ConsumerGroupHeartbeatRequest&) {
                   Response refused = Refuse(request, caller.version, wire::kGroupIdNotFound);
                   std::get<wire::ConsumerGroupHeartbeatResponse>(refused).error_message =
                       absl::StrCat("Consumer group ", id(), " not found.");
                   event->Answer(token, std::move(refused));
                 },
                 [&](const auto&) { event->Answer(token, Refuse(request, caller.version, wire::kGroupIdNotFound)); }},
      request);
}

void ClassicGroup::OnTime(Event* event) {
  alarm()->Forget();
  rebalance_.OnTime(event);
}

void ClassicGroup::Dissolve(Event* event) {
  for (auto& [id, member] : members_) {
    members_.AnswerJoin(event, &member, RefuseJoin(wire::kRebalanceInProgress, id));
    members_.RefuseSync(event, &member, wire::kRebalanceInProgress);
  }
  Delete(event);
}

// ---- Between joining and leaving ----

wire::ErrorCode ClassicGroup::CheckSync(const Caller& caller, const wire::SyncGroupRequest& request) const {
  if (caller.version >= 5 && (!request.protocol_type.has_value() || !request.protocol_name.has_value())) {
    return wire::kInconsistentGroupProtocol;
  }
  if (const wire::ErrorCode error = members_.CheckMember(request.member_id, request.group_instance_id);
      error != wire::kNone)
    return error;
  if (request.generation_id != rebalance_.generation()) return wire::kIllegalGeneration;
  if (request.protocol_type.value_or(rebalance_.protocol_type()) != rebalance_.protocol_type() ||
      request.protocol_name.value_or(rebalance_.protocol()) != rebalance_.protocol()) {
    return wire::kInconsistentGroupProtocol;
  }
  return rebalance_.state() == ClassicState::kPreparing ? wire::kRebalanceInProgress : wire::kNone;
}

void ClassicGroup::Sync(Event* event, const Caller& caller, uint64_t token, const wire::SyncGroupRequest& request) {
  if (const wire::ErrorCode error = CheckSync(caller, request); error != wire::kNone) {
    wire::SyncGroupResponse refusal;
    refusal.error_code = error;
    return event->Answer(token, std::move(refusal));
  }
  ClassicMember* member = members_.Find(request.member_id);
  member->owes_sync = false;
  members_.KeepAlive(event, member);
  if (rebalance_.state() == ClassicState::kStable) return event->Answer(token, rebalance_.Synced(*member), true);
  // This request replaces the member's earlier SyncGroup, if one is pending.
  members_.RefuseSync(event, member, wire::kRebalanceInProgress);
  member->sync = token;
  if (member->id == members_.leader()) rebalance_.TakeAssignment(event, request);
}

wire::ErrorCode ClassicGroup::Heartbeat(Event* event, const wire::HeartbeatRequest& request) {
  if (const wire::ErrorCode error = members_.CheckMember(request.member_id, request.group_instance_id);
      error != wire::kNone)
    return error;
  if (request.generation_id != rebalance_.generation()) return wire::kIllegalGeneration;
  members_.KeepAlive(event, members_.Find(request.member_id));
  return rebalance_.state() == ClassicState::kPreparing ? wire::kRebalanceInProgress : wire::kNone;
}

wire::LeaveGroupResponse ClassicGroup::Leave(Event* event, const Caller& caller,
                                             const wire::LeaveGroupRequest& request) {
  return LeaveEach(caller, request, [&](const std::string& id, const auto& instance_id) -> wire::ErrorCode {
    if (!instance_id.has_value() && members_.Release(id)) {
      rebalance_.EndJoinPhase(event);
      return wire::kNone;
    }
    const std::string leaving = members_.instances().Leaving(id, instance_id);
    if (const wire::ErrorCode error = members_.CheckMember(leaving, instance_id); error != wire::kNone) return error;
    members_.Remove(event, leaving);
    rebalance_.OnChange(event);
    return wire::kNone;
  });
}

// ---- Offsets ----

wire::ErrorCode ClassicGroup::CheckCommit(Event* event, const Caller& caller,
                                          const wire::OffsetCommitRequest& request) {
  const int32_t generation = request.generation_id_or_member_epoch;
  // Tools, and consumers that assign their partitions manually.
  if (generation < 0 && members_.empty()) return wire::kNone;
  if (generation < 0 && request.member_id.empty() && !request.group_instance_id.has_value()) {
    return wire::kUnknownMemberId;
  }
  if (members_.empty() && rebalance_.protocol_type().empty()) {  // no member ever joined
    return caller.version >= kCommitVersionWithUnknownGroups ? wire::kGroupIdNotFound : wire::kIllegalGeneration;
  }
  if (const wire::ErrorCode error = members_.CheckMember(request.member_id, request.group_instance_id);
      error != wire::kNone)
    return error;
  if (generation != rebalance_.generation()) return wire::kIllegalGeneration;
  // Members may commit while a rebalance is being prepared. Once it is completing, their partitions may belong to other
  // members.
  if (rebalance_.state() == ClassicState::kCompleting) return wire::kRebalanceInProgress;
  members_.KeepAlive(event, members_.Find(request.member_id));
  return wire::kNone;
}

wire::ErrorCode ClassicGroup::CheckDelete(absl::string_view topic) const {
  if (members_.empty()) return wire::kNone;
  if (rebalance_.protocol_type() != kConsumerProtocolType) return wire::kNonEmptyGroup;
  return rebalance_.MayRead(topic) ? wire::kGroupSubscribedToTopic : wire::kNone;
}

std::optional<int64_t> ClassicGroup::UnusedSince(absl::string_view topic, int64_t committed_ms) const {
  if (members_.empty()) {
    // A tool may set offsets of a group whose members are away.
    return rebalance_.protocol_type().empty() ? committed_ms : std::max(committed_ms, rebalance_.state_ms());
  }
  if (rebalance_.state() == ClassicState::kStable && !rebalance_.MayRead(topic)) return committed_ms;
  return std::nullopt;
}

// ---- For tools ----

wire::ListGroupsResponse::ListedGroup ClassicGroup::List() const {
  return {.group_id = id(),
          .protocol_type = rebalance_.protocol_type(),
          .group_state = NameOf(rebalance_.state()),
          .group_type = "classic"};
}

// The members' metadata and assignments count only in a stable group.
wire::DescribeGroupsResponse::DescribedGroup ClassicGroup::DescribeGroup() const {
  wire::DescribeGroupsResponse::DescribedGroup group;
  const bool stable = rebalance_.state() == ClassicState::kStable;
  group.group_id = id();
  group.group_state = NameOf(rebalance_.state());
  group.protocol_type = rebalance_.protocol_type();
  if (stable) group.protocol_data = rebalance_.protocol();
  for (const auto& [id, member] : members_) {
    group.members.push_back({.member_id = id,
                             .group_instance_id = member.instance_id,
                             .client_id = member.client_id,
                             .client_host = member.host,
                             .member_metadata = stable ? MetadataFor(member, rebalance_.protocol()) : "",
                             .member_assignment = stable ? member.assignment : ""});
  }
  return group;
}

}  // namespace quorate::groups
