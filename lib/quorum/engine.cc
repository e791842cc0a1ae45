#include "quorum/engine.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/prefetch.h"
#include "base/threads.h"
#include "quorate/text.h"
#include "quorum/admin/health/description.h"
#include "quorum/admin/health/invariants.h"
#include "quorum/admin/health/observed_problems.h"
#include "quorum/admin/membership/own_endpoints.h"
#include "quorum/admin/recovery/new_quorum.h"
#include "quorum/admin/versions/voter_programs.h"
#include "quorum/context/core_config.h"
#include "quorum/context/engine_context.h"
#include "quorum/context/inline_executor.h"
#include "quorum/flow/shared_window.h"
#include "quorum/guarded.h"
#include "quorum/log/directory_watch.h"
#include "quorum/recover.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/repair/covered_damage.h"
#include "raft/observer.h"
#include "raft/voter_set.h"

namespace quorate::quorum {

Engine::Engine(QuorumOptions options, QuorumDependencies dependencies, CommitSink* sink, Tenancy& tenancy)
    : context_(
          std::move(options), std::move(dependencies), tenancy, sink, [this] { Flush(); },
          [this](absl::Status cause) { Halt(std::move(cause)); }),
      snapshot_schedule_(context_.options.snapshots, Now()) {
  roll_call_.AnswerWith([this] { return Describe().problems; });
  context_.heal = [this](Offset from) { return healer_.ReadFailed(from); };
  if (context_.snapshots == nullptr) {
    snapshot_schedule_.Disable(
        MakeError(Reason::kRefused, Outcome::kNotApplied, "this node has no store for snapshots, so it takes none"));
  }
  if (tenancy.sharing().threads) {
    // Other groups have used the thread since this one's last turn, so its state has left the CPU's caches.
    context_.strand.PrepareRunnersWith([this] {
      if (context_.core != nullptr) context_.core->Prefetch();
      PrefetchWhole(this);
    });
  }
  tenancy.Attach(this);
}

DiskWatch::Cleanup Engine::MakeDiskCleanup() {
  if (context_.snapshots == nullptr) return {};
  return {[this] { snapshot_driver_.MakeRoom(); },
          [this](const absl::Status& why) { context_.sink->RevokeViews(why); }};
}

void Engine::EnableMemberCalls(WriteTaker taker) {
  takes_member_calls_ = true;
  programs_ = std::make_unique<VoterPrograms>(context_, peers_, side_, calls_, feed_);
  calls_.StampWith(&clocks_);
  write_path_.Enable(std::move(taker));
  wanted_voters_.Listen(call_server_);
  lag_.Listen();
  clocks_.Listen();
  programs_->Listen();
  caller_.Listen();
  comparisons_.Listen();
}

Engine::~Engine() {
  Close();
  context_.timer.reset();  // joins: what it still runs uses the strand
}

raft::EngineConfig Engine::MakeCoreConfig() {
  raft::EngineConfig config = CoreConfigOf(context_.options, context_.starting_state);
  // Names this life of the process: two draws, so never zero by any sane chance.
  // In two statements: which argument of a call comes first is up to the compiler, and runs must not be.
  const uint64_t incarnation_high = context_.dependencies.random->Next();
  config.incarnation = IncarnationId(Uuid(incarnation_high, context_.dependencies.random->Next()));
  if (sender_.identity().has_value()) config.incarnation = sender_.identity()->incarnation;  // a repair came first
  if (const std::string place = context_.dependencies.log->place(); !place.empty())
    config.directory_argument = ShellWord(place);
  config.priority = PriorityInForce();
  config.observers_keep_data = observers_keep_data_;
  config.offers_on_demand = context_.checkpoints != nullptr;
  config.has_surviving_state = context_.starting_state.position.end > Offset(0);
  context_.tenancy.Configure(&config);
  return config;
}

absl::Status Engine::Start() {
  // Close takes the stores apart, and waits for this.
  const std::lock_guard<std::mutex> starting(starting_);
  absl::Status refusal;
  context_.strand.RunAndWait([&] { refusal = BeginStart(); });
  if (!refusal.ok()) return refusal;
  const absl::StatusOr<std::optional<Offset>> database_end = context_.sink->OpenState();
  if (!database_end.ok()) return database_end.status();
  SnapshotStore* store = context_.snapshots == nullptr ? nullptr : context_.snapshots->store();
  StoreRecovery stores({context_.options.cluster_id, context_.dependencies.log.get(),
                        context_.dependencies.election_state.get(), store, context_.dependencies.log_sink.get(),
                        &ending_, context_.options.initial_voters, &context_.metrics.repairs, *database_end,
                        /*state_may_precede_log=*/context_.dependencies.state_machine != nullptr});
  if (std::optional<absl::StatusOr<RecoveredStores>> opened = stores.Open()) return Join(*std::move(opened));
  const absl::StatusOr<bool> covered = CoverDamageByDatabase(context_, stores);
  if (!covered.ok()) return covered.status();
  if (auto opened = *covered ? stores.Open() : std::nullopt) return Join(*std::move(opened));
  if (!StartRepair::IsPossible(context_, stores)) return Join(stores.OpenWithoutCopies());
  context_.strand.RunAndWait([&] { refusal = BeginRepair(std::move(stores)); });
  return refusal;
}

// Start doesn't wait for the repair: the peers that have the copies may be started by the same thread.
absl::Status Engine::BeginRepair(StoreRecovery stores) {
  if (context_.stopping || context_.stopped) return calls_.Refusal();
  context_.damage = stores.Damage();
  try {
    start_repair_ = std::make_unique<StartRepair>(context_, link_, std::move(stores),
                                                  [this](absl::StatusOr<RecoveredStores> recovered) {
                                                    const absl::Status joined = Join(std::move(recovered));
                                                    if (!joined.ok() && !ending_)
                                                      context_.strand.Run([this, joined] { Halt(joined); });
                                                  });
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
  const absl::Status started = link_.Start(IdentityOf(MakeCoreConfig()));
  if (started.ok()) start_repair_->Begin();
  return started;
}

void Engine::OnRepairMessage(Message message) {
  context_.strand.Run([this, message = std::move(message)]() mutable {
    if (context_.runs()) {
      // A member that repairs its log at a start says nothing else, and an empty core must still hear of its history.
      if (!message.IsResponse() && context_.core->log_end().end == Offset(0)) context_.core->Receive(Now(), message);
      return healer_.Receive(message);
    }
    if (!context_.stopped && start_repair_ != nullptr) start_repair_->Receive(std::move(message));
  });
}

TransportIdentity Engine::IdentityOf(const raft::EngineConfig& config) {
  return {config.cluster_id, config.self, config.incarnation, peers_.versions().own(), context_.options.host_version};
}

absl::Status Engine::Join(absl::StatusOr<RecoveredStores> recovered) {
  if (!recovered.ok()) return recovered.status();
  if (absl::Status resumed = Resume(*recovered); !resumed.ok()) return resumed;
  raft::RecoveredState& state = recovered->state;
  state.applied = context_.starting_state.position;
  if (context_.snapshots != nullptr) {
    std::optional<SnapshotInfo> verified;
    if (state.snapshot.has_value()) verified = state.snapshot->info;
    context_.snapshots->Adopt(recovered->snapshots, verified);
    context_.strand.RunAndWait([&] { snapshot_driver_.AdoptLog(std::move(recovered->log_sizes)); });
  }
  const std::optional<Batch> owed =
      recovered->reset_log_to.has_value() ? std::nullopt : EndLostSessions(context_.options, &state);
  if (!recovered->reset_log_to.has_value() && !owed.has_value()) {
    absl::Status started;
    context_.strand.RunAndWait([&] { started = StartCore(std::move(state)); });
    return started;
  }
  // This node speaks when its log says what its snapshot says, and not before: what it would acknowledge meanwhile
  // would rest on the snapshot alone. Not waited for here: under virtual time the log's thread is this one.
  // Start has returned by then, so calls must hear that they may be repeated.
  context_.strand.RunAndWait([this] { context_.damage = "the log is being reset to its snapshot"; });
  auto start = [this, state = std::move(state)](absl::Status reset) mutable {
    context_.strand.Run([this, reset = std::move(reset), state = std::move(state)]() mutable {
      if (context_.stopped) return;
      absl::Status started = reset.ok() ? StartCore(std::move(state)) : reset;
      if (!started.ok()) Halt(std::move(started));
    });
  };
  if (owed.has_value()) {
    context_.dependencies.log->Append(
        {*owed}, [start = std::move(start)](const absl::StatusOr<Offset>& end) mutable { start(end.status()); });
  } else {
    context_.dependencies.log->ResetTo(*recovered->reset_log_to, std::move(start));
  }
  return absl::OkStatus();
}

// Other founders would begin without the existing state.
absl::Status Engine::CheckFoundsAlone(const raft::RecoveredState& state) const {
  const std::vector<Voter>& voters =
      state.voters.empty() ? context_.options.initial_voters : state.voters.back().voters;
  const bool is_alone = voters.size() == 1 && voters.front().key.id == context_.options.self.id;
  if (is_alone || state.snapshot.has_value()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   "a node with existing_state must found its quorum as the only voter, and add the others afterwards. "
                   "To join a quorum instead, unset existing_state and begin with an empty state");
}

absl::Status Engine::Resume(const RecoveredStores& stores) {
  const bool has_existing_state = context_.options.existing_state;
  if (absl::Status alone = has_existing_state ? CheckFoundsAlone(stores.state) : absl::OkStatus(); !alone.ok())
    return alone;
  absl::StatusOr<StartingState> state = context_.sink->Resume(stores);
  if (!state.ok()) return state.status();
  // A database says itself whether it has the state, because the option may outlast it.
  if (context_.dependencies.disk_state_machine == nullptr) state->precedes_log |= has_existing_state;
  if (raft::VoterSet(SurvivorOf({}, stores.state).voters).notes().state_precedes_log) {
    // M-90
    if (!state->precedes_log && !stores.state.snapshot.has_value()) {
      return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                       "this quorum began with existing data, which its log lacks, and this node has them no more. Put "
                       "its database back, or load a plain StateMachine and set existing_state. If another member has "
                       "the data, replace this node's disk");
    }
    state->precedes_log = true;
  }
  context_.strand.RunAndWait([&] { context_.starting_state = *state; });
  const bool must_be_alone = state->precedes_log && state->position.end == Offset(0) && state->backup == 0;
  return must_be_alone ? CheckFoundsAlone(stores.state) : absl::OkStatus();
}

absl::Status Engine::BeginStart() {
  if (context_.stopping || context_.stopped) {
    return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was shut down, and doesn't start again");
  }
  if (std::exchange(started_, true)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a node can be started once");
  }
  return absl::OkStatus();
}

absl::Status Engine::StartCore(raft::RecoveredState recovered) {
  if (context_.stopping || context_.stopped) {
    return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was shut down while it started");
  }
  if (!context_.fault.ok()) return context_.fault;
  raft::EngineConfig config = MakeCoreConfig();
  ChooseOwnEndpoints(context_.owner, recovered, &config);
  if (has_heard_of_history_ && recovered.log.end.end == Offset(0)) {
    ElectionState election = recovered.election.value_or(ElectionState());
    election.standing.blank = election.standing.heard_of_history = true;
    recovered.election = election;
  }
  const TransportIdentity identity = IdentityOf(config);
  const std::optional<raft::RecoveredState::Snapshot> snapshot = recovered.snapshot;
  context_.core = raft::EngineCore::Make(std::move(config), std::move(recovered), context_.dependencies.random);
  if (absl::Status known = level_gate_.ReadLog(); !known.ok()) {
    context_.core.reset();
    return known;
  }
  if (context_.dependencies.state_machine != nullptr) snapshot_driver_.AwaitReplay(context_.core->log_end().end);
  // Both in one task: what the transport says meanwhile waits behind it. The core doesn't hear before its start, and
  // a connection that it never heard of is one whose break means nothing to it.
  absl::Status started = link_.Start(identity);
  if (snapshot.has_value()) {
    // Nothing is applied before it is loaded. A host gives the turn for that only once the transport runs.
    snapshot_schedule_.NoteSize(snapshot->info.bytes);
    feed_.Install(snapshot->info.id);
  }
  context_.damage.clear();
  scrubber_.Schedule();
  disk_watch_.Start();
  if (context_.snapshots != nullptr)
    WatchDirectory(context_, [this](Task task) { context_.snapshots->Post(std::move(task)); });
  if (started.ok()) context_.core->Start(Now());
  early_.Release();
  return started;
}

// ---- Calls from any thread ----

void Engine::Propose(Proposal proposal, ProposalDone done) {
  if (!calls_.BeginProposal(proposal, done)) return;
  context_.strand.Enter([this, proposal = std::move(proposal), done = std::move(done)]() mutable {
    const bool may_reach_core = proposal.host_version > 0;
    calls_.Propose(std::move(proposal), std::move(done));
    if (!may_reach_core) SkipFlushIfOnlyQueued();
  });
}

void Engine::Write(CalledWrite&& write) {
  if (!write_path_.Put(std::move(write))) return;
  context_.strand.Enter([this] {
    write_path_.TakeWrites();
    SkipFlushIfOnlyQueued();
  });
}

// The event that the queue waits for brings its own flush. A host must hear of each call, because it counts the memory.
void Engine::SkipFlushIfOnlyQueued() {
  if (context_.tenancy.sharing().memory || !context_.runs() || write_path_.IsWriteDue()) return;
  if (calls_.proposals().has_queued() ? !calls_.AwaitsLog() : !write_path_.has_writes()) return;
  if (timer_armed_for_ <= std::min(calls_.NextDeadline(), WritesDeadline()) && !HaltIfBroken())
    context_.strand.SkipFlush();
}

// Likewise, the writes that would only wait for that event stay in the inbox. The timer takes them at the latest.
void Engine::LetWritesWait() {
  const bool may_wait = !context_.tenancy.sharing().memory && !context_.stopping && write_path_.WouldWritesWait();
  if (write_path_.inbox().PromiseTake(may_wait ? timer_armed_for_ : Instant::Infinite()))
    context_.strand.Run([this] { write_path_.TakeWrites(); });
}

void Engine::ReadBarrier(absl::Duration timeout, ReadDone done) {
  context_.strand.Enter([this, timeout, done = std::move(done)]() mutable {
    if (takes_member_calls_ && early_.MustWait())
      return early_.HoldAndRepeat(timeout, std::move(done), std::bind_front(&Calls::ReadBarrier, &calls_));
    calls_.ReadBarrier(timeout, std::move(done));
    // The end of the probe under way, or the timer, brings the flush that this read needs.
    if (calls_.reads().has_probe() && timer_armed_for_ <= calls_.reads().NextDeadline() && !HaltIfBroken())
      context_.strand.SkipFlush();
  });
}

void Engine::ChangeVoters(VoterChange change, VoterChangeOptions options, CallDone done) {
  context_.strand.Run([this, change = std::move(change), options, done = std::move(done)]() mutable {
    calls_.ChangeVoters(change, options, std::move(done));
  });
}

void Engine::TransferLeadership(std::optional<NodeId> to, absl::Duration timeout, CallDone done) {
  context_.strand.Run([this, to, timeout, done = std::move(done)]() mutable {
    calls_.TransferLeadership(to, timeout, std::move(done));
  });
}

absl::Status Engine::SetPriority(int priority) {
  if (absl::Status valid = ValidatePriority(priority); !valid.ok()) return valid;
  context_.strand.Run([this, priority] {
    priority_ = static_cast<uint8_t>(priority);
    RenewPriority();
  });
  return absl::OkStatus();
}

void Engine::SetFlaw(StateFlaw flaw) {
  if (context_.flaw.exchange(flaw) == flaw) return;
  context_.RunUnlessStopped([this] { RenewPriority(); });
}

void Engine::SetDrained(bool drained) {
  context_.strand.Run([this, drained] {
    drained_ = drained;
    RenewPriority();
  });
}

void Engine::StepDown() {
  context_.strand.Run([this] {
    if (context_.runs()) context_.core->Resign(Now(), /*shutting_down=*/false);
  });
}

bool Engine::OfferLeadership(NodeId to) {
  bool offered = false;
  context_.strand.RunAndWait([&] {
    if (!context_.runs() || !IsActiveLeader() || context_.core->voter_change().has_value()) return;
    const std::vector<Voter>& voters = context_.core->voters();
    for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
      const bool votes = std::ranges::find(voters, replica.key, &Voter::key) != voters.end();
      const bool keeps_up = replica.asleep || replica.last_caught_up > Now() + -context_.options.timeouts.election;
      offered |= replica.key.id == to && votes && keeps_up && !replica.busy && replica.priority >= priority_;
    }
    if (offered) calls_.TransferLeadership(to, context_.options.timeouts.election, [](const absl::Status&) {});
  });
  return offered;
}

