#include "testing/simulator/cluster.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/status.h"
#include "testing/simulator/failure_report.h"
#include "testing/simulator/referee.h"

namespace quorate::testing::simulator {
namespace {

constexpr absl::string_view kPath = "/data";

Latencies LatenciesOf(const SimulationConfig& config) {
  Latencies latencies;
  latencies.disk = absl::Microseconds(config.disk_us);
  latencies.disk_tail_permille = static_cast<uint32_t>(config.disk_tail_permille);
  latencies.apply = absl::Microseconds(config.apply_us);
  latencies.apply_tail_permille = static_cast<uint32_t>(config.apply_tail_permille);
  latencies.event = absl::Microseconds(config.event_us);
  return latencies;
}

NetworkConditions ConditionsOf(const SimulationConfig& config) {
  NetworkConditions conditions;
  conditions.delay = absl::Microseconds(config.delay_us);
  conditions.tail_permille = static_cast<uint32_t>(config.delay_tail_permille);
  conditions.loss_permille = static_cast<uint32_t>(config.loss_permille);
  conditions.duplicate_permille = static_cast<uint32_t>(config.duplicate_permille);
  conditions.tamper_permille = static_cast<uint32_t>(config.tamper_permille);
  conditions.reorder = config.reorder != 0;
  conditions.bytes_per_second = config.bytes_per_second;
  return conditions;
}

QuorumTimeouts TimeoutsOf(const SimulationConfig& config, int64_t factor) {
  QuorumTimeouts timeouts;
  timeouts.election = absl::Milliseconds(config.election_timeout * factor);
  timeouts.fetch = absl::Milliseconds(config.fetch_timeout * factor);
  timeouts.election_backoff_max = absl::Milliseconds(config.backoff_max * factor);
  timeouts.request = absl::Milliseconds(config.request_timeout * factor);
  timeouts.retry_backoff = absl::Milliseconds(config.retry_backoff * factor);
  timeouts.silence_min = absl::Milliseconds(config.silence_min * factor);
  timeouts.disk_stall = absl::Milliseconds(config.disk_stall_timeout * factor);
  return timeouts;
}

// The options that are the same for all nodes.
QuorumOptions CommonOptionsOf(const SimulationConfig& config) {
  QuorumOptions options;
  // Faults may take a voter away for good before the founding. This mode also has every run that the others allow.
  options.founding = Founding::kMajority;
  options.auto_join = config.auto_join != 0;
  if (config.sessions > 0) options.sessions_max = static_cast<uint32_t>(config.sessions);
  options.snapshots.log_bytes = static_cast<uint64_t>(config.snapshot_log_bytes);
  options.snapshots.interval = absl::Milliseconds(config.snapshot_interval);
  options.batch_bytes_max = static_cast<size_t>(config.batch_bytes);
  options.pending_bytes_max = std::max<size_t>(options.batch_bytes_max, 1u << 20);
  options.tail_cache_bytes = static_cast<size_t>(config.tail_cache_bytes);
  options.fetch_credit_bytes = static_cast<uint32_t>(config.fetch_credit_bytes);
  return options;
}

// A node's log, as lines of the trace.
class TraceSink final : public LogSink {
 public:
  TraceSink(Scheduler* scheduler, int node, std::function<void(const std::string&)> trace)
      : scheduler_(scheduler), node_(node), trace_(std::move(trace)) {}
  [[nodiscard]] bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel, absl::string_view component, absl::string_view line) override {
    trace_(absl::StrCat(TimeText(scheduler_->now()), " node ", node_, " ", component, " ", line));
  }

 private:
  Scheduler* const scheduler_;
  const int node_;
  const std::function<void(const std::string&)> trace_;
};

// Tells when a node begins to download a snapshot.
class DownloadWatch final : public LogSink {
 public:
  DownloadWatch(std::shared_ptr<LogSink> next, std::function<void()> on_download)
      : next_(std::move(next)), on_download_(std::move(on_download)) {}
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (absl::StartsWith(line, "event=snapshot_progress")) on_download_();
    if (next_ != nullptr) next_->Write(level, component, line);
  }

 private:
  const std::shared_ptr<LogSink> next_;
  const std::function<void()> on_download_;
};

}  // namespace

