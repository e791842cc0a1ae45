#include "simulator/host/sim_world.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <functional>
#include <numeric>
#include <utility>

#include "absl/strings/match.h"
#include "base/election_state.h"
#include "base/file_errors.h"
#include "quorate/status.h"
#include "testing/simulator/hooks.h"

namespace quorate::multiraft::sim {
namespace {

constexpr absl::Duration kSupervision = absl::Milliseconds(250);
constexpr int kClientsPerGroup = 2;

Voter MemberAt(int host) { return {{NodeId(host)}, {{"CONTROLLER", absl::StrCat("host-", host), 9093}}}; }

class SimLog final : public LogSink {
 public:
  SimLog(World* world, int host) : world_(world), host_(host) {}
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
    for (const char* event : {"event=shared_log_mended", "event=log_repaired", "event=snapshot_progress"}) {
      if (absl::StartsWith(line, event)) world_->Count(event);
    }
    world_->Say(absl::StrCat("host ", host_, ": ", line));
  }

 private:
  World* const world_;
  const int host_;
};

}  // namespace

World::World(uint64_t seed, bool verbose, Shape shape)
    : random(seed),
      scheduler(seed),
      verbose_(verbose),
      has_appliers_(shape.has_appliers),
      coordinates_(shape.coordinates) {
  const auto one_in = [this](uint64_t n) { return random.Below(n) == 0; };
  const auto permille = [&](uint64_t most) { return static_cast<uint32_t>(one_in(3) ? random.Below(most) : 0); };
  hosts.resize(shape.hosts > 0 ? shape.hosts : 3 + random.Below(3));
  simulator::NetworkConditions conditions;
  conditions.delay = absl::Microseconds(50) + Draw(absl::Milliseconds(2));
  conditions.tail_permille = permille(20);
  conditions.loss_permille = permille(30);
  conditions.duplicate_permille = permille(20);
  conditions.tamper_permille = permille(10);
  // `reorder` stays off, because it would outlast the faults. A pause reorders the bundles that wait for it.
  conditions.spacing = absl::Nanoseconds(1);
  simulator::SimNetwork::Hooks hooks{[this](int host, const Message&) { return !hosts[host].files->crashed(); },
                                     [](int, const Message&) {},
                                     [this](int host) { return hosts[host].machine->paused(); }};
  network = std::make_unique<simulator::SimNetwork>(&scheduler, random.Next(), conditions, host_count(), hooks);

  options.cluster_name = "simulated";
  options.storage.path = std::string(kPath);
  options.storage.segment_bytes = (16u << 10) << random.Below(3);
  options.disk_reserve_bytes = 16 * options.storage.segment_bytes;
  options.storage.snapshot_sync_bytes = 64;
  options.balance_leaders = !one_in(4);
  if (one_in(3)) options.log_bytes = 16u << 10;
  takes_snapshots_ = !one_in(5);
  applies_inline_ = one_in(3) && !has_appliers_ && !shape.has_pool;
  writes_in_sessions = one_in(2);
  padding_max_ = one_in(4) ? 3000 : 100;
  group_options_.snapshots.log_bytes = 1000u << random.Below(6);
  group_options_.scrub_interval = one_in(2) ? absl::Seconds(20) : absl::ZeroDuration();
  if (one_in(3)) group_options_.fetch_credit_bytes = 1024;
  if (shape.has_usual_groups) {
    group_options_.fetch_credit_bytes = QuorumOptions().fetch_credit_bytes;
    group_options_.snapshots.log_bytes *= 100;
  }

  for (int host = 0; host < host_count(); ++host) {
    simulator::Latencies latencies;
    latencies.disk = absl::Microseconds(200) + Draw(absl::Milliseconds(4));
    latencies.apply_tail_permille = permille(50);
    hosts[host].machine = std::make_unique<simulator::Machine>(&scheduler, host, random.Next(), latencies);
    hosts[host].apply = std::make_unique<testing::TimedApply>(std::bind_front(&World::After, this));
    hosts[host].executors->timed = hosts[host].apply.get();
    hosts[host].executors->times_watch = shape.has_pool;
    NewDisk(host);
    After(Draw(kSupervision), [this, host] { Supervise(host); });
  }
  groups.resize(shape.groups > 0 ? shape.groups : 2 + random.Below(7));
  for (int group = 0; group < group_count(); ++group) {
    groups[group].id = ClusterId(Uuid(7, 1000 + static_cast<uint64_t>(group)));
    AddStory(group);
    for (int client = 0; client < kClientsPerGroup; ++client) RunClient(group);
    if (coordinates_) RunServiceCallers(group);
  }
}

