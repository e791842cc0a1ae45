#include "quorum/host_node.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "base/final_error.h"
#include "base/problem_kinds.h"
#include "quorate/blocking.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/admin/versions/voter_programs.h"
#include "quorum/guarded.h"
#include "quorum/snapshot_schedule.h"
#include "quorum/state/apply/local_call.h"
#include "quorum/state/session_table.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

// How long Shutdown waits silently, beyond its deadline, for a call of the host's code to return.
constexpr absl::Duration kSilentWait = absl::Milliseconds(100);
constexpr absl::Duration kProbePeriod = absl::Seconds(1);
// A backup's timeout is sized for its copy, and is far too long to wait for a leader.
constexpr absl::Duration kBackupBarrierMax = absl::Seconds(30);
// The quorum lacks a replica for as long as a copy waits for its comparison.
constexpr absl::Duration kComparisonBeforeCopyMax = absl::Minutes(30);

absl::Status StatusOf(const absl::Status& result) { return result; }
template <typename T>
absl::Status StatusOf(const absl::StatusOr<T>& result) {
  return result.status();
}

// Stops applying at once, and halts the engine with the first cause. The strand can't be left to set `halted`: it may
// be busy or shut down, and the queued chunks would then be applied to a state that the failure has left half changed.
void StopApplyingAndHalt(std::atomic<bool>* halted, Engine* engine, const absl::Status& cause) {
  if (halted->exchange(true)) return;
  engine->RunOnStrand([engine, cause] { engine->Halt(cause); });
}

std::unique_ptr<Executor> MakeApplyThread(const QuorumDependencies& dependencies, bool has_trials) {
  std::unique_ptr<Executor> thread = dependencies.executors->MakeSerial("quorate-apply");
  if (has_trials || !dependencies.state_machine->never_blocks()) return thread;
  return std::make_unique<InlineExecutor>(std::move(thread));
}

constexpr size_t kEndedWritesMax = 1u << 18;

}  // namespace

// Writes that have ended together. Their callbacks count as one call of the host's code.
class HostNode::EndedWrites final : public Completions::Group {
 public:
  EndedWrites(HostNode* node, std::vector<EndedWrite> writes)
      : Group(writes.size()), node_(node), writes_(std::move(writes)) {
    for (EndedWrite& ended : writes_) node_->MarkIfFinal(&ended.result);
    node_->ended_writes_ += writes_.size();
  }
  ~EndedWrites() override { node_->ended_writes_ -= writes_.size() - detached_; }

  void RunRest() override {
    // An exception ends one call, and the rest get another.
    for (bool has_rest = true; has_rest;) {
      node_->CallHost(kWhat, [&] {
        while (const std::optional<size_t> index = Claim())
          std::exchange(writes_[*index].write.done, nullptr)(std::move(writes_[*index].result));
        has_rest = false;
      });
    }
  }

  std::pair<Instant, Completions::Completion> Detach(size_t index) override {
    auto& [write, result] = writes_[index];
    ++detached_;
    Completions::Completion completion =
        node_->CompletionOf(kWhat, write.deadline, Outcome::kUnknown, std::move(write.done), std::move(result));
    return {write.deadline, [node = node_, completion = std::move(completion)](bool late) mutable {
              --node->ended_writes_;
              std::move(completion)(late);
            }};
  }

  static constexpr absl::string_view kWhat = "a write's completion";

 private:
  HostNode* const node_;
  std::vector<EndedWrite> writes_;
  size_t detached_ = 0;
};

