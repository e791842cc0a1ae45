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

constexpr absl::Duration kCopyPatienceMin = absl::Minutes(1);

bool IsOneOf(NodeId node, const ReplicaList& nodes) { return std::ranges::count(nodes, node) > 0; }

// A copy to a node that is down makes no progress, and one to a node that is being dropped isn't needed.
ReplicaList TargetsOfCopies(const MetadataImage& image, const PartitionInfo& partition) {
  ReplicaList targets = partition.adding_replicas;
  std::erase_if(targets, [&](NodeId node) {
    return !IsActive(image, node) || partition.InIsr(node) || IsOneOf(node, partition.removing_replicas);
  });
  return targets;
}

void ReassignForRebuild(const PartitionId& id, const PartitionInfo& current, const ReplicaList& target, Draft& draft) {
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
}

}  // namespace

void AbsentNodes::Clear() {
  since_.clear();
  overdue_.clear();
  for (Copies& copies : copies_) copies.Clear();
}

void AbsentNodes::Forget(NodeId node) {
  since_.erase(node);
  std::erase(overdue_, node);
  for (Copies& copies : copies_) copies.Forget(node);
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
  for (Copies& copies : copies_) overdue_.empty() ? copies.Clear() : copies.Advance(config_, overdue_, now, draft);
}

// ---- The copies of one kind ----

void AbsentNodes::Copies::Clear() {
  targets_.clear();
  patience_ = absl::ZeroDuration();
}

void AbsentNodes::Copies::Advance(const ControllerConfig& config, const ReplicaList& overdue, Instant now,
                                  Draft& draft) {
  JudgeTargets(std::max(config.replace_absent_replicas_after, kCopyPatienceMin), draft.image(), now);
  const size_t records_max = draft.size() + config.slice_records;
  for (const PartitionId& id : FindWaiting(overdue, draft.image(), now)) {
    if (draft.size() >= records_max) break;
    Begin(id, overdue, now, draft);
  }
}

void AbsentNodes::Copies::JudgeTargets(absl::Duration patience_min, const MetadataImage& image, Instant now) {
  const absl::Duration patience = std::max(patience_, patience_min);
  stalled_.clear();
  slow_.clear();
  for (auto& entry : targets_) {
    const NodeId node = entry.first;
    Target& target = entry.second;
    const bool has_completed = std::ranges::any_of(target.copies, [&](const PartitionId& id) {
      const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
      return partition.has_value() && partition->InIsr(node);
    });
    if (has_completed) target.is_stalled = false;
    if (has_completed || target.copies.empty()) target.moved_at = now;
    if (now - target.moved_at >= patience) {
      // The copies may just be large, and must end on some node.
      if (!std::exchange(target.is_stalled, true)) patience_ = 2 * patience;
      target.stuck = {target.copies.begin(), target.copies.end()};
      target.moved_at = now;
    }
    if (target.is_stalled) stalled_.push_back(node);
    if (target.is_stalled || now - target.moved_at >= kCopyPatienceMin) slow_.push_back(node);
  }
}

void AbsentNodes::Copies::Note(NodeId node, const PartitionId& id, Instant now) {
  Target& target = targets_.try_emplace(node, Target{now}).first->second;
  target.copies.push_back(id);
  if (!target.stuck.contains(id)) ++target.turns;
}

// It also lists each target's copies anew. The partitions with the fewest in-sync replicas come first.
std::vector<PartitionId> AbsentNodes::Copies::FindWaiting(const ReplicaList& overdue, const MetadataImage& image,
                                                          Instant now) {
  for (auto& [node, target] : targets_) {
    target.copies.clear();
    target.turns = 0;
  }
  const auto is_overdue = [&](NodeId node) { return IsOneOf(node, overdue); };
  const auto is_stalled = [this](NodeId node) { return IsOneOf(node, stalled_); };
  std::vector<std::pair<size_t, PartitionId>> waiting;  // with the size of the ISR
  PartitionInfo info;
  metadata::PlacementOf(image).topics().ForEach([&](const TopicId& topic, TopicKind kind) {
    if (kind != kind_) return true;
    image.state().topics().ForEachState(topic, [&](const metadata::PartitionState& partition) {
      // Without a leader, the absent replica may be the last copy.
      if (partition.leader() == kNoNode) return;
      if (std::ranges::none_of(overdue, [&](NodeId node) { return partition.HasReplica(node); })) return;
      partition.UnpackInto(info);
      const PartitionId id{topic, partition.partition()};
      const ReplicaList targets = TargetsOfCopies(image, info);
      for (const NodeId node : targets) Note(node, id, now);
      // A group adds one voter at a time, so a copy may be waiting behind the absent node.
      if (std::ranges::any_of(metadata::StayingReplicas(info), is_overdue) || std::ranges::any_of(targets, is_stalled))
        waiting.emplace_back(info.isr.size(), id);
    });
    return true;
  });
  std::ranges::sort(waiting);
  std::vector<PartitionId> ids;
  ids.reserve(waiting.size());
  for (const auto& [in_sync, id] : waiting) ids.push_back(id);
  return ids;
}

// A busy node is waited for, because the next best one would leave the loads uneven. Returns kNoNode then.
NodeId AbsentNodes::Copies::ChooseTarget(const PartitionId& id, const ReplicaList& others, bool is_needed,
                                         Placer& placer) const {
  NodeId node = placer.ChooseReplica(id, others, stalled_);
  if (node == kNoNode && is_needed && !stalled_.empty()) {
    node = placer.ChooseReplica(id, others);
  } else if (IsOneOf(node, slow_)) {
    const NodeId quicker = placer.ChooseReplica(id, others, slow_);
    if (quicker != kNoNode && placer.RackMates(quicker, others) <= placer.RackMates(node, others)) node = quicker;
  }
  const auto target = targets_.find(node);
  return target == targets_.end() || target->second.turns < per_target_ ? node : kNoNode;
}

void AbsentNodes::Copies::Begin(const PartitionId& id, const ReplicaList& overdue, Instant now, Draft& draft) {
  const PartitionInfo current = *draft.image().FindPartition(id.topic, id.partition);
  const ReplicaList copying = TargetsOfCopies(draft.image(), current);
  ReplicaList target = metadata::StayingReplicas(current);
  size_t replaced = 0;
  for (NodeId& replica : target) {
    const bool is_overdue = IsOneOf(replica, overdue);
    const bool must_go = is_overdue || (IsOneOf(replica, stalled_) && IsOneOf(replica, copying));
    if (!must_go || current.replicas.size() + replaced == limits::kReplicasMax) continue;
    ReplicaList others = target;
    std::erase_if(others, [&](NodeId node) { return node == replica || IsOneOf(node, overdue); });
    const NodeId substitute = ChooseTarget(id, others, is_overdue, draft.placer());
    if (substitute == kNoNode) continue;
    Note(substitute, id, now);
    replica = substitute;
    ++replaced;
  }
  if (replaced > 0) ReassignForRebuild(id, current, target, draft);
}

}  // namespace quorate::controller
