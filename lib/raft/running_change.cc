#include "raft/running_change.h"

#include <algorithm>

#include "base/invariant.h"

namespace quorate::raft {

using Phase = PendingVoterChange::Phase;

bool RunningChange::Join(const VoterChange& same, ChangeAsker asker) {
  change.automatic = change.automatic && same.automatic;
  if (asker.peer.has_value()) {
    // If a peer repeats its request for this voter change, the new request replaces the earlier request. The original
    // deadline stays. Otherwise a peer that keeps retrying would never time out.
    std::erase_if(askers, [&](const ChangeAsker& other) {
      const bool repeats = other.peer.has_value() && other.peer->key == asker.peer->key;
      if (repeats) asker.deadline = other.deadline;
      return repeats;
    });
  }
  if (askers.size() >= kAskersMax) return false;
  askers.push_back(std::move(asker));
  return true;
}

std::vector<ChangeAsker> RunningChange::TakeExpired(Instant now) {
  std::vector<ChangeAsker> expired;
  std::erase_if(askers, [&](const ChangeAsker& asker) {
    if (asker.deadline > now) return false;
    expired.push_back(asker);
    return true;
  });
  return expired;
}

Instant RunningChange::Deadline() const {
  Instant next = Instant::Infinite();
  for (const ChangeAsker& asker : askers) next = std::min(next, asker.deadline);
  if (is_held) return next;
  if (phase == Phase::kProbing) next = std::min({next, probe_until, probe_resend_at});
  if (phase == Phase::kCatchingUp && QUORATE_INVARIANT(catch_up.has_value(), "voter=", change.voter.key.id.value())) {
    next = std::min(next, catch_up->Deadline());
  }
  return next;
}

}  // namespace quorate::raft
