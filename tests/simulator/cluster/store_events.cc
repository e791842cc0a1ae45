#include "simulator/cluster/store_events.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "metadata/raft_groups.h"
#include "quorate/quorum_recovery.h"
#include "simulator/cluster/admin.h"
#include "simulator/cluster/store.h"
#include "simulator/cluster/store_backups.h"
#include "simulator/cluster/store_damage.h"
#include "simulator/cluster/store_load.h"
#include "simulator/cluster/store_recoveries.h"

namespace quorate::cluster_simulator {
namespace {

class StoreEvents {
 public:
  explicit StoreEvents(Cluster& cluster) : cluster_(cluster), store_(&cluster), admin_(&cluster, nullptr) {}

  void Run() {
    const uint64_t seed = cluster_.plan().seed;
    store_.set_traffic(false);
    const auto has_topic = [this] {
      store_.Observe();
      return !store_.Partitions().empty();
    };
    if (!cluster_.Await(has_topic, absl::Minutes(1))) report_.Violate("starts", "the topic isn't created");
    store_.set_traffic(true);
    Pause({0, 2000, 2000});  // without a pause, the first events hit the founding
    for (const Event& event : cluster_.plan().events) {
      if (report_.failed()) return;
      report_.Trace("EVENT " + Describe(event));
      report_.Count(std::string(NameOf(event.kind)));
      random_ = Xoshiro(event.choice);
      if (seed % 3 == 1) Strain(cluster_, store_, random_);
      Apply(event.kind, store_.At(event.node));
      cluster_.RunFor(event.after);
    }
    report_.Trace("PHASE recovery");
    store_.AwaitControllers();
    RequireTopic();
    store_.AwaitAssignments();
    RecoverPartitions();
    store_.set_traffic(false);
    store_.Require("leaves-nothing", [this] { return store_.Leftover(); });
    for (const PartitionId& id : store_.Partitions()) store_.RequireService("writable", id, store_.At(AnyHosts(1)[0]));
    if (!report_.failed() && cluster_.plan().has_timers) FailOverQuietly();
    if (!report_.failed() && seed % 6 == 4) {
      const int factor = Pick(random_, {2, 10});
      CheckOverload(cluster_, store_, store_.At(AnyHosts(1)[0]), factor);
    }
    if (!report_.failed()) ServeWithoutControllers();
    if (cluster_.plan().has_timers) RequireTimers();
  }

 private:
  using enum EventKind;

  void Pause(std::initializer_list<int> millis) { cluster_.RunFor(absl::Milliseconds(Pick(random_, millis))); }

  std::vector<int32_t> AnyHosts(size_t count) {
    std::vector<int32_t> hosts;
    for (const StoreInstance& instance : store_.instances()) {
      if (!instance.is_gone())
        hosts.insert(hosts.begin() + static_cast<ptrdiff_t>(random_.Below(hosts.size() + 1)), instance.host());
    }
    hosts.resize(std::min(count, hosts.size()));
    return hosts;
  }

