// File: controller/placer.h
//
// Chooses the nodes for an application's partitions: at creation, at failover and for the balance. All choices rank
// the nodes in one way, so that the balance has nothing to undo (docs/internals/placer.md). Kafka's topics are placed
// as Kafka does it (placement.h).
//
// A Placer belongs to one decision, and counts that decision's own changes. It takes the loads from the controller's
// PartitionCounts, when it first has to choose. Not thread-safe.
#ifndef QUORATE_CONTROLLER_PLACER_H_
#define QUORATE_CONTROLLER_PLACER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "controller/election.h"
#include "controller/partition_counts.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::controller {

class Placer {
 public:
  // `image` and `counts` outlive the placer. `suspects` are the nodes that their peers can't reach. Without `counts`,
  // it reads all partitions.
  explicit Placer(const MetadataImage& image, ReplicaList suspects = {}, PartitionCounts* counts = nullptr);
  ~Placer();
  Placer(const Placer&) = delete;
  Placer& operator=(const Placer&) = delete;

  // The replicas of a new partition, with its leader first. It counts them. `usable` has at least `count` hosts of the
  // topic in ascending order, one of them active.
  ReplicaList PlaceNew(absl::string_view name, TopicKind kind, int32_t count, const ReplicaList& usable);
  // The best leader among the topic's `acceptable` hosts, or kNoNode.
  NodeId ChooseLeader(const PartitionId& id, const ReplicaList& replicas, Acceptable acceptable);
  // The best running node to join the replicas `others`, or kNoNode. It is none of `shunned`.
  NodeId ChooseReplica(const PartitionId& id, const ReplicaList& others, const ReplicaList& shunned = {});

  struct Move {
    PartitionId id;
    NodeId to = kNoNode;
  };
  // The next move of an ownership partition that makes the loads more even. Count it before the next call.
  std::optional<Move> NextMove();

  // A node's assigned replicas of Raft groups. Pinned ones don't count, so that the balance doesn't make up for a pin.
  struct GroupLoad {
    NodeId node = kNoNode;
    int of_topic = 0;
    int total = 0;
    bool is_on_probation = false;
  };
  // Of the topic's hosts that are in service.
  std::vector<GroupLoad> GroupLoads(const TopicId& topic);

  // Call it for each change that the decision makes.
  void Count(const PartitionInfo& before, const metadata::PartitionChangeRecord& change);

  // Whether the node may take the partition from a leader that works.
  bool Welcomes(const PartitionId& id, NodeId node);
  // How many of `others` are in the node's rack.
  [[nodiscard]] int RackMates(NodeId node, const ReplicaList& others) const;
  [[nodiscard]] bool IsSuspect(NodeId node) const;
  [[nodiscard]] bool has_suspects() const { return !suspects_.empty(); }
  [[nodiscard]] const MetadataImage& image() const { return image_; }
  // Grows with the time that the choices have taken, in the unit of kChecksPerRecord.
  [[nodiscard]] size_t checks() const { return checks_; }

 private:
  struct Load {
    int leads = 0;
    int replicas = 0;
    std::map<NodeId, int> beside;  // its replicas, by their partitions' first replicas
  };
  struct Host {
    const BrokerInfo* broker = nullptr;
    bool is_cordoned = false;
    bool awaits_departure = false;  // it is kept free for the next step of a rolling update
    int allowance = INT32_MAX;
    int crashes = 0;
    Load owned;
    Load replicated;
    Load grouped;       // as in GroupLoad; the first replica counts as the leader
    int immovable = 0;  // of owned.leads: pinned, or recently refused
    int vacated = 0;    // partitions that an operator has moved away

    Load& Of(TopicKind kind) {
      if (kind == TopicKind::kRaft) return grouped;
      return kind == TopicKind::kOwnership ? owned : replicated;
    }
    // The balance doesn't make up for a pin, nor for a failing partition that wanders from node to node.
    [[nodiscard]] int AsGiver() const { return owned.leads - immovable; }
    [[nodiscard]] int AsTaker() const { return owned.leads + vacated; }
  };
  // One host's part of one topic.
  struct Share {
    Host* host = nullptr;
    int leads = 0;
    int groups = 0;                // GroupLoad::of_topic
    int refused = 0;               // partitions that it gave up, and another node serves
    std::vector<int32_t> movable;  // among those that Topic::listed covers

    [[nodiscard]] bool shuns_topic() const { return refused > leads; }
  };
  struct Topic {
    TopicId id;  // zero for a topic that is being created
    TopicKind kind = TopicKind::kOwnership;
    std::map<NodeId, Share> shares;
    int32_t listed = 0;  // so many of its first partitions were looked at for Share::movable
  };

  void CountLoads();
  void CountGroups(const TopicId& id);
  void CountPinsAndRefusals(const TopicId& topic, TopicKind kind);
  void ReadHistories();
  Topic& TopicOf(absl::string_view name, TopicKind kind);
  Topic& TopicOf(const TopicId& id);
  static void AddLoad(Topic& topic, NodeId leader, const ReplicaList& replicas, int partitions);
  NodeId BestLeader(Topic& topic, const PartitionId& id, const ReplicaList& replicas, Acceptable acceptable);
  NodeId BestReplica(Topic& topic, const ReplicaList& others, Acceptable acceptable);
  std::optional<int32_t> FindMovable(Topic& topic, const Share& giver, const Host& taker);
  std::optional<Move> MoveBetween(NodeId giver, NodeId taker);
  [[nodiscard]] bool IsInService(const Host& host) const;
  [[nodiscard]] bool IsMovable(const PartitionId& id) const;
  [[nodiscard]] int RefusalRank(const PartitionId& id, const Host& host) const;

  const MetadataImage& image_;
  const ReplicaList suspects_;
  PartitionCounts own_counts_;
  PartitionCounts& counts_;
  bool has_loads_ = false;
  std::map<NodeId, Host> hosts_;
  std::map<std::string, Topic, std::less<>> topics_;  // those that a choice has needed
  bool has_all_topics_ = false;
  size_t checks_ = 0;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PLACER_H_