Cluster::Cluster(Scheduler* scheduler, const SimulationPlan& plan, Subject subject, Referee* referee)
    : scheduler_(scheduler),
      config_(plan.config),
      subject_(std::move(subject)),
      referee_(referee),
      random_(plan.seed * 31 + 1),
      cluster_id_(Uuid(0xc1, plan.seed + 100)) {
  const auto count = static_cast<int>(config_.voters + config_.observers);
  for (const FaultAction& fault : plan.faults) scrubs_ = scrubs_ || fault.kind == FaultKind::kBitFlip;
  SimNetwork::Hooks hooks;
  hooks.on_send = [this](int node, const Message& message) { return Sends(node, message); };
  // The last place is for a node that isn't ours (quorum_faults.h).
  hooks.on_deliver = [this](int node, const Message& message) {
    if (node < size()) referee_->Delivers(node, message);
  };
  hooks.is_paused = [this](int node) { return node < size() && At(node).machine.paused(); };
  network_ = std::make_unique<SimNetwork>(scheduler, plan.seed * 31 + 2, ConditionsOf(config_), count + 1, hooks);
  for (int i = 0; i < count; ++i) {
    auto node =
        std::make_unique<Node>(scheduler, i, plan.seed * 1'000 + static_cast<uint64_t>(i) * 10, LatenciesOf(config_));
    node->endpoint = {"CONTROLLER", absl::StrCat("node-", i), 9093};
    node->key = {NodeId(i), DirectoryId(Uuid(0xd1, 1'000 + static_cast<uint64_t>(i) * 100))};
    node->timeouts =
        TimeoutsOf(config_, 1 + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(config_.timeout_spread))));
    if (config_.priorities != 0) {
      // One voter leads only as the last resort, the others like it more or less.
      node->priority = i == 0 ? kPriorityNever : static_cast<uint8_t>(1 + random_.Below(kPriorityMax));
    }
    node->files.SetCrashListener([this, i] { DieNow(i, /*announced=*/true); });
    Endpoint known = node->endpoint;
    if (config_.unnamed_voters != 0) known.listener.clear();
    const ReplicaKey listed = config_.static_voters != 0 ? ReplicaKey{node->key.id} : node->key;
    if (i < config_.voters) voters_.push_back({listed, {known}, 0, 1});
    nodes_.push_back(std::move(node));
  }
}

void Cluster::TearDown() {
  for (auto& node : nodes_) {
    node->files.SetCrashListener(nullptr);
    node->files.Crash();
    if (node->state != nullptr) node->state->Detach();
    referee_->LifeEnds(node->index);
  }
  for (auto& node : nodes_) {
    node->process.reset();
    node->storage.reset();
  }
}

SimulatedStorage Cluster::StorageOf(int index) const {
  Node* const node = nodes_[static_cast<size_t>(index)].get();
  SimulatedStorage storage;
  storage.files = &node->files;
  storage.path = std::string(kPath);
  storage.identity.cluster_id = cluster_id_;
  storage.identity.node_id = node->key.id;
  storage.identity.directory_id = node->key.directory;
  if (IsFounder(*node) && config_.static_voters == 0) storage.identity.initial_voters = voters_;
  storage.segment_bytes = static_cast<uint64_t>(config_.segment_bytes);
  storage.executors = node->machine.executors();
  storage.clock = node->machine.clock();
  return storage;
}

// Whether the node's configuration names the voters. With voters in the log only the founders' does; a later node
// finds it through the bootstrap servers, and so does a machine with a new disk, unless the quorum is static.
bool Cluster::IsFounder(const Node& node) const {
  if (config_.static_voters != 0) return true;
  return node.disks == 0 && (config_.dynamic_voters == 0 || node.index < config_.voters);
}

QuorumOptions Cluster::OptionsOf(const Node& node) const {
  QuorumOptions options = CommonOptionsOf(config_);
  options.cluster_id = cluster_id_;
  options.self = node.key;
  if (IsFounder(node)) options.initial_voters = voters_;
  for (const Voter& voter : voters_) options.bootstrap_servers.push_back(voter.endpoints.front());
  for (const auto& other : nodes_) {
    if (node.names_all_nodes && other->index >= config_.voters) options.bootstrap_servers.push_back(other->endpoint);
  }
  options.advertised_endpoints = {node.endpoint};
  options.priority = node.priority;
  options.timeouts = node.timeouts;
  if (scrubs_) options.scrub_interval = absl::Milliseconds(5 * config_.fetch_timeout);
  return options;
}

LifeFacts Cluster::FactsOf(const Node& node) const {
  return {node.key, OptionsOf(node).initial_voters, node.timeouts.fetch};
}

void Cluster::Format(Node* node) {
  const absl::Status formatted = subject_.storage.format(StorageOf(node->index));
  node->formatted = formatted.ok();
  if (!formatted.ok() && !node->dying) {
    referee_->Fail("I-28", absl::StrCat("node ", node->index, " can't format its disk: ", formatted.message()));
  }
}

void Cluster::StartAll() {
  for (int i = 0; i < size(); ++i) {
    // Formatted by an operator, who waits until it is done: not at the mercy of the run.
    Format(&At(i));
    StartAgain(i, absl::Nanoseconds(random_.Below(2'000'000)));
  }
}

void Cluster::StartAgain(int index, absl::Duration after) {
  Node& node = At(index);
  scheduler_->Cancel(node.restart);
  node.restart = scheduler_->After(after, EventKind::kFault, index, [this, index] { Start(index); });
}

void Cluster::Start(int index) {
  Node& node = At(index);
  if (node.up || node.gone) return;
  if (node.dying) return StartAgain(index, absl::Microseconds(1));
  node.up = true;
  ++node.life;
  if (node.lost) node.excuse = "its disk went back in time";
  if (!healing_ && random_.Below(1000) < static_cast<uint64_t>(config_.recovery_crash_permille)) {
    node.survival = random_.Below(2) == 0 ? Survival::kRandom : Survival::kAll;
    const CrashMoment moment = random_.Below(2) == 0 ? CrashMoment::kBefore : CrashMoment::kAfter;
    node.files.CrashAtCall(1 + random_.Below(80), moment);
  }
  Trace(index, absl::StrCat("starts, life ", node.life));
  const absl::Status started = Launch(&node);
  if (!started.ok()) Trace(index, absl::StrCat("couldn't start: ", started.message()));
  // Where what is gone was to go anyway, as by a reset that had been promised, nothing is missing.
  if (started.ok()) node.lost_files.reset();
  if (!started.ok() && !node.dying) CouldNotStart(&node, started);
}

absl::Status Cluster::MakeStateMachine(Node* node) {
  SimulatedProcess process{node->index, node->machine.clock(), &node->random, real_files_.DirectoryOnDemand()};
  if (subject_.has_real_database) {
    node->real_database =
        std::make_unique<RealDatabase>(&real_files_, &node->files, referee_, node->index, &node->random);
    const absl::StatusOr<std::string> directory = node->real_database->Recover();
    if (!directory.ok()) return directory.status();
    process.directory = [path = *directory] { return path; };
  }
  auto make_twin = [this, process]() mutable {
    process.directory = real_files_.DirectoryOnDemand();
    return subject_.machine(process);
  };
  node->state = std::make_unique<MachineWatch>(subject_.machine(process), std::move(make_twin), referee_, &answers_,
                                               node->index, node->random.Next());
  return subject_.has_real_database ? node->real_database->Attach(node->state.get()) : absl::OkStatus();
}

absl::Status Cluster::Launch(Node* node) {
  const int index = node->index;
  const uint64_t life = node->life;
  node->observer = referee_->LifeBegins(index, FactsOf(*node));
  if (absl::Status made = MakeStateMachine(node); !made.ok()) return made;
  absl::StatusOr<Stores> stores = subject_.storage.open(StorageOf(node->index));
  if (!stores.ok()) return stores.status();
  if (stores->log == nullptr || stores->election_state == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "the storage adapter's open returned OK, but no log or no election state");
  }
  node->storage = std::move(stores->owner);
  QuorumDependencies dependencies;
  dependencies.log = WatchLogStore(std::move(stores->log), referee_, index);
  dependencies.election_state = WatchElectionStateStore(std::move(stores->election_state), referee_, index);
  dependencies.snapshots = WatchSnapshotStore(std::move(stores->snapshots), referee_, index);
  dependencies.transport = network_->MakeTransport(index, node->endpoint);
  if (subject_.transport) dependencies.transport = subject_.transport(std::move(dependencies.transport));
  node->heals = dependencies.log->repair() != nullptr && dependencies.snapshots != nullptr;
  dependencies.state_machine = node->state.get();
  dependencies.clock = node->machine.clock();
  dependencies.random = &node->random;
  dependencies.executors = node->machine.executors();
  dependencies.observer = node->observer.get();
  if (trace_) dependencies.log_sink = std::make_shared<TraceSink>(scheduler_, index, trace_);
  if (has_databases()) OpenDatabase(node, &dependencies);
  dependencies.on_fault = [this, index, life](absl::Status cause) { Halted(index, life, cause); };
  absl::StatusOr<std::unique_ptr<QuorumNode>> made = QuorumNode::Create(OptionsOf(*node), std::move(dependencies));
  if (!made.ok()) return made.status();
  node->process = *std::move(made);
  return node->process->Start();
}

void Cluster::OpenDatabase(Node* node, QuorumDependencies* dependencies) {
  referee_->AllowDifferentSnapshots();
  // Few crashes would otherwise fall into an installation, which is short.
  const auto may_crash = [this, node] {
    if (healing_ || !node->up || random_.Below(4) != 0) return;
    node->survival = Survival::kRandom;
    const CrashMoment moment = random_.Below(2) == 0 ? CrashMoment::kBefore : CrashMoment::kAfter;
    node->files.CrashAtCall(1 + random_.Below(40), moment);
  };
  dependencies->log_sink = std::make_shared<DownloadWatch>(std::move(dependencies->log_sink), may_crash);
  if (subject_.has_real_database) {
    node->real_database->before_install = may_crash;
    dependencies->disk_state_machine = node->real_database.get();
  } else {
    node->database = std::make_unique<SimulatedDatabase>(node->state.get(), &node->files, "/database",
                                                         [node] { return node->state->end(); });
    node->database->before_install = may_crash;
    dependencies->disk_state_machine = node->database.get();
  }
  dependencies->state_machine = nullptr;
  dependencies->checkpoint_directory = "/checkpoints";
  dependencies->files = &node->files;
}

// ---- Roles ---------------------------------------------------------------------------------------------

int Cluster::Leader() {
  int leader = -1;
  Epoch newest(-1);
  for (auto& node : nodes_) {
    if (!node->up || node->state == nullptr || !node->state->leadership().is_self) continue;
    if (node->state->leadership().epoch <= newest) continue;
    newest = node->state->leadership().epoch;
    leader = node->index;
  }
  return leader;
}

int Cluster::ActingLeader() {
  int leader = -1;
  Epoch newest(-1);
  for (auto& node : nodes_) {
    if (!node->up || !referee_->Has(node->index)) continue;
    const Replica& replica = referee_->At(node->index);
    if (!replica.alive || replica.role != ReplicaRole::kLeader || replica.epoch <= newest) continue;
    newest = replica.epoch;
    leader = node->index;
  }
  return leader;
}

int Cluster::Follower(Random* random) {
  const int leader = Leader();
  const int first = static_cast<int>(random->Below(nodes_.size()));
  for (int i = 0; i < size(); ++i) {
    const int node = (first + i) % size();
    if (node != leader && At(node).up) return node;
  }
  return -1;
}

bool Cluster::Sends(int index, const Message& message) {
  if (index >= size()) {
    if (trace_) trace_(MessageText(scheduler_->now(), message));
    return true;
  }
  Node& node = At(index);
  if (!node.up) return false;
  const bool last = node.crash_at_send > 0 && --node.crash_at_send == 0;
  if (last && !node.crash_after_send) {
    Kill(index, Survival::kRandom, random_.Below(2) == 0, std::nullopt);
    StartAgain(index, absl::Milliseconds(1 + static_cast<int64_t>(random_.Below(1'000))));
    return false;
  }
  referee_->Sends(index, message);
  if (trace_) trace_(MessageText(scheduler_->now(), message));
  if (!last) return true;
  scheduler_->At(scheduler_->now(), EventKind::kFault, index, [this, index, life = node.life] {
    if (At(index).life != life) return;
    const bool announced = random_.Below(2) == 0;
    Kill(index, Survival::kRandom, announced, absl::Milliseconds(1 + static_cast<int64_t>(random_.Below(1'000))));
  });
  return true;
}

// ---- Ends ----------------------------------------------------------------------------------------------

// May be called from inside of the process, with locks of the disk held: only notes things.
void Cluster::DieNow(int index, bool announced) {
  Node& node = At(index);
  if (!node.up) return;
  node.up = false;
  node.dying = true;
  Trace(index, "dies");
  network_->Died(index, announced);
  referee_->LifeEnds(index);
  if (node.state != nullptr) node.state->Detach();
  if (on_death) on_death(index);
  ScheduleBurial(&node);
}

void Cluster::ScheduleBurial(Node* node) {
  scheduler_->At(scheduler_->now(), EventKind::kFault, node->index, [this, node] { Bury(node); });
  if (node->restart != Scheduler::kNoEvent) scheduler_->Cancel(node->restart);
  node->restart = Scheduler::kNoEvent;
  // Unless somebody says otherwise.
  StartAgain(node->index, absl::Milliseconds(1 + static_cast<int64_t>(random_.Below(1'000))));
}

void Cluster::Kill(int index, Survival survival, bool announced, std::optional<absl::Duration> down) {
  Node& node = At(index);
  if (!node.up) return;
  node.survival = survival;
  DieNow(index, announced);
  node.files.Crash();
  if (down.has_value()) {
    StartAgain(index, *down);
  } else {
    scheduler_->Cancel(node.restart);
  }
}

void Cluster::LoseForGood(int index, bool announced) {
  Kill(index, Survival::kRandom, announced, std::nullopt);
  At(index).gone = true;
}

void Cluster::Bury(Node* node) {
  node->machine.Resume();
  node->files.SetHook(nullptr);
  node->process.reset();
  node->storage.reset();
  node->database.reset();
  if (node->real_database != nullptr) node->real_database->CopyCommits();
  node->state.reset();
  node->real_database.reset();
  node->observer.reset();
  node->files.Restart(node->survival);
  node->files.SetQuotaBytes(UINT64_MAX);
  node->survival = Survival::kAll;
  node->excuse.clear();
  node->vote_file_failed = false;
  node->crash_at_send = 0;
  node->dying = false;
  if (on_burial) on_burial(node->index);
}

void Cluster::Repair(Node* node) {
  Trace(node->index, absl::StrCat("repaired: ", node->rot->path, " bit ", node->rot->bit));
  node->files.DisarmCrash();  // a crash that was to come next must not hit the repair
  node->rot->UndoOn(&node->files);
  node->rot.reset();
}

void Cluster::Trace(int node, absl::string_view what) const {
  if (trace_) trace_(absl::StrCat(TimeText(scheduler_->now()), " machine ", node, ": ", what));
}

void Cluster::CouldNotStart(Node* node, const absl::Status& why) {
  const bool names_only_itself = node->index == 0 && config_.voters == 1 && !node->names_all_nodes;
  if (names_only_itself && node->heals && absl::StrContains(why.message(), "bootstrap servers")) {
    // A sole founder learns of later voters only from its files. Its owner follows the advice, once.
    node->names_all_nodes = true;
  } else if (node->rot.has_value()) {
    // It refuses, and says which file it is (P7).
    if (!absl::StrContains(why.message(), node->rot->path)) {
      referee_->Fail("I-30", absl::StrCat("node ", node->index, " refuses to start without naming the damaged file ",
                                          node->rot->path, ": ", why.message()));
    }
    Repair(node);
  } else if (node->lost_files.has_value()) {
    // M-39: it doesn't begin anew, and says where something is missing.
    if (!absl::StrContains(why.message(), "/data")) {
      referee_->Fail("I-30", absl::StrCat("node ", node->index, " lost ", node->lost_files->what,
                                          " and refuses to start without saying where: ", why.message()));
    }
    Trace(node->index, absl::StrCat("gets back ", node->lost_files->what));
    node->files.DisarmCrash();
    node->files.LoadDisk(std::exchange(node->lost_files, std::nullopt)->before);
  } else if (node->excuse.empty()) {
    referee_->Fail("I-28", absl::StrCat("node ", node->index, " can't start: ", why.message()));
  }
  Kill(node->index, Survival::kAll, true, absl::Milliseconds(static_cast<int64_t>(random_.Below(500))));
}

void Cluster::Halted(int index, uint64_t life, const absl::Status& cause) {
  Node& node = At(index);
  if (!node.up || node.life != life) return;
  if (cause.message().empty() || !DetailOf(cause).has_value()) {
    referee_->Fail("I-30", absl::StrCat("node ", index, " stopped itself without saying why: ", cause.ToString()));
  }
  if (node.rot.has_value() && !node.heals && ReasonOf(cause) == Reason::kCorruption) {
    node.excuse = "its disk rots";
  }
  if (absl::StrContains(cause.message(), "broken invariant")) {
    referee_->Fail("I-30", absl::StrCat("no fault excuses the halt of node ", index, ": ", cause.message()));
  } else if (node.excuse.empty()) {
    referee_->Fail("I-30",
                   absl::StrCat("node ", index, " stopped itself, and nothing was done to it: ", cause.message()));
  }
  // Its owner has the disk repaired, and starts it again.
  if (node.rot.has_value()) Repair(&node);
  Kill(index, Survival::kAll, true, absl::Milliseconds(static_cast<int64_t>(random_.Below(1'000))));
}

void Cluster::Stop(int index, absl::Duration down) {
  Node& node = At(index);
  if (!node.up || node.process == nullptr || node.machine.paused()) return;
  const uint64_t life = node.life;
  // The process ends in time, however the hand-over goes.
  const absl::Duration patience = node.timeouts.fetch * 3;
  auto end = [this, index, life, down] {
    if (At(index).up && At(index).life == life) Kill(index, Survival::kAll, true, down);
  };
  node.process->ShutdownAsync(
      patience, [this, index, end](absl::Status) { scheduler_->At(scheduler_->now(), EventKind::kFault, index, end); });
  scheduler_->After(patience * 4, EventKind::kFault, index, end);
}

void Cluster::Pause(int index) {
  if (At(index).up) At(index).machine.Pause();
}

void Cluster::Resume(int index) {
  if (!At(index).machine.paused()) return;
  At(index).machine.Resume();
  referee_->Resumed(index);
  network_->Resumed(index);
}

void Cluster::ReplaceDisk(int index) {
  Node& node = At(index);
  referee_->ForgetDisk(node.key);
  ++node.disks;
  node.key.directory = DirectoryId(Uuid(0xd1, 1'000 + static_cast<uint64_t>(index) * 100 + node.disks));
  node.files.LoadDisk(SimDisk());
  node.rot.reset();
  node.lost_files.reset();
  Format(&node);
}

absl::Status Cluster::OpenStorageOnce(int index) {
  Node& node = At(index);
  node.observer = referee_->LifeBegins(index, FactsOf(node));
  absl::StatusOr<Stores> stores = subject_.storage.open(StorageOf(index));
  if (!stores.ok()) return stores.status();
  {
    const std::unique_ptr<ElectionStateStore> votes =
        WatchElectionStateStore(std::move(stores->election_state), referee_, index);
    if (absl::Status loaded = votes->Load().status(); !loaded.ok()) return loaded;
    const std::unique_ptr<LogStore> log = WatchLogStore(std::move(stores->log), referee_, index);
    absl::StatusOr<LogBounds> bounds = log->Open([](const Batch&) { return absl::OkStatus(); });
    if (!bounds.ok()) return bounds.status();
  }
  stores->snapshots.reset();
  referee_->LifeEnds(index);
  return absl::OkStatus();
}

void Cluster::Heal() {
  healing_ = true;
  network_->Heal();
  for (auto& node : nodes_) {
    const bool was_paused = node->machine.paused();
    node->machine.Heal();
    if (was_paused) referee_->Resumed(node->index);
    if (was_paused) network_->Resumed(node->index);
    node->files.SetHook(nullptr);
    node->files.SetQuotaBytes(UINT64_MAX);
    node->files.DisarmCrash();
    node->crash_at_send = 0;
    // The process has logged the error, and would halt at its next store. The fault lasts until a restart.
    if (node->vote_file_failed) Kill(node->index, Survival::kAll, true, absl::Milliseconds(1));
  }
}

}  // namespace quorate::testing::simulator