HostNode::HostNode(QuorumOptions options, QuorumDependencies dependencies, Tenancy& tenancy)
    : state_machine_(dependencies.state_machine),
      log_sink_(dependencies.log_sink),
      clock_(dependencies.clock),
      has_trials_(dependencies.disk_state_machine != nullptr && dependencies.disk_state_machine->has_trials()),
      apply_thread_(MakeApplyThread(dependencies, has_trials_)),
      inline_(InlineExecutor::Recognize(apply_thread_.get())),
      trial_gate_(has_trials_ ? std::make_unique<TrialGate>(
                                    apply_thread_.get(), clock_, [this] { return applier_.has_open_trial(); },
                                    [this] { applier_.UndoTrial(); })
                              : nullptr),
      apply_(has_trials_ ? trial_gate_.get() : apply_thread_.get()),
      completions_(apply_, dependencies.executors, clock_, [this](bool lasts) { ReportReadOverload(lasts); }),
      readers_(
          dependencies, tenancy.shared_readers(), &abandoned_,
          [this](absl::string_view what, absl::FunctionRef<void()> call) { CallHost(what, call); },
          [this]() -> ProblemList& { return engine_->problems(); },
          [this](Ineligibility reason, bool holds) { SetIneligible(reason, holds); }),
      digests_({state_machine_, options.digest, &host_, &abandoned_, &readers_, dependencies.disk_state_machine}),
      backups_(options, dependencies),
      restore_(options.cluster_id, dependencies.snapshots.get(), dependencies.disk_state_machine != nullptr),
      soundness_(restore_.files() != nullptr ? Soundness(restore_.files(), restore_.directory())
                                             : Soundness(dependencies.files, dependencies.checkpoint_directory)),
      probe_period_(tenancy.IdlePeriod(kProbePeriod)),
      program_(options.host_version),
      database_(dependencies.disk_state_machine == nullptr
                    ? nullptr
                    : std::make_unique<Database>(options, dependencies, &host_, &abandoned_, apply_, &program_)),
      applier_({this, state_machine_, database_.get(), &host_, &abandoned_, clock_, options.timeouts.apply_stall,
                &program_}) {
  // A bound that somebody chose is kept to the letter.
  const bool scales = options.snapshots.log_bytes == SnapshotPolicy().log_bytes;
  if (dependencies.on_fault) {
    dependencies.on_fault = [this, told = std::move(dependencies.on_fault)](absl::Status cause) mutable {
      CallHost("the fault callback", [&] {
        if (!abandoned_) std::exchange(told, nullptr)(std::move(cause));
      });
    };
  }
  if (options.validate) {
    options.validate = [this, validate = std::move(options.validate)](absl::string_view record) {
      const absl::Status valid = host_.Run([] { return std::string("the record's validation"); },
                                           [&] { return abandoned_ ? absl::CancelledError() : validate(record); });
      if (valid.ok()) return valid;
      // The application's message may quote a record of any size.
      return MakeError(abandoned_ ? Reason::kShuttingDown : Reason::kInvalidArgument, Outcome::kNotApplied,
                       valid.message().substr(0, limits::kPeerTextBytesMax));
    };
  }
  engine_ =
      std::make_unique<Engine>(std::move(options), std::move(dependencies), static_cast<CommitSink*>(this), tenancy);
  engine_->level_gate().Enable();
  engine_->EnableMemberCalls([this](std::vector<EndedWrite> writes) {
    completions_.Post(std::make_shared<EndedWrites>(this, std::move(writes)));
  });
  engine_->record_timer().AskBy([this] { apply_->Post([this] { AskForScheduledRecord(/*is_awaited=*/true); }); });
  if (has_trials_) engine_->trials().Enable();
  if (scales) engine_->ScaleSnapshotsWithState();
  if (inline_ != nullptr) engine_->ApplyInline();
  if (inline_ == nullptr && !tenancy.sharing().threads) engine_->SpareWakeUps();
}

HostNode::~HostNode() {
  StopApplyingAt(clock_->Now());
  readers_.Close();
  if (!host_.AwaitOthers(kSilentWait)) SayWhatIsAwaited();
  readers_.Join();
  backups_.Stop();
  engine_->Close();
  completions_.Stop();
  if (database_ != nullptr) database_->Close();
  apply_thread_.reset();  // runs what is left, also what that posts: completions
}

absl::Status HostNode::Start() {
  absl::Status started = engine_->Start();
  has_started_ = true;
  return started;
}

absl::StatusOr<std::optional<Offset>> HostNode::OpenState() {
  if (absl::Status usable = restore_.Find(); !usable.ok()) return usable;
  const auto set_flaw = [this](StateFlaw flaw) { engine_->SetFlaw(flaw); };
  if (absl::Status known = soundness_.Open(&engine_->problems(), set_flaw, database_.get()); !known.ok()) return known;
  absl::StatusOr<std::optional<Offset>> end = std::nullopt;
  if (database_ != nullptr) end = database_->Open();
  if (const BackupInfo* backup = restore_.backup(); end.ok() && backup != nullptr) {
    if (absl::Status runs = program_.CheckRuns({backup->host_version, backup->migrations}, "the backup"); !runs.ok())
      return runs;
  }
  if (database_ == nullptr) return end;
  const auto shorten = [engine = engine_.get()] { engine->ShortenLog(std::make_shared<int>(), /*is_urgent=*/false); };
  const auto check_room = [this](int32_t migration) {
    PostInOrder([this, migration] {
      if (!WhyNotApplied().ok()) return;
      engine_->RunOnStrand([engine = engine_.get(), migration, lack = database_->FindLackOfRoom(migration)] {
        engine->programs().NoteRoom(migration, lack);
      });
    });
  };
  engine_->RunOnStrand([this, shorten, check_room] {
    engine_->programs().SetProgram(&program_, shorten, check_room, [this] { PostInOrder([this] { MeasureRoom(); }); });
  });
  if (end.ok() && digests_.HasDatabaseDigest())
    engine_->RunOnStrand([this] { engine_->routine_comparisons().Enable(); });
  if (end.ok() && *end == Offset(0)) soundness_.Replaced(Offset(0));
  // Stale reads see the database already, and a repair may delay Resume for long.
  ShowDatabase();
  return end;
}