void Engine::AnnounceTo(const ReplicaKey& replica) {
  context_.strand.Run([this, replica] {
    if (context_.runs()) context_.core->AnnounceTo(replica);
  });
}

void Engine::SessionChecked(const raft::SessionCheck& check, bool is_open) {
  const InlineScope scope(context_.applies_inline);
  context_.strand.Enter([this, check, is_open] {
    if (context_.runs()) context_.core->SessionChecked(Now(), check, is_open);
  });
}

bool Engine::ShortenLog(std::shared_ptr<void> until_done, bool is_urgent) {
  bool is_able = false;
  context_.strand.RunAndWait(
      [&] { is_able = context_.runs() && snapshot_driver_.ShortenLog(std::move(until_done), is_urgent); });
  return is_able;
}

void Engine::SuspectLeader(NodeId leader) {
  context_.RunUnlessStopped([this, leader] { context_.core->SuspectLeader(Now(), leader); });
}

void Engine::AnnounceLongWork() {
  context_.strand.Run([this] {
    if (!context_.runs()) return;
    context_.core->AnnounceLongWork(Now());
    PerformEffects(TakeEffects());  // the work may come before this round's flush
  });
}

void Engine::TakeSnapshot(SnapshotDone done) {
  context_.strand.Run([this, done = std::move(done)]() mutable {
    if (!context_.fault.ok() || context_.stopping || context_.stopped || context_.core == nullptr)
      return std::move(done)(calls_.Refusal());
    snapshot_schedule_.Request(Now(), std::move(done));
  });
}

