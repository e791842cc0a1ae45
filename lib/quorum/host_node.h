// QuorumNode for a host's own state machine: an Engine whose committed records are applied on a thread
// of their own, because what a host does there may take any time.
//
// The apply thread is the only one that runs host code: Apply, OnLeadership, watchers and every completion.
// So the host needs no lock for what only its callbacks touch, and Shutdown can promise that none runs any more.
// Deferred answers are the exception (readers/readers.h).
//
// Shutdown stops applying when its deadline has passed, between two calls of the host's code. What isn't applied then
// is committed, and applied after the next start.
//
// Flow: the engine hands out at most four chunks of about 1 MiB; a state machine that is slow or stuck holds up
// nothing but its own results, and calls end nevertheless (fault F-H02, see Completions). Exceptions and errors of
// the host stop this node at that record (F-H01).
#ifndef QUORATE_QUORUM_HOST_NODE_H_
#define QUORATE_QUORUM_HOST_NODE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "base/metrics_builder.h"
#include "quorate/environment.h"
#include "quorate/quorum_node.h"
#include "quorum/admin/comparison/digest_taker.h"
#include "quorum/admin/recovery/backup_taker.h"
#include "quorum/admin/recovery/prepared_restore.h"
#include "quorum/context/inline_executor.h"
#include "quorum/engine.h"
#include "quorum/state/application_code.h"
#include "quorum/state/apply/applier.h"
#include "quorum/state/apply/completions.h"
#include "quorum/state/apply/trial_gate.h"
#include "quorum/state/database/database.h"
#include "quorum/state/readers/readers.h"
#include "quorum/state/session_table.h"
#include "quorum/watchers.h"
#include "quorum/writes/known_leader.h"

namespace quorate::quorum {

class HostNode final : public QuorumNode, private CommitSink, private Applier::Owner {
 public:
  HostNode(QuorumOptions options, QuorumDependencies dependencies, Tenancy& tenancy = LoneTenancy());
  ~HostNode() override;

  // Whether the calling thread is inside of the host's code that this node called.
  [[nodiscard]] bool IsCalling() const { return host_.RunsHere(); }
  // The host has no state machine any more: it is never called again. Returns when it isn't being called, unless that
  // is by this very thread. Pending calls still end.
  void Abandon();