World::~World() {
  for (int host = 0; host < host_count(); ++host) Kill(host, testing::Survival::kAll, true, absl::InfiniteDuration());
}

// ---- Time ----

void World::RunFor(absl::Duration span) {
  const Instant end = scheduler.now() + span;
  while (failure.empty() && scheduler.RunNext(end)) {
  }
}

bool World::RunUntil(absl::FunctionRef<bool()> condition, absl::Duration limit) {
  for (const Instant end = scheduler.now() + limit; failure.empty() && !condition(); RunFor(kSupervision)) {
    if (scheduler.now() >= end) return false;
  }
  return true;
}

void World::After(absl::Duration delay, Task task) {
  scheduler.After(delay, simulator::EventKind::kFault, simulator::Scheduler::kNobody, std::move(task));
}

absl::Duration World::Draw(absl::Duration longest) {
  return absl::Nanoseconds(random.Below(static_cast<uint64_t>(absl::ToInt64Nanoseconds(longest))));
}

void World::Fail(const std::string& what) {
  if (failure.empty()) failure = absl::StrCat("at ", scheduler.now().nanos() / 1'000'000, " ms: ", what);
}

void World::Say(const std::string& what) {
  if (verbose_) std::printf("%10.3f %s\n", static_cast<double>(scheduler.now().nanos()) / 1e6, what.c_str());
}

// ---- Hosts ----

void World::NewDisk(int host) {
  SimHost& sim = hosts[host];
  sim.files = std::make_unique<testing::SimFileSystem>(random.Next());
  sim.files->SetCrashListener([this, host, &sim] {
    After(absl::ZeroDuration(), [this, host, &sim, life = sim.life] {
      if (sim.life == life) Kill(host, static_cast<testing::Survival>(random.Below(3)), true, Draw(absl::Seconds(3)));
    });
  });
  sim.files->SetHook([&sim](const testing::FileCallInfo& call) {
    if (sim.failing_call == 0 || --sim.failing_call > 0) return absl::OkStatus();
    sim.has_disk_error = true;
    return ErrnoError(ToString(call.call), call.path, EIO);
  });
}

bool World::Runs(int host) const {
  const SimHost& sim = hosts[host];
  return sim.host != nullptr && !sim.machine->paused() && !sim.files->crashed() && !sim.is_stopping;
}

void World::Supervise(int host) {
  After(kSupervision, [this, host] { Supervise(host); });
  SimHost& sim = hosts[host];
  if (sim.machine->paused() || sim.files->crashed()) return;
  if (sim.host == nullptr && scheduler.now() >= sim.down_until) Start(host);
  for (int group = 0; group < group_count() && Runs(host); ++group) Reconcile(host, group);
  if (sim.has_disk_error && random.Below(4) == 0) Kill(host, testing::Survival::kAll, true, Draw(absl::Seconds(1)));
}