HostVersion Engine::LowestHostVersion() {
  HostVersion lowest;
  context_.strand.RunAndWait([&] {
    lowest = peers_.FindLowestHostVersion();
    if (context_.runs()) peers_.AgreeOnHostVersion();  // the caller may write that version next
  });
  return lowest;
}

QuorumDescription Engine::Describe() {
  QuorumDescription out;
  context_.strand.RunAndWait([&] {
    // A sole voter has no deadlines, so its timer doesn't look.
    if (context_.core != nullptr && context_.fault.ok() && !context_.stopped) shared_ids_.OnTime(Now());
    out = DescribeQuorum(context_, feed_);
    out.priority = priority_;
    out.level = level_gate_.level();
    const bool is_state_outside_log = out.leader != kNoNode && snapshot_driver_.IsStateOutsideLog();
    out.problems =
        context_.problems.List(ObserveProblems({context_, out, peers_, catch_up_, roll_call_, lag_, snapshot_schedule_,
                                                is_state_outside_log, caller_.IsRefusingWrites()}));
    out.not_ready = WhatBlocks(out.problems, Blocks::kReadiness);
  });
  return out;
}

RollResult Engine::CallRoll() {
  RollResult result;
  context_.strand.RunAndWait([&] { result = roll_call_.Call(); });
  return result;
}