  absl::Status Start() override;
  void Propose(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) override;
  void CallTogether(absl::FunctionRef<void()> make_calls) { engine_->CallTogether(make_calls); }
  void ReadBarrier(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&> done) override;
  void Write(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) override;
  void RunBesideApply(DeferredAnswer work, absl::Duration timeout, DeferredDone done) override {
    readers_.RunQuery(std::move(work), timeout, std::move(done));
  }
  void SetVoters(std::vector<Voter> voters, VoterChangeOptions options,
                 absl::AnyInvocable<void(absl::Status) &&> done) override;
  void CompareReplicas(absl::Duration timeout,
                       absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&> done) override;
  void ReadStale(absl::AnyInvocable<void(LogPosition) &&> read) override;
  void AddVoter(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) override;
  void RemoveVoter(ReplicaKey key, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) override;
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                          absl::AnyInvocable<void(absl::Status) &&> done) override;
  absl::Status SetPriority(int priority) override { return engine_->SetPriority(priority); }
  void SuspectLeader(NodeId leader) override { engine_->SuspectLeader(leader); }
  void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) override;
  void Backup(const std::string& directory, absl::Duration timeout,
              absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) override;
  [[nodiscard]] bool backup_awaits_comparison() const { return backup_awaits_comparison_; }
  uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) override;
  uint64_t WatchMembers(absl::AnyInvocable<void(const MemberEvent&)> watcher) override;
  [[nodiscard]] Leadership leadership() const { return watchers_.Get(); }
  void HeedLeadership(LeadershipListener listener) { leadership_listener_ = std::move(listener); }  // before Start
  void AttachMessages(std::shared_ptr<MessageState> messages) { applier_.AttachMessages(std::move(messages)); }
  void Unwatch(uint64_t id) override;
  QuorumDescription Describe() const override { return engine_->Describe(); }
  Metrics CollectMetrics() const override {
    MetricsBuilder metrics;
    engine_->CollectMetrics(&metrics);
    CollectProblems(engine_->Describe().problems, &metrics);
    return metrics.Take();
  }
  void SetIneligible(Ineligibility reason, bool holds) { engine_->SetIneligible(reason, holds); }
  RollResult CallRoll() const { return engine_->CallRoll(); }
  void RaiseHealthProblem(const HealthProblem& problem) override { engine_->problems().Raise(problem); }
  void ClearHealthProblem(absl::string_view kind) override { engine_->problems().Clear(kind); }
  HostVersion LowestHostVersion() const override { return engine_->LowestHostVersion(); }
  absl::Status Shutdown(absl::Duration deadline) override;
  void ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done) override;

 private:
  // The chunks that arrive while the apply thread is busy. They are applied together.
  using ChunkGroup = std::vector<CommittedChunk>;

  class EndedWrites;

  // CommitSink, on the strand but for the first three.
  absl::StatusOr<std::optional<Offset>> OpenState() override;
  absl::StatusOr<StartingState> Resume(const RecoveredStores& stores) override;
  absl::StatusOr<DatabaseNote> SyncedNote() override {
    return database_ == nullptr ? DatabaseNote() : database_->SyncedNote();
  }
  void Commit(CommittedChunk chunk) override;
  void Try(const std::shared_ptr<TrialOrder>& order, TrialDone done) override;
  void UndoTrial() override;
  void Capture(CaptureDone done) override;
  void CaptureForPeer(CaptureDone done) override;
  void SnapshotTaken(LogPosition position) override;
  void HistoryChanged(const raft::HistoryStatus& status) override;
  absl::Status Load(SnapshotToLoad snapshot) override;
  void ApplyStalled(bool stalled) override { completions_.ApplyStalled(stalled); }
  void LeadershipChanged(const Leadership& leadership) override;
  void MembersChanged(const Members& members) override;
  void Judged(Offset offset, bool differs, Task done) override;
  void RevokeViews(const absl::Status& cause) override { readers_.RevokeViews(cause); }
  void Stopping() override { readers_.Close(); }
  void Halted(const absl::Status& cause) override;

  absl::StatusOr<StartingState> ResumeFromBackup(const BackupInfo& backup, const RecoveredStores& stores);
  // Tells the applier where the database stands.
  void ShowDatabase();
  void ProbeDatabaseLater();
  // The part of CaptureForPeer that follows the comparison.
  void CaptureIfSound(CaptureDone done);
  // Later chunks are applied after `task`, which may block.
  void PostInOrder(Task task);

  // Applier::Owner, on the apply thread.
  absl::Status WhyNotApplied() const override;
  void Progressed() override;
  void BetweenCalls(Offset end, bool is_inside_batch) override;
  void Worked(Instant began, Instant ended) override;
  void ReachedMark(uint64_t token, Offset end) override;
  void WantSnapshot() override;
  void VersionsChanged(VersionsReport report) override;
  void Fail(const absl::Status& cause) override;

  // On the apply thread.
  void ReportReadOverload(bool lasts);
  void ProbeDatabase();
  void MeasureRoom();
  void ApplyNextGroup();
  void ReportApplied(const ChunkGroup& group);
  void LoadNow(const SnapshotToLoad& snapshot);
  void StopApplyingAt(Instant when);
  // Returns when all that was posted to the threads of the host's code has run. Says in the log what it waits for once
  // `patience` is over.
  void Drain(absl::Duration patience);
  void SayWhatIsAwaited();
  void ReportLeadership();
  void AskForScheduledRecord(bool is_awaited = false);
  void CallWatchers();
  template <typename Value>
  absl::AnyInvocable<void(const Value&)> Watching(absl::string_view failed,
                                                  absl::AnyInvocable<void(const Value&)> watcher);
  // What `call` throws stops this node (F-H01). `call` must also destroy a callback that has had its last run: the
  // callback may hold the node's last owner, and only IsCalling keeps the node's destructor off the node's own threads.
  void CallHost(absl::string_view what, absl::FunctionRef<void()> call);

  // The completion of a host's call, to be run where those run. `unheard`: what is certain of a call that went well and
  // of which the host hears only that its deadline passed.
  template <typename Result>
  absl::AnyInvocable<void(Result) &&> Completing(absl::string_view what, absl::Duration timeout, Outcome unheard,
                                                 absl::AnyInvocable<void(Result) &&> done, bool is_read = false);
  // The part of it that waits in the queue.
  template <typename Result>
  Completions::Completion CompletionOf(absl::string_view what, Instant deadline, Outcome unheard,
                                       absl::AnyInvocable<void(Result) &&> done, Result result);
  template <typename Result>
  void MarkIfFinal(Result* result) const;
  [[nodiscard]] Instant DeadlineOf(absl::Duration timeout) const;

  StateMachine* const state_machine_;
  LeadershipWatchers watchers_;
  LeadershipListener leadership_listener_;
  Leadership reported_;  // apply thread: what the state machine was told last
  std::shared_ptr<LogSink> log_sink_;
  Clock* const clock_;
  HostCode host_;
  std::atomic<bool> abandoned_{false};                // the state machine may be gone
  std::atomic<size_t> stale_reads_{0};                // that wait
  std::atomic<size_t> ended_writes_{0};               // whose callbacks wait
  std::atomic<int64_t> stop_applying_at_{INT64_MAX};  // on the clock, in nanoseconds
  std::atomic<bool> halted_{false};                   // once set, the apply thread stops applying
  const bool has_trials_;
  std::unique_ptr<Executor> apply_thread_;       // before engine_: outlives its callbacks
  InlineExecutor* const inline_;                 // the same, if the state machine never blocks; else null
  const std::unique_ptr<TrialGate> trial_gate_;  // in front of it, if the database has trials; else null
  Executor* const apply_;                        // the same, still valid for what the destructor waits for
  Completions completions_;
  Readers readers_;
  DigestTaker digests_;
  BackupTaker backups_;
  std::atomic<bool> backup_awaits_comparison_{false};
  PreparedRestore restore_;
  Soundness soundness_;
  Offset own_snapshot_end_;  // of the one that the start has found
  Instant probed_at_;        // apply thread
  Instant room_due_at_;      // likewise
  std::atomic<bool> has_started_{false};
  HistoryId history_;  // on the strand
  const absl::Duration probe_period_;
  OwnProgram program_;                        // constant after OpenState
  const std::unique_ptr<Database> database_;  // null for a plain StateMachine
  Applier applier_;
  std::mutex group_mutex_;           // guards the next two
  std::deque<ChunkGroup> groups_;    // each has a task on the apply thread
  bool last_group_is_open_ = false;  // it takes further chunks
  std::unique_ptr<Engine> engine_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_HOST_NODE_H_
