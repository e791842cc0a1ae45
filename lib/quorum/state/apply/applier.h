// File: quorum/state/apply/applier.h
//
// Feeds the application's state machine: applies committed batches, and captures and loads its state. It also keeps the
// client sessions, which decide whether a proposal is applied.
//
// All records that wait go into one call of Apply, whatever their batches and sessions. A state machine with a high
// cost per call, such as a database's commit, therefore gets larger calls under load instead of falling behind.
// apply_call_size.h has the limit.
//
// Only the apply thread uses this class.
#ifndef QUORATE_QUORUM_STATE_APPLY_APPLIER_H_
#define QUORATE_QUORUM_STATE_APPLY_APPLIER_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "quorate/state_machine.h"
#include "quorum/state/application_code.h"
#include "quorum/state/apply/apply_call_size.h"
#include "quorum/state/apply/trial_runner.h"
#include "quorum/state/commit_sink.h"
#include "quorum/state/database/database.h"
#include "quorum/state/database/note_budget.h"
#include "quorum/state/message_state.h"
#include "quorum/state/session_table.h"
#include "quorum/state/state_versions.h"

namespace quorate::quorum {

class Applier {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // OK while the state machine may be called.
    [[nodiscard]] virtual absl::Status WhyNotApplied() const = 0;
    // A long piece of work goes on, so the state machine isn't stuck.
    virtual void Progressed() = 0;
    // The records below `end` are applied, and more follow at once. Inside a batch, the state may show half a proposal.
    virtual void BetweenCalls(Offset end, bool is_inside_batch) = 0;
    // A call of Apply or Commit has just ended.
    virtual void Worked(Instant began, Instant ended) = 0;
    // The state reflects exactly the records below `end`, whose last batch has a comparison's mark (digest_orders.h).
    virtual void ReachedMark(uint64_t token, Offset end) = 0;
    // A snapshot would shorten the database's note.
    virtual void WantSnapshot() = 0;
    // Only with a database.
    virtual void VersionsChanged(VersionsReport report) = 0;
    virtual void Fail(const absl::Status& cause) = 0;
  };

  // The pointers outlive the applier.
  struct Parts {
    Owner* owner = nullptr;
    StateMachine* machine = nullptr;
    Database* database = nullptr;  // null for a plain StateMachine
    HostCode* host = nullptr;
    const std::atomic<bool>* abandoned = nullptr;
    Clock* clock = nullptr;
    absl::Duration apply_stall = {};
    const OwnProgram* program = nullptr;
  };

  explicit Applier(const Parts& parts) : parts_(parts) {}

  // Before the start. Without it, the state machine can neither send nor receive.
  void AttachMessages(std::shared_ptr<MessageState> messages) { messages_ = std::move(messages); }
  // Whether a record may be written that no message brings.
  [[nodiscard]] bool TakesWrites() const { return messages_ == nullptr || messages_->CheckTakesWrites().ok(); }

  // Completes the chunks' proposals, also after an error.
  absl::Status Apply(absl::Span<const CommittedChunk> chunks);
  // See CommitSink::Try. An error of the database halts the node.
  TrialVerdict Try(const TrialOrder& order);
  void UndoTrial();
  [[nodiscard]] bool has_open_trial() const { return trial_.is_open(); }
  // For this node's own snapshot.
  absl::StatusOr<CapturedState> Capture();
  // For a peer or a backup, which lack this node's database.
  void CaptureForPeer(CaptureDone done);
  absl::Status Load(const SnapshotToLoad& snapshot);

  // Makes the database durable at the present position. A failure halts the node.
  absl::Status SyncDatabase();
  // Whether the last snapshot that was loaded, and those that follow, say that the state differs.
  [[nodiscard]] bool marks_snapshots() const { return sessions_.is_marked(); }
  void MarkSnapshots(bool differs) { sessions_.set_marked(differs); }

  void ResumeAt(LogPosition stored, VersionsReport versions, absl::string_view messages);
  // For a state that was loaded from a backup.
  void SetHostVersion(int32_t version) { versions_.host_version = version; }
  [[nodiscard]] const StateVersions& versions() const { return versions_; }
  [[nodiscard]] int64_t append_time_ms() const { return append_time_ms_; }
  // What the state machine shows.
  [[nodiscard]] LogPosition position() const { return is_resuming() ? stored_ : applied_; }
  [[nodiscard]] const ApplyCallSize& call_size() const { return call_size_; }

