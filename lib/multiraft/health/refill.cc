#include "multiraft/health/refill.h"

#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate::multiraft {
namespace {

// A group that has no leader after this long has lost its majority. It sends no copy, and the others must serve.
constexpr absl::Duration kRefillElectionMax = absl::Seconds(15);

}  // namespace

Owed OwedTo(NodeId asker, const Ports& ports) {
  Owed owed = Owed::kNothing;
  for (const std::shared_ptr<GroupPort>& port : ports.All()) {
    const std::optional<QuorumDescription> group = port->has_peer(asker) ? port->Describe() : std::nullopt;
    if (!group.has_value() || group->log_end == Offset(0)) continue;
    const auto seat = std::ranges::find(group->voters, asker, [](const ReplicaStatus& voter) { return voter.key.id; });
    if (seat == group->voters.end() || port->Hears(seat->key)) continue;
    if (group->role == ReplicaRole::kLeader) return Owed::kCopies;
    if (group->leader == kNoNode || group->leader == asker) owed = Owed::kUnknown;
  }
  return owed;
}

void Refill::Note(NodeId peer, Owed owed) {
  const MutexLock lock(mutex_);
  answers_[peer] = owed;
}

Owed Refill::OwedByPeers() {
  if (!parts_.owner->has_named_hosts()) return Owed::kCopies;
  const std::vector<PeerHostStatus> peers = parts_.ports->links->Describe();
  if (!peers.empty() && std::ranges::none_of(peers, &PeerHostStatus::up))
    return parts_.catalog->Groups().empty() ? Owed::kCopies : Owed::kUnknown;
  Owed owed = Owed::kNothing;
  const MutexLock lock(mutex_);
  for (const PeerHostStatus& peer : peers) {
    if (!peer.up) continue;
    const auto answer = answers_.find(peer.id);
    owed = std::max(owed, answer == answers_.end() ? Owed::kCopies : answer->second);
  }
  return owed;
}

Owed Refill::OwedFor(const ClusterId& group) const {
  const std::optional<Definition> stored = parts_.catalog->Find(group);
  const bool is_restored = stored.has_value() && stored->origin == Definition::Origin::kRestored;
  if (!is_restored && !is_new_disk_) return Owed::kNothing;
  const std::shared_ptr<GroupPort> port = parts_.ports->Find(group);
  const std::optional<QuorumDescription> own = port != nullptr ? port->Describe() : std::nullopt;
  // On a new disk, a replica is shelved until its owner has the metadata.
  if (!own.has_value() && !is_new_disk_ && parts_.owner->purpose(group).is_shelved) return Owed::kNothing;
  if (!own.has_value() || own->leader == kNoNode) return is_restored ? Owed::kUnknown : Owed::kNothing;
  return own->not_ready.empty() ? Owed::kNothing : Owed::kCopies;
}

// This wait has no bound, because whatever keeps the replica closed may meet the next machine too, and the last one.
bool Refill::AwaitsOpening(const ClusterId& group) const {
  if (parts_.ports->Find(group) != nullptr) return false;
  const std::optional<Definition> stored = parts_.catalog->Find(group);
  return stored.has_value() && stored->origin == Definition::Origin::kRestored &&
         (is_new_disk_ || parts_.catalog->Reach(group).end == Offset(0)) && !parts_.owner->purpose(group).is_shelved;
}

std::optional<HealthProblem> Refill::Check() {
  if (is_over_) return std::nullopt;
  // The peers come first. A leader stops owing only after the replica is in the catalog.
  Owed owed = is_new_disk_ ? OwedByPeers() : Owed::kNothing;
  std::string closed;
  for (const ClusterId& group : parts_.catalog->Groups()) {
    if (AwaitsOpening(group)) {
      closed = NameOfGroup(group, parts_.owner->purpose(group));
      owed = Owed::kCopies;
      break;
    }
    if (owed != Owed::kCopies) owed = std::max(owed, OwedFor(group));
  }
  const Instant now = parts_.clock->Now();
  const MutexLock lock(mutex_);
  gives_up_at_ = owed == Owed::kUnknown ? std::min(gives_up_at_, now + kRefillElectionMax) : Instant::Infinite();
  if (owed == Owed::kNothing || now >= gives_up_at_) is_over_ = true;
  if (is_over_) return std::nullopt;
  if (!closed.empty()) {
    return MakeProblem("replicas_copying/closed", absl::StrCat("this host has begun on an empty disk, and can't copy ",
                                                               closed, " while that replica isn't open"));
  }
  return MakeProblem(
      "replicas_copying",
      "this host has begun on an empty disk, and waits for the replicas that the other hosts may have for it");
}

}  // namespace quorate::multiraft