// ---- On the strand ----

Epoch Engine::epoch() const { return context_.core == nullptr ? Epoch() : context_.core->epoch(); }

Offset Engine::high_watermark() const { return context_.core == nullptr ? Offset() : context_.core->high_watermark(); }

Executor::TimerId Engine::ScheduleOnStrand(Instant when, Task task) {
  return context_.timer->PostAt(
      when, [this, task = std::move(task)]() mutable { context_.RunUnlessStopped(std::move(task)); });
}

void Engine::Flush() {
  HaltIfBroken();
  if (context_.core == nullptr) return;
  if (context_.core->asleep()) context_.core->Tick(Now());  // its time stands still
  HandOverIfSlow();
  do {
    if (context_.stopped) return;
    write_path_.TakeWrites();
    calls_.NoteProgress();
    if (feed_.apply_stalled()) feed_.WatchApply();  // the timer finds the beginning of a stall
    if (write_path_.IsWriteDue()) StepWrites();     // so that the writes join this batch
    calls_.AskForReads();
    do {
      PerformEffects(TakeEffects());
    } while (calls_.AppendProposals());
    if (calls_.AskForReads()) PerformEffects(TakeEffects());  // a probe that has just ended makes way for the next
    level_gate_.AfterEvents();
    healer_.AfterEvents();
    calls_.ExpireCalls();
    feed_.FeedSink(/*is_awaited=*/write_path_.has_writes() || !calls_.reads().NextDeadline().is_infinite(),
                   YieldsThread());
    context_.core->NoteApplied(std::min(feed_.finished(), snapshot_driver_.owes_checkpoint_from()));
    calls_.admission().AfterEvents(feed_.reached(), lag_.awaited(), lag_.share());
    UpdateLeadership();
    catch_up_.AfterEvents();
    lag_.AfterEvents(catch_up_);
    routine_comparisons_.AfterEvents(catch_up_.is_done());
    health_.AfterEvents();
    survey_.AfterEvents();
    calls_.EndCalls(feed_.applied_end());
    feed_.NoteTrial(calls_.trials().pace());
    StepWrites();
    snapshot_driver_.AdvanceSnapshots();
    disk_watch_.AfterEvents();
    AdvanceShutdown();
    // A sink that applies on the strand may have proposed something just now.
  } while (calls_.IsBatchDue() && !context_.stopped);
  CheckInvariants();
  HaltIfBroken();
  if (!context_.stopped) ArmTimer();
  LetWritesWait();
  if (context_.tenancy.sharing().memory) ReportToHost();
}

