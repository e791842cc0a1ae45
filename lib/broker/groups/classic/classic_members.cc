#include "broker/groups/classic/classic_members.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/groups/classic/classic_protocol.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

// The limit on the number of reserved member ids in a group. An id is reserved if the coordinator has sent it in a
// MEMBER_ID_REQUIRED response, and the client hasn't joined with it yet.
constexpr size_t kPendingMax = 10'000;
// How long a new member may wait for its first JoinGroup response. A client may time out during that wait, and join
// again with a new member id. Without this limit, the abandoned member ids would fill the group.
constexpr absl::Duration kNewcomerTimeout = absl::Minutes(5);

// Returns the time at which the member's session expires. A member that waits for a JoinGroup or SyncGroup response
// can't send heartbeats, so its session doesn't expire. The exception is a new member, which waits for at most
// kNewcomerTimeout.
Instant SessionExpiry(const ClassicMember& member) {
  const bool waits = member.sync.has_value() || (member.join.has_value() && !member.newcomer);
  return waits ? Instant::Infinite() : member.alive_until;
}

size_t ReservationBytes(const std::string& id) { return kNameOverheadBytes + id.size(); }

}  // namespace

const std::string& MetadataFor(const ClassicMember& member, absl::string_view protocol) {
  static const auto* const kNone = new std::string;
  for (const auto& known : member.protocols) {
    if (known.name == protocol) return known.metadata;
  }
  return *kNone;
}

// ---- Joining and leaving ----

void ClassicMembers::Load(const GroupValue& group) {
  *this = ClassicMembers(alarm_);
  for (const GroupValue::Member& logged : group.members) {
    ClassicMember& member = *Add(logged.member_id, logged.group_instance_id);
    member.client_id = logged.client_id;
    member.host = logged.client_host;
    member.session_timeout_ms = logged.session_timeout_ms;
    member.rebalance_timeout_ms =
        logged.rebalance_timeout_ms > 0 ? logged.rebalance_timeout_ms : logged.session_timeout_ms;
    member.assignment = logged.assignment;
    member.newcomer = false;
    SetProtocols(&member, {{.name = group.protocol.value_or(""), .metadata = logged.subscription}});
  }
  leader_ = group.leader.value_or("");
}

void ClassicMembers::Reserve(const std::string& id, Instant until, const std::optional<wire::HostBroker>& host) {
  if (pending_.size() >= kPendingMax) Release(std::string(pending_.begin()->first));
  if (pending_.emplace(id, Reservation{until, host}).second) bytes_ += ReservationBytes(id);
  alarm_->WakeAt(until);
}

bool ClassicMembers::Release(const std::string& id) {
  if (pending_.erase(id) == 0) return false;
  bytes_ -= ReservationBytes(id);
  return true;
}

ClassicMember* ClassicMembers::Add(const std::string& id, const std::optional<std::string>& instance_id) {
  if (leader_.empty()) leader_ = id;
  ClassicMember& member = members_[id];
  member.id = id;
  member.instance_id = instance_id;
  instances_.Set(instance_id, id);
  return &member;
}

ClassicMember* ClassicMembers::Rename(Event* event, const std::string& old_id, const std::string& new_id) {
  auto node = members_.extract(old_id);
  ClassicMember* member = &node.mapped();
  CompleteJoin(event, member, RefuseJoin(wire::kFencedInstanceId, old_id));
  RefuseSync(event, member, wire::kFencedInstanceId);
  node.key() = new_id;
  member->id = new_id;
  instances_.Set(member->instance_id, new_id);
  if (leader_ == old_id) leader_ = new_id;
  members_.insert(std::move(node));
  return member;
}

