// File: controller/absent_nodes.h
//
// Rebuilds the replicas that an application's node has taken with it, once the node has been fenced or unregistered for
// ControllerConfig::replace_absent_replicas_after. Each rebuild is an ordinary reassignment, so the old replica goes
// only when the new one is in sync. A new controller waits the whole delay again.
//
// Copies are limited for each target, so one that takes none holds up no other. A target that runs, but has completed
// none of its copies for a while, is *slow* at first, and gets further ones only if no other node fits. Later it is
// *stalled*, and other nodes get its copies too.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_ABSENT_NODES_H_
#define QUORATE_CONTROLLER_ABSENT_NODES_H_

#include <array>
#include <cstddef>
#include <map>
#include <set>
#include <vector>

#include "controller/config.h"
#include "controller/draft.h"
#include "quorate/environment.h"

namespace quorate::controller {

class AbsentNodes {
 public:
  explicit AbsentNodes(const ControllerConfig& config) : config_(config) {}

  void Clear();
  // Call it when the node is in service again.
  void Forget(NodeId node);
  // Finds the absent nodes. Returns whether overdue() has changed.
  bool Update(const MetadataImage& image, Instant now);
  [[nodiscard]] bool empty() const { return since_.empty(); }
  // The nodes whose replicas are to be replaced.
  [[nodiscard]] const ReplicaList& overdue() const { return overdue_; }
  // Begins the next few reassignments of replicated partitions and Raft groups.
  void Rebuild(Instant now, Draft& draft);

 private:
  // The copies of one kind of partition.
  class Copies {
   public:
    Copies(TopicKind kind, size_t per_target) : kind_(kind), per_target_(per_target) {}

    void Clear();
    void Forget(NodeId node) { targets_.erase(node); }
    void Advance(const ControllerConfig& config, const ReplicaList& overdue, Instant now, Draft& draft);

   private:
    struct Target {
      Instant moved_at = {};  // it last completed a copy, had none, or was found stalled
      bool is_stalled = false;
      std::vector<PartitionId> copies = {};
      std::set<PartitionId> stuck = {};  // those that it had when it was last found stalled; they take no turn
      size_t turns = 0;
    };

    void JudgeTargets(absl::Duration patience_min, const MetadataImage& image, Instant now);
    void Note(NodeId node, const PartitionId& id, Instant now);
    std::vector<PartitionId> FindWaiting(const ReplicaList& overdue, const MetadataImage& image, Instant now);
    NodeId ChooseTarget(const PartitionId& id, const ReplicaList& others, bool is_needed, Placer& placer) const;
    void Begin(const PartitionId& id, const ReplicaList& overdue, Instant now, Draft& draft);

    const TopicKind kind_;
    const size_t per_target_;
    std::map<NodeId, Target> targets_;
    ReplicaList stalled_;
    ReplicaList slow_;  // with the stalled ones
    absl::Duration patience_;
  };

  const ControllerConfig& config_;
  std::map<NodeId, Instant> since_;
  ReplicaList overdue_;
  // A data plane's copies compete with its own traffic. The hosts of Raft groups have budgets for theirs.
  std::array<Copies, 2> copies_ = {Copies(TopicKind::kReplicated, 4), Copies(TopicKind::kRaft, 64)};
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ABSENT_NODES_H_
