#include "testing/simulator/run.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "base/election_state.h"
#include "base/xoshiro.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/testing/simulator.h"
#include "quorum/state/database/disk_state_machine_cast.h"
#include "testing/simulator/clients.h"
#include "testing/simulator/cluster.h"
#include "testing/simulator/hooks.h"
#include "testing/simulator/judge.h"
#include "testing/simulator/message_digest.h"
#include "testing/simulator/nemesis.h"
#include "testing/simulator/record_rot.h"
#include "testing/simulator/referee.h"

namespace quorate::testing::simulator {

// Reads back what really is on a disk: a copy of it, without anything that wasn't synced, is opened as after a power
// failure, and must hold the log up to where the store said that it was durable, and the vote that it said was stored
// (I-12, I-03; and with them I-08, which counts on what stores say). The node itself notices nothing.
//
// Sampled: a look costs as much as a restart.
//
// One thread.

// Tells the referee what is missing. `node` is up.
void AuditDisk(Cluster* cluster, int node);

void AuditDisk(Cluster* cluster, int index) {
  Cluster::Node& node = cluster->At(index);
  if (!CheckRepaired(cluster, index).ok()) return;
  if (!node.up || node.dying || node.process == nullptr || node.rot.has_value()) return;
  const HooksPause pause;  // what is read here is no step of the library under test
  Xoshiro random(node.life);
  SimDisk disk = node.files.SaveDisk();
  disk.Crash(Survival::kNone, &random);
  SimFileSystem files(node.life);
  files.LoadDisk(std::move(disk));
  ManualClock clock;
  ManualExecutor executor(&clock);
  ManualExecutorFactory executors(&executor);
  SimulatedStorage storage = cluster->StorageOf(index);
  storage.files = &files;
  storage.executors = &executors;
  storage.clock = &clock;
  absl::StatusOr<Stores> stores = cluster->subject().storage.open(storage);
  if (!stores.ok()) {
    return cluster->referee().Fail("I-12", absl::StrCat("what is synced on the disk of node ", index,
                                                        " doesn't open: ", stores.status().message()));
  }
  absl::StatusOr<std::optional<ElectionState>> vote = LoadElectionState(*stores->election_state);
  std::vector<Batch> batches;
  absl::StatusOr<LogBounds> bounds = stores->log->Open([&batches](const Batch& batch) {
    batches.push_back(batch);
    return absl::OkStatus();
  });
  if (!vote.ok() || !bounds.ok()) {
    return cluster->referee().Fail(
        "I-12", absl::StrCat("what is synced on the disk of node ", index,
                             " can't be read: ", vote.ok() ? bounds.status().message() : vote.status().message()));
  }
  cluster->referee().Audited(index, *vote, *bounds, batches);
  stores->log.reset();
  stores->election_state.reset();
  stores->snapshots.reset();
}

namespace {

// More tasks and timers on a machine where nothing happens are a leak (I-25).
constexpr size_t kIdleTasksMax = 100;

// Faults that are never repaired. Normally a simulation repairs every fault before it checks that the quorum is live.
// But a real quorum must stay live while faults persist: disks stay slow for weeks, a machine never comes back, or a
// link drops packets in one direction. So some simulations make the same liveness checks with faults still in place.
// They keep only faults that a healthy majority must tolerate.
//
// A fully connected majority of the voters always remains, with equally fast disks. A node that is cut off from the
// leader doesn't have to know the leader or serve clients. It must not disrupt the leader, though.
// Calls must all come from one thread.
class LastingTrouble {
 public:
  LastingTrouble(Cluster* cluster, const SimulationPlan& plan)
      : cluster_(cluster), plan_(plan), random_(plan.seed * 31 + 6) {}

  // Removes a minority of the machines permanently. Call it while faults are still being injected.
  void BuryAMinority();
  // Call when all other faults have been repaired.
  void Begin();

