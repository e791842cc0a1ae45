// File: quorum/apply_overload.h
//
// Refuses the proposals that the leader's state machine couldn't apply in time (M-73).
//
// Commits don't wait for the state machine. Under overload its backlog would grow for ever, and every proposal would be
// applied after its caller has given up. A refusal costs nothing, and has a known outcome.
//
// The expected wait is only an estimate, because records differ in cost. So a proposal is refused only after one with
// a similar or longer timeout has really missed its deadline, and all is forgotten when the state machine has caught
// up. Only a further miss raises the estimate: refusals make the calls smaller, which may raise the cost per record.
//
// Only the engine's strand may use this class.
#ifndef QUORATE_QUORUM_APPLY_OVERLOAD_H_
#define QUORATE_QUORUM_APPLY_OVERLOAD_H_

#include <optional>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/lasting_condition.h"
#include "quorum/engine_context.h"

namespace quorate::quorum {

class ApplyOverload {
 public:
  explicit ApplyOverload(const EngineContext& context) : context_(context) {}

  void NoteMissedDeadline(Instant now, absl::Duration timeout);
  // Call it after every few events, with the state machine's position.
  void NoteApplied(Offset end);
  // Returns kOverloaded if the records before `offset` would take up too much of `timeout`.
  absl::Status Admit(Offset offset, absl::Duration timeout);

 private:
  // The state machine's pace since the first missed deadline, measured in laps.
  struct Pace {
    Instant since = {};
    Instant kept_until = {};  // even if the state machine catches up, which refusals help it to do
    Instant lap_began = {};
    Offset lap_start = {};
    absl::Duration last_lap = {};    // the time per record
    absl::Duration per_record = {};  // the best of at least two laps, so that one stall doesn't count
    absl::Duration longest_missed = {};
    bool has_missed = false;  // in this lap
  };

  const EngineContext& context_;
  Offset applied_;
  std::optional<Pace> pace_;
  LastingCondition refusing_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_APPLY_OVERLOAD_H_
