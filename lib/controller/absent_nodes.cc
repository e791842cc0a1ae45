#include "controller/absent_nodes.h"

#include <algorithm>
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

// A copy to a node that is down makes no progress, and so must not hold up the others.
bool IsCopying(const MetadataImage& image, const PartitionInfo& partition) {
  return std::ranges::any_of(partition.adding_replicas,
                             [&](NodeId node) { return IsActive(image, node) && !partition.InIsr(node); });
}

// Returns false if no node can take the place of an overdue one.
bool BeginRebuild(const PartitionId& id, const PartitionInfo& current, const ReplicaList& overdue, Draft& draft) {
  const auto is_overdue = [&](NodeId node) { return std::ranges::count(overdue, node) > 0; };
  ReplicaList target = metadata::StayingReplicas(current);
  size_t replaced = 0;
  for (NodeId& replica : target) {
    if (!is_overdue(replica) || current.replicas.size() + replaced == limits::kReplicasMax) continue;
    ReplicaList others = target;
    std::erase_if(others, is_overdue);
    const NodeId substitute = draft.placer().ChooseReplica(id, others);
    if (substitute == kNoNode) break;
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
}

void AbsentNodes::Forget(NodeId node) {
  since_.erase(node);
  std::erase(overdue_, node);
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

void AbsentNodes::Rebuild(Draft& draft) const {
  if (overdue_.empty()) return;
  Rebuild(TopicKind::kReplicated, kRebuildsMax, draft);
  Rebuild(TopicKind::kRaft, kGroupRebuildsMax, draft);
}

void AbsentNodes::Rebuild(TopicKind kind, int rebuilds_max, Draft& draft) const {
  const auto is_overdue = [&](NodeId node) { return std::ranges::count(overdue_, node) > 0; };
  const MetadataImage& image = draft.image();
  int rebuilds = 0;
  std::vector<std::pair<size_t, PartitionId>> waiting;  // with the size of the ISR
  PartitionInfo info;
  metadata::PlacementOf(image).topics().ForEach([&](const TopicId& topic, TopicKind its_kind) {
    if (its_kind != kind) return true;
    image.state().topics().ForEachState(topic, [&](const metadata::PartitionState& partition) {
      // Without a leader, the absent replica may be the last copy.
      if (partition.leader() == kNoNode) return;
      if (std::ranges::none_of(overdue_, [&](NodeId node) { return partition.HasReplica(node); })) return;
      partition.UnpackInto(info);
      // A group adds one voter at a time, so a copy may be waiting behind the absent node.
      const bool may_be_stuck =
          kind == TopicKind::kRaft && std::ranges::any_of(metadata::StayingReplicas(info), is_overdue);
      if (IsCopying(image, info) && !may_be_stuck) {
        ++rebuilds;
      } else {
        waiting.emplace_back(info.isr.size(), PartitionId{topic, partition.partition()});
      }
    });
    return true;
  });
  std::ranges::sort(waiting);
  for (const auto& [in_sync, id] : waiting) {
    if (rebuilds >= rebuilds_max) break;
    if (BeginRebuild(id, *image.FindPartition(id.topic, id.partition), overdue_, draft)) ++rebuilds;
  }
}

}  // namespace quorate::controller