  void Apply(EventKind kind, StoreInstance& instance) {
    switch (kind) {
      case kCrash:
      case kPowerLoss:
        store_.End(instance, kind == kCrash ? HostState::kProcessGone : HostState::kPoweredOff);
        return random_.Below(2) == 0 ? instance.Start() : void();
      case kPowerLossAll:
        for (StoreInstance& each : store_.instances()) store_.End(each, HostState::kPoweredOff);
        return StartAll();
      case kGracefulStop:
        return instance.Leave();
      case kPause:
        return instance.Freeze(true);
      case kSlowDisk:
        return instance.SlowDisk(absl::Milliseconds(Pick(random_, {30, 300})));
      case kIsolate:
      case kCutLink:
      case kOneWayLink:
        return Cut(kind, instance.host());
      case kStallRequests:
        return cluster_.network().StallRequests(absl::Seconds(10), random_.Next());
      case kStaleMetadata:
        return cluster_.network().StarveOfMetadata(instance.host());
      case kBlankVolume:
      case kReplaceDirectory:
      case kLoseInstance:
        // Most losses wait until the last one is made good, so that most partitions keep their majority.
        if (std::exchange(has_lost_disk_, true) && random_.Below(4) != 0) store_.AwaitAssignments();
        return Lose(kind, kind == kLoseInstance ? store_.At(kStoreHosts) : instance);
      case kLoseMajority:
        for (const int32_t host : AnyHosts(Pick(random_, {2u, 3u, 5u}))) Lose(kReplaceDirectory, store_.At(host));
        return;
      case kReassign:
      case kCancelReassignment:
        return Reassign(kind == kCancelReassignment);
      case kRecreateTopic:
        return RecreateTopic();
      case kRecoverFromBehind:
        return RecoverControllers(store_.At(1 + instance.host() % kLastControllerHost));
      case kRestoreBackups:
        return RecoverFromCopies(cluster_, store_, random_);
      case kBackUpTopic:
        backups_.TryBackUp();
        return;
      case kRestoreTopic:
        return backups_.Restore();
      case kFlipBit:
      case kFlipSnapshot:
      case kRemoveSnapshot:
      case kRemoveFile:
        return DamageReplicas(cluster_, store_, random_, kind);
      case kSnapshot:
        for (const StoreInstance& each : store_.instances()) {
          if (each.member() != nullptr) each.member()->node()->TakeSnapshot([](const absl::StatusOr<LogPosition>&) {});
        }
        return;
      case kIdle:
        store_.set_traffic(false);
        Pause({4000, 15'000});
        return store_.set_traffic(true);
      default:
        return store_.Heal();
    }
  }

  void StartAll() {
    for (const int32_t host : AnyHosts(kStoreHosts)) {
      store_.At(host).Start();
      Pause({0, 0, 300});
    }
  }

  void Cut(EventKind kind, int host) {
    const bool cuts_way_out = random_.Below(2) == 0;
    for (const int32_t other : AnyHosts(kind == kCutLink ? 2 : kStoreHosts)) {
      if (other == host) continue;
      if (kind != kOneWayLink || cuts_way_out) cluster_.network().SetLink(host, other, Link::kDropping);
      if (kind != kOneWayLink || !cuts_way_out) cluster_.network().SetLink(other, host, Link::kDropping);
    }
  }

  void Lose(EventKind kind, StoreInstance& instance) {
    if (instance.groups_disk().is_zero()) return;
    if (kind == kBlankVolume && instance.is_controller()) store_.AwaitControllers();
    store_.End(instance, Pick(random_, {HostState::kProcessGone, HostState::kPoweredOff}));
    report_.Trace(absl::StrCat("host ", instance.host(), " loses its replicas"));
    store_.ledger().OnDiskLost({NodeId(instance.host()), instance.groups_disk()});
    if (kind == kLoseInstance) instance.LoseMachine();
    kind == kBlankVolume ? instance.LoseVolume() : instance.LoseGroups();
    if (random_.Below(4) != 0) instance.Start();
  }

  // ---- The operator ----

  void Assign(const PartitionId& id, std::optional<std::vector<int32_t>> hosts) {
    PartitionHistory partition;
    partition.topic = kStoreTopic;
    partition.id = id;
    admin_.Reassign(partition, std::move(hosts));
  }

  // A cancellation would then ask for all the voters that a recovery has found, however many they are.
  bool IsBeingAdopted(const PartitionId& id) {
    if (!metadata::IsAssignmentInForce(store_.image(), id)) return true;
    const PartitionInfo partition = *store_.image().FindPartition(id.topic, id.partition);
    return !store_.ledger().WasAssigned(partition.replicas.size() - partition.adding_replicas.size());
  }

  void Reassign(bool cancels) {
    store_.Observe();
    for (const PartitionId& id : store_.Partitions()) {
      if (id.partition > 0 && random_.Below(2) == 0) continue;
      const std::vector<int32_t> hosts = AnyHosts(Pick(random_, {1u, 2u, 3u, 3u, 3u, 3u, 3u, 3u, 3u, 4u}));
      store_.ledger().OnAssigned(hosts.size());
      const bool goes_back = cancels && !IsBeingAdopted(id);
      Assign(id, hosts);
      if (!goes_back) continue;
      Pause({0, 100, 200, 400});
      Assign(id, std::nullopt);
    }
  }

  void RecreateTopic() {
    admin_.DeleteTopic(kStoreTopic);
    admin_.CreateTopicWith(kStoreTopic, Pick(random_, {1, 2, 3}), 3, {{std::string(kDataPlaneKey), "raft"}});
    store_.Observe();
  }

  // A recovery can bring back a topic whose replicas are deleted. The operator deletes it again.
  void RequireTopic() {
    cluster_.network().DropAbandonedRequests();
    store_.Require("recovers", [this] {
      const std::vector<PartitionId> ids = store_.Partitions();
      const auto is_deleted = [this](const PartitionId& id) { return store_.ledger().At(id).is_topic_deleted; };
      if (!ids.empty() && std::ranges::none_of(ids, is_deleted)) return "";
      FreeTopicName(cluster_, store_);
      RecreateTopic();
      return "the topic can't be created again";
    });
  }

  void RecoverControllers(StoreInstance& chosen) {
    store_.AwaitControllers();
    // The recovered metadata may then know a topic, but not that its groups are founded.
    if (random_.Below(3) == 0) RecreateTopic();
    cluster_.network().StarveOfMetadata(chosen.host());
    Pause({0, 5000, 5000});
    for (uint64_t left = 1 + random_.Below(3); left > 0; --left) {
      random_.Below(4) == 0 ? RecreateTopic() : Reassign(false);
      Pause({300, 2000, 4000});
    }
    for (StoreInstance& instance : store_.instances()) store_.End(instance);
    cluster_.network().HealLinks();
    cluster_.RunFor(absl::Seconds(5));  // the requests in flight end
    if (report_.failed()) return;
    const absl::StatusOr<Epoch> epoch = FormNewQuorum(chosen.MetadataStorage(), random_);
    if (!chosen.Check("recovers", epoch.status())) return;
    report_.Trace(absl::StrCat("host ", chosen.host(), " forms a new quorum"));
    for (StoreInstance& other : store_.instances()) {
      if (&other != &chosen && !other.is_gone())
        other.Check("recovers", RejoinQuorum(other.MetadataStorage(), *epoch).status());
    }
    store_.OnRecovery(*epoch);
    StartAll();
    store_.AwaitControllers();
    UnregisterLostInstances(cluster_, store_);
    if (random_.Below(2) == 0) {
      // Compilers differ in the order of arguments, so a call has one draw.
      StoreInstance& victim = store_.At(AnyHosts(1)[0]);
      Apply(Pick(random_, {kCrash, kPause, kIsolate}), victim);
    }
    Pause({0, 1000, 5000});
    store_.ledger().OnConfirming();
    store_.Require("recovers", [this] {
      if (!store_.image().has_unconfirmed_recovery()) return "";
      admin_.ConfirmRecovery();
      return "the recovery can't be confirmed";
    });
    ChooseAmongNamesakes(cluster_, store_);
  }

  // Health names the command for each partition that has no leader in the metadata, and so does a leaderless replica.
  bool NamesRecovery(const PartitionId& id) {
    if (store_.image().FindPartition(id.topic, id.partition)->leader == kNoNode) return true;
    return std::ranges::any_of(store_.Views(id), [](const auto& view) {
      return std::ranges::any_of(view.second.problems, [](const HealthProblem& problem) {
        return absl::StrContains(problem.remedy, "partitions recover");
      });
    });
  }

  void RecoverPartitions() {
    const auto is_lost = [this](const PartitionId& id) { return store_.HasLostMajority(id); };
    if (std::ranges::none_of(store_.Partitions(), is_lost)) return;
    cluster_.RunFor(absl::Seconds(20));  // longer than a majority of founders waits for the others
    // A new leader whose voters answer, but can't fetch, resigns only after 33 s (Timing::FutileTerm on a host).
    const auto lacks_remedy = [&](const PartitionId& id) { return is_lost(id) && !NamesRecovery(id); };
    for (int s = 20; s < 33 && std::ranges::any_of(store_.Partitions(), lacks_remedy); ++s)
      cluster_.RunFor(absl::Seconds(1));
    if (report_.failed()) return;
    for (const PartitionId& id : store_.Partitions()) {
      if (lacks_remedy(id))
        return report_.Violate("recovers", "no problem names the remedy for " + store_.ledger().At(id).name);
      if (!is_lost(id)) continue;
      const QuorumDescription* const best = store_.BestView(id);
      StoreInstance& chosen = store_.At(best == nullptr ? AnyHosts(1)[0] : best->self.id.value());
      report_.Trace(absl::StrCat("host ", chosen.host(), " recovers partition ", id.partition));
      report_.Count("partitions recovered");
      store_.ledger().At(id).is_recovered = true;
      chosen.Start();
      chosen.plane()->Recover(id, best == nullptr,
                              [&chosen](const absl::Status& done) { chosen.Check("recovers", done); });
    }
    store_.AwaitAssignments();
  }

  void RequireTimers() {
    store_.Require("timers-fire", [this] {
      for (const PartitionId& id : store_.Partitions()) {
        const StoreLedger::Group& group = store_.ledger().At(id);
        if (!group.timers->HasFiredAll()) return "a timer of " + group.name + " doesn't fire";
      }
      return std::string();
    });
  }

  // Any write would make a leader ask for its timers again, so only a quiet partition shows one that is lost.
  void FailOverQuietly() {
    report_.Trace("PHASE quiet failover");
    Pause({1000, 4000});
    const NodeId leader = store_.ledger().At(store_.Partitions().front()).timers->LastLeader();
    const EventKind fault = Pick(random_, {kCrash, kPowerLossAll, kGracefulStop, kPause, kIsolate, kReassign, kHeal});
    Apply(fault, store_.At(leader.value()));
    Pause({1000, 12'000});
    store_.AwaitAssignments();
    RequireTimers();
  }

  // All instances lose power, and return without a quorum of controllers.
  void ServeWithoutControllers() {
    report_.Trace("PHASE without controllers");
    for (StoreInstance& instance : store_.instances()) {
      store_.End(instance, HostState::kPoweredOff);
      cluster_.network().StarveOfMetadata(instance.host());
    }
    StartAll();
    for (const PartitionId& id : store_.Partitions())
      store_.RequireService("needs-no-controller", id, store_.At(AnyHosts(1)[0]));
  }

  Cluster& cluster_;
  Report& report_ = cluster_.report();
  Xoshiro random_{cluster_.plan().seed};
  Store store_;
  Admin admin_;
  StoreBackups backups_{cluster_, store_, random_};
  bool has_lost_disk_ = false;
};

}  // namespace

void RunStore(Cluster& cluster) { StoreEvents(cluster).Run(); }

}  // namespace quorate::cluster_simulator