void World::Start(int host) {
  SimHost& sim = hosts[host];
  Host::Parts parts{.options = options, .cluster = *ParseClusterId(options.cluster_name), .random = &random};
  // The first three hosts learn of the others only when those connect.
  for (int member = 0; member < std::max(3, host + 1); ++member) parts.members.push_back(MemberAt(member));
  parts.options.id = NodeId(host);
  parts.options.log_sink = parts.options.storage.log_sink = std::make_shared<SimLog>(this, host);
  parts.options.storage.files = sim.files.get();
  sim.executors->others = sim.machine->executors();
  parts.options.storage.executors = sim.executors.get();
  parts.options.storage.clock = sim.machine->clock();
  parts.transport = network->MakeTransport(host, MemberAt(host).endpoints.front());
  absl::StatusOr<std::shared_ptr<Host>> opened = Host::Open(std::move(parts));
  if (opened.ok()) {
    Say(absl::StrCat("host ", host, " starts"));
    sim.host = *std::move(opened);
    sim.has_rotted = false;
    sim.host->catalog().Watch([this, host](const GroupEvent& event) {
      // A timed thread can't close a replica, because that waits for all of them.
      if (!hosts[host].executors->times_watch) return OnGroupEvent(host, event);
      After(absl::ZeroDuration(), [this, host, event] { OnGroupEvent(host, event); });
    });
  } else if (sim.has_rotted && absl::StrContains(opened.status().message(), "move the host's directory away")) {
    Count("beyond salvage");
    Wipe(host);
  } else if (!sim.has_disk_error && !sim.files->crashed()) {
    Fail(absl::StrCat("host ", host, " doesn't start: ", opened.status().message()));
  }
}

void World::Kill(int host, testing::Survival survival, bool announced, absl::Duration down_for) {
  SimHost& sim = hosts[host];
  Say(absl::StrCat("host ", host, " ends"));
  ++sim.life;
  sim.files->DisarmCrash();
  sim.files->Crash();
  network->Died(host, announced);
  if (sim.host != nullptr) {
    const simulator::HooksPause no_faults;
    const std::shared_ptr<Host> ended = std::move(sim.host);
    sim.apply->Recover();
    sim.replicas.clear();
    ended->Stop();
  }
  sim.files->Restart(survival);
  sim.machine->Resume();
  sim.down_until = std::max(sim.down_until, scheduler.now() + down_for);
  sim.failing_call = 0;
  sim.has_disk_error = sim.is_stopping = false;
}

void World::StopInOrder(int host, absl::Duration down_for, Task afterwards) {
  SimHost& sim = hosts[host];
  sim.is_stopping = true;
  sim.host->StopGroups([this, host, &sim, down_for, life = sim.life,
                        afterwards = std::move(afterwards)](const absl::Status& flushed) mutable {
    After(absl::ZeroDuration(),
          [this, host, &sim, down_for, life, flushed, afterwards = std::move(afterwards)]() mutable {
            if (sim.life != life) return;
            sim.host->Stop();
            const bool is_clean = flushed.ok() && !sim.files->crashed() && !sim.has_disk_error;
            Kill(host, testing::Survival::kAll, true, down_for);
            if (is_clean) std::move(afterwards)();
          });
  });
}

void World::Wipe(int host) {
  Kill(host, testing::Survival::kNone, random.Below(2) == 0, Draw(absl::Seconds(3)));
  Say(absl::StrCat("host ", host, " gets a new disk"));
  NewDisk(host);
  hosts[host].has_rotted = false;
}

// ---- The application ----

void World::AddStory(int group) {
  std::vector<int> order(hosts.size());
  std::iota(order.begin(), order.end(), 0);
  for (size_t i = order.size(); i > 1; --i) std::swap(order[i - 1], order[random.Below(i)]);
  order.resize(order.size() == 5 && random.Below(4) == 0 ? 5 : 3);
  groups[group].stories.push_back({.founders = order});
  if (!coordinates_) return;
  const auto fail = [this, group](const std::string& invariant, const std::string& what) {
    Fail(absl::StrCat("group ", group, " breaks ", invariant, ": ", what));
  };
  const auto count = std::bind_front(&World::Count, this);
  Story& story = groups[group].stories.back();
  story.timers = std::make_unique<simulator::TimerLedger>(
      simulator::TimerLedger::Hooks{[this] { return scheduler.now(); }, std::bind_front(fail, "I-114"), count});
  story.callers = std::make_unique<simulator::ServiceCallers>(
      story.timers.get(), random.Next(), /*sessions_may_expire=*/false, simulator::ServiceCallers::Hooks{fail, count});
}

