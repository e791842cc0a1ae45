// File: quorum/writes/calls.h
//
// Validates, tracks and completes the application's calls: proposals, read barriers, voter changes and leadership
// transfers.
//
// Group commit: a proposal is appended at once if no write to the log is in flight. Otherwise the proposal waits for
// that write to finish, or for the other voters to commit it. All waiting proposals then go into the next batch
// together, as far as admission.h allows. A busy leader may also wait for the commit (batch_pace.h). There is no linger
// timer.
//
// Use these classes only on the engine's strand (its serial executor).
#ifndef QUORATE_QUORUM_WRITES_CALLS_H_
#define QUORATE_QUORUM_WRITES_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/limits.h"
#include "quorum/context/level_gate.h"
#include "quorum/context/peer_links.h"
#include "quorum/log/log_driver.h"
#include "quorum/pending.h"
#include "quorum/state/state_context.h"
#include "quorum/writes/admission.h"
#include "quorum/writes/batch_pace.h"
#include "quorum/writes/group_validator.h"
#include "quorum/writes/open_writes.h"
#include "quorum/writes/pending_reads.h"
#include "quorum/writes/trials.h"
#include "quorum/writes/voter_clocks.h"

namespace quorate::quorum {

using CallDone = absl::AnyInvocable<void(absl::Status) &&>;

absl::Status CheckTimeout(absl::Duration timeout);
// Sets `bytes` to the size of the records in a batch.
absl::Status CheckProposal(const std::vector<std::string>& records, size_t* bytes);

// Tracks the calls whose outcome the Raft core decides: voter changes and leadership transfers.
//
// Each call has a deadline. The core knows it too, and normally fails an overdue call first, with a more precise error.
// This class enforces the deadline as well, so that every call ends even if the core doesn't respond. If the core
// reports an outcome after the call has ended, the outcome is ignored.
//
// Only the engine's strand may use this class. A call's callback may add further calls.
class PendingCalls {
 public:
  static constexpr size_t kCallsMax = 1024;

  // Takes over `done`, and returns an id by which the core reports the call's outcome. If there are too many calls, Add
  // fails with kOverloaded and leaves `done` untouched.
  absl::StatusOr<uint64_t> Add(Instant deadline, CallDone* done);
  void Complete(uint64_t id, absl::Status result);
  // Fails the overdue calls with `why`.
  void Expire(Instant now, const absl::Status& why);
  void FailAll(const absl::Status& why);
  [[nodiscard]] bool empty() const { return calls_.empty(); }
  [[nodiscard]] Instant NextDeadline() const;

 private:
  struct Call {
    Instant deadline;
    CallDone done;
  };
  uint64_t last_id_ = 0;
  std::map<uint64_t, Call> calls_;
  std::set<std::pair<Instant, uint64_t>> by_deadline_;
};

class Calls {
 public:
  Calls(StateContext& context, PeerLinks& peers, const LevelGate& level_gate, LogDriver& log)
      : context_(context), peers_(peers), level_gate_(level_gate), log_(log) {}

