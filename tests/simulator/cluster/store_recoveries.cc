#include "simulator/cluster/store_recoveries.h"

#include <algorithm>
#include <map>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cluster/sharded_state/admin/desk_calls.h"
#include "metadata/deleted_topics_section.h"
#include "quorate/quorum_recovery.h"
#include "simulator/cluster/admin.h"
#include "wire/messages/quorum.h"

namespace quorate::cluster_simulator {
namespace {

class CopyRecovery {
 public:
  CopyRecovery(Cluster& cluster, Store& store, Xoshiro& random) : cluster_(cluster), store_(store), random_(random) {}

  void Run() {
    store_.AwaitAssignments();
    LiveAndCopy();
    if (report_.failed()) return;
    const std::vector<PartitionId> partitions = store_.Partitions();
    RecoverControllers(LoseDisks());
    if (report_.failed()) return;
    const bool must_return =
        std::ranges::any_of(partitions, [&](const PartitionId& id) { return !store_.ledger().At(id).writes.empty(); });
    StartOneByOne();
    UnregisterLostInstances(cluster_, store_);
    if (random_.Below(2) == 0) RecoverPartitions(/*gives_up=*/false);
    store_.ledger().OnConfirming();
    store_.Require("recovers", [this] {
      if (!store_.image().has_unconfirmed_recovery()) return "";
      admin_.ConfirmRecovery();
      return "the recovery can't be confirmed";
    });
    ChooseAmongNamesakes(cluster_, store_);
    if (must_return && store_.Partitions() != partitions)
      report_.Violate("keeps-topic", "a survivor has writes of a topic that hasn't come back");
    if (store_.Partitions().empty() || store_.ledger().At(store_.Partitions().front()).is_topic_deleted) ReplaceTopic();
    const Instant patient_until = cluster_.scheduler().Now() + absl::Seconds(20);
    store_.Require("recovers", [&] {
      cluster_.RunFor(absl::Seconds(2));
      return RecoverPartitions(cluster_.scheduler().Now() >= patient_until);
    });
    store_.AwaitAssignments();
    store_.Require("ends-in-health", [this] { return FindProblem(); });
    for (const PartitionId& id : store_.Partitions()) store_.RequireService("writable", id, store_.At(1));
  }

 private:
  struct Volume {
    Disk::Copy disk;
    std::map<PartitionId, Offset> committed;  // how far its replicas have records that they know to be committed
  };

  void Pause(std::initializer_list<int> millis) { cluster_.RunFor(absl::Milliseconds(Pick(random_, millis))); }

  std::vector<int32_t> Shuffled() {
    std::vector<int32_t> hosts;
    for (const StoreInstance& instance : store_.instances()) {
      if (!instance.is_gone())
        hosts.insert(hosts.begin() + static_cast<ptrdiff_t>(random_.Below(hosts.size() + 1)), instance.host());
    }
    return hosts;
  }

  Volume Copy(int host) {
    store_.Observe();
    Volume volume{store_.At(host).disk().Save(), {}};
    for (const auto& [id, group] : store_.ledger().groups()) {
      const auto view = store_.Views(id).find(NodeId(host));
      if (view != store_.Views(id).end())
        volume.committed[id] = std::min(view->second.durable_end, view->second.high_watermark);
    }
    return volume;
  }

  void CopySome(uint64_t one_in) {
    for (const int32_t host : Shuffled()) {
      if (random_.Below(one_in) != 0) continue;
      report_.Trace(absl::StrCat("host ", host, " is copied"));
      copies_.insert_or_assign(host, Copy(host));
    }
  }

  void ReplaceTopic() {
    const std::vector<PartitionId> old = store_.Partitions();
    admin_.DeleteTopic(kStoreTopic);
    Pause({0, 500});
    CopySome(Pick(random_, {1u, 5u}));
    store_.Require("recovers", [&] {
      if (!store_.Partitions().empty() && store_.Partitions() != old) return "";
      if (!store_.Partitions().empty()) admin_.DeleteTopic(kStoreTopic);
      FreeTopicName(cluster_, store_);
      admin_.CreateTopicWith(kStoreTopic, Pick(random_, {1, 2}), 3, {{std::string(kDataPlaneKey), "raft"}});
      Pause({1000});
      return "the topic can't be created again";
    });
  }

  void LiveAndCopy() {
    CopySome(1);
    if (random_.Below(3) == 0) ReplaceTopic();
    for (uint64_t left = 1 + random_.Below(3); left > 0; --left) {
      for (const PartitionId& id : store_.Partitions()) {
        if (random_.Below(2) == 0) continue;
        std::vector<int32_t> hosts = Shuffled();
        hosts.resize(Pick(random_, {1u, 2u, 3u, 3u, 3u}));
        store_.ledger().OnAssigned(hosts.size());
        PartitionHistory partition;
        partition.topic = kStoreTopic;
        partition.id = id;
        admin_.Reassign(partition, hosts);
      }
      if (random_.Below(3) == 0) Restart();
      Pause({100, 300, 2000, 4000});
      CopySome(6);
    }
    Pause({0, 2000});
  }