absl::StatusOr<StartingState> HostNode::Resume(const RecoveredStores& stores) {
  if (stores.state.snapshot.has_value()) own_snapshot_end_ = stores.state.snapshot->info.id.end;
  if (restore_.backup() != nullptr && !stores.state.snapshot.has_value())
    return ResumeFromBackup(*restore_.backup(), stores);
  if (database_ == nullptr) return StartingState();
  // Beside a log, a missing file means that the operator has overruled the verdict.
  const StateMarks marks = stores.state.log.end.end == Offset(0) ? database_->stored_marks() : StateMarks();
  absl::StatusOr<StartingState> state = database_->Resume(stores);
  if (state.ok()) soundness_.Inherit(marks);
  ShowDatabase();
  if (state.ok()) ProbeDatabaseLater();
  return state;
}

absl::StatusOr<StartingState> HostNode::ResumeFromBackup(const BackupInfo& backup, const RecoveredStores& stores) {
  // Release 0.4 ignores the backup, and begins a log that doesn't continue it.
  if (!stores.state.voters.empty() && !raft::VoterSet(stores.state.voters.front()).notes().state_precedes_log) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "this node is prepared from a backup, but an earlier release has begun a log without it: repeat "
                     "the restore, or move the folder pending-restore out of the quorum directory to keep that log");
  }
  absl::StatusOr<std::unique_ptr<SnapshotFileReader>> records = restore_.Open();
  if (!records.ok()) return records.status();
  if (database_ != nullptr) {
    absl::StatusOr<StartingState> state = database_->ResumeFromBackup(backup, **records, stores);
    ShowDatabase();
    if (state.ok()) ProbeDatabaseLater();
    return state;
  }
  PostInOrder([this, version = backup.host_version, snapshot = SnapshotToLoad{{}, 0, *std::move(records)}] {
    if (const absl::Status loaded = applier_.Load(snapshot); !loaded.ok()) Fail(loaded);
    applier_.SetHostVersion(version);
  });
  return StartingState{{backup.position.epoch, Offset(0)}, /*precedes_log=*/true, backup.digest};
}

void HostNode::ShowDatabase() {
  apply_->Post([this, stored = database_->stored(), versions = database_->stored_versions(),
                messages = database_->stored_messages()] { applier_.ResumeAt(stored, versions, messages); });
}

void HostNode::ProbeDatabaseLater() {
  engine_->ScheduleOnStrand(clock_->Now() + probe_period_, [this] {
    PostInOrder([this] {
      if (!WhyNotApplied().ok()) return;
      ProbeDatabase();
      ProbeDatabaseLater();
    });
  });
}

// A timeout that is refused leaves nothing to wait for.
Instant HostNode::DeadlineOf(absl::Duration timeout) const {
  const bool waits = timeout > absl::ZeroDuration() && timeout != absl::InfiniteDuration();
  return waits ? clock_->Now() + timeout : clock_->Now();
}

// Another member's kShuttingDown never ends a call. Before Start, this node's own says that it is too early.
template <typename Result>
void HostNode::MarkIfFinal(Result* result) const {
  if (!result->ok() && ReasonOf(StatusOf(*result)) == Reason::kShuttingDown &&
      (has_started_ || stop_applying_at_ != INT64_MAX))
    *result = FinalHere(StatusOf(*result));
}

template <typename Result>
Completions::Completion HostNode::CompletionOf(absl::string_view what, Instant deadline, Outcome unheard,
                                               absl::AnyInvocable<void(Result) &&> done, Result result) {
  return [this, what, deadline, unheard, done = std::move(done), result = std::move(result)](bool late) mutable {
    if (late && StatusOf(result).ok()) {
      result = clock_->Now() < deadline
                   ? MakeError(Reason::kOverloaded, unheard, "too many reads wait for the state machine of this node")
                   : MakeError(Reason::kDeadlineExceeded, unheard,
                               "the call's deadline passed while the state machine of this node was stuck");
    }
    CallHost(what, [&] { std::exchange(done, nullptr)(std::move(result)); });
  };
}

