#include "broker/groups/classic/classic_group.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "broker/groups/classic/classic_members.h"
#include "broker/groups/classic/classic_protocol.h"
#include "broker/groups/classic/classic_rebalance.h"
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

struct Joining {
  const Caller& caller;
  uint64_t token;
  const wire::JoinGroupRequest& request;
};

// Handles one JoinGroup of a classic group: a client becomes a member, or a member renews its subscription.
//
// Calls must come from one thread at a time.
class ClassicJoin {
 public:
  ClassicJoin(ClassicMembers* members, ClassicRebalance* rebalance) : members_(*members), rebalance_(*rebalance) {}

  // Either responds at once, or delays the response until the join phase ends.
  void Join(Event* event, const Joining& joining);

 private:
  [[nodiscard]] wire::ErrorCode CheckJoin(const Event& event, const wire::JoinGroupRequest& request) const;
  [[nodiscard]] bool HasCapacity(const Event& event, const ClassicMember* known) const;
  [[nodiscard]] bool HasCommonProtocol(const wire::JoinGroupRequest& request, const ClassicMember* known) const;
  void GiveId(Event* event, const Joining& joining);
  void Admit(Event* event, const Joining& joining, const std::string& id);
  void JoinAgain(Event* event, const Joining& joining, ClassicMember* member);
  void RejoinStatic(Event* event, const Joining& joining, const std::string& old_id);
  [[nodiscard]] std::vector<std::string> TopicsOf(const ClassicMember& member) const;
  void Update(const Joining& joining, ClassicMember* member);

  ClassicMembers& members_;
  ClassicRebalance& rebalance_;
};

// Checks that the request's fields fit into the group's record in __consumer_offsets.
wire::ErrorCode CheckSizes(const Event& event, const wire::JoinGroupRequest& request) {
  size_t longest = std::max(request.protocol_type.size(), request.group_instance_id.value_or("").size());
  size_t metadata = 0;
  for (const auto& protocol : request.protocols) {
    longest = std::max(longest, protocol.name.size());
    metadata += protocol.metadata.size();
  }
  if (longest > kRecordTextMax) return wire::kInvalidRequest;
  return metadata > event.RecordBytesMax() ? wire::kMessageTooLarge : wire::kNone;
}

bool IsSame(const std::vector<wire::JoinGroupRequest::Protocol>& a,
            const std::vector<wire::JoinGroupRequest::Protocol>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const auto& x, const auto& y) { return x.name == y.name && x.metadata == y.metadata; });
}

void ClassicJoin::Join(Event* event, const Joining& joining) {
  const wire::JoinGroupRequest& request = joining.request;
  if (const wire::ErrorCode error = CheckJoin(*event, request); error != wire::kNone) {
    return event->Respond(joining.token, RefuseJoin(error, request.member_id));
  }
  if (!request.member_id.empty()) {
    if (members_.Release(request.member_id)) return Admit(event, joining, request.member_id);
    return JoinAgain(event, joining, members_.Find(request.member_id));
  }
  if (request.group_instance_id.has_value()) {
    const std::string* const owner = members_.instances().MemberOf(request.group_instance_id);
    if (owner != nullptr) return RejoinStatic(event, joining, std::string(*owner));
    return Admit(event, joining, MakeMemberId(*request.group_instance_id, &event->random));
  }
  if (joining.caller.version >= kJoinWithId) return GiveId(event, joining);
  Admit(event, joining, MakeMemberId(joining.caller.client_id, &event->random));
}

wire::ErrorCode ClassicJoin::CheckJoin(const Event& event, const wire::JoinGroupRequest& request) const {
  if (!HasValidSession(event.options, request)) return wire::kInvalidSessionTimeout;
  const bool was_given_id = !request.group_instance_id.has_value() && members_.IsReserved(request.member_id);
  if (!request.member_id.empty() && !was_given_id) {
    if (const wire::ErrorCode error = members_.CheckMember(request.member_id, request.group_instance_id);
        error != wire::kNone)
      return error;
  }
  const ClassicMember* known = members_.Known(request);
  if (!HasCapacity(event, known)) {
    event.out.limit_reached = "group.max.size";
    return wire::kGroupMaxSizeReached;
  }
  if (!HasCommonProtocol(request, known)) return wire::kInconsistentGroupProtocol;
  if (const wire::ErrorCode error = CheckSizes(event, request); error != wire::kNone) return error;
  // Refuse new members once the group is too large to store in one record of __consumer_offsets. A member may list
  // several protocols, and metadata_bytes() counts its metadata for all of them. The record stores the metadata for
  // only one protocol, so metadata_bytes() is an overestimate. The factor 4 allows for that.
  const bool too_much = known == nullptr && members_.metadata_bytes() > 4 * event.RecordBytesMax();
  if (too_much) event.out.limit_reached = kBatchBytesLimit;
  return too_much ? wire::kGroupMaxSizeReached : wire::kNone;
}

