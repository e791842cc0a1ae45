// File: cluster/sharded_state/reconciler.h
//
// For the groups that this node leads: tells the controller their state, and moves them toward their assignments.
//
// It stores nothing, and compares each group with the metadata anew. So it doesn't matter which leader began a move, or
// which report was lost. A group that agrees with the metadata causes no message.
//
// Use it on the plane's lane.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_RECONCILER_H_
#define QUORATE_CLUSTER_SHARDED_STATE_RECONCILER_H_

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/sharded_state/context.h"
#include "cluster/sharded_state/decisions.h"
#include "cluster/sharded_state/replica_table.h"
#include "metadata/raft_groups.h"

namespace quorate::raft_topics {

class Reconciler {
 public:
  Reconciler(const Context* context, const ReplicaTable* replicas) : context_(*context), replicas_(*replicas) {}

  void Touch(const PartitionId& id) { due_.insert(id); }
  void TouchAll();
  // Looks at a bounded number of groups. Call it about ten times per second.
  void Tick();

 private:
  // A group that this node leads, or that the metadata say it does.
  struct Led {
    std::optional<Epoch> epoch = {};  // nullopt: only the metadata say so
    Instant since = {};
    Instant rests_until = {};
    int failures = 0;
    std::vector<ReplicaKey> dismissed = {};
    std::map<NodeId, Instant> founders_awaited_at = {};  // when each had last yet to begin
    Instant offers_lead_at = {};                         // a transfer that fails holds the partition's writes up
  };
  struct Round {
    std::vector<metadata::GroupReport> reports;
    std::vector<PartitionId> to_move;
  };

  // Returns true if the group needs no further look until something happens.
  bool Look(const PartitionId& id, Round* round);
  [[nodiscard]] std::optional<GroupView> ViewOf(const PartitionId& id, const Led& led) const;
  [[nodiscard]] std::optional<Step> StepFor(const MetadataImage& image, const PartitionId& id,
                                            const GroupView& view) const;
  void FollowPin(const PartitionId& id, multiraft::GroupPort& port, bool leads);
  void Report(const std::vector<metadata::GroupReport>& reports);
  void MoveAfterBarrier(std::vector<PartitionId> ids);
  void Move(const MetadataImage& image, const PartitionId& id);
  void OnMoved(const PartitionId& id, const absl::Status& result);
  void OnAnswer(bool ok);

  const Context& context_;
  const ReplicaTable& replicas_;
  std::map<PartitionId, Led> led_;
  std::set<PartitionId> due_;
  std::map<PartitionId, Step> moving_;
  PartitionId last_looked_;
  PartitionId last_swept_;
  uint64_t links_version_ = 0;
  ReplicaList up_;
  int calls_ = 0;  // to the controller
  Instant rests_until_;
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_RECONCILER_H_