template <typename Result>
absl::AnyInvocable<void(Result) &&> HostNode::Completing(absl::string_view what, absl::Duration timeout,
                                                         Outcome unheard, absl::AnyInvocable<void(Result) &&> done,
                                                         bool is_read) {
  if (!done) return [](const Result&) {};
  const Instant deadline = DeadlineOf(timeout);
  // The last tenth of a read's time is for its query, and for the answer's way.
  const Instant refuse_at = is_read ? deadline + -(timeout / 10) : Instant::Infinite();
  return [this, what, deadline, refuse_at, unheard, done = std::move(done)](Result result) mutable {
    MarkIfFinal(&result);
    const Instant refused_at = result.ok() ? refuse_at : Instant::Infinite();
    completions_.Post(deadline, CompletionOf(what, deadline, unheard, std::move(done), std::move(result)), refused_at);
  };
}

void HostNode::Propose(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) {
  const absl::Duration timeout = proposal.timeout;
  engine_->Propose(std::move(proposal),
                   Completing("a proposal's completion", timeout, Outcome::kUnknown, std::move(done)));
}

void HostNode::Write(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) {
  if (!done) done = [](const absl::StatusOr<Proposed>&) {};
  // Refusals would otherwise queue without a bound. A callback that repeats its write must not recurse.
  if (ended_writes_.load(std::memory_order_relaxed) >= kEndedWritesMax && !IsCalling()) {
    const absl::Status full =
        MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                  absl::StrCat("the callbacks of ", kEndedWritesMax, " writes wait for their turn"));
    return CallHost(EndedWrites::kWhat, [&] { std::exchange(done, nullptr)(full); });
  }
  const Instant deadline = DeadlineOf(proposal.timeout);
  engine_->Write({std::move(proposal), deadline, std::move(done)});
}

void HostNode::SetVoters(std::vector<Voter> voters, VoterChangeOptions options,
                         absl::AnyInvocable<void(absl::Status) &&> done) {
  CallDone end = Completing("a voter change's completion", options.timeout, Outcome::kUnknown, std::move(done));
  engine_->RunOnStrand([engine = engine_.get(), voters = std::move(voters), options, end = std::move(end)]() mutable {
    engine->wanted_voters().SetVoters(std::move(voters), options, std::move(end));
  });
}

void HostNode::CompareReplicas(absl::Duration timeout,
                               absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&> done) {
  ComparisonDone end = Completing("a comparison's completion", timeout, Outcome::kNotApplied, std::move(done));
  engine_->RunOnStrand([engine = engine_.get(), timeout, end = std::move(end)]() mutable {
    engine->comparisons().Begin(timeout, std::move(end));
  });
}

void HostNode::ReadBarrier(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&> done) {
  ReadDone read = [this, done = std::move(done)](absl::StatusOr<Offset> barrier) mutable {
    const absl::Cleanup end = [this] { engine_->read_watch().End(); };
    // Only a success is sure to run on the apply thread, where the state may have passed the barrier by now.
    if (barrier.ok()) barrier = std::max(*barrier, applier_.position().end);
    if (done) std::move(done)(barrier);
    // A host probes seldom, and it is a read that meets damage.
    if (barrier.ok() && database_ != nullptr && clock_->Now() >= probed_at_ + kProbePeriod) ProbeDatabase();
  };
  ReadDone complete =
      Completing("a read's completion", timeout, Outcome::kNotApplied, std::move(read), /*is_read=*/true);
  engine_->ReadBarrier(timeout, [this, complete = std::move(complete)](absl::StatusOr<Offset> barrier) mutable {
    if (absl::Status serves = barrier.ok() ? engine_->CheckServesReads() : absl::OkStatus(); !serves.ok())
      barrier = serves;
    engine_->read_watch().Begin(apply_);
    std::move(complete)(std::move(barrier));
  });
}

void HostNode::ReadStale(absl::AnyInvocable<void(LogPosition) &&> read) {
  if (!read) return;
  if (stale_reads_.fetch_add(1) >= limits::kPendingReadsMax) {
    --stale_reads_;
    CallHost("a stale read", [&] { std::exchange(read, nullptr)(LogPosition{Epoch(), kNoOffset}); });
    return;
  }
  engine_->read_watch().Begin(apply_);
  apply_->Post([this, read = std::move(read)]() mutable {
    --stale_reads_;
    // An outvoted state isn't merely old: no prefix of the log may lead to it (M-160).
    const LogPosition shown = engine_->is_outvoted() ? LogPosition{Epoch(), kNoOffset} : applier_.position();
    CallHost("a stale read", [&] { std::exchange(read, nullptr)(shown); });
    engine_->read_watch().End();
  });
}

