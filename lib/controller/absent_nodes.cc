#include "controller/absent_nodes.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "controller/owners.h"
#include "controller/partition_change.h"
#include "controller/placer.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/raft_groups.h"
#include "quorate/limits.h"

namespace quorate::controller {
namespace {

// In the whole cluster. The copies compete with the application's own traffic.
constexpr int kRebuildsMax = 4;
// The hosts of Raft groups have their own budgets for snapshots.
constexpr int kGroupRebuildsMax = 64;
constexpr absl::Duration kCopyPatienceMin = absl::Minutes(1);

// A copy to a node that is down makes no progress, and so must not hold up the others.
ReplicaList TargetsOfCopies(const MetadataImage& image, const PartitionInfo& partition) {
  ReplicaList targets = partition.adding_replicas;
  std::erase_if(targets, [&](NodeId node) { return !IsActive(image, node) || partition.InIsr(node); });
  return targets;
}

// Returns false if no node can take the place of an overdue or a stalled one.
bool BeginRebuild(const PartitionId& id, const PartitionInfo& current, const ReplicaList& overdue,
                  const ReplicaList& stalled, Draft& draft) {
  const ReplicaList copying = TargetsOfCopies(draft.image(), current);
  const auto is_overdue = [&](NodeId node) { return std::ranges::count(overdue, node) > 0; };
  const auto must_go = [&](NodeId node) {
    return is_overdue(node) || (std::ranges::count(stalled, node) > 0 && std::ranges::count(copying, node) > 0);
  };
  ReplicaList target = metadata::StayingReplicas(current);
  size_t replaced = 0;
  for (NodeId& replica : target) {
    if (!must_go(replica) || current.replicas.size() + replaced == limits::kReplicasMax) continue;
    ReplicaList others = target;
    std::erase_if(others, [&](NodeId node) { return node == replica || is_overdue(node); });
    NodeId substitute = draft.placer().ChooseReplica(id, others, stalled);
    if (substitute == kNoNode && is_overdue(replica) && !stalled.empty())
      substitute = draft.placer().ChooseReplica(id, others);
    if (substitute == kNoNode) continue;
    replica = substitute;
    ++replaced;
  }
  if (replaced == 0) return false;
  const metadata::PartitionChangeRecord begin = BeginReassignment(id, current, target);
  draft.placer().Count(current, begin);
  draft.Add(begin);
  Unpin(id, draft);
  // The substitute may be a replica that was being removed, and is in sync already.
  const PartitionInfo begun = metadata::Changed(current, begin);
  const auto is_active = [&](NodeId node) { return IsActive(draft.image(), node); };
  const PartitionTarget unchanged{begun.isr, ElectionMode::kOnline, std::nullopt};
  if (auto end = BuildPartitionChange(id, begun, unchanged, is_active, RulesOf(draft, id.topic)))
    draft.Add(*std::move(end));
  return true;
}

}  // namespace

void AbsentNodes::Clear() {
  since_.clear();
  overdue_.clear();
  groups_ = {};
}

void AbsentNodes::Forget(NodeId node) {
  since_.erase(node);
  std::erase(overdue_, node);
  std::erase(groups_.stalled, node);
}

bool AbsentNodes::Update(const MetadataImage& image, Instant now) {
  if (config_.replace_absent_replicas_after == absl::InfiniteDuration()) return false;
  std::map<NodeId, Instant> known = std::exchange(since_, {});
  const ReplicaList before = std::exchange(overdue_, {});
  image.state().topics().holdings.ForEach([&](NodeId node, const metadata::Holdings&) {
    const BrokerInfo* const broker = image.FindBroker(node);
    if (broker != nullptr && (!broker->fenced || !metadata::CanHost(*broker, TopicKind::kOwnership))) return true;
    const Instant since = since_[node] = known.try_emplace(node, now).first->second;
    // Restored metadata may not know where the newest logs are.
    if (now - since >= config_.replace_absent_replicas_after && !image.has_unconfirmed_recovery())
      overdue_.push_back(node);
    return true;
  });
  return overdue_ != before;
}

void AbsentNodes::Rebuild(Instant now, Draft& draft) {
  if (overdue_.empty()) {
    groups_ = {};
    return;
  }
  Rebuild(TopicKind::kReplicated, kRebuildsMax, {}, draft);
  FindStalled(Rebuild(TopicKind::kRaft, kGroupRebuildsMax, groups_.stalled, draft), draft.image(), now);
}

void AbsentNodes::FindStalled(Copies copies, const MetadataImage& image, Instant now) {
  for (const auto& earlier : std::exchange(groups_.copies, std::move(copies))) {
    const NodeId node = earlier.first;
    const bool has_completed = std::ranges::any_of(earlier.second, [&](const PartitionId& id) {
      const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
      return partition.has_value() && partition->InIsr(node);
    });
    if (has_completed) std::erase(groups_.stalled, node);
    if (has_completed || !groups_.copies.contains(node)) groups_.last.erase(node);
  }
  const absl::Duration patience = std::max({groups_.patience, config_.replace_absent_replicas_after, kCopyPatienceMin});
  for (const auto& [node, ids] : groups_.copies) {
    const Instant last = groups_.last.try_emplace(node, now).first->second;
    if (now - last < patience || std::ranges::count(groups_.stalled, node) > 0) continue;
    groups_.stalled.push_back(node);
    // The copies may just be large, and must end on some node.
    groups_.patience = 2 * patience;
  }
}

AbsentNodes::Copies AbsentNodes::Rebuild(TopicKind kind, int rebuilds_max, const ReplicaList& stalled,
                                         Draft& draft) const {
  const auto is_stalled = [&](NodeId node) { return std::ranges::count(stalled, node) > 0; };
  const auto is_overdue = [&](NodeId node) { return std::ranges::count(overdue_, node) > 0; };
  const MetadataImage& image = draft.image();
  int rebuilds = 0;
  Copies copies;
  std::vector<std::pair<size_t, PartitionId>> waiting;  // with the size of the ISR
  PartitionInfo info;
  metadata::PlacementOf(image).topics().ForEach([&](const TopicId& topic, TopicKind its_kind) {
    if (its_kind != kind) return true;
    image.state().topics().ForEachState(topic, [&](const metadata::PartitionState& partition) {
      // Without a leader, the absent replica may be the last copy.
      if (partition.leader() == kNoNode) return;
      if (std::ranges::none_of(overdue_, [&](NodeId node) { return partition.HasReplica(node); })) return;
      partition.UnpackInto(info);
      const PartitionId id{topic, partition.partition()};
      ReplicaList targets = TargetsOfCopies(image, info);
      bool may_be_stuck = false;
      if (kind == TopicKind::kRaft) {
        for (const NodeId dropped : info.removing_replicas) std::erase(targets, dropped);
        for (const NodeId node : targets) copies[node].push_back(id);
        // A group adds one voter at a time, so a copy may be waiting behind the absent node.
        may_be_stuck = std::ranges::any_of(metadata::StayingReplicas(info), is_overdue) ||
                       std::ranges::any_of(targets, is_stalled);
      }
      if (!targets.empty() && !may_be_stuck) {
        ++rebuilds;
      } else {
        waiting.emplace_back(info.isr.size(), id);
      }
    });
    return true;
  });
  std::ranges::sort(waiting);
  for (const auto& [in_sync, id] : waiting) {
    if (rebuilds >= rebuilds_max) break;
    if (BeginRebuild(id, *image.FindPartition(id.topic, id.partition), overdue_, stalled, draft)) ++rebuilds;
  }
  return copies;
}

}  // namespace quorate::controller
