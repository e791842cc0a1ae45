// File: quorum/state/apply/trial_runner.h
//
// Runs a leader's trials on the database, and keeps the last one with its results until its batch is committed (M-244).
//
// A kept trial counts only for exactly the records that it has run. Whatever else the log brings undoes it first, so no
// mistake about the batch can make this member differ.
//
// Only the apply thread uses this class.
#ifndef QUORATE_QUORUM_STATE_APPLY_TRIAL_RUNNER_H_
#define QUORATE_QUORUM_STATE_APPLY_TRIAL_RUNNER_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "quorate/state_machine.h"
#include "quorum/state/database/database.h"
#include "quorum/state/message_state.h"
#include "quorum/state/session_table.h"
#include "quorum/state/trial_order.h"

namespace quorate::quorum {

class TrialRunner {
 public:
  // `database` may be null, if Run is never called.
  TrialRunner(Database* database, Clock* clock) : database_(database), clock_(clock) {}

  // `time` is the one that the records will have. `messages` may be null. An error halts the node.
  absl::StatusOr<TrialVerdict> Run(const TrialOrder& order, absl::Time time, const SessionTable& sessions,
                                   const MessageState* messages);
  // Whether the database has changes that no committed record has made.
  [[nodiscard]] bool is_open() const { return is_open_; }
  // Ends the trial. True: it has run these records, which now have their results, and need only the Commit.
  absl::StatusOr<bool> Settle(absl::Span<const CommittedRecord> committed);
  absl::Status Undo();

 private:
  struct Tried {
    Offset offset = {};
    std::string data = {};
    std::string sender = {};
    std::string result = {};
    absl::Status refusal = {};
    std::vector<SentMessage> sent = {};
  };

  // The last record that has used up its time.
  struct Stopped {
    std::string data = {};
    absl::Duration had = {};
    Instant at = {};
    absl::Status failure = {};
  };

  absl::StatusOr<TrialResult> RunProposal(const TrialOrder& order, const TrialOrder::Entry& proposal, Offset offset,
                                          absl::Span<const MessageState::Incoming> applied);
  absl::StatusOr<TrialResult> RunRecord(Tried& record, const TrialLimits& limits, Instant stop_at);
  [[nodiscard]] bool HasRun(absl::Span<const CommittedRecord> records) const;

  Database* const database_;
  Clock* const clock_;
  bool is_open_ = false;
  Epoch epoch_;
  absl::Time time_;
  std::vector<Tried> tried_;
  std::optional<Stopped> stopped_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_TRIAL_RUNNER_H_