void HostNode::AddVoter(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) {
  engine_->ChangeVoters({VoterChange::Kind::kAdd, std::move(voter)}, options,
                        Completing("a voter change's completion", options.timeout, Outcome::kUnknown, std::move(done)));
}

void HostNode::RemoveVoter(ReplicaKey key, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) {
  CallDone end = Completing("a voter change's completion", options.timeout, Outcome::kUnknown, std::move(done));
  engine_->RunOnStrand([engine = engine_.get(), key, options, end = std::move(end)]() mutable {
    engine->wanted_voters().RemoveVoter(key, options, std::move(end));
  });
}

void HostNode::TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                                  absl::AnyInvocable<void(absl::Status) &&> done) {
  engine_->TransferLeadership(to, timeout,
                              Completing("a transfer's completion", timeout, Outcome::kUnknown, std::move(done)));
}

void HostNode::TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) {
  engine_->TakeSnapshot(
      Completing("a snapshot's completion", SnapshotSchedule::kRequestTimeout, Outcome::kUnknown, std::move(done)));
}

void HostNode::Backup(const std::string& directory, absl::Duration timeout,
                      absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) {
  const std::optional<uint64_t> begun = backups_.Begin(
      directory, timeout, Completing("a backup's completion", timeout, Outcome::kUnknown, std::move(done)));
  if (!begun.has_value()) return;
  const auto capture = [this, number = *begun](const absl::StatusOr<bool>& is_confirmed) {
    backup_awaits_comparison_ = false;
    if (!is_confirmed.ok()) return backups_.Write(number, {}, is_confirmed.status());
    CaptureIfSound([this, number, history = history_, confirmed = *is_confirmed](absl::StatusOr<CapturedState> state) {
      backups_.Write(number, history, std::move(state), confirmed);
    });
  };
  // Most of the time is for the copy, which reads, writes and verifies what a digest only reads.
  const auto compare = [this, capture, patience = timeout / 3](const absl::StatusOr<Offset>& barrier) {
    if (!barrier.ok()) return capture(barrier.status());
    backup_awaits_comparison_ = true;
    engine_->routine_comparisons().BeforeCopy(patience, capture);
  };
  engine_->ReadBarrier(std::min(timeout, kBackupBarrierMax), compare);
}

template <typename Value>
absl::AnyInvocable<void(const Value&)> HostNode::Watching(absl::string_view failed,
                                                          absl::AnyInvocable<void(const Value&)> watcher) {
  if (!watcher) return [](const Value&) {};
  return [this, failed, watcher = std::move(watcher)](const Value& value) mutable {
    // An exception must end here, because Deliver has to finish its round.
    const absl::Status called = Guarded(failed, [&] {
      if (!abandoned_) watcher(value);
      return absl::OkStatus();
    });
    if (!called.ok()) StopApplyingAndHalt(&halted_, engine_.get(), called);
  };
}

uint64_t HostNode::WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) {
  const uint64_t id = watchers_.Add(Watching("a leadership watcher failed", std::move(watcher)));
  apply_->Post([this] { CallWatchers(); });
  return id;
}

uint64_t HostNode::WatchMembers(absl::AnyInvocable<void(const MemberEvent&)> watcher) {
  const uint64_t id = watchers_.AddForMembers(Watching("a member watcher failed", std::move(watcher)));
  engine_->SurveyMembers();
  apply_->Post([this] { CallWatchers(); });
  return id;
}

void HostNode::Unwatch(uint64_t id) { watchers_.Remove(id); }

// ---- The end -----------------------------------------------------------------------------------------

void HostNode::StopApplyingAt(Instant when) {
  int64_t known = stop_applying_at_;
  while (when.nanos() < known && !stop_applying_at_.compare_exchange_weak(known, when.nanos())) {
  }
}

void HostNode::ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done) {
  StopApplyingAt(clock_->Now() + deadline);
  engine_->ShutdownAsync(deadline, [this, done = std::move(done)](absl::Status result) mutable {
    readers_.WhenIdle([this, done = std::move(done), result = std::move(result)]() mutable {
      if (done) CallHost("a shutdown's completion", [&] { std::exchange(done, nullptr)(std::move(result)); });
    });
  });
}

