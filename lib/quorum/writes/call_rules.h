// File: quorum/writes/call_rules.h
//
// The rules for repeating a call that a member, the key router and ProposalClient share (docs/internals/writes.md).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_WRITES_CALL_RULES_H_
#define QUORATE_QUORUM_WRITES_CALL_RULES_H_

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/restated.h"
#include "base/retry.h"
#include "quorate/environment.h"
#include "quorate/status.h"

namespace quorate::quorum {

// The leader keeps a call's deadline too, and only it knows whether it has appended the records. So a caller waits this
// much longer for an attempt that is under way.
inline constexpr absl::Duration kVerdictGrace = absl::Milliseconds(20);

// A check visits every write, and so spares each write a place in an index of deadlines.
inline constexpr absl::Duration kDeadlineCheckPause = absl::Milliseconds(10);

// Returns `error` with another outcome.
inline absl::Status WithOutcome(const absl::Status& error, Outcome outcome, absl::string_view remark = "") {
  if (OutcomeOf(error) == outcome && remark.empty()) return error;  // an application's own error keeps its code
  return Restated(error, outcome, "", remark);
}

// Whether a call goes on after this error: at another node, or at the same one later.
inline bool MayPass(const absl::Status& error, bool repeatable) {
  return MayTryAgain(error, repeatable,
                     {RetryCondition::kOtherNode, RetryCondition::kNeverThisNode, RetryCondition::kConnection,
                      RetryCondition::kQueueSpace, RetryCondition::kPendingOperation});
}

// Paces one call that a leader refuses with kOverloaded.
class RefusalBackoff {
 public:
  // Returns the time of the next attempt, or `deadline` for none. The end of a call's time gets none, because a busy
  // leader could append that attempt and not finish it, and the outcome would be unknown. A session's opening goes on
  // to its end: its outcome doesn't matter, and later writes wait for it.
  Instant Next(Instant now, Instant deadline, absl::Duration timeout, bool opens_session) {
    const Instant next = now + ExponentialBackoff(absl::Milliseconds(20), absl::Milliseconds(500), refusals_++);
    if (opens_session) return std::min(next, deadline);
    return deadline - next < std::min(timeout / 2, absl::Seconds(5)) ? deadline : next;
  }

 private:
  int refusals_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_CALL_RULES_H_
