#include "simulator/host/budget_world.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "quorate/status.h"

namespace quorate::multiraft::sim {
namespace {

constexpr size_t kCountDigits = 12;

Voter BudgetMember(int host) { return {{NodeId(host)}, {{"CONTROLLER", absl::StrCat("host-", host), 9093}}}; }

class BudgetLog final : public LogSink {
 public:
  BudgetLog(const BudgetWorld* world, int host, bool verbose) : world_(world), host_(host), verbose_(verbose) {}
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return verbose_; }
  void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
    if (verbose_)
      std::puts(absl::StrCat(world_->scheduler.now().nanos() / 1'000'000, " host ", host_, ": ", line).c_str());
  }

 private:
  const BudgetWorld* const world_;
  const int host_;
  const bool verbose_;
};

// Counts its records.
template <typename Base>
class RecordCounter : public Base {
 public:
  RecordCounter(BudgetWorld& world, BudgetHost& host, BudgetReplica& replica)
      : world_(world), host_(host), replica_(replica) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    if (host_.fails_to_load) return absl::InternalError("the state machine is broken");
    replica_.records += records.size();
    if (!records.empty()) replica_.time = records.back().time;
    for (const CommittedRecord& record : records) host_.applied_bytes += record.data.size();
    return absl::OkStatus();
  }
  void OnLeadership(const Leadership& now) override { replica_.leads = now.is_self; }

 protected:
  [[nodiscard]] std::string Count() const { return absl::StrCat(absl::Dec(replica_.records, absl::kZeroPad12)); }
  void SetCount(absl::string_view text) { replica_.records = std::stoull(std::string(text.substr(0, kCountDigits))); }

  BudgetWorld& world_;
  BudgetHost& host_;
  BudgetReplica& replica_;
};

class CounterInMemory final : public RecordCounter<StateMachine> {
 public:
  using RecordCounter::RecordCounter;

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    if (world_.state == BudgetWorld::State::kWithoutSnapshots) return nullptr;
    world_.CheckBound("snapshots at once", ++host_.snapshots, static_cast<uint64_t>(world_.options.snapshots_max));
    return std::make_unique<Source>(host_, Count() + std::string(world_.state_bytes, '.'));
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (record.ok()) SetCount(record->value());
    host_.loaded_bytes += world_.state_bytes;
    return record.status();
  }

 private:
  class Source final : public SnapshotSource {
   public:
    Source(BudgetHost& host, std::string record) : host_(host), record_(std::move(record)) {}
    // A snapshot is under way until it is read, or dropped.
    ~Source() override { Take(); }
    absl::StatusOr<std::optional<std::string>> Next() override { return Take(); }

   private:
    std::optional<std::string> Take() {
      if (record_.has_value()) --host_.snapshots;
      return std::exchange(record_, std::nullopt);
    }

    BudgetHost& host_;
    std::optional<std::string> record_;
  };
};

// Its checkpoint is a full copy, as SQLite's is.
class CounterOnDisk final : public RecordCounter<DiskStateMachine> {
 public:
  CounterOnDisk(BudgetWorld& world, BudgetHost& host, int group)
      : RecordCounter(world, host, host.replicas[group]), group_(group) {}

  absl::StatusOr<OpenedDatabase> Open() override {
    if (replica_.stored.empty()) return OpenedDatabase();
    SetCount(replica_.stored);
    return OpenedDatabase{replica_.stored.substr(kCountDigits), replica_.records > 0};
  }
  absl::Status Commit(absl::string_view note) override { return Store(absl::StrCat(Count(), note)); }
  absl::Status Sync() override { return absl::OkStatus(); }
  void Checkpoint(const std::string& directory, Done done) override {
    if (world_.holds_checkpoints) return world_.held_checkpoints.push_back(std::move(done));
    std::erase_if(host_.checkpoints, [&](const std::string& old) { return !host_.files->Exists(old).value_or(false); });
    host_.checkpoints.push_back(directory);
    world_.CheckBound("checkpoints at once", host_.checkpoints.size(),
                      static_cast<uint64_t>(world_.options.snapshots_max));
    const absl::Status head = Put(directory + "/head", replica_.stored);
    std::move(done)(head.ok() ? Put(directory + "/table", std::string(world_.state_bytes, '.')) : head);
  }
  absl::Status Install(const std::string& directory) override {
    if (host_.fails_to_load) return absl::InternalError("the database is broken");
    return Store(host_.files->Contents(directory + "/head"));
  }

