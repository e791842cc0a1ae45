// File: quorum/state/trial_order.h
//
// What the strand (writes/trials.h) and the apply thread (state/apply/trial_runner.h) tell each other about a trial.
#ifndef QUORATE_QUORUM_STATE_TRIAL_ORDER_H_
#define QUORATE_QUORUM_STATE_TRIAL_ORDER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/client_session.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::quorum {

// A database's room is measured at most so often.
inline constexpr absl::Duration kRoomPeriod = absl::Milliseconds(100);

// Only its atomic fields change once the apply thread has it.
struct TrialOrder {
  struct Entry {
    std::optional<ProposalId> id = {};
    std::vector<std::string> records = {};  // without their prefixes; none if the proposal opens a session
    size_t offsets = 0;                     // that it takes in the log
    Instant stop_at = {};
    uint64_t bytes_max = 0;
  };

  LogPosition begin;  // the batch's epoch and first offset
  int64_t stamp_ms = 0;
  std::vector<Entry> proposals;
  std::atomic<bool> has_begun{false};
  std::atomic<bool> is_cancelled{false};
};

struct TrialVerdict {
  size_t passed = 0;          // the first so many proposals; at least one, unless there is a failure
  absl::Status failure = {};  // of the next one; the trial is then undone
  bool is_overdue = false;    // that one has reached its `stop_at`
};
using TrialDone = absl::AnyInvocable<void(TrialVerdict) &&>;

// How a trial counts for the detection of a slow or stuck state machine.
enum class TrialPace : uint8_t { kNone, kOnTime, kLate };

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_TRIAL_ORDER_H_
