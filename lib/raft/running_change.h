// The single change of the voter set that a leader works on, and the callers that wait for it.
//
// A change has up to three phases (quorate/voter_change.h): its endpoint is probed, the new voter catches up, and the
// new set is committed. Each caller waits until its own deadline; a request for the same change joins the others. Until
// the record is in the log, a change without waiting callers is abandoned. Afterwards it continues without them.
//
// membership_rules.cc decides what is allowed, and membership.cc what is done next. Single-threaded.
#ifndef QUORATE_RAFT_RUNNING_CHANGE_H_
#define QUORATE_RAFT_RUNNING_CHANGE_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "quorate/environment.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"
#include "raft/catch_up.h"
#include "raft/outbox.h"

namespace quorate::raft {

// The peer id of an endpoint that is being probed: far below those of bootstrap servers.
inline constexpr NodeId kProbePeer{std::numeric_limits<int32_t>::min()};

// A call on this node that waits for the end of a change, or, with `peer`, a replica that asked for it.
struct ChangeAsker {
  uint64_t id = 0;
  std::optional<Asker> peer;
  Instant deadline;
};

struct RunningChange {
  static constexpr size_t kAskersMax = 64;

  explicit RunningChange(VoterChange wanted) : change(std::move(wanted)) {}

  [[nodiscard]] bool in_log() const { return phase == PendingVoterChange::Phase::kCommitting; }
  // Adds a caller of the same change. False: too many are waiting already.
  bool Join(const VoterChange& same, ChangeAsker asker);
  // Removes and returns the callers whose deadline has passed.
  std::vector<ChangeAsker> TakeExpired(Instant now);
  // The time of the next timer-driven step.
  [[nodiscard]] Instant Deadline() const;

  VoterChange change;
  PendingVoterChange::Phase phase = PendingVoterChange::Phase::kProbing;
  std::vector<ChangeAsker> askers;
  // Probing.
  uint64_t probe_id = 0;
  Instant probe_resend_at;
  Instant probe_until;
  // Catching up.
  std::optional<CatchUp> catch_up;
  Offset caught_up_to = kNoOffset;
  // Committing.
  Offset record = kNoOffset;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_RUNNING_CHANGE_H_