 private:
  absl::Status Put(const std::string& path, absl::string_view bytes) {
    const absl::StatusOr<std::unique_ptr<File>> file = host_.files->Open(path, OpenMode::kOpenOrCreate);
    return file.ok() ? (*file)->WriteAt(0, {bytes}) : file.status();
  }
  absl::Status Store(std::string head) {
    if (!std::exchange(replica_.stored, std::move(head)).empty()) return absl::OkStatus();
    return Put(absl::StrCat("/table-", group_), std::string(world_.state_bytes, '.'));
  }

  const int group_;
};

}  // namespace

// The quota's own error has no errno, which the log needs to go on in its old segment.
void BudgetHost::SetDiskSize(uint64_t bytes) {
  files->SetQuotaBytes(bytes);
  files->SetHook([this, bytes](const testing::FileCallInfo& call) {
    const bool fails =
        call.call == testing::FileCall::kZeroFill && files->TotalBytes() + call.offset + call.length > bytes;
    return fails ? ErrnoError("write", call.path, ENOSPC) : absl::OkStatus();
  });
}

BudgetWorld::BudgetWorld(uint64_t seed, bool verbose) : random(seed), scheduler(seed), verbose_(verbose) {
  groups = 16 + static_cast<int>(random.Below(9));
  latencies.disk = absl::Microseconds(1000 + random.Below(9000));
  latencies.disk_tail_permille = 0;
  options.cluster_name = "budgets";
  options.storage.path = "/host";
  options.storage.segment_bytes = 64u << 10;
  options.memory_bytes = 512u << 10;
  options.snapshots_max = 1 + static_cast<int>(random.Below(4));
  options.disk_reserve_bytes = 16 * options.storage.segment_bytes;
  group_options.scrub_interval = absl::ZeroDuration();
  testing::simulator::NetworkConditions conditions;
  conditions.delay = absl::Microseconds(50 + random.Below(2000));
  conditions.spacing = absl::Nanoseconds(1);
  const testing::simulator::SimNetwork::Hooks hooks{[](int, const Message&) { return true; },
                                                    [](int, const Message&) {}, [](int) { return false; }};
  network_ =
      std::make_unique<testing::simulator::SimNetwork>(&scheduler, random.Next(), conditions, kFounders + 1, hooks);
}

BudgetWorld::~BudgetWorld() {
  load_runs = false;
  held_checkpoints.clear();
  for (int host = 0; host <= kFounders; ++host) Kill(host);
}

// ---- Hosts ----

void BudgetWorld::Begin() {
  std::vector<ClusterId> ids;
  for (int group = 0; group < groups; ++group) ids.push_back(IdOf(group));
  for (int host = 0; host <= kFounders; ++host) {
    hosts[host].machine = std::make_unique<testing::simulator::Machine>(&scheduler, host, random.Next(), latencies);
    NewDisk(host);
    if (host == kFounders) break;
    Start(host);
    RunFor(absl::Milliseconds(200));  // the watcher must not find groups that aren't durable yet
    hosts[host].host->CreateGroups(ids, {BudgetMember(0), BudgetMember(1), BudgetMember(2)}, 0,
                                   [](const absl::Status&) {});
  }
  WriteToAll(1, 10);
}

void BudgetWorld::NewDisk(int host) {
  Kill(host);
  hosts[host].replicas.clear();
  hosts[host].files = std::make_unique<testing::SimFileSystem>(random.Next());
}

