#include "controller/raft_balance.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "controller/partition_change.h"
#include "controller/placer.h"
#include "metadata/placement_section.h"
#include "metadata/raft_groups.h"

namespace quorate::controller {
namespace {

constexpr int kGradualCopiesPerNode = 16;

class GroupBalance {
 public:
  GroupBalance(const ControllerConfig& config, BalancePace pace, Draft& draft)
      : config_(config), pace_(pace), draft_(draft), image_(draft.image()) {}

  void Run() {
    std::map<absl::string_view, size_t> numbers;
    image_.ForEachBroker([&](const BrokerInfo& broker) {
      if (broker.rack.has_value())
        racks_[broker.id] = numbers.try_emplace(*broker.rack, numbers.size() + 1).first->second;
      return true;
    });
    std::vector<Topic> topics;
    metadata::PlacementOf(image_).topics().ForEach([&](const TopicId& id, TopicKind kind) {
      if (kind == TopicKind::kRaft) topics.push_back(ReadTopic(id));
      return true;
    });
    for (Topic& topic : topics) {
      if (numbers.size() > 1) SpreadOverRacks(topic);
      while (HasRoom() && MoveOneReplica(topic)) {
      }
    }
    EvenOutTotals(topics);
  }

 private:
  using Load = Placer::GroupLoad;
  struct Group {
    PartitionId id;
    ReplicaList replicas;
    bool has_moved = false;
  };
  struct Topic {
    TopicId id;
    std::vector<Group> movable = {};
    std::map<NodeId, std::vector<size_t>> held = {};         // indexes into `movable`
    std::map<std::pair<NodeId, NodeId>, size_t> tried = {};  // by giver and taker: how many of the giver's groups
    std::map<NodeId, int> shares = {};                       // for EvenOutTotals: Load::of_topic
  };

  Topic ReadTopic(const TopicId& id) {
    Topic topic{id};
    image_.ForEachPartition(id, [&](const PartitionId& partition, const PartitionInfo& info) {
      // A move without a leader copies nothing, and must not hold up the others.
      if (info.leader == kNoNode) return true;
      for (const NodeId node : info.adding_replicas) copies_[node] += info.InIsr(node) ? 0 : 1;
      if (!IsMovable(partition, info)) return true;
      topic.movable.push_back({partition, metadata::StayingReplicas(info)});
      for (const NodeId node : topic.movable.back().replicas) topic.held[node].push_back(topic.movable.size() - 1);
      return true;
    });
    return topic;
  }

  [[nodiscard]] bool IsMovable(const PartitionId& id, const PartitionInfo& info) const {
    const bool is_moving = !info.adding_replicas.empty() || !info.removing_replicas.empty();
    if (is_moving && pace_ == BalancePace::kGradual) return false;
    const auto is_well = [&](NodeId node) {
      return info.InIsr(node) || std::ranges::count(info.adding_replicas, node) > 0;
    };
    return std::ranges::all_of(info.replicas, is_well) && std::ssize(info.replicas) <= metadata::kRaftReplicasMax &&
           metadata::IsAssignmentInForce(image_, id) && !metadata::PlacementOf(image_).pins().Contains(id);
  }

  [[nodiscard]] bool HasRoom() const { return draft_.size() < config_.slice_records; }

  bool MayGain(const Load& taker) {
    return !taker.is_on_probation && (pace_ == BalancePace::kAtOnce || copies_[taker.node] < kGradualCopiesPerNode);
  }

  // The least loaded first.
  std::vector<Load> SortedLoads(const Topic& topic) {
    std::vector<Load> loads = draft_.placer().GroupLoads(topic.id);
    std::ranges::sort(loads, {}, [](const Load& load) { return std::tuple(load.of_topic, load.total, load.node); });
    return loads;
  }

  // How many of the group's replicas beside the giver's are in the rack of `node`.
  ptrdiff_t Mates(const Group& group, NodeId giver, NodeId node) {
    const size_t rack = racks_[node];
    if (rack == 0) return 0;
    return std::ranges::count_if(group.replicas, [&](NodeId other) { return other != giver && racks_[other] == rack; });
  }

  static bool Holds(const Group& group, NodeId node) { return std::ranges::count(group.replicas, node) > 0; }

  void Move(Group& group, NodeId giver, NodeId taker) {
    std::ranges::replace(group.replicas, giver, taker);
    const PartitionInfo current = *image_.FindPartition(group.id.topic, group.id.partition);
    metadata::PartitionChangeRecord record = BeginReassignment(group.id, current, group.replicas);
    draft_.placer().Count(current, record);
    draft_.Add(std::move(record));
    group.has_moved = true;
    ++copies_[taker];
  }