// Checks the group's size limit. During the join phase, only the members that have sent JoinGroup count against the
// limit, because the other members may be gone.
bool ClassicJoin::HasCapacity(const Event& event, const ClassicMember* known) const {
  const bool preparing = rebalance_.state() == ClassicState::kPreparing;
  if (known != nullptr && (!preparing || known->join.has_value())) return true;
  return (preparing ? members_.joins() : members_.size()) < static_cast<size_t>(event.options.members_max);
}

// Returns true if the request lists a protocol that all other members support.
bool ClassicJoin::HasCommonProtocol(const wire::JoinGroupRequest& request, const ClassicMember* known) const {
  if (request.protocol_type.empty() || request.protocols.empty()) return false;
  const size_t others = members_.size() - (known != nullptr ? 1 : 0);
  if (others == 0) return true;
  return request.protocol_type == rebalance_.protocol_type() && members_.OthersKnowOneOf(request.protocols, known);
}

void ClassicJoin::GiveId(Event* event, const Joining& joining) {
  const std::string id = MakeMemberId(joining.caller.client_id, &event->random);
  members_.Reserve(id, event->now.time + absl::Milliseconds(joining.request.session_timeout_ms),
                   HostOfMember(joining.caller.client_id, joining.caller.host));
  event->Respond(joining.token, RefuseJoin(wire::kMemberIdRequired, id));
}

// The member has no positions, and is about to fetch the committed offsets.
void NoteFreshStart(const Event& event, ClassicMember* member) {
  member->positions_since = event.image->provenance().end;
  member->is_fenced = false;
}

void ClassicJoin::Admit(Event* event, const Joining& joining, const std::string& id) {
  ClassicMember* const member = members_.Add(id, joining.request.group_instance_id);
  NoteFreshStart(*event, member);
  Update(joining, member);
  members_.WaitForJoin(event, joining.token, member);
  rebalance_.OnNewcomer(event);
}

void ClassicJoin::JoinAgain(Event* event, const Joining& joining, ClassicMember* member) {
  if (member->is_fenced) NoteFreshStart(*event, member);
  const bool same = IsSame(member->protocols, joining.request.protocols);
  // If the leader of a stable group rejoins, it is requesting a rebalance, for example because topics have changed.
  const bool wants_rebalance = rebalance_.state() == ClassicState::kStable && member->id == members_.leader();
  if (rebalance_.state() != ClassicState::kPreparing && same && !wants_rebalance) {
    members_.KeepAlive(event, member);
    return event->Respond(joining.token, rebalance_.Joined(*member));
  }
  Update(joining, member);
  members_.WaitForJoin(event, joining.token, member);
  rebalance_.OnChange(event, same ? "the group leader rejoined" : "a member changed its subscription");
}

// Handles the JoinGroup of a static member that has restarted. The member gets a new member id, and requests with the
// old id are fenced. In a stable group the member keeps its assignment without a rebalance (KIP-345). But if the leader
// is still computing an assignment, that assignment will name the old id, so the group must rebalance again.
void ClassicJoin::RejoinStatic(Event* event, const Joining& joining, const std::string& old_id) {
  const bool led = members_.leader() == old_id;
  ClassicMember* member =
      members_.Rename(event, old_id, MakeMemberId(*joining.request.group_instance_id, &event->random));
  NoteFreshStart(*event, member);
  const std::vector<std::string> topics = TopicsOf(*member);
  Update(joining, member);
  const bool wants_same = members_.ChooseProtocol() == rebalance_.protocol() && TopicsOf(*member) == topics;
  if (rebalance_.state() == ClassicState::kStable && wants_same && rebalance_.Log(event)) {
    members_.KeepAlive(event, member);
    wire::JoinGroupResponse response = rebalance_.Joined(*member);
    if (joining.caller.version >= 9) {
      response.skip_assignment = led;
    } else if (led) {
      // Versions before 9 have no skip_assignment, so report the old member id as the leader. If the response named the
      // new id, this member would see itself as the leader and compute an unnecessary assignment.
      response.leader = old_id;
      response.members.clear();
    }
    return event->Respond(joining.token, std::move(response), true);
  }
  members_.WaitForJoin(event, joining.token, member);
  rebalance_.OnChange(event, "a static member restarted");
}

// Returns the member's subscribed topics. The list is sorted so that two lists can be compared, whatever order the
// client used. The list is empty unless the protocol type is "consumer", because the broker can't parse the metadata of
// other types.
std::vector<std::string> ClassicJoin::TopicsOf(const ClassicMember& member) const {
  if (rebalance_.protocol_type() != kConsumerProtocolType) return {};
  std::vector<std::string> topics =
      SubscribedTopics(MetadataFor(member, rebalance_.protocol())).value_or(std::vector<std::string>());
  std::sort(topics.begin(), topics.end());
  return topics;
}