  // Returns true if `node` is up and connected to `leader` in both directions. Only such a node is required to know the
  // leader and serve clients.
  [[nodiscard]] bool TakesPart(int node, int leader) const;
  // The extra time that liveness checks must allow for the slow disks.
  [[nodiscard]] absl::Duration Delay() const;
  // The names of the lasting faults in this run.
  [[nodiscard]] const std::set<std::string>& kinds() const { return kinds_; }

 private:
  void CutSomeLinks();
  void RaiseFirewalls();
  // Voters that the quorum can lose all at once.
  std::vector<int> Dispensable();

  Cluster* const cluster_;
  const SimulationPlan& plan_;
  Xoshiro random_;
  std::set<std::string> kinds_;
};

std::vector<int> LastingTrouble::Dispensable() {
  std::vector<int> nodes;
  const int leader = cluster_->Leader();
  // A node is dispensable only with respect to the current voter set. Return no nodes if there is no leader, or if the
  // leader is changing the voters.
  if (leader < 0 || cluster_->At(leader).process == nullptr ||
      cluster_->At(leader).process->Describe().voter_change.has_value()) {
    return nodes;
  }
  std::set<ReplicaKey> keys;
  for (int i = 0; i < cluster_->size(); ++i) {
    if (cluster_->At(i).gone) keys.insert(cluster_->At(i).key);
  }
  const int first = static_cast<int>(random_.Below(static_cast<uint64_t>(cluster_->size())));
  for (int i = 0; i < cluster_->size(); ++i) {
    const int index = (first + i) % cluster_->size();
    const Cluster::Node& node = cluster_->At(index);
    if (!node.up || !keys.insert(node.key).second) continue;
    if (cluster_->referee().CommittedIsSafeWithout(keys)) {
      nodes.push_back(index);
    } else {
      keys.erase(node.key);
    }
  }
  return nodes;
}

void LastingTrouble::BuryAMinority() {
  if (plan_.config.minority_dead == 0) return;
  for (const int index : Dispensable()) {
    cluster_->LoseForGood(index, /*announced=*/random_.Below(2) == 0);
    kinds_.insert("a minority is dead");
  }
}

void LastingTrouble::Begin() {
  if (plan_.config.lasting_cuts == 1) CutSomeLinks();
  if (plan_.config.lasting_cuts == 2) RaiseFirewalls();
  if (plan_.config.lasting_disk_ms != 0) {
    for (int i = 0; i < cluster_->size(); ++i) {
      cluster_->At(i).machine.SlowDisk(absl::Milliseconds(plan_.config.lasting_disk_ms));
    }
    kinds_.insert("all disks are slow");
  }
  if (plan_.config.event_us != 0) kinds_.insert("the processors are slow");
}

// Each link is cut in one direction only, so its two ends disagree about whether the other is alive.
void LastingTrouble::CutSomeLinks() {
  SimNetwork& network = cluster_->network();
  for (const int index : Dispensable()) {
    for (int other = 0; other < cluster_->size(); ++other) {
      const uint64_t way = random_.Below(3);
      if (other == index || way == 0) continue;
      network.Cut(way == 1 ? index : other, way == 1 ? other : index, true);
      kinds_.insert("links lose what goes one way");
    }
  }
  if (random_.Below(2) == 0) network.BreakCutConnections();
}

void LastingTrouble::RaiseFirewalls() {
  for (const int index : Dispensable()) {
    cluster_->network().RaiseFirewall(index, /*noticed=*/random_.Below(2) == 0);
    kinds_.insert("nobody can connect to a minority");
  }
}

bool LastingTrouble::TakesPart(int node, int leader) const {
  const Cluster::Node& one = cluster_->At(node);
  if (one.lost || one.gone) return false;
  const SimNetwork& network = cluster_->network();
  return node == leader || leader < 0 || (!network.IsCut(node, leader) && !network.IsCut(leader, node));
}

absl::Duration LastingTrouble::Delay() const {
  // Starting a node, electing a leader and committing a record each need a few fsyncs in a row, on several nodes. The
  // factor leaves time for all of them.
  return 100 * absl::Milliseconds(plan_.config.lasting_disk_ms);
}

class OneRun {
 public:
  OneRun(const SimulationPlan& plan, const Subject& subject, const WorkloadFactory& workload, const RunOptions& options)
      : plan_(plan),
        hooks_(plan.seed, plan.config.buggify != 0, options.mutant),
        scheduler_(plan.seed * 31),
        referee_(&scheduler_),
        cluster_(&scheduler_, plan, subject, &referee_),
        clients_(&cluster_, plan, workload()),
        nemesis_(&cluster_, plan),
        lasting_(&cluster_, plan),
        audits_(plan.seed * 31 + 5) {
    scheduler_.on_event = options.on_event;
    cluster_.SetTrace(options.trace);
    cluster_.answers().states = options.states;
    if (options.canary) referee_.ForgetWrites();
    cluster_.on_death = [this](int node) { clients_.NodeDied(node); };
    cluster_.on_burial = [this](int node) {
      clients_.NodeBuried(node);
      nemesis_.OnBurial(node);
    };
    nemesis_.SetFlood([this](int node, int64_t calls) {
      const absl::Duration timeout = absl::Milliseconds(plan_.config.call_timeout);
      // The first of them may be what kills it.
      for (; calls > 0 && cluster_.At(node).up; --calls) (void)clients_.Call(node, ClientCall::Kind::kPropose, timeout);
    });
    referee_.OnMoments([this](int node, Moment moment) { nemesis_.OnMoment(node, moment); });
  }