void World::Reconcile(int host, int group) {
  SimHost& sim = hosts[host];
  const SimGroup& wanted = groups[group];
  const Story& story = wanted.stories.back();
  const std::optional<Definition> stored = sim.host->catalog().Find(wanted.id);
  if (stored.has_value() && stored->origin != Definition::Origin::kDeleted) {
    // Some hosts are slow to delete, so that the old generation meets the new one.
    if (stored->generation < wanted.generation() && random.Below(8) == 0) return Delete(host, group);
    if (!sim.replicas.contains(group) && scheduler.now() >= sim.closed_until[group])
      Open(host, group, stored->generation);
  } else if (!story.is_founded && std::ranges::count(story.founders, host) > 0) {
    std::vector<Voter> voters;
    for (const int founder : story.founders) voters.push_back(MemberAt(founder));
    sim.host->CreateGroups({wanted.id}, voters, wanted.generation(), [](const absl::Status&) {});
  }
}

void World::OnGroupEvent(int host, const GroupEvent& event) {
  const auto group = static_cast<int>(std::ranges::find(groups, event.group, &SimGroup::id) - groups.begin());
  if (!Runs(host)) return;
  event.kind == GroupEvent::Kind::kRemoved ? Delete(host, group) : Reconcile(host, group);
}

void World::CheckVote(int host, int group, uint32_t generation) {
  const absl::StatusOr<GroupCatalog::Stores> stores = hosts[host].host->catalog().TakeStores(groups[group].id);
  if (!stores.ok()) return;
  const Epoch stored = LoadElectionState(*stores->votes).value_or(std::nullopt).value_or(ElectionState()).epoch;
  const Epoch led = groups[group].stories[generation].led[stores->definition.directory];
  if (stored < led)
    Fail(absl::StrCat("host ", host, " has forgotten its vote of epoch ", led.value(), " in group ", group));
}

void World::Open(int host, int group, uint32_t generation) {
  SimHost& sim = hosts[host];
  const auto story = [this, group, generation]() -> Story& { return groups[group].stories[generation]; };
  const auto is_excused = [&sim] {
    return sim.host == nullptr || sim.has_disk_error || sim.files->crashed() || sim.is_stopping;
  };
  CheckVote(host, group, generation);
  OpenReplica replica{generation, std::make_unique<Register>(), nullptr, nullptr};
  replica.state->takes_snapshots = takes_snapshots_;
  if (group == 0) replica.state->timer = &timer;
  replica.state->promises = applies_inline_;
  replica.state->on_applied = [this, story, host, group](Offset offset, uint64_t hash) {
    hosts[host].apply->Spend(1);
    if (story().hashes.emplace(offset, hash).first->second == hash) return;
    Fail(absl::StrCat("host ", host, " has another state of group ", group, " at offset ", offset.value()));
  };
  if (coordinates_) replica.timed = story().timers->Wrap(replica.state.get(), NodeId(host));
  GroupDependencies dependencies{.state_machine = coordinates_ ? replica.timed.get() : replica.state.get()};
  dependencies.on_fault = [this, is_excused, host, group](const absl::Status& cause) {
    if (!is_excused() || absl::StrContains(cause.message(), "broken invariant"))
      Fail(absl::StrCat("group ", group, " halts on host ", host, ": ", cause.message()));
  };
  if (has_appliers_) {
    const auto applier = sim.appliers.try_emplace(group, &scheduler, host, random.Next(), simulator::Latencies()).first;
    sim.executors->apply = applier->second.executors();
  }
  QuorumOptions wanted = group_options_;
  wanted.cluster_id = groups[group].id;
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = sim.host->OpenGroup(wanted, dependencies);
  if (!node.ok()) {
    if (ReasonOf(node.status()) == Reason::kChangePending || is_excused()) return;
    return Fail(absl::StrCat("group ", group, " doesn't open on host ", host, ": ", node.status().message()));
  }
  replica.node = *std::move(node);
  const DirectoryId directory = replica.node->Describe().self.directory;
  replica.node->WatchLeadership([this, story, host, group, directory](const Leadership& now) {
    if (!now.is_self) return;
    story().is_founded = true;
    story().led[directory] = now.epoch;
    if (story().leaders.emplace(now.epoch, host).first->second == host) return;
    Fail(absl::StrCat("group ", group, " has two leaders in epoch ", now.epoch.value()));
  });
  sim.replicas[group] = std::move(replica);
}

