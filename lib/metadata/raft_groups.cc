#include "metadata/raft_groups.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "metadata/placement_section.h"
#include "metadata/raft_founders.h"

namespace quorate::metadata {
namespace {

bool ListsNode(const ReplicaList& nodes, NodeId node) { return std::ranges::find(nodes, node) != nodes.end(); }

ReplicaList NodesBeside(ReplicaList nodes, const ReplicaList& others) {
  std::erase_if(nodes, [&](NodeId node) { return ListsNode(others, node); });
  return nodes;
}

bool IsActiveNode(const MetadataImage& image, NodeId node) {
  const BrokerInfo* const broker = image.FindBroker(node);
  return broker != nullptr && broker->active();
}

// Replaces a restored assignment by the voters (M-212). The group may be caught amid a move, so their number says
// nothing about the wish, and the restored replication factor stays.
void AdoptVoters(const ReplicaList& voters, PartitionInfo& partition) {
  const ReplicaList restored = StayingReplicas(partition);
  ReplicaList missing = NodesBeside(restored, voters);
  missing.resize(restored.size() - std::min(restored.size(), voters.size()));
  std::erase_if(partition.replicas, [&](NodeId node) { return !ListsNode(voters, node) && !ListsNode(missing, node); });
  for (const NodeId voter : NodesBeside(voters, partition.replicas)) partition.replicas.push_back(voter);
  partition.adding_replicas = std::move(missing);
  // The restored replicas that stay come first.
  partition.removing_replicas.assign(partition.replicas.begin() + std::ssize(restored), partition.replicas.end());
}

// Ends a reassignment that the voters have carried out (M-211).
void FollowVoters(const ReplicaList& voters, PartitionInfo& partition) {
  // A move may take effect after its cancellation has ended. Operators must see that the node is still needed.
  for (const NodeId voter : NodesBeside(voters, partition.replicas)) {
    partition.replicas.push_back(voter);
    partition.adding_replicas.push_back(voter);
    partition.removing_replicas.push_back(voter);
  }
  const auto votes = [&](NodeId node) { return ListsNode(voters, node); };
  if (std::ranges::any_of(partition.removing_replicas, votes)) return;
  if (!std::ranges::all_of(NodesBeside(partition.adding_replicas, partition.removing_replicas), votes)) return;
  partition.replicas = StayingReplicas(partition);
  partition.adding_replicas.clear();
  partition.removing_replicas.clear();
}

PartitionChangeRecord ChangeBetween(const PartitionId& id, const PartitionInfo& before, const PartitionInfo& after) {
  PartitionChangeRecord record{id, after.isr, {}, {}, {}};
  if (after.leader != before.leader) record.leader = after.leader;
  if (after.replicas != before.replicas) record.replicas = after.replicas;
  if (after.adding_replicas != before.adding_replicas) record.adding_replicas = after.adding_replicas;
  if (after.removing_replicas != before.removing_replicas) record.removing_replicas = after.removing_replicas;
  return record;
}

}  // namespace

const RaftGroupRecord* FindRaftGroup(const MetadataImage& image, const PartitionId& id) {
  return PlacementOf(image).groups().Find(id);
}

ReplicaList StayingReplicas(const PartitionInfo& partition) {
  return NodesBeside(partition.replicas, partition.removing_replicas);
}

bool IsAssignmentInForce(const MetadataImage& image, const PartitionId& id) {
  const RaftGroupRecord* const group = FindRaftGroup(image, id);
  return group != nullptr && group->recovery_epoch == LastRecovery(image).leader_epoch &&
         !image.has_unconfirmed_recovery();
}

std::optional<ReportedChange> ChangeByReport(const MetadataImage& image, NodeId reporter, const GroupReport& report) {
  const RaftGroupRecord* const known = FindRaftGroup(image, report.id);
  if (known == nullptr) return std::nullopt;
  const PartitionInfo before = *image.FindPartition(report.id.topic, report.id.partition);
  if (report.voters.empty() && !report.in_sync.empty()) {
    RaftGroupRecord begun = *known;
    if (std::erase(begun.founders, YetToBegin(reporter)) == 0) return std::nullopt;
    return ReportedChange{ChangeBetween(report.id, before, before), std::move(begun)};
  }
  if (report.voters.empty()) {
    if (before.leader != reporter) return std::nullopt;
    return ReportedChange{{report.id, ReplicaList(), kNoNode, {}, {}}, std::nullopt};
  }
  // After a recovery, all that is left of the group may be older than its last report. But not older than its own
  // recovery, which skips more epochs than this (M-203).
  constexpr int32_t kLostEpochsMax = 1 << 17;
  const int32_t lost_epochs = known->recovery_epoch == LastRecovery(image).leader_epoch ? 0 : kLostEpochsMax;
  if (report.epoch.value() < std::max(known->epoch.value() - lost_epochs, 0) || !IsActiveNode(image, reporter))
    return std::nullopt;
  if (report.voters.size() > limits::kVotersMax || !ListsNode(report.voters, reporter)) return std::nullopt;

  RaftGroupRecord group{report.id, known->founders, report.epoch, report.voters, LastRecovery(image).leader_epoch};
  std::ranges::sort(group.voters);
  group.voters.erase(std::unique(group.voters.begin(), group.voters.end()), group.voters.end());
  PartitionInfo after = before;
  if (IsAssignmentInForce(image, report.id)) {
    FollowVoters(group.voters, after);
  } else {
    AdoptVoters(group.voters, after);
  }
  if (group.voters.front() < NodeId(0) || after.replicas.size() > limits::kReplicasMax) return std::nullopt;
  after.leader = reporter;
  after.isr.clear();
  for (const NodeId node : after.replicas) {
    const bool is_in_sync = node == reporter || (ListsNode(report.in_sync, node) && ListsNode(group.voters, node));
    if (is_in_sync && IsActiveNode(image, node)) after.isr.push_back(node);
  }
  if (after == before && group == *known) return std::nullopt;
  ReportedChange change{ChangeBetween(report.id, before, after), std::nullopt};
  if (group != *known) change.group = std::move(group);
  return change;
}

}  // namespace quorate::metadata