void ClassicMembers::SetProtocols(ClassicMember* member, ClassicMember::Protocols protocols) {
  for (const auto& protocol : member->protocols) {
    const auto found = supporters_.find(protocol.name);
    const bool is_counted = found != supporters_.end() && metadata_bytes_ >= protocol.metadata.size();
    if (!QUORATE_INVARIANT(is_counted, "protocol=", protocol.name, " bytes=", metadata_bytes_)) continue;
    metadata_bytes_ -= protocol.metadata.size();
    if (--found->second == 0) supporters_.erase(found);
  }
  // Drop duplicate protocol names, so that supporters_ counts this member only once for each protocol.
  std::set<std::string> names;
  std::erase_if(protocols, [&](const auto& protocol) { return !names.insert(protocol.name).second; });
  member->protocols = std::move(protocols);
  for (const std::string& name : names) ++supporters_[name];
  for (const auto& protocol : member->protocols) metadata_bytes_ += protocol.metadata.size();
  Recount(member);
}

void ClassicMembers::SetAssignment(ClassicMember* member, std::string assignment) {
  member->assignment.swap(assignment);  // an assignment of a short string would keep the old buffer
  Recount(member);
}

// The ids and the protocols' names count twice, because they are also keys of maps.
void ClassicMembers::Recount(ClassicMember* member) {
  size_t bytes = kMemberOverheadBytes + 2 * (member->id.size() + member->instance_id.value_or("").size()) +
                 member->client_id.size() + member->host.size() + member->assignment.size();
  for (const auto& protocol : member->protocols) {
    bytes += kNameOverheadBytes + 2 * protocol.name.size() + protocol.metadata.size();
  }
  bytes_ = bytes_ + bytes - std::exchange(member->counted_bytes, bytes);
}

void ClassicMembers::Remove(Event* event, const std::string& id) {
  const auto found = members_.find(id);
  if (!QUORATE_INVARIANT(found != members_.end(), "member=", id, " of=", members_.size())) return;
  ClassicMember* member = &found->second;
  CompleteJoin(event, member, RefuseJoin(wire::kUnknownMemberId, ""));
  RefuseSync(event, member, wire::kUnknownMemberId);
  SetProtocols(member, {});
  bytes_ -= member->counted_bytes;
  instances_.Erase(member->instance_id);
  const bool led = leader_ == id;
  members_.erase(found);
  if (led) leader_ = members_.empty() ? "" : members_.begin()->first;
}

void ClassicMembers::DropAbsent(Event* event) {
  std::vector<std::string> absent;
  for (const auto& [id, member] : members_) {
    if (!member.join.has_value() && !member.instance_id.has_value()) absent.push_back(id);
  }
  for (const std::string& id : absent) Remove(event, id);
}

bool ClassicMembers::DropLate(Event* event, bool sync_is_over) {
  const Instant now = event->now.time;
  std::erase_if(pending_, [&](const auto& pending) {
    if (pending.second.until <= now) bytes_ -= ReservationBytes(pending.first);
    return pending.second.until <= now;
  });
  std::vector<std::string> gone;
  for (const auto& [id, member] : members_) {
    if (SessionExpiry(member) <= now || (member.owes_sync && sync_is_over)) gone.push_back(id);
  }
  for (const std::string& id : gone) Remove(event, id);
  return !gone.empty();
}

std::vector<std::string> ClassicMembers::Orphans(const MetadataImage& image) const {
  std::vector<std::string> orphans;
  for (const auto& [id, reservation] : pending_) {
    if (IsGone(image, reservation.host)) orphans.push_back(id);
  }
  for (const auto& [id, member] : members_) {
    if (IsGone(image, HostOfMember(member.client_id, member.host))) orphans.push_back(id);
  }
  return orphans;
}

bool ClassicMembers::DropOrphans(Event* event) {
  const size_t before = members_.size();
  for (const std::string& id : Orphans(*event->image)) {
    if (!Release(id)) Remove(event, id);
  }
  return members_.size() < before;
}

void ClassicMembers::KeepAlive(Event* event, ClassicMember* member) {
  const bool waits_at_first = member->join.has_value() && member->newcomer;
  member->alive_until =
      event->now.time + (waits_at_first ? kNewcomerTimeout : absl::Milliseconds(member->session_timeout_ms));
  alarm_->WakeAt(member->alive_until);
}

void ClassicMembers::ScheduleWake() {
  for (const auto& [id, reservation] : pending_) alarm_->WakeAt(reservation.until);
  for (const auto& [id, member] : members_) alarm_->WakeAt(SessionExpiry(member));
}