  void Restart() {
    StoreInstance& instance = store_.At(Shuffled().front());
    if (instance.member() == nullptr) return;
    store_.End(instance, Pick(random_, {HostState::kProcessGone, HostState::kPoweredOff}));
    instance.Start();
  }

  // Returns the survivors, which include a controller.
  std::vector<int> LoseDisks() {
    const int spared = 1 + static_cast<int>(random_.Below(kLastControllerHost));
    const bool has_only_old_metadata = random_.Below(3) == 0;
    std::map<int, Volume> volumes;
    for (const int32_t host : Shuffled()) {
      if (host != spared && random_.Below(4) == 0) continue;
      const bool is_old = random_.Below(2) == 0 || (has_only_old_metadata && store_.At(host).is_controller());
      volumes.emplace(host, is_old ? copies_.at(host) : Copy(host));
      report_.Trace(absl::StrCat("host ", host, is_old ? " returns on its copy" : " is intact"));
      report_.Count(is_old ? "older copies recovered" : "intact disks recovered");
    }
    for (StoreInstance& instance : store_.instances()) store_.End(instance);
    cluster_.RunFor(absl::Seconds(5));  // the requests in flight end
    cluster_.network().DropAbandonedRequests();
    std::vector<int> survivors;
    std::map<PartitionId, Offset> committed;
    for (StoreInstance& instance : store_.instances()) {
      const auto volume = volumes.find(instance.host());
      if (volume == volumes.end()) {
        instance.host() == kStoreHosts&& random_.Below(2) == 0 ? instance.LoseMachine() : instance.LoseVolume();
        continue;
      }
      survivors.push_back(instance.host());
      instance.disk().Load(volume->second.disk);
      for (const auto& [id, end] : volume->second.committed) committed[id] = std::max(committed[id], end);
    }
    store_.ledger().OnRollback(committed);
    return survivors;
  }

  void RecoverControllers(const std::vector<int>& survivors) {
    std::pair<LogPosition, int> best;
    for (const int host : survivors) {
      const absl::StatusOr<StoredQuorum> stored = InspectQuorumDirectory(store_.At(host).MetadataStorage());
      if (!store_.At(host).Check("recovers", stored.status())) return;
      if (store_.At(host).is_controller()) best = std::max(best, {stored->log_end, host});
    }
    const absl::StatusOr<Epoch> epoch = FormNewQuorum(store_.At(best.second).MetadataStorage(), random_);
    if (!store_.At(best.second).Check("recovers", epoch.status())) return;
    report_.Trace(absl::StrCat("host ", best.second, " forms a new quorum"));
    for (const int host : survivors) {
      if (host != best.second)
        store_.At(host).Check("recovers", RejoinQuorum(store_.At(host).MetadataStorage(), *epoch).status());
    }
    store_.OnRecovery(*epoch);
  }

  // The long pauses give older copies the time to elect.
  void StartOneByOne() {
    for (const int32_t host : Shuffled()) {
      store_.At(host).Start();
      Pause({0, 0, 700, 6000});
      if (random_.Below(6) == 0) Restart();
    }
    store_.AwaitControllers();
  }

  // `quorate partitions recover --execute`, and with `gives_up` also --force where no instance has a record. Returns
  // what is left to do.
  std::string RecoverPartitions(bool gives_up) {
    using State = RaftPartitionDescription::State;
    TopicDescription topic;
    for (const PartitionId& id : store_.Partitions()) {
      topic.topic_id = id.topic.value();
      topic.partitions.emplace_back().partition = id.partition;
      topic.partitions.back().replicas = store_.image().FindPartition(id.topic, id.partition)->replicas;
    }
    wire::RaftReplicasRequest request;
    request.action = wire::kListReplicas;
    request.topic_id = topic.topic_id;
    std::map<NodeId, wire::RaftReplicasResponse> lists;
    for (const int32_t host : Shuffled()) {
      const auto list = AskInstance<wire::RaftReplicasResponse>(cluster_, host, request);
      if (!list.has_value()) return absl::StrCat("host ", host, " lists no replicas");
      lists[NodeId(host)] = *list;
    }
    const std::vector<RaftPartitionDescription> partitions = raft_topics::JudgePartitions(topic, lists).value();
    std::string left;
    for (const RaftPartitionDescription& partition : partitions) {
      if (partition.state == State::kLed) continue;
      left = absl::StrCat("partition ", partition.partition, " stays in state ", static_cast<int>(partition.state));
      for (const RaftReplicaDescription& replica : partition.replicas) {
        absl::StrAppend(&left, "\n  ", replica.key.ToString(), " ends at ", replica.log_end.end.value(), " in epoch ",
                        replica.log_end.epoch.value(), ", voters");
        for (const ReplicaKey& voter : replica.voters) absl::StrAppend(&left, " ", voter.ToString().substr(0, 6));
        absl::StrAppend(&left, ": ", replica.problem);
      }
      request.accept_loss = gives_up && partition.state == State::kNoRecords;
      if (partition.state != State::kNoMajority && !request.accept_loss) continue;
      request.action = wire::kRecoverReplica;
      request.partition = partition.partition;
      request.position = partition.replicas.empty() ? 0 : partition.replicas.front().log_end.end.value();
      report_.Trace(absl::StrCat("host ", partition.survivor.value(), " is to recover: ", left));
      if (AskInstance<wire::RaftReplicasResponse>(cluster_, partition.survivor.value(), request).has_value())
        report_.Count("partitions recovered");
    }
    return left;
  }