void World::Close(int host, int group, absl::Duration closed_for) {
  Say(absl::StrCat("host ", host, " closes group ", group));
  hosts[host].closed_until[group] = scheduler.now() + closed_for;
  hosts[host].apply->Recover();
  hosts[host].replicas.extract(group);  // its last callbacks no longer find it
}

void World::Delete(int host, int group) {
  Close(host, group, absl::ZeroDuration());
  Count("deleted replica");
  hosts[host].host->catalog().Delete(groups[group].id, [](const absl::Status&) {});
}

// ---- Clients ----

void World::RunClient(int group) {
  const absl::Duration pause = Draw(random.Below(8) == 0 ? absl::Seconds(2) : absl::Milliseconds(150));
  After(pause, [this, group] {
    if (!clients_run) return;
    if (groups[group].is_quiet) return RunClient(group);
    const uint64_t kind = random.Below(4);
    const uint64_t expected = last_value_ - random.Below(std::min<uint64_t>(last_value_, 8) + 1);
    std::string input = "read";
    if (kind > 0) input = absl::StrCat(kind == 1 ? absl::StrCat("cas ", expected) : "write", " ", ++last_value_);
    Call(group, input, [this, group](bool) { RunClient(group); });
  });
}

void World::RunServiceCallers(int group) {
  After(Draw(absl::Milliseconds(200)), [this, group] {
    if (!clients_run) return;
    RunServiceCallers(group);
    const auto host = static_cast<int>(random.Below(hosts.size()));
    QuorumNode* const node = NodeOf(host, group);
    if (node != nullptr && !groups[group].is_quiet) groups[group].stories.back().callers->Call(NodeId(host), *node);
  });
}

void World::Write(int group, absl::AnyInvocable<void(bool) &&> done, size_t padding) {
  if (const std::optional<View> leader = LeaderOf(group)) groups[group].leader_hint = leader->host;
  Call(group, absl::StrCat("write ", ++last_value_), std::move(done), padding);
}

void World::Call(int group, std::string input, absl::AnyInvocable<void(bool) &&> done, size_t padding) {
  const bool goes_anywhere = input == "read" || (writes_in_sessions && clients_run);
  const int host = goes_anywhere ? static_cast<int>(random.Below(hosts.size())) : groups[group].leader_hint;
  CallAt(host, group, std::move(input), std::move(done), padding);
}

void World::ReadAt(int host, int group) {
  CallAt(host, group, "read", [](bool) {});
}

void World::WriteAt(int host, int group) {
  CallAt(host, group, absl::StrCat("write ", ++last_value_), [](bool) {});
}

