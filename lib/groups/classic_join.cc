#include "groups/classic_join.h"

#include <algorithm>
#include <utility>

#include "base/simulation.h"
#include "groups/classic/classic_protocol.h"
#include "groups/consumer_protocol.h"
#include "groups/member_ids.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

// Checks that the request's fields fit into a record.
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

}  // namespace

void ClassicJoin::Join(Event* event, const Joining& joining) {
  const wire::JoinGroupRequest& request = joining.request;
  if (const wire::ErrorCode error = CheckJoin(*event, request); error != wire::kNone) {
    return event->Answer(joining.token, RefuseJoin(error, request.member_id));
  }
  if (!request.member_id.empty()) {
    if (members_.Release(request.member_id)) return Admit(event, joining, request.member_id);
    return JoinAgain(event, joining, members_.Find(request.member_id));
  }
  if (request.group_instance_id.has_value()) {
    const std::string* const owner = members_.instances().MemberOf(request.group_instance_id);
    if (owner != nullptr) return ComeBack(event, joining, std::string(*owner));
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
  if (!HasRoom(event, known)) return wire::kGroupMaxSizeReached;
  if (!Suits(request, known)) return wire::kInconsistentGroupProtocol;
  if (const wire::ErrorCode error = CheckSizes(event, request); error != wire::kNone) return error;
  // One protocol of each member has to fit into a record, and no member has more than a few protocols.
  const bool too_much = known == nullptr && members_.metadata_bytes() > 4 * event.RecordBytesMax();
  return too_much ? wire::kGroupMaxSizeReached : wire::kNone;
}

// In the join phase only members that have joined count against the limit, since some old members may be gone.
bool ClassicJoin::HasRoom(const Event& event, const ClassicMember* known) const {
  const bool preparing = rebalance_.state() == ClassicState::kPreparing;
  if (known != nullptr && (!preparing || known->join.has_value())) return true;
  return (preparing ? members_.joins() : members_.size()) < static_cast<size_t>(event.options.members_max);
}

// Whether all other members support one of the request's protocols.
bool ClassicJoin::Suits(const wire::JoinGroupRequest& request, const ClassicMember* known) const {
  if (request.protocol_type.empty() || request.protocols.empty()) return false;
  const size_t others = members_.size() - (known != nullptr ? 1 : 0);
  if (others == 0) return true;
  return request.protocol_type == rebalance_.protocol_type() && members_.OthersKnowOneOf(request.protocols, known);
}

void ClassicJoin::GiveId(Event* event, const Joining& joining) {
  const std::string id = MakeMemberId(joining.caller.client_id, &event->random);
  members_.Reserve(id, event->now.time + absl::Milliseconds(joining.request.session_timeout_ms));
  event->Answer(joining.token, RefuseJoin(wire::kMemberIdRequired, id));
}

void ClassicJoin::Admit(Event* event, const Joining& joining, const std::string& id) {
  ClassicMember* const member = members_.Add(id, joining.request.group_instance_id);
  Update(joining, member);
  members_.WaitForJoin(event, joining.token, member);
  rebalance_.OnNewcomer(event);
}

void ClassicJoin::JoinAgain(Event* event, const Joining& joining, ClassicMember* member) {
  const bool same = IsSame(member->protocols, joining.request.protocols);
  // The leader of a stable group rejoins to request a rebalance, for example when topics have changed.
  const bool asks = rebalance_.state() == ClassicState::kStable && member->id == members_.leader();
  if (rebalance_.state() != ClassicState::kPreparing && same && !asks) {
    members_.KeepAlive(event, member);
    return event->Answer(joining.token, rebalance_.Joined(*member));
  }
  Update(joining, member);
  members_.WaitForJoin(event, joining.token, member);
  rebalance_.OnChange(event);
}

// A static member has restarted. It gets a new member id, which fences its previous incarnation. In a stable group it
// keeps its assignment without a rebalance (KIP-345). If the assignment is still being computed, the group rebalances,
// because that assignment would name the old id.
void ClassicJoin::ComeBack(Event* event, const Joining& joining, const std::string& old_id) {
  const bool led = members_.leader() == old_id;
  ClassicMember* member =
      members_.Rename(event, old_id, MakeMemberId(*joining.request.group_instance_id, &event->random));
  const std::vector<std::string> topics = TopicsOf(*member);
  Update(joining, member);
  const bool wants_same = members_.ChooseProtocol() == rebalance_.protocol() && TopicsOf(*member) == topics;
  if (rebalance_.state() == ClassicState::kStable && wants_same && rebalance_.Log(event)) {
    members_.KeepAlive(event, member);
    wire::JoinGroupResponse response = rebalance_.Joined(*member);
    if (joining.caller.version >= 9) {
      response.skip_assignment = led;
    } else if (led) {
      // Hide that it is the leader, or it would compute an assignment that no member waits for.
      response.leader = old_id;
      response.members.clear();
    }
    return event->Answer(joining.token, std::move(response), true);
  }
  members_.WaitForJoin(event, joining.token, member);
  rebalance_.OnChange(event);
}

// Sorted, because clients list topics in any order. Empty for other protocol types, whose metadata is opaque.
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

}  // namespace quorate::groups
