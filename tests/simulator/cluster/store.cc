#include "simulator/cluster/store.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "metadata/raft_founders.h"
#include "metadata/raft_groups.h"
#include "quorate/record.h"

namespace quorate::cluster_simulator {
namespace {

constexpr absl::Duration kStoreTick = absl::Milliseconds(250);
constexpr absl::Duration kStoreLimit = absl::Minutes(2);
constexpr int kStoreCallsMax = 6;

std::string NodesText(const ReplicaList& nodes) {
  std::string text;
  for (const NodeId node : nodes) absl::StrAppend(&text, text.empty() ? "" : ",", node.value());
  return "[" + text + "]";
}

}  // namespace

Store::Store(Cluster* cluster)
    : cluster_(cluster),
      random_(cluster->plan().seed + 4),
      ledger_(&cluster->report(), cluster->plan().has_timers ? &cluster->scheduler() : nullptr),
      ticks_(&cluster->scheduler(), &gate_) {
  DeclaredTopic topic{.name = kStoreTopic};
  topic.partitions = Pick(random_, {1, 2, 2, 3});
  topic.replicas = 3;
  topic.state_machines = [this](const ReplicaInfo& replica) {
    return ledger_.MakeMachine(replica, cluster_->plan().has_databases ? &At(replica.node.value()).disk() : nullptr);
  };
  topic.configure_group = [cluster, bytes = Pick(random_, {1000u, 4000u, 1u << 20})](QuorumOptions& options) {
    options.snapshots.log_bytes = bytes;
    if (cluster->plan().damages_replicas) options.scrub_interval = kStoreScrubInterval;
  };
  for (int host = 1; host <= kStoreHosts; ++host) {
    StoreInstance& instance = instances_.emplace_back(host, topic, cluster);
    if (instance.is_controller() || random_.Below(4) != 0) instance.Start();
  }
  Tick();
}

void Store::Tick() {
  ticks_.PostAt(cluster_->scheduler().Now() + kStoreTick, [this] { Tick(); });
  Observe();
  for (StoreInstance& instance : instances_) {
    if (instance.has_left()) End(instance);
    if (!has_traffic_ || pending_calls_ >= kStoreCallsMax || random_.Below(4) != 0) continue;
    // Events come at round times, so a call shortly before the next tick is likely to be hit.
    const absl::Duration lead = absl::Microseconds(random_.Below(Pick(random_, {10'000u, 250'000u})));
    ticks_.PostAt(cluster_->scheduler().Now() + (kStoreTick - lead), [this, &instance] {
      const std::string key = absl::StrCat(random_.Below(16));
      Call(instance, key, random_.Below(3) != 0, [](bool /*ok*/) {});
    });
  }
}

void Store::Call(StoreInstance& instance, const std::string& key, bool writes, absl::AnyInvocable<void(bool) &&> done) {
  if (instance.member() == nullptr || instance.is_frozen()) return std::move(done)(false);
  const std::string record = writes ? absl::StrCat("write-", ++last_record_, "-from-", instance.host()) : "";
  const absl::Duration timeout = absl::Seconds(Pick(random_, {1, 5, 5}));
  ++pending_calls_;
  auto end = [this, note = ledger_.Begin(record),
              done = std::move(done)](const absl::StatusOr<std::string>& answer) mutable {
    --pending_calls_;
    std::move(note)(answer);
    std::move(done)(answer.ok());
  };
  if (writes) return instance.member()->Write(kStoreTopic, key, record, {.timeout = timeout}, std::move(end));
  instance.member()->Query(kStoreTopic, key, "count", timeout, std::move(end));
}

void Store::Observe() {
  views_.clear();
  for (const StoreInstance& instance : instances_) {
    if (instance.member() == nullptr) continue;
    MetadataImagePtr image = instance.member()->node()->image();
    if (image->provenance().epoch >= first_epoch_ && image->provenance().end > image_->provenance().end)
      image_ = std::move(image);
    for (const raft_topics::ReplicaPtr& replica : instance.plane()->Replicas()) {
      std::optional<QuorumDescription> view = replica->Describe();
      if (!view.has_value()) continue;
      ledger_.OnReplica(replica->info().id, *view);
      views_[replica->info().id][NodeId(instance.host())] = *std::move(view);
    }
  }
  if (image_->provenance().end > Offset(0)) ledger_.OnImage(*image_);
  for (const PartitionId& id : Partitions()) {
    const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(*image_, id);
    image_->ForEachBroker([&](const BrokerInfo& broker) {
      if (record != nullptr && !HasYetToBegin(*record, broker.id)) begun_in_.try_emplace({id, broker.id}, broker.epoch);
      return true;
    });
  }
  ledger_.CheckDeletions([this](const PartitionId& id, const ReplicaKey& replica) {
    const StoreInstance& instance = At(replica.id.value());
    if (views_[id].contains(replica.id)) return views_[id].at(replica.id).self != replica;
    return instance.member() != nullptr && instance.Stored(id) != replica.directory;
  });
}

void Store::End(StoreInstance& instance, HostState state) {
  Observe();
  instance.End(state);
}

void Store::Heal() {
  cluster_->network().HealLinks();
  for (StoreInstance& instance : instances_) {
    instance.Freeze(false);
    instance.SlowDisk({});
    instance.SlowApply({});
    instance.LeaveFree(std::nullopt);
    instance.Start();
  }
}

void Store::OnRecovery(Epoch epoch) {
  first_epoch_ = epoch;
  image_ = MetadataImage::Empty();
  ledger_.OnRecovery();
}

std::vector<PartitionId> Store::Partitions() const {
  std::vector<PartitionId> ids;
  const std::optional<TopicInfo> topic = image_->FindTopic(kStoreTopic);
  for (int32_t index = 0; topic.has_value() && index < topic->partition_count; ++index)
    ids.push_back({topic->id, index});
  return ids;
}

const QuorumDescription* Store::BestView(const PartitionId& id) {
  const QuorumDescription* best = nullptr;
  for (const auto& [node, view] : views_[id]) {
    if (view.log_end > (best == nullptr ? Offset(0) : best->log_end)) best = &view;
  }
  return best;
}

// ---- Progress ----

void Store::Require(const std::string& property, absl::FunctionRef<std::string()> problem) {
  const Instant end = cluster_->scheduler().Now() + kStoreLimit;
  while (!cluster_->report().failed()) {
    for (StoreInstance& instance : instances_) instance.Start();
    cluster_->RunFor(kStoreTick);
    const std::string text = problem();
    if (text.empty()) return;
    if (cluster_->scheduler().Now() >= end) return cluster_->report().Violate(property, text);
  }
}

void Store::AwaitControllers() {
  Heal();
  Require("rejoins", [this] {
    for (const StoreInstance& instance : instances_) {
      if (instance.is_gone()) continue;
      Node* const node = instance.member() == nullptr ? nullptr : instance.member()->node();
      const BrokerInfo* const broker = image_->FindBroker(NodeId(instance.host()));
      if (node == nullptr || broker == nullptr || !broker->active() || broker->epoch != node->status().broker_epoch)
        return absl::StrCat("node ", instance.host(), " isn't active");
      const QuorumDescription quorum = node->DescribeQuorum();
      if (quorum.is_voter != instance.is_controller() || quorum.committed_voters.has_value() ||
          !quorum.not_ready.empty())
        return absl::StrCat("node ", instance.host(), " isn't back in the controllers' quorum: ", quorum.not_ready);
    }
    return std::string();
  });
}

bool Store::HasLostMajority(const PartitionId& id) {
  const StoreLedger::Group& group = ledger_.At(id);
  if (group.is_recovered) return false;
  const QuorumDescription* const best = BestView(id);
  const std::vector<metadata::Founder> named = FoundersOf(*metadata::FindRaftGroup(*image_, id));
  // A topic that has come back into the metadata has lost the founders that hadn't begun (guarantees.md).
  const bool has_come_back = named.front().directory.is_zero() && !group.is_rolled_back;
  const auto lacks_majority = [&](const std::vector<ReplicaKey>& voters) {
    const auto is_lost = [&](const ReplicaKey& voter) {
      return ledger_.IsLost(voter) || (has_come_back && !group.stored.contains(voter));
    };
    // A founder that has restarted between its beginning and its first record is blank (guarantees.md).
    const auto is_missing = [&](const ReplicaKey& voter) {
      const auto view = views_[id].find(voter.id);
      const auto begun = begun_in_.find({id, voter.id});
      const BrokerInfo* const broker = image_->FindBroker(voter.id);
      const bool has_restarted = begun != begun_in_.end() && broker != nullptr && broker->epoch != begun->second;
      return is_lost(voter) ||
             (best != nullptr && has_restarted && view != views_[id].end() && view->second.log_end == Offset(0) &&
              voter.directory == At(voter.id.value()).groups_disk());
    };
    return std::ranges::any_of(voters, is_lost) && 2 * std::ranges::count_if(voters, is_missing) >= std::ssize(voters);
  };
  if (lacks_majority(VoterKeysIn(group.last_led))) return true;
  if (best != nullptr) return lacks_majority(VoterKeysIn(*best));
  std::vector<ReplicaKey> founders;
  for (const metadata::Founder& founder : named) founders.push_back({founder.node, founder.directory});
  return lacks_majority(founders);
}

std::string Store::Deviation(const PartitionId& id) {
  const PartitionInfo partition = *image_->FindPartition(id.topic, id.partition);
  const std::map<NodeId, QuorumDescription>& views = views_[id];
  const auto leader = views.find(partition.leader);
  if (leader == views.end() || leader->second.role != ReplicaRole::kLeader) return "the metadata don't name a leader";
  if (!partition.adding_replicas.empty() || !partition.removing_replicas.empty()) return "it is being moved";
  if (!ledger_.WasAssigned(partition.replicas.size())) return "nobody has asked for that number of replicas";
  if (partition.isr.size() != partition.replicas.size()) return "its ISR is " + NodesText(partition.isr);
  const std::vector<ReplicaKey> voters = VoterKeysIn(leader->second);
  if (voters.size() != partition.replicas.size() || leader->second.committed_voters.has_value())
    return "it has other voters";
  for (const NodeId node : partition.replicas) {
    const auto view = views.find(node);
    if (view == views.end() || std::ranges::count(voters, view->second.self) == 0 || !view->second.not_ready.empty() ||
        view->second.history != leader->second.history) {
      return absl::StrCat("node ", node.value(), " isn't a ready voter");
    }
  }
  for (const StoreInstance& instance : instances_) {
    if (instance.member() != nullptr && !partition.HasReplica(NodeId(instance.host())) &&
        instance.Stored(id).has_value())
      return absl::StrCat("node ", instance.host(), " keeps a replica");
  }
  return "";
}

void Store::AwaitAssignments() {
  AwaitControllers();
  Require("reaches-assignment", [this] {
    for (const PartitionId& id : Partitions()) {
      const std::string deviation = Deviation(id);
      if (deviation.empty() || ledger_.At(id).is_topic_deleted || HasLostMajority(id)) continue;
      const PartitionInfo partition = *image_->FindPartition(id.topic, id.partition);
      std::string text = absl::StrCat("group ", raft_topics::GroupOf(id).ToString(), " on ",
                                      NodesText(metadata::StayingReplicas(partition)), ": ", deviation);
      for (const auto& [node, view] : views_[id]) {
        absl::StrAppend(&text, "\n  ", view.self.ToString(), " ", ToString(view.role), " in epoch ", view.epoch.value(),
                        ", end ", view.log_end.value(), ", voters");
        for (const ReplicaKey& voter : VoterKeysIn(view))
          absl::StrAppend(&text, " ", voter.ToString().substr(0, 6), ledger_.IsLost(voter) ? "(lost)" : "");
        absl::StrAppend(&text, " ", view.not_ready);
      }
      return text;
    }
    return std::string();
  });
}

void Store::RequireService(const std::string& property, const PartitionId& id, StoreInstance& instance) {
  constexpr absl::Duration kServiceLimit = absl::Seconds(30);
  const auto partitions = static_cast<int32_t>(Partitions().size());
  std::string key = "k";
  while (id.partition < partitions && PartitionOfKey(key, partitions) != id.partition) key += "k";
  const Instant end = cluster_->scheduler().Now() + kServiceLimit;
  for (int answers = 0; answers < 2 && !cluster_->report().failed();) {
    const auto result = std::make_shared<std::optional<bool>>();
    Call(instance, key, answers == 0, [result](bool ok) { *result = ok; });
    cluster_->Await([&] { return result->has_value(); }, kServiceLimit);
    if (result->value_or(false)) {
      ++answers;
    } else if (cluster_->scheduler().Now() < end) {
      cluster_->RunFor(kStoreTick);
    } else {
      return cluster_->report().Violate(property,
                                        absl::StrCat("host ", instance.host(), " can't use ", ledger_.At(id).name));
    }
  }
}

std::string Store::Leftover() {
  for (const auto& [id, group] : ledger_.groups()) {
    if (image_->FindTopic(id.topic).has_value()) continue;
    for (const ReplicaKey& replica : group.stored) {
      const raft_topics::Plane* const plane = At(replica.id.value()).plane();
      if (plane == nullptr || plane->Find(id) != nullptr ||
          std::ranges::count(plane->Problems(), std::string("raft_replica_stray"), &HealthProblem::kind) == 0) {
        return absl::StrCat("node ", replica.id.value(), " keeps ", group.name, ", but not as a stray");
      }
    }
  }
  return "";
}

}  // namespace quorate::cluster_simulator
