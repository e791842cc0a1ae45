#include "simulator/cluster/operator.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/problem_list.h"
#include "base/roll.h"
#include "cluster/health/monitor/node_health.h"
#include "metadata/raft_groups.h"
#include "node/member_start.h"

namespace quorate::cluster_simulator {
namespace {

constexpr int kDeclaredCopies = 3;
constexpr absl::Duration kOperatorLimit = absl::Minutes(2);
constexpr absl::Duration kOperatorPatience = absl::Seconds(2);
// After this long, an outage is a lasting one.
constexpr absl::Duration kOutageLasts = absl::Seconds(8);

}  // namespace

std::vector<StoreInstance*> Operator::Running() {
  std::vector<StoreInstance*> running;
  for (StoreInstance& instance : store_.instances()) {
    if (instance.member() == nullptr || instance.is_frozen()) continue;
    running.insert(running.begin() + static_cast<ptrdiff_t>(random_.Below(running.size() + 1)), &instance);
  }
  return running;
}

void Operator::HoldLargeReplica(StoreInstance& instance) {
  instance.HoldLargeReplica(true);
  holds_[instance.host()] = absl::Seconds(Pick(random_, {0, 2, 4, 9}));
}

// ---- The probes ----

// CheckInSync (base/probes.h) in virtual time. It has no survey, because that needs sockets.
std::string Operator::AskInSync(StoreInstance& instance) {
  const node::NodeHealth& health = node::HealthOfMember(*instance.member());
  if (std::string own = WhatBlocks(health.Problems(), Blocks::kNextStop); !own.empty()) return own;
  const RollResult roll = health.CallRoll(http::SyncScope::kCluster, kOperatorPatience);
  cluster_.Await([&] { return std::ranges::count(roll(), std::string(kSilentProblem), &HealthProblem::kind) == 0; },
                 kOperatorPatience);
  std::string causes = WhatBlocks(health.Problems(), Blocks::kNextStop) + WhatBlocks(roll(), Blocks::kNextStop);
  report_.Count(causes.empty() ? "roll calls passed" : "roll calls failed");
  if (causes.empty()) CheckCopies(instance);
  return causes;
}

std::string Operator::AskHealth(StoreInstance& instance) {
  std::string kinds;
  for (const MetricFamily& family : instance.member()->node()->CollectMetrics()) {
    if (family.name != "quorate_health_problems") continue;
    for (const MetricSample& sample : family.samples) {
      if (sample.value > 0) absl::StrAppend(&kinds, sample.labels.begin()->second, " ");
    }
  }
  return kinds;
}

void Operator::Await(const std::string& property, absl::FunctionRef<std::string()> probe) {
  const Instant end = cluster_.scheduler().Now() + kOperatorLimit;
  while (!report_.failed()) {
    const std::string causes = probe();
    if (causes.empty()) return;
    if (cluster_.scheduler().Now() >= end) return report_.Violate(property, causes);
    const absl::Duration pause = absl::Milliseconds(Pick(random_, {2, 20, 100, 300}));
    for (auto& [host, left] : holds_) store_.At(host).HoldLargeReplica((left -= pause) > absl::ZeroDuration());
    cluster_.RunFor(pause);
  }
}

void Operator::AwaitInSync() {
  Await("gets-in-sync", [this] { return AskInSync(*Running().front()); });
  // Whoever is still held has no such replica.
  for (const auto& [host, left] : std::exchange(holds_, {})) store_.At(host).HoldLargeReplica(false);
}

void Operator::AwaitHealth() {
  for (StoreInstance* instance : Running()) Await("gets-healthy", [instance] { return AskHealth(*instance); });
}

void Operator::AwaitReady(StoreInstance& instance, const std::vector<PartitionId>& lost) {
  Await("gets-ready", [&] { return std::string(node::HealthOfMember(*instance.member()).Readiness().message()); });
  store_.Observe();
  for (const PartitionId& id : lost) {
    const auto copies =
        std::ranges::count_if(store_.instances(), [&](StoreInstance& each) { return HasCopy(id, each); });
    if (copies >= kDeclaredCopies || report_.failed()) continue;
    report_.Violate("ready-has-copies",
                    absl::StrCat("host ", instance.host(), " is ready on its new disk, but partition ", id.partition,
                                 " has ", copies, " copies"));
  }
  if (holds_.erase(instance.host()) > 0) instance.HoldLargeReplica(false);
}

// ---- The truth ----

void Operator::NoteCommitted() {
  store_.Observe();
  for (const PartitionId& id : store_.Partitions()) committed_[id] = store_.ledger().At(id).last_led.high_watermark;
  cluster_.RunFor(4 * cluster_.plan().latency + absl::Milliseconds(20));  // the followers hear of it
}

bool Operator::HasCopy(const PartitionId& id, StoreInstance& instance) {
  const std::map<NodeId, QuorumDescription>& views = store_.Views(id);
  const auto view = views.find(NodeId(instance.host()));
  if (view == views.end() || instance.is_frozen()) return false;
  const QuorumDescription& own = view->second;
  const QuorumDescription& led = store_.ledger().At(id).last_led;
  // A leader can change the voters and leave between two observations.
  const QuorumDescription& newer = own.high_watermark > led.log_end ? own : led;
  return own.applied_end >= committed_[id] && std::ranges::count(VoterKeysIn(newer), own.self) > 0;
}

void Operator::CheckCopies(const StoreInstance& asked) {
  store_.Observe();
  const auto contradict = [&](const std::string& fact) {
    report_.Violate("in-sync-has-copies", absl::StrCat("host ", asked.host(), " lets the next one stop, but ", fact));
  };
  for (const PartitionId& id : store_.Partitions()) {
    const auto copies =
        std::ranges::count_if(store_.instances(), [&](StoreInstance& each) { return HasCopy(id, each); });
    if (copies < kDeclaredCopies)
      return contradict(absl::StrCat("partition ", id.partition, " has ", copies, " copies"));
  }
  for (const StoreInstance& each : store_.instances()) {
    if (each.is_controller() &&
        (each.member() == nullptr || each.is_frozen() || !each.member()->node()->DescribeQuorum().is_voter))
      return contradict(absl::StrCat("controller ", each.host(), " doesn't vote"));
  }
}

// ---- The tasks ----

void Operator::Stop(StoreInstance& instance) {
  if (random_.Below(2) == 0) {
    instance.Leave();
    cluster_.Await([&] { return instance.member() == nullptr; }, absl::Seconds(10));
  }
  store_.End(instance, Pick(random_, {HostState::kProcessGone, HostState::kPoweredOff}));
  // Otherwise the instance is back before the others have missed it.
  if (random_.Below(3) == 0) return;
  AskInSync(*Running().front());
  for (const PartitionId& id : store_.Partitions()) store_.RequireService("keeps-serving", id, *Running().front());
}

void Operator::RollThrough(EventKind kind) {
  const bool is_supervisor = kind != EventKind::kGracefulStop && random_.Below(2) == 0;
  for (StoreInstance* instance : Running()) {
    if (report_.failed()) return;
    NoteCommitted();
    std::vector<PartitionId> stored = store_.Partitions();
    std::erase_if(stored, [&](const PartitionId& id) { return !instance->Stored(id).has_value(); });
    Stop(*instance);
    if (kind != EventKind::kGracefulStop) {
      report_.Trace(absl::StrCat("host ", instance->host(), " gets a new disk"));
      store_.ledger().OnDiskLost({NodeId(instance->host()), instance->groups_disk()});
      kind == EventKind::kBlankVolume ? instance->LoseVolume() : instance->LoseGroups();
    }
    HoldLargeReplica(*instance);
    instance->Start();
    // A supervisor watches only /health/ready, and only of the instance that it has started.
    is_supervisor ? AwaitReady(*instance, stored) : AwaitInSync();
  }
}

void Operator::Assign(const PartitionId& id, const std::vector<int32_t>& hosts) {
  PartitionHistory partition;
  partition.topic = kStoreTopic;
  partition.id = id;
  store_.ledger().OnAssigned(hosts.size());
  Await("reaches-assignment", [&] {
    store_.Observe();
    if (metadata::StayingReplicas(*store_.image().FindPartition(id.topic, id.partition)).size() == hosts.size())
      return "";
    admin_.Reassign(partition, hosts);
    return "the controller refuses the reassignment";
  });
}

// The topic has single copies, as one that began on one instance. Further instances come, and one of them may be late.
void Operator::Grow() {
  store_.AwaitAssignments();
  const int32_t first = 1 + static_cast<int32_t>(random_.Below(kLastControllerHost));
  for (const PartitionId& id : store_.Partitions()) Assign(id, {first});
  store_.AwaitAssignments();
  for (StoreInstance* instance : Running()) {
    AskInSync(*instance);
    if (!absl::StrContains(AskHealth(*instance), "too_few_replicas"))
      report_.Violate("healthy", "single copies pass, although three are declared");
  }
  NoteCommitted();
  StoreInstance& late = store_.At(kStoreHosts);
  if (random_.Below(2) == 0) store_.End(late);
  HoldLargeReplica(late);
  for (const PartitionId& id : store_.Partitions()) Assign(id, {first, first % kLastControllerHost + 1, late.host()});
  for (int round = 0; round < 8 && late.member() == nullptr; ++round) {
    AskInSync(*Running().front());
    cluster_.RunFor(absl::Milliseconds(250));
  }
  late.Start();
}

// A call that fails three times in a row, and so for seconds, must not meet a healthy instance.
void Operator::CheckFailuresShow(StoreInstance& instance) {
  const std::string key = absl::StrCat(random_.Below(16));
  for (int failures = 0; failures < 3; ++failures) {
    if (!AskHealth(instance).empty()) return report_.Count("outages shown");
    const auto result = std::make_shared<std::optional<bool>>();
    store_.Call(instance, key, /*writes=*/true, [result](bool ok) { *result = ok; });
    cluster_.Await([&] { return result->has_value(); }, kOperatorLimit);
    if (result->value_or(false)) return;
  }
  // `quorate health` also has the lists of the others.
  if (std::ranges::all_of(Running(), [](StoreInstance* each) { return AskHealth(*each).empty(); }))
    report_.Violate("failures-show", absl::StrCat("the writes of host ", instance.host(), " fail, but health passes"));
}

void Operator::SufferOutage(EventKind kind) {
  NoteCommitted();
  std::vector<StoreInstance*> victims = Running();
  victims.resize(1 + random_.Below(2));
  for (StoreInstance* victim : victims) {
    if (kind == EventKind::kCrash) store_.End(*victim, HostState::kPoweredOff);
    victim->Freeze(kind == EventKind::kPause);
    victim->HangDisk(kind == EventKind::kSlowDisk);
    for (int other = 1; other <= kStoreHosts && kind == EventKind::kIsolate; ++other) {
      if (other == victim->host()) continue;
      cluster_.network().SetLink(victim->host(), other, Link::kDropping);
      cluster_.network().SetLink(other, victim->host(), Link::kDropping);
    }
  }
  AskInSync(*Running().front());
  cluster_.RunFor(kOutageLasts);
  for (StoreInstance* instance : Running()) CheckFailuresShow(*instance);
  AskInSync(*Running().front());
  for (StoreInstance* victim : victims) victim->HangDisk(false);
  store_.Heal();
}

void Operator::Perform(const Event& event) {
  report_.Trace("EVENT " + Describe(event));
  report_.Count(std::string(NameOf(event.kind)));
  random_ = Xoshiro(event.choice);
  // Idle groups sleep, and notice nothing by themselves.
  store_.set_traffic(random_.Below(4) != 0);
  cluster_.RunFor(event.after);
  AwaitInSync();
  if (report_.failed()) return;
  switch (event.kind) {
    case EventKind::kGracefulStop:
    case EventKind::kBlankVolume:
    case EventKind::kReplaceDirectory:
      RollThrough(event.kind);
      break;
    case EventKind::kReassign:
      Grow();
      break;
    default:
      SufferOutage(event.kind);
  }
  AwaitInSync();
}

void RunOperator(Cluster& cluster) {
  Store store(&cluster);
  Operator person(&cluster, &store);
  store.set_traffic(false);
  if (!cluster.Await([&] { return !store.Partitions().empty(); }, absl::Minutes(1)))
    return cluster.report().Violate("starts", "the topic isn't created");
  store.set_traffic(true);
  cluster.RunFor(absl::Seconds(3));
  for (const Event& event : cluster.plan().events) person.Perform(event);
  person.AwaitHealth();
  if (cluster.report().failed()) return;
  // The ledger compares these answers with all earlier ones.
  for (const PartitionId& id : store.Partitions()) store.RequireService("writable", id, store.At(1));
}

}  // namespace quorate::cluster_simulator