void BudgetWorld::Start(int host) {
  BudgetHost& sim = hosts[host];
  Host::Parts parts{.options = options, .cluster = *ParseClusterId(options.cluster_name), .random = &random};
  for (int member = 0; member < std::max(kFounders, host + 1); ++member) parts.members.push_back(BudgetMember(member));
  parts.options.id = NodeId(host);
  parts.options.log_sink = parts.options.storage.log_sink = std::make_shared<BudgetLog>(this, host, verbose_);
  parts.options.storage.files = sim.files.get();
  parts.options.storage.executors = sim.machine->executors();
  parts.options.storage.clock = sim.machine->clock();
  parts.transport = network_->MakeTransport(host, BudgetMember(host).endpoints.front());
  absl::StatusOr<std::shared_ptr<Host>> opened = Host::Open(std::move(parts));
  if (!opened.ok()) return Fail(absl::StrCat("host ", host, " doesn't start: ", opened.status().message()));
  sim.host = *std::move(opened);
  sim.applied_bytes = sim.loaded_bytes = 0;
  sim.host->catalog().Watch([this, host](const GroupEvent& event) {
    const int group = static_cast<int>(event.group.value().low()) - 1;
    event.kind == GroupEvent::Kind::kAdded ? Open(host, group) : Delete(host, group);
  });
}

void BudgetWorld::Kill(int host) {
  BudgetHost& sim = hosts[host];
  const std::shared_ptr<Host> ended = std::move(sim.host);
  if (ended == nullptr) return;
  sim.files->Crash();
  network_->Died(host, /*announced=*/true);
  for (auto& [group, replica] : sim.replicas) {
    replica.node.reset();
    replica.leads = false;
    replica.records = 0;
  }
  ended->Stop();
  sim.files->Restart(testing::Survival::kAll);
}

void BudgetWorld::Open(int host, int group) {
  BudgetHost& sim = hosts[host];
  BudgetReplica& replica = sim.replicas[group];
  GroupDependencies dependencies;
  if (state == State::kDatabase) {
    auto database = std::make_unique<CounterOnDisk>(*this, sim, group);
    dependencies.disk_state_machine = database.get();
    replica.state = std::move(database);
  } else {
    replica.state = std::make_unique<CounterInMemory>(*this, sim, replica);
    dependencies.state_machine = replica.state.get();
  }
  dependencies.on_fault = [this, host](const absl::Status& cause) {
    if (hosts[host].fails_to_load) {
      ++hosts[host].halts;
    } else if (hosts[host].host != nullptr) {
      Fail(absl::StrCat("a group halts on host ", host, ": ", cause.message()));
    }
  };
  QuorumOptions wanted = group_options;
  wanted.cluster_id = IdOf(group);
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = sim.host->OpenGroup(wanted, dependencies);
  if (!node.ok()) return Fail(absl::StrCat("a group doesn't open: ", node.status().message()));
  replica.node = *std::move(node);
}

void BudgetWorld::Delete(int host, int group) {
  BudgetHost& sim = hosts[host];
  if (sim.host == nullptr || !sim.replicas.contains(group)) return;
  sim.replicas[group].node.reset();
  sim.replicas.erase(group);
  sim.files->Remove(absl::StrCat("/table-", group)).IgnoreError();
  sim.host->catalog().Delete(IdOf(group), [this, &sim](const absl::Status& deleted) {
    if (!deleted.ok() && sim.host != nullptr) Fail(absl::StrCat("a deletion fails: ", deleted.message()));
  });
}

// ---- Time and checks ----

void BudgetWorld::Fail(const std::string& what) {
  if (failure.empty()) failure = absl::StrCat("at ", scheduler.now().nanos() / 1'000'000, " ms: ", what);
}

void BudgetWorld::CheckBound(absl::string_view what, uint64_t value, uint64_t bound) {
  if (value > bound) Fail(absl::StrCat(what, ": ", value, ", and the bound is ", bound));
}