 private:
  struct WaitingBatch {
    absl::Span<const ProposalWaiterPtr> waiters = {};
    Offset base = {};
    Offset end = {};
    std::vector<std::string> results = {};  // one for each record, or none if nobody needs them
  };
  struct Admitted {
    ProposalId id = {};
    Offset offset = {};
    Epoch epoch = {};
    absl::Span<const std::string> results = {};
  };
  struct Skipped {
    ProposalId id = {};
    absl::StatusOr<Proposed> response;
  };

  // The log hasn't reached the database's position yet.
  [[nodiscard]] bool is_resuming() const { return applied_.end < stored_.end; }
  absl::Status AddChunk(const CommittedChunk& chunk);
  absl::Status Add(const Batch& batch, absl::Span<const ProposalWaiterPtr> waiters);
  [[nodiscard]] int16_t LevelAfter(const Batch& batch) const;
  void AdvanceTime(const Batch& batch);
  absl::Status FlushAtMarks();
  absl::Status ApplyVersionRecord(const Batch& batch);
  absl::Status Migrate(const VersionRecord& record, Offset offset);
  absl::Status AdoptKey(absl::string_view key, Offset offset);
  absl::Status NoteEffects();
  absl::Status NoteChanges(Offset begin, Offset end, std::vector<HashedEffect>* effects);
  void ReportVersions(std::vector<HashedEffect> effects = {}, Offset replaced_at = kNoOffset);
  [[nodiscard]] absl::Time TimeOf(int64_t stamp_ms) const;
  [[nodiscard]] absl::Time AddedTime() const { return TimeOf(added_time_ms_); }
  absl::Status Pass(const Batch& batch);
  absl::Status AddSessionBatch(const Batch& batch, WaitingBatch* waiting);
  absl::Status AddMessages(const LoggedProposal& proposal, Epoch epoch, std::string* result);
  absl::StatusOr<bool> SettleMessages();
  absl::Status LoadMessages(absl::string_view bytes);
  void AddRecords(Offset base, Epoch epoch, absl::Span<const absl::string_view> data, std::string* results);
  absl::Status Flush();
  absl::Status CallApply(absl::Span<const CommittedRecord> records);
  absl::Status Commit(bool has_records);
  void Complete(WaitingBatch& batch);
  absl::StatusOr<Proposed> AnswerRepetition(Skipped& skipped) const;
  absl::StatusOr<CapturedState> CaptureWhole();
  CapturedState WithSessions(SnapshotKind kind, std::unique_ptr<SnapshotSource> source) const;
  absl::Status LoadWhole(const SnapshotToLoad& snapshot);
  absl::Status LoadDatabase(const SnapshotToLoad& snapshot, const std::string& messages);

  const Parts parts_;
  SessionTable sessions_;
  std::shared_ptr<MessageState> messages_;
  StateVersions versions_;  // as of position()
  bool is_new_ = true;      // see VersionsReport
  LogPosition applied_;
  int64_t append_time_ms_ = 0;  // of the last applied batch; see AdvanceTime
  LogPosition stored_;          // Database::stored() at the start, until the log has reached it
  ApplyCallSize call_size_{parts_.apply_stall};
  NoteBudget note_budget_;
  TrialRunner trial_{parts_.database, parts_.clock};

  // The batches that wait for the next Flush.
  std::vector<WaitingBatch> batches_;
  std::vector<CommittedRecord> records_;
  std::vector<absl::Status> refusals_;          // at least one for each of those; all are OK between two flushes
  std::vector<std::vector<SentMessage>> sent_;  // likewise, and empty
  std::vector<Admitted> admitted_;
  std::map<Offset, Skipped> skipped_;
  LogPosition added_;
  int64_t added_time_ms_ = 0;
  int16_t level_ = 0;  // the quorum's, as of the last batch that was added
  std::vector<uint64_t> marks_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_APPLIER_H_