void ClassicJoin::Update(const Joining& joining, ClassicMember* member) {
  const wire::JoinGroupRequest& request = joining.request;
  member->client_id = joining.caller.client_id;
  member->host = joining.caller.host;
  member->session_timeout_ms = request.session_timeout_ms;
  member->rebalance_timeout_ms = RebalanceTimeoutMs(request);
  members_.SetProtocols(member, request.protocols);
  if (members_.size() == 1) rebalance_.set_protocol_type(request.protocol_type);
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

void ClassicGroup::Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) {
  std::visit(
      Overloaded{[&](const wire::JoinGroupRequest& r) {
                   ClassicJoin(&members_, &rebalance_).Join(event, {caller, token, r});
                 },
                 [&](const wire::SyncGroupRequest& r) { Sync(event, caller, token, r); },
                 [&](const wire::HeartbeatRequest& r) {
                   event->Respond(token, wire::HeartbeatResponse{.error_code = Heartbeat(event, r)});
                 },
                 [&](const wire::LeaveGroupRequest& r) { event->Respond(token, Leave(event, caller, r), true); },
                 [&](const wire::DescribeGroupsRequest&) {
                   wire::DescribeGroupsResponse response;
                   response.groups.push_back(DescribeGroup());
                   event->Respond(token, std::move(response), true);
                 },
                 [&](const wire::ConsumerGroupDescribeRequest&) {
                   wire::ConsumerGroupDescribeResponse response;
                   auto& group = response.groups.emplace_back();
                   group.group_id = id();
                   group.error_code = wire::kGroupIdNotFound;
                   group.error_message = absl::StrCat("Group ", id(), " is not a consumer group.");
                   event->Respond(token, std::move(response));
                 },
                 [&](const wire::ConsumerGroupHeartbeatRequest&) {
                   Response refused = Refuse(request, caller.version, wire::kGroupIdNotFound);
                   std::get<wire::ConsumerGroupHeartbeatResponse>(refused).error_message =
                       absl::StrCat("Consumer group ", id(), " not found.");
                   event->Respond(token, std::move(refused));
                 },
                 [&](const auto&) { event->Respond(token, Refuse(request, caller.version, wire::kGroupIdNotFound)); }},
      request);
}

void ClassicGroup::OnTime(Event* event) {
  alarm()->Forget();
  rebalance_.OnTime(event);
}

void ClassicGroup::Dissolve(Event* event) {
  for (auto& [id, member] : members_) {
    members_.CompleteJoin(event, &member, RefuseJoin(wire::kRebalanceInProgress, id));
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
    return event->Respond(token, std::move(refusal));
  }
  ClassicMember* member = members_.Find(request.member_id);
  member->owes_sync = false;
  members_.KeepAlive(event, member);
  if (rebalance_.state() == ClassicState::kStable) return event->Respond(token, rebalance_.Synced(*member), true);
  // This request replaces the member's earlier SyncGroup, if one is pending.
  members_.RefuseSync(event, member, wire::kRebalanceInProgress);
  member->sync = token;
  if (member->id == members_.leader()) rebalance_.TakeAssignment(event, request);
}

wire::ErrorCode ClassicGroup::Heartbeat(Event* event, const wire::HeartbeatRequest& request) {
  if (const wire::ErrorCode error = members_.CheckMember(request.member_id, request.group_instance_id);
      error != wire::kNone)
    return error;
  ClassicMember* const member = members_.Find(request.member_id);
  if (request.generation_id != rebalance_.generation() || member->is_fenced) return wire::kIllegalGeneration;
  members_.KeepAlive(event, member);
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
    rebalance_.OnChange(event, "a member left");
    return wire::kNone;
  });
}

// ---- Offsets ----

wire::ErrorCode ClassicGroup::CheckCommit(Event* event, const Caller& caller,
                                          const wire::OffsetCommitRequest& request) {
  const int32_t generation = request.generation_id_or_member_epoch;
  // Tools and manually assigned consumers may commit while the group has no members.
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
  ClassicMember* const member = members_.Find(request.member_id);
  if (generation != rebalance_.generation() || member->is_fenced) return wire::kIllegalGeneration;
  // Members may commit in the state PreparingRebalance. In CompletingRebalance they may not, because their partitions
  // may already belong to other members.
  if (rebalance_.state() == ClassicState::kCompleting) return wire::kRebalanceInProgress;
  members_.KeepAlive(event, member);
  return wire::kNone;
}

// The member keeps its place. An empty group would take its next commit, without a member id, for a tool's.
bool ClassicGroup::FenceIfOlderThan(const std::string& member_id, Offset election) {
  ClassicMember* const member = members_.Find(member_id);
  if (member == nullptr || member->positions_since > election) return false;
  member->is_fenced = true;
  return true;
}

wire::ErrorCode ClassicGroup::CheckDelete(absl::string_view topic) const {
  if (members_.empty()) return wire::kNone;
  if (rebalance_.protocol_type() != kConsumerProtocolType) return wire::kNonEmptyGroup;
  return rebalance_.MayRead(topic) ? wire::kGroupSubscribedToTopic : wire::kNone;
}

std::optional<int64_t> ClassicGroup::UnusedSince(absl::string_view topic, int64_t committed_ms) const {
  if (members_.empty()) {
    // A tool may commit offsets after the last member has left. So the retention period starts at the later of two
    // times: the commit, and the last member's departure.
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

// Members' metadata and assignments are reported only if the group is stable.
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