// The followers that have fallen behind on a slow host would starve the groups that it leads, and only those have
// callers. Without such groups, yielding would only let the followers that have caught up hold the others back.
bool Engine::YieldsThread() const {
  if (catch_up_.LastingLag() <= kCaughtUpLag || context_.core->role() == ReplicaRole::kLeader) return false;
  SharedWindow* const shared = context_.tenancy.shared_window();
  return shared != nullptr && shared->HasOpenBatches();
}

void Engine::HandOverIfSlow() {
  if (context_.stopped) return;
  const auto is_saturated = [this] { return calls_.admission().is_overloaded() && lag_.IsSaturated(); };
  const auto has_spare_time = [this](const ReplicaKey& voter) { return lag_.HasSpareTime(voter); };
  const std::optional<SlowPart> slow = slow_leader_.Step(*context_.core, {is_saturated, has_spare_time});
  if (slow.has_value()) health_.LogSlowLeader(*slow);
}

void Engine::StepWrites() {
  if (programs_ != nullptr) programs_->AfterEvents();
  if (takes_member_calls_ && context_.fault.ok()) clocks_.AfterEvents();
  record_timer_.AfterEvents();
  write_path_.AfterEvents();
}

void Engine::ReportToHost() {
  raft::EngineCore& core = *context_.core;
  // The page cache serves followers that lag. So the tail keeps only what the state machine still needs.
  const size_t tail = core.TrimTail(context_.tenancy.is_short_of_memory() ? core.high_watermark() : feed_.handed_out());
  Tenancy::Report report{.leads = core.role() == ReplicaRole::kLeader,
                         .asleep = core.asleep(),
                         .bytes = tail + calls_.proposals().queued_bytes() + feed_.bytes_in_flight(),
                         .level = level_gate_.level()};
  report.seeks_leader = core.leader().id == kNoNode;
  report.commits = report.leads && core.high_watermark() < core.log_end().end;
  report.applies = feed_.applied_end() < core.high_watermark();
  report.catches_up = report.applies && !catch_up_.is_done();
  if (report.commits) core.DelayCommitNotices(context_.tenancy.is_crowded());
  if (!report.leads) report.bytes += write_path_.write_bytes();  // a leader counts them as proposals
  if (!core.is_voter() && core.committed_voters() == nullptr) {
    const ReplicaKey& self = context_.options.self;
    report.removed = raft::VoterSet(core.VotersAsOf(core.log_end().end)).WasRemoved(self);
    report.displaced = report.removed &&
                       std::ranges::any_of(core.voters(), [&](const Voter& voter) { return voter.key.id == self.id; });
  }
  context_.tenancy.Update(report);
}

