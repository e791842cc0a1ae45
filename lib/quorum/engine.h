// File: quorum/engine.h
//
// The engine: drives a Raft core with a real log, transport, clock and the committed records' taker.
//
// It owns the order that users of a bare core get wrong: store before speaking, append before
// acknowledging, apply before answering. Everything happens on one strand (quorum/strand.h). Blocking work is
// elsewhere: the log on its own thread, a host's callbacks on the apply thread (quorum/host_node.h).
//
// This class has the life of a node and the order of its work after each event (Flush). The work itself is done by the
// parts that are listed at its end; each knows only those before it.
//
// Two users: QuorumNode (quorum/host_node.h), for a host's own state machine, and the node room, whose
// metadata and controller are fast and trusted and so run on the strand itself.
//
// Threads: methods marked [any] from any thread; all others on the strand only.
#ifndef QUORATE_QUORUM_ENGINE_H_
#define QUORATE_QUORUM_ENGINE_H_

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/quorum_node.h"
#include "quorum/admin/comparison/comparisons.h"
#include "quorum/admin/comparison/routine_comparisons.h"
#include "quorum/admin/comparison/soundness.h"
#include "quorum/admin/health/health.h"
#include "quorum/admin/health/shared_ids.h"
#include "quorum/admin/membership/member_survey.h"
#include "quorum/admin/membership/roll_call.h"
#include "quorum/admin/membership/wanted_voters.h"
#include "quorum/context/leader_eligibility.h"
#include "quorum/context/level_gate.h"
#include "quorum/context/no_leader_text.h"
#include "quorum/context/peer_links.h"
#include "quorum/flow/lag.h"
#include "quorum/flow/slow_leader.h"
#include "quorum/log/disk_watch.h"
#include "quorum/log/log_driver.h"
#include "quorum/log/repair_link.h"
#include "quorum/recover.h"
#include "quorum/snapshot_schedule.h"
#include "quorum/state/apply/apply_call_size.h"
#include "quorum/state/apply/catch_up.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/apply/read_watch.h"
#include "quorum/state/compaction/snapshot_driver.h"
#include "quorum/state/repair/log_healer.h"
#include "quorum/state/repair/scrubber.h"
#include "quorum/state/repair/start_repair.h"
#include "quorum/state/state_context.h"
#include "quorum/writes/calls.h"
#include "quorum/writes/record_timer.h"
#include "quorum/writes/write_path.h"

namespace quorate::quorum {

class VoterPrograms;

class Engine final {
 public:
  // Pointers in `dependencies` are non-null by now (QuorumNode::Create fills in the defaults);
  // dependencies.state_machine is not called. `sink` and `tenancy` outlive the engine.
  Engine(QuorumOptions options, QuorumDependencies dependencies, CommitSink* sink, Tenancy& tenancy = LoneTenancy());
  ~Engine();

  // Recovers log and election state (blocks), then joins the quorum. Once. [any]
  absl::Status Start();

  // Hands leadership over, then stops everything and completes every pending call. `done` runs exactly
  // once, on the timer thread: OK, or DeadlineExceeded when the hand-over didn't come to an end in time. [any]
  void ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done);
  // After `done`: closes transport and stores and waits for their callbacks. Every caller returns only when that is
  // done. Not from a callback. [any]
  void Close();