  // What processes still complete goes to the clients.
  ~OneRun() { cluster_.TearDown(); }
  OneRun(const OneRun&) = delete;
  OneRun& operator=(const OneRun&) = delete;

  RunResult Go() {
    const Instant start = scheduler_.now();
    cluster_.StartAll();
    clients_.Begin();
    nemesis_.Begin();
    ScheduleAudit();
    const absl::Duration duration = absl::Milliseconds(plan_.config.duration);
    plan_.config.one_leader != 0 ? RunUnderOneLeader(duration) : RunFor(duration);
    if (Fine()) Heal();
    if (Fine()) AwaitRepairs();
    if (Fine()) StayQuiet();
    if (Fine()) AwaitLastTimer();
    if (Fine()) CheckEqual();
    if (Fine()) Judge();
    if (Fine()) Reopen();
    return Result(start);
  }

 private:
  [[nodiscard]] bool Fine() const { return !referee_.violation().has_value(); }

  void RunFor(absl::Duration span) {
    const Instant end = scheduler_.now() + span;
    while (Fine() && scheduler_.RunNext(end)) {
    }
  }
  // Looks at `condition` now and then; false when it doesn't hold in time.
  template <typename Condition>
  bool RunUntil(Condition condition, absl::Duration limit) {
    const Instant end = scheduler_.now() + limit;
    while (Fine() && scheduler_.now() < end) {
      if (condition()) return true;
      RunFor(std::min(limit / 200, end - scheduler_.now()));
    }
    return condition();
  }

  // I-27, under load. A quorum may need several tries to find its first leader.
  void RunUnderOneLeader(absl::Duration span) {
    const bool commits = RunUntil([&] { return referee_.history().committed_end() > Offset(0); }, span);
    if (!commits) return referee_.Fail("I-26", absl::StrCat("nothing is committed, and there is no fault", Who()));
    const Epoch epoch = referee_.newest_epoch();
    if (!RunUntil([&] { return referee_.newest_epoch() != epoch || cluster_.Leader() < 0; }, span)) return;
    referee_.Fail("I-27", absl::StrCat("the leader of epoch ", epoch.value(), " was deposed without a fault", Who()));
  }