// The bounds are those of QuorumHostOptions, in quorate/quorum_host.h.
void BudgetWorld::CheckBudgets(BudgetHost& host) {
  const HostDescription own = host.host->Describe();
  host.largest_log = std::max(host.largest_log, own.log_bytes);
  CheckBound("the log's files", own.log_disk_bytes,
             2 * std::max(options.log_bytes, host.largest_log) + 4 * options.storage.segment_bytes);
  CheckBound("the records in memory", own.memory_bytes, 2 * options.memory_bytes);
  if (state != State::kWithoutSnapshots)
    CheckBound("the groups' logs", own.log_bytes, options.log_bytes / 4 * 5 + options.memory_bytes);
}

void BudgetWorld::Await(absl::string_view what, absl::Duration limit, absl::FunctionRef<bool()> condition) {
  for (const Instant end = scheduler.now() + limit; failure.empty() && !condition();) {
    if (scheduler.now() >= end) return Fail(absl::StrCat("waited in vain for ", what));
    for (const Instant next = scheduler.now() + absl::Milliseconds(10); scheduler.RunNext(next);) {
    }
    for (BudgetHost& host : hosts) {
      if (host.host != nullptr) CheckBudgets(host);
    }
  }
}

void BudgetWorld::RunFor(absl::Duration span) {
  Await("time", 2 * span, [&, end = scheduler.now() + span] { return scheduler.now() >= end; });
}

// ---- Clients ----

int BudgetWorld::LeaderOf(int group) const {
  for (int host = 0; host <= kFounders; ++host) {
    const auto replica = hosts[host].replicas.find(group);
    if (replica != hosts[host].replicas.end() && replica->second.leads) return host;
  }
  return -1;
}

void BudgetWorld::Write(int group, uint64_t count, size_t bytes) {
  if (count == 0 || !load_runs) return;
  ++writers;
  const auto go_on = [this, group, count, bytes](const absl::StatusOr<Proposed>& proposed) {
    const uint64_t written = proposed.ok() ? 1 : 0;
    acknowledged[group] += written;
    if (ReasonOf(proposed.status()) == Reason::kDiskFull) ++refused_as_full;
    scheduler.After(absl::Milliseconds(proposed.ok() ? 0 : 100), testing::simulator::EventKind::kFault,
                    testing::simulator::Scheduler::kNobody, [this, group, left = count - written, bytes] {
                      --writers;
                      Write(group, left, bytes);
                    });
  };
  const int leader = LeaderOf(group);
  if (leader < 0) return go_on(absl::UnavailableError("no leader"));
  QuorumNode& node = *hosts[leader].replicas[group].node;
  const Proposal proposal{.records = {std::string(bytes, 'x')}};
  in_sessions ? node.Write(proposal, go_on) : node.Propose(proposal, go_on);
}

void BudgetWorld::WriteToAll(uint64_t count, size_t bytes) {
  for (int group = 0; group < groups; ++group) Write(group, count, bytes);
  AwaitReplicas();
}

void BudgetWorld::AwaitReplicas() {
  Await("the writes", absl::Seconds(60), [this] { return writers == 0; });
  for (int group = 0; group < groups; ++group) {
    Await(absl::StrCat("three equal voters of group ", group), absl::Seconds(60), [&] {
      std::vector<uint64_t> counts;
      for (const BudgetHost& host : hosts) {
        const auto replica = host.replicas.find(group);
        if (replica == host.replicas.end() || replica->second.node == nullptr) continue;
        if (replica->second.node->Describe().is_voter) counts.push_back(replica->second.records);
      }
      return !counts.empty() && std::ranges::count(counts, counts[0]) == kFounders && counts[0] >= acknowledged[group];
    });
  }
}

void BudgetWorld::SnapshotAll() {
  if (!failure.empty()) return;
  const auto left = std::make_shared<int>(0);
  for (BudgetHost& host : hosts) {
    for (auto& [group, replica] : host.replicas) {
      ++*left;
      replica.node->TakeSnapshot([left](const absl::StatusOr<LogPosition>& taken) { *left -= taken.ok() ? 1 : 0; });
    }
  }
  Await("the snapshots", absl::Seconds(30), [&] { return *left == 0; });
}

}  // namespace quorate::multiraft::sim