  void SpreadOverRacks(Topic& topic) {
    std::vector<Load> loads = SortedLoads(topic);
    for (Group& group : topic.movable) {
      if (HasRoom() && LeaveSharedRack(group, loads)) loads = SortedLoads(topic);
    }
  }

  bool LeaveSharedRack(Group& group, const std::vector<Load>& loads) {
    for (size_t i = loads.size(); i-- > 0;) {
      const NodeId giver = loads[i].node;
      const ptrdiff_t mates = Holds(group, giver) ? Mates(group, giver, giver) : 0;
      if (mates == 0) continue;
      for (const Load& taker : loads) {
        if (Holds(group, taker.node) || Mates(group, giver, taker.node) >= mates || !MayGain(taker)) continue;
        Move(group, giver, taker.node);
        return true;
      }
    }
    return false;
  }

  bool MoveOneReplica(Topic& topic) {
    const std::vector<Load> loads = SortedLoads(topic);
    for (const Load& taker : loads) {
      if (!MayGain(taker)) continue;
      for (size_t i = loads.size(); i-- > 0 && loads[i].of_topic - taker.of_topic >= 2;) {
        if (MoveBetween(topic, loads[i].node, taker.node)) return true;
      }
    }
    return false;
  }

  // The topics' odd replicas even out the totals, or a new node would get nothing of many small topics. The fullest
  // node gives first, whatever the topic, so that none has to take back what it has given.
  void EvenOutTotals(std::vector<Topic>& topics) {
    std::map<NodeId, Load> hosts;
    for (Topic& topic : topics) {
      for (const Load& load : draft_.placer().GroupLoads(topic.id)) {
        topic.shares[load.node] = load.of_topic;
        hosts[load.node] = load;
      }
    }
    std::vector<Load> loads;
    loads.reserve(hosts.size());
    for (const auto& [node, load] : hosts) loads.push_back(load);
    while (HasRoom() && MoveOddReplica(topics, loads)) {
    }
  }

  bool MoveOddReplica(std::vector<Topic>& topics, std::vector<Load>& loads) {
    std::ranges::sort(loads, {}, [](const Load& load) { return std::pair(load.total, load.node); });
    ptrdiff_t sum = 0;
    for (const Load& load : loads) sum += load.total;
    bool one_waits = false;
    for (Load& taker : loads) {
      // A node that has its share would only pass the replica on to the one that waits.
      if (one_waits && (taker.total + 1) * std::ssize(loads) > sum) break;
      one_waits = one_waits || !MayGain(taker);
      if (!MayGain(taker)) continue;
      for (size_t i = loads.size(); i-- > 0 && loads[i].total - taker.total >= 2;) {
        if (!MoveOddBetween(topics, loads[i].node, taker.node)) continue;
        --loads[i].total;
        ++taker.total;
        return true;
      }
    }
    return false;
  }

  bool MoveOddBetween(std::vector<Topic>& topics, NodeId giver, NodeId taker) {
    for (size_t& tried = topics_tried_[{giver, taker}]; tried < topics.size(); ++tried) {
      std::map<NodeId, int>& shares = topics[tried].shares;
      const bool has_more = shares.contains(giver) && shares.contains(taker) && shares[giver] > shares[taker];
      if (!has_more || !MoveBetween(topics[tried], giver, taker)) continue;
      --shares[giver];
      ++shares[taker];
      return true;
    }
    return false;
  }

  bool MoveBetween(Topic& topic, NodeId giver, NodeId taker) {
    const std::vector<size_t>& held = topic.held[giver];
    for (size_t& tried = topic.tried[{giver, taker}]; tried < held.size(); ++tried) {
      Group& group = topic.movable[held[tried]];
      if (group.has_moved || Holds(group, taker) || Mates(group, giver, taker) > Mates(group, giver, giver)) continue;
      Move(group, giver, taker);
      return true;
    }
    return false;
  }

  const ControllerConfig& config_;
  const BalancePace pace_;
  Draft& draft_;
  const MetadataImage& image_;
  absl::flat_hash_map<NodeId, size_t> racks_;                 // numbered, because they are compared very often; 0: none
  absl::flat_hash_map<NodeId, int> copies_;                   // in progress, by their target
  std::map<std::pair<NodeId, NodeId>, size_t> topics_tried_;  // by giver and taker
};

}  // namespace

void BalanceGroups(const ControllerConfig& config, BalancePace pace, Draft& draft) {
  GroupBalance(config, pace, draft).Run();
}

}  // namespace quorate::controller