void Engine::CheckInvariants() {
  if (context_.stopped || !context_.fault.ok()) return;
  const raft::EngineCore& core = *context_.core;
  CheckOffsets({.log_start = core.log_start().end,
                .applied = feed_.applied_end(),
                .handed_out = feed_.handed_out(),
                .committed = core.high_watermark(),
                .durable = core.durable_end(),
                .log_end = core.log_end().end});
  const PendingProposals& proposals = calls_.proposals();
  CheckQueues({.queued_records = {!proposals.has_queued(), static_cast<size_t>(proposals.queued_records())},
               .queued_bytes = {!proposals.has_queued(), proposals.queued_bytes()},
               .pending_bytes = {proposals.empty(), proposals.bytes()},
               .write_bytes = {!write_path_.has_writes(), write_path_.write_bytes()},
               .unsynced_bytes = {log_.appends_in_flight() == 0, log_.bytes_in_flight()},
               .applying_bytes = {!feed_.Applying(), feed_.bytes_in_flight()}});
}

bool Engine::HaltIfBroken() {
  absl::Status broken = InvariantScope::Take();
  if (broken.ok()) return false;
  HaltBroken(std::move(broken));
  return true;
}

void Engine::HaltBroken(absl::Status broken) {
  // All that a bug report needs, in one line.
  std::string state = absl::StrCat(feed_.FeedText(), " appends=", log_.appends_in_flight());
  if (context_.core != nullptr) {
    absl::StrAppend(
        &state, " role=", ToString(context_.core->role()), " epoch=", context_.core->epoch().value(),
        " leader=", context_.core->leader().id.value(), " log_start=", context_.core->log_start().end.value(),
        " log_end=", context_.core->log_end().end.value(), " durable_end=", context_.core->durable_end().value(),
        " high_watermark=", context_.core->high_watermark().value(), " voters=", context_.core->voters().size());
  }
  context_.Log(LogLevel::kError, "quorum", absl::StrCat("event=invariant_broken ", state));
  Halt(std::move(broken));
  context_.strand.Run([] {});  // this flush may be over, and the failed calls would wait for their deadlines
}

raft::Effects Engine::TakeEffects() {
  calls_.GuardPromises();
  raft::Effects effects = context_.core->TakeEffects();
  // Nothing leaves that a broken core says: once halted, it wants nothing.
  if (HaltIfBroken()) effects = context_.core->TakeEffects();
  if (context_.tenancy.sharing().links) context_.tenancy.Publish(context_.core->TakeSessionNews());
  if (context_.dependencies.observer != nullptr) context_.dependencies.observer->OnStep(*context_.core, effects);
  return effects;
}