  // Somebody's disk is read back now and then.
  void ScheduleAudit() {
    scheduler_.After(absl::Milliseconds(500 + audits_.Below(4'000)), EventKind::kCheck, Scheduler::kNobody, [this] {
      AuditDisk(&cluster_, static_cast<int>(audits_.Below(static_cast<uint64_t>(cluster_.size()))));
      if (!quiet_) ScheduleAudit();
    });
  }

  [[nodiscard]] absl::Duration HealTime(int64_t spread) const {
    const SimulationConfig& c = plan_.config;
    return absl::Milliseconds(10 * spread * (c.fetch_timeout + c.election_timeout + c.backoff_max));
  }

  // All know the same leader, and it knows itself. -1: no.
  int AgreedLeader() {
    const int leader = cluster_.Leader();
    if (leader < 0) return -1;
    const Leadership& truth = cluster_.At(leader).state->leadership();
    for (int i = 0; i < cluster_.size(); ++i) {
      if (!lasting_.TakesPart(i, leader)) continue;
      const Cluster::Node& node = cluster_.At(i);
      if (!node.up || node.state == nullptr || node.state->leadership().leader != truth.leader ||
          node.state->leadership().epoch != truth.epoch) {
        return -1;
      }
    }
    return leader;
  }

  // A last resort leads although another voter could.
  bool OughtToHandOver(int leader) {
    if (cluster_.At(leader).priority != kPriorityNever) return false;
    for (const Voter& voter : referee_.At(leader).voters().voters()) {
      const Cluster::Node& node = cluster_.At(voter.key.id.value());
      if (node.up && node.key == voter.key && node.priority != kPriorityNever) return true;
    }
    return false;
  }
  // A static voter on a new disk takes its seat back.
  bool LacksAStaticVoter(int leader) {
    const SimulationConfig& config = plan_.config;
    if (config.static_voters == 0) return false;
    for (int i = 0; i < config.voters; ++i) {
      if (lasting_.TakesPart(i, leader) && !referee_.At(leader).voters().Contains(cluster_.At(i).key)) return true;
    }
    return false;
  }
  bool IsSettled() {
    const int leader = AgreedLeader();
    // While its own disk is at the last write, a leader may still find that the others' are faster (F-D12).
    return leader >= 0 && !OughtToHandOver(leader) && !LacksAStaticVoter(leader) &&
           referee_.At(leader).durable == referee_.At(leader).log.end();
  }

  // Calls until it succeeds or time is up.
  bool Succeeds(ClientCall::Kind kind, int node, Instant end) {
    while (Fine()) {
      const int at = node >= 0 ? node : AgreedLeader();
      if (at >= 0 && cluster_.At(at).up && cluster_.At(at).process != nullptr) {
        const size_t call = clients_.Call(at, kind, absl::Seconds(5));
        RunUntil([&] { return clients_.calls()[call].end != ClientCall::End::kOpen; }, absl::Seconds(10));
        if (clients_.calls()[call].end == ClientCall::End::kOk) return true;
      }
      if (scheduler_.now() >= end) return false;
      RunFor(absl::Milliseconds(20));
    }
    return false;
  }

  // A node that is far behind has time for as long as its log grows: a slow disk gives it one small fetch a second. And
  // the leadership may pass to one that it is cut off from.
  bool Serves(int node, Instant end, absl::Duration time) {
    const Offset committed = referee_.history().committed_end();
    Offset log_end = referee_.At(node).log.end();
    while (Fine() && lasting_.TakesPart(node, AgreedLeader())) {
      if (Succeeds(ClientCall::Kind::kRead, node, scheduler_.now())) return true;
      if (referee_.At(node).log.end() > log_end && referee_.At(node).log.end() <= committed) {
        log_end = referee_.At(node).log.end();
        end = scheduler_.now() + time;
      }
      if (scheduler_.now() >= end) return false;
      RunFor(absl::Milliseconds(20));
    }
    return true;
  }

  void Heal() {
    for (int i = 0; i < cluster_.size(); ++i) (void)CheckRepaired(&cluster_, i);
    lasting_.BuryAMinority();
    nemesis_.End();
    lasting_.Begin();
    clients_.Stop();
    hooks_.StopBuggify();
    for (int i = 0; i < cluster_.size(); ++i) {
      if (!cluster_.At(i).up && !cluster_.At(i).gone) cluster_.StartAgain(i, absl::Milliseconds(1));
    }
    const absl::Duration time = HealTime(plan_.config.timeout_spread) + absl::Milliseconds(500) + lasting_.Delay();
    const Instant end = scheduler_.now() + time;
    if (!RunUntil([&] { return AgreedLeader() >= 0; }, time)) {
      return referee_.Fail("I-26", absl::StrCat("no leader that all agree on within ", absl::FormatDuration(time),
                                                " after the last fault", Who()));
    }
    if (!Succeeds(ClientCall::Kind::kPropose, -1, end)) {
      return referee_.Fail("I-26", absl::StrCat("no write succeeds within ", absl::FormatDuration(time),
                                                " after the last fault", Who()));
    }
    for (int i = 0; i < cluster_.size(); ++i) {
      if (!Serves(i, end, time)) {
        return referee_.Fail("I-26", absl::StrCat("node ", i, " answers no read within ", absl::FormatDuration(time),
                                                  " after the last fault", Who()));
      }
    }
    const absl::Duration longest = absl::Milliseconds(plan_.config.call_timeout) * 1.25 + absl::Seconds(1);
    if (!RunUntil([&] { return clients_.open() == 0; }, std::max(longest, time))) {
      referee_.Fail("I-26", absl::StrCat(clients_.open(), " calls of clients have no answer after their deadlines"));
    }
  }

  void AwaitRepairs() {
    // A pass of the scrubber has a pause and a read for each of many small segments.
    const absl::Duration time = absl::Seconds(30) + 10 * (HealTime(plan_.config.timeout_spread) + lasting_.Delay());
    for (int i = 0; i < cluster_.size(); ++i) {
      if (RunUntil([&] { return CheckRepaired(&cluster_, i).ok(); }, time)) continue;
      return referee_.Fail("I-31", absl::StrCat("node ", i, " doesn't repair ", CheckRepaired(&cluster_, i).message()));
    }
  }

  std::string Who() {
    std::string text = ":";
    for (int i = 0; i < cluster_.size(); ++i) {
      const Cluster::Node& node = cluster_.At(i);
      absl::StrAppend(&text, " node ", i);
      if (!node.up || node.process == nullptr) {
        absl::StrAppend(&text, " is down;");
        continue;
      }
      const QuorumDescription now = node.process->Describe();
      absl::StrAppend(&text, " is ", ToString(now.role), " in epoch ", now.epoch.value(), ", leader ",
                      now.leader.value(), ", log ", now.log_start.value(), "..", now.log_end.value(), ", committed ",
                      now.high_watermark.value(), ", ", now.voters.size(), " voters", now.damage.empty() ? "" : ", ",
                      now.damage, ";");
    }
    return text;
  }

  void StayQuiet() {
    cluster_.answers().schedules = false;
    // What is still on its way from before - a late duplicate may take two minutes - has no part in this. But a
    // connection whose end is noticed only now costs somebody the sight of its leader: those are waited for, and so is
    // the election that the last of them may bring about.
    const Instant calm = cluster_.network().last_break() + (HealTime(1) + lasting_.Delay()) / 10;
    RunFor(std::max(calm - scheduler_.now(), absl::ZeroDuration()));
    if (!RunUntil([&] { return IsSettled(); }, HealTime(1) + lasting_.Delay())) {
      return referee_.Fail("I-26",
                           absl::StrCat("the leader that all agreed on was lost again, or doesn't hand over to ",
                                        "one that likes to lead, or a static voter has no seat", Who()));
    }
    const int leader = AgreedLeader();
    const Epoch epoch = referee_.newest_epoch();
    quiet_ = true;
    RunFor(10 * HealTime(1));
    if (!Fine()) return;
    if (referee_.newest_epoch() != epoch || AgreedLeader() != leader) {
      referee_.Fail("I-27", absl::StrCat("node ", leader, " led epoch ", epoch.value(),
                                         " and nothing happened, but now the newest epoch is ",
                                         referee_.newest_epoch().value(), Who()));
    }
    for (int i = 0; i < cluster_.size(); ++i) {
      if (!lasting_.TakesPart(i, leader) || cluster_.At(i).machine.pending() <= kIdleTasksMax) continue;
      referee_.Fail("I-25", absl::StrCat("node ", i, " has ", cluster_.At(i).machine.pending(),
                                         " tasks and timers, and nothing to do"));
    }
    if (cluster_.network().waiting() > 0) referee_.Fail("I-25", "messages wait at a machine that isn't paused");
  }

  // The leader keeps the record that was scheduled last, which may be under way just now.
  void AwaitLastTimer() {
    if (cluster_.answers().scheduled.empty()) return;
    const int leader = AgreedLeader();
    for (Offset end = kNoOffset; Fine() && end != referee_.At(leader).log.end();) {
      end = referee_.At(leader).log.end();
      RunFor(HealTime(1) + lasting_.Delay());
    }
    if (AgreedLeader() < 0) referee_.Fail("I-27", absl::StrCat("the quiet quorum has lost its leader", Who()));
  }

  // I-28
  void CheckEqual() {
    const Replica& model = referee_.At(AgreedLeader());
    for (int i = 0; i < cluster_.size(); ++i) {
      if (!lasting_.TakesPart(i, model.node)) continue;
      const Replica& replica = referee_.At(i);
      if (replica.log.end() != model.log.end() ||
          replica.log.ChainAt(replica.log.end()) != model.log.ChainAt(model.log.end()) ||
          replica.high_watermark != model.high_watermark ||
          (!replica.voters().empty() && !(replica.voters() == model.voters()))) {
        return referee_.Fail("I-28", absl::StrCat("nodes ", i, " and ", model.node, " differ in the end", Who()));
      }
      cluster_.At(i).state->CheckState();
      if (cluster_.At(i).state->end() != cluster_.At(model.node).state->end()) {
        return referee_.Fail("I-28", absl::StrCat("node ", i, " hasn't applied what node ", model.node, " has"));
      }
    }
  }

  void Judge() {
    Machine clock(&scheduler_, Scheduler::kNobody, plan_.seed, Latencies());
    Xoshiro random(plan_.seed);
    std::unique_ptr<StateMachine> fresh = cluster_.subject().machine(
        SimulatedProcess{Scheduler::kNobody, clock.clock(), &random, cluster_.real_files().DirectoryOnDemand()});
    DiskStateMachine* const database =
        cluster_.subject().has_real_database ? DiskStateMachineCast::From(*fresh) : nullptr;
    JudgeClients(referee_.history(), &clients_, fresh.get(), database, &referee_, cluster_.answers());
  }

  // I-28: what a power failure leaves of each disk opens again, with all that was acknowledged.
  void Reopen() {
    for (int i = 0; i < cluster_.size(); ++i) {
      cluster_.Kill(i, Survival::kNone, true, std::nullopt);
    }
    RunFor(absl::Milliseconds(1));
    for (int i = 0; i < cluster_.size() && Fine(); ++i) {
      if (absl::Status opened = cluster_.OpenStorageOnce(i); !opened.ok()) {
        referee_.Fail("I-28", absl::StrCat("the disk of node ", i, " doesn't open again: ", opened.message()));
      }
    }
  }

  RunResult Result(Instant start) {
    RunResult result;
    result.violation = referee_.violation();
    result.trace_hash = scheduler_.trace().value();
    result.events = scheduler_.events();
    result.simulated = scheduler_.now() - start;
    result.calls = clients_.calls().size();
    result.succeeded = clients_.succeeded();
    result.elections = referee_.elections();
    result.committed = static_cast<uint64_t>(referee_.history().committed_end().value());
    result.network = cluster_.network().counters();
    result.faults = nemesis_.done();
    result.lasting = lasting_.kinds();
    result.marks = hooks_.marks();
    result.mutant_was_reached = hooks_.mutant_was_reached();
    return result;
  }

  const SimulationPlan& plan_;
  RunHooks hooks_;
  Scheduler scheduler_;
  Referee referee_;
  Cluster cluster_;
  Clients clients_;
  Nemesis nemesis_;
  LastingTrouble lasting_;
  Xoshiro audits_;
  bool quiet_ = false;
};

// ---- The built-in workload ------------------------------------------------------------------------------------------
//
// The state machine and the clients that quorate's own runs use: a few keys, each with a value that is a register, a
// sum and a chain at once, so that every order of two writes shows in somebody's answer.
//
//   w X     the value is X now                     answers ""
//   c X Y   if the value is X, it is Y now         answers 1 or 0
//   i N     adds N to the value                    answers the sum
//   a X     the value is hash(value, X) now        answers it
//
// One thread.

// Captures in O(1): the map is shared until the next write.
class StoreMachine final : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override;
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override;
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position) override;
  [[nodiscard]] std::string Read(const std::string& key) const;