absl::Status HostNode::Shutdown(absl::Duration deadline) {
  if (IsCalling()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "Shutdown was called by a callback of the node, and would wait for that to return; call it on "
                     "another thread, or ShutdownAsync");
  }
  const Instant until = clock_->Now() + deadline;
  StopApplyingAt(until);
  // The engine ends by `deadline` on its own clock; this wait only trusts it.
  auto result = Await<absl::Status>([&](auto done) { engine_->ShutdownAsync(deadline, std::move(done)); });
  // What is committed may be applied until the deadline, and everything that was to be completed is posted by now.
  Drain(std::max(until - clock_->Now(), absl::ZeroDuration()));
  // What is left is the source of a snapshot, or a deferred answer.
  if (!host_.AwaitOthers(std::max(until - clock_->Now(), absl::ZeroDuration()) + kSilentWait)) SayWhatIsAwaited();
  readers_.Join();
  backups_.Stop();
  engine_->Close();
  Drain(absl::ZeroDuration());
  return result;
}

void HostNode::Drain(absl::Duration patience) {
  Awaited<bool> drained;
  apply_->Post([this, done = drained.Callback()] {
    completions_.RunPosted(/*reads_yield=*/false);
    completions_.AfterRelief([done] { done(true); });
  });
  if (drained.WaitFor(std::min(patience, absl::Hours(24)) + kSilentWait)) return;
  SayWhatIsAwaited();
  drained.Take();
}

void HostNode::SayWhatIsAwaited() {
  log_sink_->Write(LogLevel::kWarning, "quorum", absl::StrCat("event=shutdown_waits for=\"", host_.Describe(), "\""));
}

void HostNode::Abandon() {
  StopApplyingAt(Instant());
  readers_.Join();    // revokes the views, which still takes the state machine
  abandoned_ = true;  // looked at by every call that is about to begin, after it made itself known
  while (!host_.AwaitOthers(absl::Hours(1))) {
  }
}

// ---- On the strand -----------------------------------------------------------------------------------

void HostNode::Commit(CommittedChunk chunk) {
  std::unique_lock<std::mutex> lock(group_mutex_);
  if (std::exchange(last_group_is_open_, true)) return groups_.back().push_back(std::move(chunk));
  groups_.emplace_back().push_back(std::move(chunk));
  lock.unlock();
  Task task = [this] { ApplyNextGroup(); };
  has_trials_ ? trial_gate_->PostAhead(std::move(task)) : apply_->Post(std::move(task));
}

void HostNode::Try(const std::shared_ptr<TrialOrder>& order, TrialDone done) {
  PostInOrder([this, order, done = std::move(done)]() mutable {
    order->has_begun = true;
    TrialVerdict verdict = applier_.Try(*order);
    if (absl::IsDataLoss(verdict.failure)) ProbeDatabase();
    std::move(done)(std::move(verdict));
  });
}

void HostNode::UndoTrial() {
  trial_gate_->PostAhead([this] { applier_.UndoTrial(); });
}

void HostNode::PostInOrder(Task task) {
  {
    const std::lock_guard<std::mutex> lock(group_mutex_);
    last_group_is_open_ = false;
  }
  inline_ == nullptr ? apply_->Post(std::move(task)) : inline_->PostToThread(std::move(task));
}

void HostNode::Capture(CaptureDone done) {
  PostInOrder([this, done = std::move(done)]() mutable { std::move(done)(applier_.Capture()); });
}

void HostNode::CaptureForPeer(CaptureDone done) {
  engine_->routine_comparisons().BeforeCopy(
      kComparisonBeforeCopyMax, [this, done = std::move(done)](const absl::StatusOr<bool>& compared) mutable {
        const absl::Status may = compared.ok() ? engine_->routine_comparisons().CheckUndisputed() : compared.status();
        may.ok() ? CaptureIfSound(std::move(done)) : std::move(done)(may);
      });
}

void HostNode::CaptureIfSound(CaptureDone done) {
  PostInOrder([this, done = std::move(done)]() mutable {
    if (absl::Status sound = soundness_.CheckGivesCopies(); !sound.ok()) return std::move(done)(std::move(sound));
    applier_.CaptureForPeer(std::move(done));
  });
}

void HostNode::SnapshotTaken(LogPosition position) {
  if (restore_.backup() != nullptr) PostInOrder([this] { restore_.Discard(); });
  if (database_ != nullptr) apply_->Post([this, position] { database_->NoteSnapshot(position.end); });
}