void Engine::PerformEffects(raft::Effects&& effects) {
  // A follower's copy takes longer than the leader's own, so it gets the head start.
  const bool sends_first = context_.core->role() == ReplicaRole::kLeader;
  if (!sends_first) log_.Store(effects);
  snapshot_driver_.HoldEmptyOffers(effects);
  if (context_.is_unsound()) WithholdOffers(effects);
  peers_.Send(effects);
  if (sends_first) log_.Store(effects);
  log_.ReadForFollowers(effects);
  snapshot_driver_.PerformSnapshotEffects(effects);
  if (effects.refused_life.has_value()) health_.LogRefusedLife(*effects.refused_life);
  if (effects.forget_applied || effects.install_snapshot.has_value()) catch_up_.BeginAgain();
  if (effects.forget_applied) feed_.Rewind();
  if (effects.forget_applied && context_.starting_state.precedes_log) {
    Halt(MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                   "this node was to found a quorum with its existing state, but the quorum exists already"));
  }
  calls_.Complete(effects);
  if (effects.history_changed && context_.fault.ok()) {
    const raft::HistoryStatus history = context_.core->history();
    health_.LogHistory(history);
    side_.SetHistory(history.id);
    context_.sink->HistoryChanged(history);
  }
  if (effects.halt.has_value()) Halt(*std::move(effects.halt));
}

void Engine::UpdateLeadership() {
  const bool leads = context_.fault.ok() && context_.core->role() == ReplicaRole::kLeader;
  if (!calls_.proposals().empty() && (!leads || (leadership_.is_self && leadership_.epoch != context_.core->epoch()))) {
    calls_.LeadershipLost();
  }
  const LeaderInfo& leader = context_.core->leader();
  if (leader.id == kNoNode) {
    health_.WatchLeaderless(leadership_);
  } else {
    health_.LeaderIsKnown();
  }
  static const auto* const nowhere = new Endpoint();
  const Endpoint& endpoint = leader.endpoints.empty() ? *nowhere : leader.endpoints.front();
  const bool is_self = leads && feed_.applied_end() > context_.core->epoch_start();
  // Compared in place: this runs after each event, and hardly ever finds news.
  if (context_.core->epoch() == leadership_.epoch && leader.id == leadership_.leader &&
      is_self == leadership_.is_self && endpoint == leadership_.endpoint) {
    return;
  }
  const Leadership now{context_.core->epoch(), leader.id, endpoint, is_self};
  if (now.leader != kNoNode && (now.epoch != leadership_.epoch || now.leader != leadership_.leader || now.is_self)) {
    context_.Log(LogLevel::kInfo, "raft",
                 absl::StrCat("event=leadership role=", ToString(context_.core->role()), " epoch=", now.epoch.value(),
                              " leader=", now.leader.value(), " log_end=", context_.core->log_end().end.value(),
                              " high_watermark=", context_.core->high_watermark().value()));
  }
  if (now.leader != kNoNode && std::exchange(counted_epoch_, now.epoch) != now.epoch) {
    context_.Measure([](QuorumMetrics& each) { each.leader_changes.Add(); });
  }
  if (now.leader != kNoNode) calls_.reads().NoteNewLeader();
  leadership_ = now;
  context_.sink->LeadershipChanged(leadership_);
}

void Engine::ArmTimer() {
  Instant next = std::min(context_.core->NextDeadline(), slow_leader_.NextDeadline(*context_.core));
  if (next < timer_armed_for_) next = context_.tenancy.Stretch(Now(), next);
  next = std::min({next, calls_.NextDeadline(), snapshot_schedule_.NextDeadline(snapshot_driver_.MayBegin()),
                   feed_.NextDeadline(), WritesDeadline()});
  if (context_.stopping && !context_.stopped) next = std::min(next, resigned_ ? shutdown_deadline_ : drain_deadline_);
  // An armed timer that is early enough stays: it costs one needless look, re-arming costs a lock each event.
  if (next.is_infinite() || timer_armed_for_ <= next) return;
  if (timer_id_ != Executor::kNoTimer) context_.timer->Cancel(timer_id_);
  timer_armed_for_ = next;
  timer_id_ = context_.timer->PostAt(next, [this] { context_.RunUnlessStopped([this] { OnTimer(); }); });
}

void Engine::OnTimer() {
  timer_armed_for_ = Instant::Infinite();
  timer_id_ = Executor::kNoTimer;
  const Instant now = Now();
  context_.core->Tick(now);
  health_.WatchDisk();  // no event says that nothing happens
  feed_.WatchApply();
  peers_.AgreeOnHostVersion();
  calls_.OnTime(now);
  if (context_.fault.ok()) shared_ids_.OnTime(now);
  if (takes_member_calls_ && context_.fault.ok()) {
    clocks_.OnTime(now);
    wanted_voters_.OnTime(now);
  }
  snapshot_schedule_.Expire(now);
}

// ---- The end ---------------------------------------------------------------------------------------