void World::CallAt(int host, int group, std::string input, absl::AnyInvocable<void(bool) &&> done, size_t padding) {
  SimGroup& target = groups[group];
  const auto any_host = [this] { return static_cast<int>(random.Below(hosts.size())); };
  const auto replica = hosts[host].replicas.find(group);
  if (!Runs(host) || replica == hosts[host].replicas.end()) {
    target.leader_hint = any_host();
    return std::move(done)(false);
  }
  testing::Operation operation{.input = input, .called = scheduler.now()};
  auto finish = [this, &target, any_host, generation = replica->second.generation, operation, done = std::move(done)](
                    const absl::Status& status, const std::string& output) mutable {
    if (status.ok()) {
      operation.output = output;
      operation.returned = scheduler.now();
      Count("operations");
    } else if (operation.input != "read") {
      const std::optional<LeaderHint> hint = LeaderHintFrom(status);
      target.leader_hint = hint.has_value() ? hint->id.value() : any_host();
    }
    if (status.ok() || (operation.input != "read" && OutcomeOf(status) == Outcome::kUnknown)) {
      target.stories[generation].operations.push_back(operation);
    }
    std::move(done)(status.ok());
  };
  QuorumNode& node = *replica->second.node;
  if (input == "read") {
    return node.ReadBarrier(absl::Seconds(3),
                            [state = replica->second.state.get(), finish = std::move(finish)](
                                const absl::StatusOr<Offset>& read) mutable { finish(read.status(), state->value); });
  }
  Proposal proposal{.records = {absl::StrCat(input, " ", std::string(padding + random.Below(padding_max_), '.'))}};
  auto end = [finish = std::move(finish)](const absl::StatusOr<Proposed>& result) mutable {
    finish(result.status(), result.ok() ? result->results.front() : "");
  };
  if (writes_in_sessions && clients_run) return node.Write(std::move(proposal), std::move(end));
  node.Propose(std::move(proposal), std::move(end));
}

// ---- Looking ----

QuorumNode* World::NodeOf(int host, int group) const {
  const auto replica = hosts[host].replicas.find(group);
  const bool has = Runs(host) && replica != hosts[host].replicas.end();
  return has && replica->second.generation == groups[group].generation() ? replica->second.node.get() : nullptr;
}

std::optional<View> World::LeaderOf(int group) const {
  std::optional<View> leader;
  for (int host = 0; host < host_count(); ++host) {
    const QuorumNode* const node = NodeOf(host, group);
    if (node == nullptr) continue;
    View view{host, node->Describe()};
    if (view.description.role != ReplicaRole::kLeader) continue;
    if (!leader.has_value() || view.description.epoch > leader->description.epoch) leader = std::move(view);
  }
  return leader;
}

bool World::IsHealthy(int group) const {
  const std::optional<View> leader = LeaderOf(group);
  if (!leader.has_value() || groups[group].moves > 0) return false;
  const QuorumDescription& quorum = leader->description;
  if (quorum.voters.size() < 3 || quorum.committed_voters.has_value() || quorum.voter_change.has_value()) return false;
  return std::ranges::all_of(quorum.voters, [&](const ReplicaStatus& voter) {
    const QuorumNode* const node = NodeOf(voter.key.id.value(), group);
    if (node == nullptr) return false;
    const QuorumDescription own = node->Describe();
    return own.self == voter.key && own.epoch == quorum.epoch && own.not_ready.empty() && own.damage.empty() &&
           own.is_voter && own.voters.size() == quorum.voters.size();
  });
}

std::string World::Report(int group) const {
  std::string report;
  for (int host = 0; host < host_count(); ++host) {
    const QuorumNode* const node = NodeOf(host, group);
    if (node == nullptr) continue;
    const QuorumDescription own = node->Describe();
    absl::StrAppend(&report, "\n  ", own.self.ToString(), " ", ToString(own.role), " of ", own.leader.value(),
                    " in epoch ", own.epoch.value(), ", end ", own.log_end.value(), ", applied ",
                    own.applied_end.value(), own.asleep ? ", asleep" : "", ", voters");
    for (const ReplicaStatus& voter : own.voters) absl::StrAppend(&report, " ", voter.key.ToString().substr(0, 6));
    absl::StrAppend(&report, " ", own.not_ready, own.damage);
  }
  return report;
}

}  // namespace quorate::multiraft::sim