void HostNode::HistoryChanged(const raft::HistoryStatus& status) {
  history_ = status.id;
  if (database_ == nullptr) return;
  PostInOrder([this, history = status.id] {
    if (const absl::Status fits = database_->SetHistory(history); !fits.ok()) Fail(fits);
  });
}

absl::Status HostNode::Load(SnapshotToLoad snapshot) {
  // Chunks that were handed out before are applied before: the thread keeps the order.
  PostInOrder([this, snapshot = std::move(snapshot)] { LoadNow(snapshot); });
  return absl::OkStatus();
}

void HostNode::LeadershipChanged(const Leadership& leadership) {
  watchers_.Set(leadership);
  if (leadership_listener_) leadership_listener_(leadership);
  engine_->record_timer().SetLeadership(leadership);
  PostInOrder([this] {
    ReportLeadership();
    AskForScheduledRecord();
  });
}

void HostNode::MembersChanged(const Members& members) {
  if (watchers_.SetMembers(members)) apply_->Post([this] { CallWatchers(); });
}

void HostNode::Judged(Offset offset, bool differs, Task done) {
  PostInOrder([this, offset, differs, done = std::move(done)]() mutable {
    const bool has_differed = soundness_.differs();
    soundness_.Judged(offset, differs);
    if (!soundness_.has_directory() && (has_differed || soundness_.differs())) {
      applier_.MarkSnapshots(soundness_.differs());
      return engine_->TakeSnapshot([done = std::move(done)](const auto& /*taken*/) mutable { std::move(done)(); });
    }
    if (database_ != nullptr && has_differed != soundness_.differs() && WhyNotApplied().ok())
      applier_.SyncDatabase().IgnoreError();
    std::move(done)();
  });
}

void HostNode::Halted(const absl::Status&) { halted_ = true; }

// ---- On the apply thread -------------------------------------------------------------------------------

absl::Status HostNode::WhyNotApplied() const {
  if (halted_) {
    return MakeError(Reason::kHalted, Outcome::kUnknown, "this node stopped itself before it applied the proposal");
  }
  const int64_t stop_at = stop_applying_at_;
  if (stop_at == INT64_MAX || clock_->Now().nanos() < stop_at) return absl::OkStatus();
  return MakeError(Reason::kShuttingDown, Outcome::kUnknown,
                   "this node was shut down before it applied the proposal, which is committed");
}

void HostNode::ReportReadOverload(bool lasts) {
  if (!lasts) return engine_->problems().Clear("overloaded", "reads");
  engine_->problems().Raise(MakeProblem("overloaded", "reads arrive faster than this replica answers them"), "reads");
}

void HostNode::ProbeDatabase() {
  probed_at_ = clock_->Now();
  if (WhyNotApplied().ok()) soundness_.Probed(database_->Probe());
  MeasureRoom();
}

void HostNode::MeasureRoom() {
  if (!has_trials_ || clock_->Now() < room_due_at_ || !WhyNotApplied().ok()) return;
  room_due_at_ = clock_->Now() + kRoomPeriod;
  engine_->RunOnStrand(
      [engine = engine_.get(), room = database_->MeasureRoom()] { engine->programs().NoteDatabaseRoom(room); });
}

void HostNode::ApplyNextGroup() {
  std::unique_lock<std::mutex> lock(group_mutex_);
  const ChunkGroup group = std::move(groups_.front());
  groups_.pop_front();
  if (groups_.empty()) last_group_is_open_ = false;
  lock.unlock();
  if (const absl::Status applied = applier_.Apply(group); !applied.ok()) {
    if (ReasonOf(applied) != Reason::kShuttingDown) Fail(applied);
    return;
  }
  lock.lock();
  const bool has_next = !groups_.empty();
  lock.unlock();
  MeasureRoom();
  // The next trial would wait for these callbacks anyway, and what they propose then needs no round trip of its own.
  if (has_trials_) completions_.RunPosted();
  ReportApplied(group);
  AskForScheduledRecord();
  // M-71: their own turn may be queued behind the next group, or behind all the other state machines of a host.
  if (has_next || inline_ == nullptr) completions_.RunPosted();
}

void HostNode::ReportApplied(const ChunkGroup& group) {
  if (group.size() == 1) return engine_->RunOnStrand([this, end = group.front().end()] { engine_->Applied(end); });
  // One task reports all chunks. The engine then flushes once, and measures the pace of the whole call.
  std::vector<Offset> ends;
  for (const CommittedChunk& chunk : group) ends.push_back(chunk.end());
  engine_->RunOnStrand([this, ends = std::move(ends)] {
    for (const Offset end : ends) engine_->Applied(end);
  });
}