void Engine::FailAll(const absl::Status& refusal, absl::string_view why) {
  calls_.FailCalls(refusal, why);
  early_.Release();  // each is refused as a new call would be
  routine_comparisons_.FailAll(refusal);
  write_path_.FailAll(refusal);
  comparisons_.FailAll(refusal);
  snapshot_schedule_.FailAll(refusal);
  context_.turns.EndAll();
  snapshot_driver_.EndShortening();
}

void Engine::Halt(absl::Status cause) {
  if (!context_.fault.ok() || context_.stopped) return;
  context_.fault = std::move(cause);
  if (context_.core != nullptr) context_.core->Halt(context_.fault);
  context_.Log(LogLevel::kError, "quorum", absl::StrCat("event=halt cause=\"", context_.fault.message(), "\""));
  FailAll(calls_.Refusal(), "this node stopped itself");
  if (context_.snapshots != nullptr) context_.snapshots->CancelWrite();
  if (context_.checkpoints != nullptr) context_.checkpoints->CancelWrite();
  context_.sink->Halted(context_.fault);
  // Off the strand: stopping the transport waits for handlers that may be waiting to get in here, and the
  // host's callback is the host's. Closing the connections lets the others notice at once.
  context_.timer->Post([this, cause = context_.fault] {
    context_.dependencies.transport->Stop();
    if (!context_.dependencies.on_fault) return;
    // An exception of the callback is dropped: the node has stopped already.
    (void)Guarded("the fault callback failed", [&] {
      std::exchange(context_.dependencies.on_fault, nullptr)(cause);
      return absl::OkStatus();
    });
  });
}

void Engine::ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done) {
  ending_ = true;
  context_.strand.Run([this, deadline, done = std::move(done)]() mutable {
    if (context_.stopped) {
      context_.timer->Post([done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
      return;
    }
    shutdown_done_.push_back(std::move(done));
    // The earliest deadline applies, so that no caller waits beyond its own.
    const Instant now = Now();
    shutdown_deadline_ = std::min(shutdown_deadline_, now + deadline);
    drain_deadline_ = std::min(drain_deadline_, now + deadline / 2);
    if (context_.stopping) return;
    write_path_.SendWaitingWrites();
    context_.stopping = true;
    context_.sink->Stopping();
    if (context_.core == nullptr) {  // never started: nothing to hand over
      FinishShutdown(absl::OkStatus());
      return;
    }
    calls_.reads().FailAll(calls_.Refusal());
    // Flush goes on from here: AdvanceShutdown.
  });
}

void Engine::AdvanceShutdown() {
  if (!context_.stopping || context_.stopped) return;
  const Instant now = Now();
  const bool is_drained = calls_.proposals().empty() && !write_path_.has_writes();
  if (!resigned_ && (is_drained || now >= drain_deadline_ || !context_.fault.ok())) {
    resigned_ = true;
    if (context_.fault.ok()) context_.core->Resign(now, /*shutting_down=*/true);
    PerformEffects(TakeEffects());
  }
  const bool overdue = now >= shutdown_deadline_;
  if (!resigned_ || (context_.core->handing_over() && !overdue && context_.fault.ok())) return;
  FinishShutdown(context_.core->handing_over() && context_.fault.ok()
                     ? MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                 "stopped without an orderly hand-over: no successor answered before the deadline")
                     : absl::OkStatus());
}

void Engine::FinishShutdown(const absl::Status& result) {
  context_.stopped = true;
  const absl::Status refusal = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was shut down");
  FailAll(refusal, "this node was shut down");
  if (leadership_.is_self) context_.sink->LeadershipChanged(leadership_ = {.epoch = leadership_.epoch});
  if (context_.snapshots != nullptr) {
    context_.snapshots->CancelWrite();
    context_.snapshots->StopReading();
  }
  for (auto& done : shutdown_done_) {
    context_.timer->Post([done = std::move(done), result]() mutable { std::move(done)(result); });
  }
  shutdown_done_.clear();
}

void Engine::Close() {
  ending_ = true;
  std::call_once(closed_, [this] {
    context_.strand.RunAndWait([this] {
      context_.stopping = true;
      if (!context_.stopped) FinishShutdown(absl::OkStatus());
    });
    const std::lock_guard<std::mutex> starting(starting_);
    start_repair_.reset();
    calls_.validator().Stop();
    context_.dependencies.transport->Stop();
    if (context_.snapshots != nullptr) context_.snapshots->Stop();  // no host's code runs there any more
    if (context_.checkpoints != nullptr) context_.checkpoints->Stop();
    disk_watch_.Close();
    context_.dependencies.log.reset();
    context_.dependencies.election_state.reset();
  });
}

}  // namespace quorate::quorum