  std::string FindProblem() {
    for (const int32_t host : Shuffled()) {
      StoreInstance& instance = store_.At(host);
      for (const HealthProblem& problem : instance.plane()->Problems()) {
        if (problem.kind == "raft_replica_stray") instance.GiveUpStrays();
        if (problem.kind.starts_with("raft_")) return absl::StrCat("host ", host, ": ", problem.message);
      }
    }
    return "";
  }

  Cluster& cluster_;
  Store& store_;
  Xoshiro& random_;
  Report& report_ = cluster_.report();
  Admin admin_{&cluster_, nullptr};
  std::map<int, Volume> copies_;
};

}  // namespace

Plan DrawRecoveriesPlan(uint64_t seed) {
  using enum EventKind;
  Plan plan = DrawRaftPlan(seed);
  plan.events.resize(seed % 4 == 0 ? 4 : 2);
  for (size_t i = 0; i < plan.events.size(); ++i) {
    constexpr EventKind kLeftOut[] = {kBlankVolume,       kReplaceDirectory, kLoseInstance, kLoseMajority,
                                      kRecoverFromBehind, kRecreateTopic,    kStallRequests};
    EventKind& kind = plan.events[i].kind;
    if (std::ranges::count(kLeftOut, kind) > 0) kind = kSnapshot;
    if (i % 2 == 1) kind = kRestoreBackups;
  }
  return plan;
}

void RecoverFromCopies(Cluster& cluster, Store& store, Xoshiro& random) { CopyRecovery(cluster, store, random).Run(); }

void FreeTopicName(Cluster& cluster, Store& store) {
  const metadata::DeletedTopicRecord* const deleted = metadata::FindDeletedTopic(store.image(), kStoreTopic);
  if (deleted == nullptr) return;
  for (const NodeId node : metadata::UnawareOf(*deleted, store.image())) {
    if (!store.At(node.value()).is_gone()) continue;
    wire::UnregisterBrokerRequest request;
    request.broker_id = node.value();
    AskInstance<wire::UnregisterBrokerResponse>(cluster, cluster.AnyBroker(), request);
  }
}

void UnregisterLostInstances(Cluster& cluster, Store& store) {
  store.Require("recovers", [&] {
    for (const StoreInstance& instance : store.instances()) {
      if (!instance.is_gone() || store.image().FindBroker(NodeId(instance.host())) == nullptr) continue;
      wire::UnregisterBrokerRequest request;
      request.broker_id = instance.host();
      AskInstance<wire::UnregisterBrokerResponse>(cluster, cluster.AnyBroker(), request);
      return "a lost instance can't be unregistered";
    }
    return "";
  });
}

// The remedy of raft_topic_hidden. The operator knows which topics were deleted on purpose.
void ChooseAmongNamesakes(Cluster& cluster, Store& store) {
  store.AwaitControllers();
  store.Require("keeps-topic", [&]() -> std::string {
    cluster.RunFor(absl::Seconds(2));
    store.Observe();
    for (StoreInstance& instance : store.instances()) {
      if (instance.is_gone()) continue;
      const auto topics = instance.plane() == nullptr ? std::nullopt : instance.plane()->ForgottenTopics();
      if (!topics.has_value()) return "an instance has no metadata";
      if (topics->empty()) continue;
      if (std::ranges::count(instance.plane()->Problems(), std::string("raft_topic_hidden"), &HealthProblem::kind) >
          0) {
        const bool is_wanted = std::ranges::any_of(store.ledger().groups(), [&](const auto& group) {
          return !group.second.is_topic_deleted &&
                 std::ranges::count(*topics, group.first.topic, &raft_topics::KnownTopic::id) > 0;
        });
        cluster.report().Count(is_wanted ? "namesakes deleted" : "hidden topics given up");
        is_wanted ? Admin(&cluster, nullptr).DeleteTopic(kStoreTopic) : instance.GiveUpStrays();
      }
      return absl::StrCat("host ", instance.host(), " keeps a topic that the metadata lack");
    }
    return "";
  });
}

}  // namespace quorate::cluster_simulator