void HostNode::LoadNow(const SnapshotToLoad& snapshot) {
  if (!WhyNotApplied().ok()) return;
  const Offset end = snapshot.position.end;
  const bool is_from_peer = end > own_snapshot_end_ || snapshot.records->head().kind == SnapshotKind::kCheckpoint;
  const bool replaces_state = is_from_peer && (database_ == nullptr || database_->stored().end < end);
  if (const absl::Status loaded = applier_.Load(snapshot); !loaded.ok()) return Fail(loaded);
  if (replaces_state) soundness_.Replaced(end);
  if (replaces_state || !soundness_.has_directory()) soundness_.Inherit({.differs = applier_.marks_snapshots()});
  if (soundness_.has_directory()) applier_.MarkSnapshots(false);
  restore_.Discard();
  engine_->RunOnStrand([this, position = snapshot.position, replaces_state] {
    engine_->Loaded(position);
    if (replaces_state) engine_->routine_comparisons().NoteReplaced();
  });
  AskForScheduledRecord();
}

void HostNode::ReachedMark(uint64_t token, Offset end) {
  const StateVersions& versions = applier_.versions();
  digests_.Take(engine_->comparisons().orders(), {token, end, versions.refusals_hash, versions.changes_hash});
}

void HostNode::Progressed() {
  engine_->RunOnStrand([this] { engine_->Progressed(); });
}

// M-71: a slow state machine may need minutes for one group of chunks, and the callers can't wait for that.
void HostNode::BetweenCalls(Offset end, bool is_inside_batch) {
  engine_->RunOnStrand([this, end, is_inside_batch] { engine_->Reached(end, is_inside_batch); });
  if (!is_inside_batch) AskForScheduledRecord();
  is_inside_batch ? completions_.RunLate() : completions_.RunPosted();
}

void HostNode::Worked(Instant began, Instant ended) {
  engine_->NoteWork(ended.nanos() - began.nanos(), applier_.call_size());
  engine_->tenancy().NoteWork(ended, ended - began);
}

void HostNode::WantSnapshot() { engine_->HastenSnapshot(); }

void HostNode::VersionsChanged(VersionsReport report) {
  engine_->RunOnStrand(
      [engine = engine_.get(), report = std::move(report)]() mutable { engine->programs().Note(std::move(report)); });
}

void HostNode::Fail(const absl::Status& cause) { StopApplyingAndHalt(&halted_, engine_.get(), cause); }

void HostNode::ReportLeadership() {
  if (abandoned_) return;
  const Leadership newest = watchers_.Get();
  if (newest != reported_) {
    reported_ = newest;
    CallHost("the state machine's OnLeadership", [&] {
      if (!abandoned_) state_machine_->OnLeadership(newest);
    });
  }
  // A watcher may have seen a value that the state machine missed, so it can be behind even if nothing was reported.
  CallWatchers();
}

// It only reads, so an error or an exception costs the timers, and not the node.
void HostNode::AskForScheduledRecord(bool is_awaited) {
  RecordTimer& timer = engine_->record_timer();
  const Epoch epoch = timer.asks_in();
  if (epoch == Epoch() || !WhyNotApplied().ok()) return;
  NextRecord next = std::nullopt;
  const auto ask = [&] {
    const LocalCall local(state_machine_);
    // A timer's record may send, so it waits for room as a write does. The record that makes room asks again.
    if (!abandoned_ && applier_.TakesWrites()) next = state_machine_->NextScheduledRecord();
    return next.status();
  };
  const auto name = [] { return std::string("the state machine's NextScheduledRecord"); };
  if (absl::Status asked = host_.Run(name, ask, Reason::kRefused); !asked.ok()) next = std::move(asked);
  timer.Report(epoch, std::move(next), applier_.append_time_ms(), is_awaited);
}

// All of Deliver counts as the host's code, because Deliver destroys a watcher that has removed itself.
void HostNode::CallWatchers() {
  CallHost("a watcher", [this] { watchers_.Deliver(); });
}

void HostNode::CallHost(absl::string_view what, absl::FunctionRef<void()> call) {
  const LocalCall local(state_machine_);
  const absl::Status called = host_.Run([&] { return std::string(what); },
                                        [&] {
                                          call();
                                          return absl::OkStatus();
                                        });
  if (!called.ok()) StopApplyingAndHalt(&halted_, engine_.get(), called);
}

}  // namespace quorate::quorum