  [[nodiscard]] absl::Status Refusal() const;  // OK, or the reason why leader-only calls are refused now
  // The same for a call that any member takes.
  [[nodiscard]] absl::Status RefusalAtAnyMember(absl::Duration timeout) const {
    return context_.runs() && context_.fault.ok() && !context_.stopping ? CheckTimeout(timeout) : Refusal();
  }
  // Any thread may call it, before an application's proposal goes to the strand. False: `done` has got a refusal.
  [[nodiscard]] bool BeginProposal(const Proposal& proposal, ProposalDone& done);
  // A timer's record skips the queue. It has one at a time, so it can't starve the others.
  void Propose(Proposal&& proposal, ProposalDone&& done, bool skips_queue = false) {
    Validate(std::move(proposal), std::move(done), {.skips_queue = skips_queue});
  }
  // The same for a proposal whose records lie in the caller's buffer. `numbered` may be null.
  void Propose(Proposal&& proposal, absl::Span<const absl::string_view> records,
               std::shared_ptr<NumberedRecords> numbered, ProposalDone&& done);
  // Like Propose, but returns the base offset that the records will have. If the current epoch ends before the records
  // are committed, `done` gets an error. If this method itself returns an error, `done` never runs.
  absl::StatusOr<Offset> ProposeOnStrand(std::vector<std::string> records, absl::Duration timeout, ProposalDone done);
  [[nodiscard]] absl::Status CheckRoom(uint64_t bytes, bool frees_space) const;
  // The offset that the first record of the next ProposeOnStrand gets.
  [[nodiscard]] Offset NextOffset() const;
  // Keeps the core's own records off the promised offsets, and lets them go once those are in the log.
  void GuardPromises();
  void ReadBarrier(absl::Duration timeout, ReadDone done);
  void ChangeVoters(const VoterChange& change, VoterChangeOptions options, CallDone done);
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout, CallDone done);
  [[nodiscard]] bool MayAppend() const;
  [[nodiscard]] bool IsBatchDue();
  // Whether a proposal would wait for a batch that is in flight.
  [[nodiscard]] bool AwaitsLog() const;
  // Call it after every few events.
  void NoteProgress() {
    if (!batch_pace_.is_timing()) return;
    batch_pace_.Observe(context_.Now(), context_.core->durable_end(), context_.core->high_watermark());
    if (context_.core->role() != ReplicaRole::kLeader) batch_pace_ = {};
  }
  bool AppendProposals();
  // Appends a record of state_versions.h, in a batch of its own. Requires MayAppend.
  absl::StatusOr<Offset> AppendOwn(absl::string_view record);
  bool AskForReads();  // returns true if there are effects to perform now
  // Completes the calls whose outcomes the Raft core reports in `effects`.
  void Complete(raft::Effects& effects);
  void ExpireCalls();
  // Completes a bounded number of the calls that have succeeded or failed by now.
  void EndCalls(Offset applied_end);
  void LeadershipLost();
  // The state machine won't get the records that it still lacks, so their proposals have no results here.
  void LogReplaced();
  // Fails all pending calls, because the node is stopping. A call that may still take effect gets an error with
  // Outcome::kUnknown, whose message includes `why`. All other calls fail with `refusal`.
  void FailCalls(const absl::Status& refusal, absl::string_view why);
  void OnTime(Instant now);
  [[nodiscard]] Instant NextDeadline() const;
  PendingProposals& proposals() { return proposals_; }
  Admission& admission() { return admission_; }
  PendingReads& reads() { return reads_; }
  Trials& trials() { return trials_; }
  GroupValidator& validator() { return validator_; }
  void StampWith(const VoterClocks* clocks) { clocks_ = clocks; }

 private:
  // What a Proposal has no field for.
  struct Extras {
    bool skips_queue = false;
    std::shared_ptr<NumberedRecords> numbered = {};
  };

  [[nodiscard]] bool NeedsValidation(const Proposal& proposal) const;
  void Validate(Proposal&& proposal, ProposalDone&& done, Extras extras);
  // A session's proposal may have its records in `borrowed`.
  void ProposeValid(Proposal&& proposal, ProposalDone&& done, Extras extras,
                    absl::Span<const absl::string_view> borrowed = {});
  absl::Status AppendNamedVersion(const std::vector<ProposalWaiterPtr>& proposals);
  void FinishRead(raft::ReadOutcome outcome);
  [[nodiscard]] absl::Status UnknownFate(Reason reason, absl::string_view why) const;

  StateContext& context_;
  PeerLinks& peers_;
  const LevelGate& level_gate_;
  LogDriver& log_;
  const VoterClocks* clocks_ = nullptr;      // null: batches get this node's wall clock
  std::pair<Epoch, int32_t> named_version_;  // the last one that this node has appended

  OpenWrites open_proposals_{"proposals", limits::kPendingProposalsMax, context_.options.pending_bytes_max};
  PendingProposals proposals_;
  Admission admission_{context_, proposals_};
  BatchPace batch_pace_;
  PendingReads reads_;
  PendingCalls voter_changes_;
  PendingCalls transfers_;
  GroupValidator validator_{context_};
  Trials trials_{context_, proposals_};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_CALLS_H_