// ---- Waiting ----

void ClassicMembers::WaitForJoin(Event* event, uint64_t token, ClassicMember* member) {
  // This request replaces the member's earlier JoinGroup, if one is pending.
  CompleteJoin(event, member, RefuseJoin(wire::kRebalanceInProgress, member->id));
  member->join = token;
  ++joins_;
  KeepAlive(event, member);
}

void ClassicMembers::CompleteJoin(Event* event, ClassicMember* member, wire::JoinGroupResponse response) {
  if (!member->join.has_value()) return;
  event->Respond(*member->join, std::move(response));
  member->join.reset();
  QUORATE_INVARIANT(joins_ > 0, "member=", member->id);
  --joins_;
  KeepAlive(event, member);
}

void ClassicMembers::CompleteSync(Event* event, ClassicMember* member, wire::SyncGroupResponse response,
                                  bool after_log) {
  if (!member->sync.has_value()) return;
  event->Respond(*member->sync, std::move(response), after_log);
  member->sync.reset();
  KeepAlive(event, member);
}

void ClassicMembers::RefuseSync(Event* event, ClassicMember* member, wire::ErrorCode error) {
  wire::SyncGroupResponse refusal;
  refusal.error_code = error;
  CompleteSync(event, member, std::move(refusal));
}

// ---- The members together ----

// Keeps the current leader if it has rejoined. Otherwise picks the first member that has rejoined.
void ClassicMembers::ChooseLeader() {
  const auto leader = members_.find(leader_);
  if (leader != members_.end() && leader->second.join.has_value()) return;
  for (const auto& [id, member] : members_) {
    if (member.join.has_value()) {
      leader_ = id;
      return;
    }
  }
}

// Chooses among the protocols that all members support. Each member votes for its favourite among them, and the
// protocol with the most votes wins.
std::string ClassicMembers::ChooseProtocol() const {
  std::map<absl::string_view, size_t> votes;
  for (const auto& [id, member] : members_) {
    for (const auto& protocol : member.protocols) {
      if (supporters_.at(protocol.name) < members_.size()) continue;
      ++votes[protocol.name];
      break;
    }
  }
  const auto best =
      std::max_element(votes.begin(), votes.end(), [](const auto& a, const auto& b) { return a.second < b.second; });
  return best == votes.end() ? std::string() : std::string(best->first);
}

absl::Duration ClassicMembers::RebalanceTimeout() const {
  int32_t most = 0;
  for (const auto& [id, member] : members_) most = std::max(most, member.rebalance_timeout_ms);
  return absl::Milliseconds(most);
}

bool ClassicMembers::OthersKnowOneOf(const ClassicMember::Protocols& protocols, const ClassicMember* known) const {
  const size_t others = members_.size() - (known != nullptr ? 1 : 0);
  return std::any_of(protocols.begin(), protocols.end(), [&](const auto& protocol) {
    const auto found = supporters_.find(protocol.name);
    if (found == supporters_.end()) return false;
    const bool own = known != nullptr && std::any_of(known->protocols.begin(), known->protocols.end(),
                                                     [&](const auto& p) { return p.name == protocol.name; });
    return found->second - (own ? 1 : 0) == others;
  });
}

// ---- Looking up ----

const ClassicMember* ClassicMembers::Known(const wire::JoinGroupRequest& request) const {
  const std::string* const owner = instances_.MemberOf(request.group_instance_id);
  const auto found = members_.find(owner != nullptr ? *owner : request.member_id);
  return found == members_.end() ? nullptr : &found->second;
}

wire::ErrorCode ClassicMembers::CheckMember(const std::string& id,
                                            const std::optional<std::string>& instance_id) const {
  if (const wire::ErrorCode error = instances_.Check(id, instance_id); error != wire::kNone) return error;
  return members_.contains(id) ? wire::kNone : wire::kUnknownMemberId;
}

ClassicMember* ClassicMembers::Find(const std::string& id) {
  const auto found = members_.find(id);
  return found == members_.end() ? nullptr : &found->second;
}

}  // namespace quorate::groups