 private:
  using Values = std::map<std::string, std::string>;
  std::shared_ptr<Values> values_ = std::make_shared<Values>();
};

class StoreWorkload final : public Workload {
 public:
  StoreWorkload(int keys, int reads_permille, uint64_t padding_max)
      : keys_(keys), reads_permille_(reads_permille), padding_max_(padding_max) {}
  WorkloadCall Next(int client, uint64_t serial, Random* random) override;
  std::string Answer(StateMachine* machine, const WorkloadCall& call) override;
  [[nodiscard]] const SequentialModel* model() const override { return &model_; }

 private:
  class Model final : public SequentialModel {
   public:
    [[nodiscard]] std::string InitialState() const override { return ""; }
    [[nodiscard]] std::optional<std::string> Apply(absl::string_view state, const Operation& operation) const override;
  };
  const int keys_;
  const int reads_permille_;
  const uint64_t padding_max_;
  const Model model_;
};

// What an operation makes of a value, and answers.
struct Effect {
  std::string value;
  std::string answer;
};

Effect Perform(const std::string& value, absl::string_view input) {
  const std::vector<std::string> words = absl::StrSplit(input, ' ');
  int64_t number = 0;
  int64_t sum = 0;
  switch (words[0][0]) {
    case 'w':
      return {words.at(1), ""};
    case 'c':
      return value == words.at(1) ? Effect{words.at(2), "1"} : Effect{value, "0"};
    case 'i':
      // A value that is no number counts as 0; sums stay far from the limits.
      if (!absl::SimpleAtoi(value, &sum) || sum > 1'000'000'000) sum = 0;
      if (!absl::SimpleAtoi(words.at(1), &number)) number = 1;
      return {absl::StrCat(sum + number), absl::StrCat(sum + number)};
    default: {
      const std::string next = absl::StrCat(absl::Hex(BytesDigest(absl::StrCat(value, "|", words.at(1)))));
      return {next, next};
    }
  }
}

class StoreSource final : public SnapshotSource {
 public:
  explicit StoreSource(std::shared_ptr<const std::map<std::string, std::string>> values)
      : values_(std::move(values)), at_(values_->begin()) {}
  absl::StatusOr<std::optional<std::string>> Next() override {
    if (at_ == values_->end()) return std::nullopt;
    std::string record = absl::StrCat(at_->first, " ", at_->second);
    ++at_;
    return std::optional<std::string>(std::move(record));
  }

 private:
  std::shared_ptr<const std::map<std::string, std::string>> values_;
  std::map<std::string, std::string>::const_iterator at_;
};

// "serial key operation…"
absl::Status StoreMachine::Apply(absl::Span<const CommittedRecord> records) {
  if (values_.use_count() > 1) values_ = std::make_shared<Values>(*values_);
  for (const CommittedRecord& record : records) {
    const std::pair<std::string, std::string> serial = absl::StrSplit(record.data, absl::MaxSplits(' ', 1));
    const std::pair<std::string, std::string> call = absl::StrSplit(serial.second, absl::MaxSplits(' ', 1));
    if (call.second.empty()) return absl::InvalidArgumentError("a record without an operation");
    std::string& value = (*values_)[call.first];
    Effect outcome = Perform(value, call.second);
    value = std::move(outcome.value);
    if (record.result != nullptr) *record.result = std::move(outcome.answer);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<SnapshotSource>> StoreMachine::CaptureSnapshot() {
  return std::make_unique<StoreSource>(values_);
}

absl::Status StoreMachine::LoadSnapshot(SnapshotRecords& records, LogPosition) {
  auto values = std::make_shared<Values>();
  while (true) {
    absl::StatusOr<std::optional<absl::string_view>> next = records.Next();
    if (!next.ok()) return next.status();
    if (!next->has_value()) break;
    const std::pair<std::string, std::string> entry = absl::StrSplit(**next, absl::MaxSplits(' ', 1));
    values->insert(entry);
  }
  values_ = std::move(values);
  return absl::OkStatus();
}

std::string StoreMachine::Read(const std::string& key) const {
  const auto value = values_->find(key);
  return value == values_->end() ? "" : value->second;
}

WorkloadCall StoreWorkload::Next(int client, uint64_t serial, Random* random) {
  WorkloadCall call;
  call.key = absl::StrCat("k", random->Below(static_cast<uint64_t>(keys_)));
  call.query = call.key;
  // Whoever looks whether both kinds succeed needs both, whatever the plan says.
  call.read = random->Below(1000) < static_cast<uint64_t>(client < 0 ? 500 : reads_permille_);
  if (call.read) return call;
  switch (random->Below(5)) {
    case 0:
      call.input = absl::StrCat("w ", serial);
      break;
    case 1:
      call.input = absl::StrCat("c ", random->Below(serial + 1), " ", serial);
      break;
    case 2:
      call.input = absl::StrCat("i ", 1 + random->Below(9));
      break;
    default:
      call.input = absl::StrCat("a ", serial);
  }
  const size_t padding = padding_max_ > 0 && random->Below(8) == 0 ? random->Below(padding_max_) : 0;
  call.record = absl::StrCat(serial, std::string(padding, '.'), " ", call.key, " ", call.input);
  return call;
}

std::string StoreWorkload::Answer(StateMachine* machine, const WorkloadCall& call) {
  return static_cast<StoreMachine*>(machine)->Read(call.query);
}

std::optional<std::string> StoreWorkload::Model::Apply(absl::string_view state, const Operation& operation) const {
  const std::string value(state);
  if (operation.input == "read") {
    if (operation.output.has_value() && *operation.output != value) return std::nullopt;
    return value;
  }
  Effect outcome = Perform(value, operation.input);
  if (operation.output.has_value() && *operation.output != outcome.answer) return std::nullopt;
  return std::move(outcome.value);
}

}  // namespace

RunResult Run(const SimulationPlan& plan, const Subject& subject, const WorkloadFactory& workload,
              const RunOptions& options) {
  return OneRun(plan, subject, workload, options).Go();
}

Subject OwnSubject() {
  Subject subject;
  subject.machine = [](const SimulatedProcess&) { return std::make_unique<StoreMachine>(); };
  subject.storage = FileStorageAdapter();
  return subject;
}

WorkloadFactory OwnWorkload(const SimulationPlan& plan) {
  const auto keys = static_cast<int>(plan.config.keys);
  const auto reads = static_cast<int>(plan.config.read_permille);
  const auto padding_max = static_cast<uint64_t>(plan.config.record_bytes);
  return [=] { return std::make_unique<StoreWorkload>(keys, reads, padding_max); };
}

}  // namespace quorate::testing::simulator