  // ---- Calls [any]. Callbacks run on the strand unless the sink completes them elsewhere. ---------------
  void RunOnStrand(Task task) { context_.strand.Run(std::move(task)); }
  void RunOnStrandAndWait(absl::AnyInvocable<void()> task) { context_.strand.RunAndWait(std::move(task)); }
  // The calls that `make_calls` makes share a flush, and so a batch and a read round.
  void CallTogether(absl::FunctionRef<void()> make_calls) { context_.strand.RunTogether(make_calls); }
  // Beyond the limits of open proposals, `done` runs at once, on the caller's thread.
  void Propose(Proposal proposal, ProposalDone done);
  // The write ends at the taker of EnableMemberCalls.
  void Write(CalledWrite&& write);
  void ReadBarrier(absl::Duration timeout, ReadDone done);
  void ChangeVoters(VoterChange change, VoterChangeOptions options, CallDone done);
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout, CallDone done);
  absl::Status SetPriority(int priority);
  void SetFlaw(StateFlaw flaw);
  void SetIneligible(Ineligibility reason, bool holds) { eligibility_.Set(reason, holds); }
  ReadWatch& read_watch() { return read_watch_; }
  void SurveyMembers() {
    context_.strand.Run([this] { survey_.Enable(); });
  }
  void SuspectLeader(NodeId leader);
  // Call it before posting work that keeps the strand for many milliseconds (M-62).
  void AnnounceLongWork();
  void TakeSnapshot(SnapshotDone done);
  // Makes the policy's next snapshot due. Unlike TakeSnapshot, it leaves the retained log.
  void HastenSnapshot() {
    context_.RunUnlessStopped([this] { snapshot_schedule_.Hasten(); });
  }
  QuorumDescription Describe();
  void CollectMetrics(MetricsBuilder* out) { context_.metrics.Collect(Describe(), out); }
  ProblemList& problems() { return context_.problems; }
  RollResult CallRoll();
  void AskForClocks() {
    context_.RunUnlessStopped([this] { roll_call_.AskForClocks(); });
  }
  HostVersion LowestHostVersion();
  PeerVersions& versions() { return peers_.versions(); }
  LevelGate& level_gate() { return level_gate_; }
  Trials& trials() { return calls_.trials(); }
  [[nodiscard]] Tenancy& tenancy() const { return context_.tenancy; }  // any thread
  // From the apply thread.
  void NoteWork(int64_t nanos, const ApplyCallSize& call_size) {
    calls_.admission().NoteWork(nanos, call_size.has_cost_per_call());
    feed_.NoteCallSize(call_size.records());
  }
  // Before Start: as SnapshotSchedule::ScaleWithState.
  void ScaleSnapshotsWithState() { snapshot_schedule_.ScaleWithState(); }

  // Before Start: this member takes writes, SetVoters and comparisons whatever its role, and answers its peers' side
  // messages for them. Without this call, as in a Node, it answers only roll calls.
  void EnableMemberCalls(WriteTaker taker);

  // Before Start: the quorum exists, so an empty replica must not found one.
  void HearOfHistory() { has_heard_of_history_ = true; }
  // Before Start: see EngineConfig::observers_keep_data.
  void HeedObservers() { observers_keep_data_ = true; }

  // Before Start: the owner decides the remedies of the problems.
  void SetOwner(QuorumOwner owner) { context_.owner = owner; }
  // Before Start: see inline_executor.h.
  void ApplyInline() { context_.applies_inline = true; }
  // Before Start: see CommitFeed::SpareWakeUps.
  void SpareWakeUps() { feed_.SpareWakeUps(); }

  // ---- For a QuorumHost [any] ------------------------------------------------------------------------
  // A drained node has priority 0, whatever the application has set.
  void SetDrained(bool drained);
  void StepDown();  // at once, if it leads
  // Begins a transfer, and returns true, if this node leads and `to` is a voter that would lead as well.
  bool OfferLeadership(NodeId to);
  // As Core::AnnounceTo.
  void AnnounceTo(const ReplicaKey& replica);
  void SessionChecked(const raft::SessionCheck& check, bool is_open);
  // As CommitSink::RevokeViews.
  void RevokeViews(const absl::Status& cause) {
    context_.RunUnlessStopped([this, cause] { context_.sink->RevokeViews(cause); });
  }
  // As CommitSink::Backup.
  void Backup(const std::string& directory, absl::Duration timeout,
              absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) {
    context_.sink->Backup(directory, timeout, std::move(done));
  }
  // SnapshotDriver::ShortenLog.
  bool ShortenLog(std::shared_ptr<void> until_done, bool is_urgent);

  // ---- On the strand ---------------------------------------------------------------------------------
  Lag& lag() { return lag_; }
  RecordTimer& record_timer() { return record_timer_; }
  WantedVoters& wanted_voters() { return wanted_voters_; }
  Comparisons& comparisons() { return comparisons_; }
  RoutineComparisons& routine_comparisons() { return routine_comparisons_; }
  VoterPrograms& programs() { return *programs_; }  // after EnableMemberCalls
  [[nodiscard]] Instant Now() const { return context_.Now(); }
  [[nodiscard]] const Leadership& leadership() const { return leadership_; }
  // Leads, and its own first record is committed and applied.
  [[nodiscard]] bool IsActiveLeader() const { return leadership_.is_self; }
  [[nodiscard]] Epoch epoch() const;
  // The offset that the first record of the next ProposeOnStrand gets.
  [[nodiscard]] Offset NextOffset() const { return calls_.NextOffset(); }
  // As Propose, in the present epoch; returns the base offset that the records will have. Should that not
  // come true (the epoch ends first), `done` gets an error. An error returned here means `done` never runs.
  absl::StatusOr<Offset> ProposeOnStrand(std::vector<std::string> records, absl::Duration timeout, ProposalDone done) {
    return calls_.ProposeOnStrand(std::move(records), timeout, std::move(done));
  }
  // ProposeOnStrand may use the disk's reserve. Its caller asks here first for records that shouldn't.
  [[nodiscard]] absl::Status CheckRoomOutsideReserve() const { return calls_.CheckRoom(0, /*frees_space=*/false); }
  [[nodiscard]] absl::Status CheckServesReads() const { return quorum::CheckServesReads(context_); }
  [[nodiscard]] bool is_outvoted() const { return context_.flaw == StateFlaw::kDiffers; }  // from any thread
  void Applied(Offset end) { feed_.Applied(end); }
  void Progressed() { feed_.Progressed(); }
  void Reached(Offset end, bool is_inside_batch) { feed_.Reached(end, is_inside_batch); }
  void Loaded(LogPosition position) { feed_.Loaded(position); }
  [[nodiscard]] Offset applied_end() const { return feed_.applied_end(); }
  [[nodiscard]] Offset high_watermark() const;
  [[nodiscard]] LeastVersion FindLeastVersion() const { return peers_.FindLeastVersion(); }
  // Why nobody leads, in words: "no leader is known: …".
  [[nodiscard]] std::string NoLeaderText() const { return quorum::NoLeaderText(context_, peers_); }
  // Runs `task` on the strand at `when`. Cancel returns true if it will not run.
  Executor::TimerId ScheduleOnStrand(Instant when, Task task);
  // Runs `task` on the snapshot thread, where it may block: for a sink that loads and has no thread of its own. Only
  // from Load on. Dropped once everything has stopped: by then that thread may be gone.
  void RunOnSnapshotThread(Task task) {
    if (!context_.stopped) context_.snapshots->Post(std::move(task));
  }
  bool CancelScheduled(Executor::TimerId id) { return context_.timer->Cancel(id); }
  // Stops this node for good, with a cause.
  void Halt(absl::Status cause);
  [[nodiscard]] const absl::Status& fault() const { return context_.fault; }

 private:
  absl::Status BeginStart();  // an error: it was started, or shut down, before
  absl::Status BeginRepair(StoreRecovery stores);
  absl::Status Join(absl::StatusOr<RecoveredStores> recovered);  // off the strand
  absl::Status Resume(const RecoveredStores& stores);            // likewise
  [[nodiscard]] absl::Status CheckFoundsAlone(const raft::RecoveredState& state) const;
  void OnRepairMessage(Message message);  // [any]
  TransportIdentity IdentityOf(const raft::EngineConfig& config);
  absl::Status StartCore(raft::RecoveredState recovered);
  raft::EngineConfig MakeCoreConfig();
  [[nodiscard]] uint8_t PriorityInForce() const {
    return drained_ || eligibility_.is_ineligible() || context_.is_unsound() ? kPriorityNever : priority_;
  }
  void RenewPriority() {
    if (context_.runs()) context_.core->SetPriority(Now(), PriorityInForce());
  }
  void AdvanceShutdown();
  void FailAll(const absl::Status& refusal, absl::string_view why);
  void FinishShutdown(const absl::Status& result);

  void Flush();  // the strand's hook
  void CheckInvariants();
  // Halts if an invariant broke since it was last called, and says in the log what the state is.
  bool HaltIfBroken();
  [[gnu::cold]] void HaltBroken(absl::Status broken);
  raft::Effects TakeEffects();  // and shows them to the observer
  void PerformEffects(raft::Effects&& effects);
  [[nodiscard]] bool YieldsThread() const;
  void HandOverIfSlow();
  void StepWrites();
  [[nodiscard]] Instant WritesDeadline() const {
    return std::min(write_path_.NextDeadline(), record_timer_.NextDeadline());
  }
  DiskWatch::Cleanup MakeDiskCleanup();
  void UpdateLeadership();
  void ReportToHost();
  void SkipFlushIfOnlyQueued();
  void LetWritesWait();
  void ArmTimer();
  void OnTimer();

  StateContext context_;
  SnapshotSchedule snapshot_schedule_;
  DirectSender sender_{context_.dependencies.transport.get()};
  SideLink side_{sender_};
  PeerLinks peers_{context_, side_};
  LevelGate level_gate_{context_, peers_};
  Health health_{context_, peers_};
  SharedIds shared_ids_{context_};
  MemberSurvey survey_{context_};
  RollCall roll_call_{context_, peers_, side_};
  LogDriver log_{context_, [this](LogPosition start) {
                   if (context_.snapshots != nullptr) context_.snapshots->RemoveOlderThan(start);
                 }};
  Calls calls_{context_, peers_, level_gate_, log_};
  CommitFeed feed_{context_, snapshot_schedule_, calls_.proposals(), [this] { calls_.LogReplaced(); }};
  ReadWatch read_watch_{context_, feed_};
  CatchUp catch_up_{context_, feed_};
  SnapshotDriver snapshot_driver_{context_, snapshot_schedule_, log_, feed_};
  DiskWatch disk_watch_{context_, log_, MakeDiskCleanup()};
  RepairLink link_{sender_, &peers_, [this](Message message) { OnRepairMessage(std::move(message)); }};
  Lag lag_{context_, feed_, side_};
  SlowLeader slow_leader_{context_.options.self, context_.options.timeouts};
  EarlyCalls early_{context_};
  VoterClocks clocks_{context_, side_, roll_call_.roll()};
  RecordTimer record_timer_{context_, calls_, clocks_};
  LeaderCallServer call_server_{context_, side_};
  LeaderCaller caller_{context_, side_, calls_, call_server_};
  WritePath write_path_{context_, early_, calls_, feed_, lag_, call_server_, caller_};
  WantedVoters wanted_voters_{context_, early_, calls_, lag_, caller_};
  Comparisons comparisons_{context_, side_, early_, calls_, caller_};
  RoutineComparisons routine_comparisons_{context_, peers_, comparisons_};
  std::unique_ptr<VoterPrograms> programs_;  // null without EnableMemberCalls
  LogHealer healer_{context_, link_, feed_, snapshot_driver_};
  Scrubber scrubber_{context_, healer_, snapshot_driver_};
  std::unique_ptr<StartRepair> start_repair_;  // null unless the stores needed copies to open

  uint8_t priority_ = context_.options.priority;
  bool takes_member_calls_ = false;
  bool drained_ = false;
  LeaderEligibility eligibility_{context_, [this] { RenewPriority(); }};
  bool has_heard_of_history_ = false;
  bool observers_keep_data_ = false;
  Leadership leadership_;  // as last told to the sink
  Epoch counted_epoch_;    // the last one whose leader the metrics have counted
  Instant timer_armed_for_ = Instant::Infinite();
  Executor::TimerId timer_id_ = Executor::kNoTimer;

  std::mutex starting_;              // held by Start, and by Close when it takes the stores apart
  std::atomic<bool> ending_{false};  // a Start under way is to give up
  bool started_ = false;
  bool resigned_ = false;  // a shutdown has waited for the pending proposals
  std::once_flag closed_;  // [any]
  Instant drain_deadline_ = Instant::Infinite();
  Instant shutdown_deadline_ = Instant::Infinite();
  std::vector<absl::AnyInvocable<void(absl::Status) &&>> shutdown_done_;
};

// ---- Options --------------------------------------------------------------------------------------------------------
//
// What QuorumNode::Create and the node room both do before they build an engine.

// kInvalidArgument with every problem in one message.
absl::Status ValidateOptions(const QuorumOptions& options);
absl::Status ValidatePriority(int priority);

// The real clock, entropy and threads, and no log, for what is null.
void FillDefaults(QuorumDependencies* dependencies);

// QuorumNode::Create, also for a group of a QuorumHost.
absl::StatusOr<std::unique_ptr<QuorumNode>> CreateNode(QuorumOptions options, QuorumDependencies dependencies,
                                                       Tenancy& tenancy);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ENGINE_H_
