#include "controller/owners.h"

#include <algorithm>
#include <utility>

#include "controller/bounds.h"
#include "controller/configs.h"
#include "controller/placer.h"
#include "metadata/expired_certificate.h"
#include "metadata/hosting.h"
#include "metadata/placement_section.h"
#include "metadata/raft_groups.h"

namespace quorate::controller {
namespace {

bool HostsOwnership(const MetadataImage& image, const PartitionId& id, NodeId node) {
  const BrokerInfo* const broker = image.FindBroker(node);
  return broker != nullptr && metadata::CanHost(*broker, TopicKind::kOwnership, image.FindTopic(id.topic)->name);
}

NodeId FirstAmong(const ReplicaList& nodes, Acceptable acceptable) {
  const auto found = std::ranges::find_if(nodes, acceptable);
  return found == nodes.end() ? kNoNode : *found;
}

// A broker that is no replica yet takes the place of the first.
void PutFirst(NodeId owner, ReplicaList& replicas) {
  const auto place = std::ranges::find(replicas, owner);
  if (place == replicas.end()) {
    replicas.front() = owner;
  } else {
    std::rotate(replicas.begin(), place, place + 1);
  }
}

// A suspect keeps what failure detection has left it, and gains nothing.
bool MayKeepOrGain(const Placer& placer, const PartitionInfo& current, NodeId node) {
  return IsActive(placer.image(), node) && (current.InIsr(node) || !placer.IsSuspect(node));
}

// `owner` may be kNoNode, which keeps the present one. Returns whether the partition changes.
bool AddOwnerChange(const PartitionId& id, const PartitionInfo& current, NodeId owner, Draft& draft) {
  Placer& placer = draft.placer();
  PartitionTarget target{current.isr, ElectionMode::kOnline, std::nullopt};
  target.owner = owner;
  auto record =
      BuildOwnerChange(placer, id, current, target, [&](NodeId node) { return MayKeepOrGain(placer, current, node); });
  if (!record.has_value()) return false;
  draft.Add(*std::move(record));
  return true;
}

void ReplaceStandbys(const PartitionId& id, const PartitionInfo& current, const ReplicaList& overdue, Draft& draft) {
  Placer& placer = draft.placer();
  ReplicaList replicas = current.replicas;
  for (NodeId& standby : replicas) {
    if (standby == current.leader) continue;
    ReplicaList others = replicas;
    std::erase(others, standby);
    const bool is_gone = !HostsOwnership(draft.image(), id, standby) || std::ranges::count(overdue, standby) > 0;
    const int mates = placer.RackMates(standby, others);
    if (!is_gone && mates == 0) continue;
    const NodeId substitute = placer.ChooseReplica(id, others);
    if (substitute != kNoNode && (is_gone || placer.RackMates(substitute, others) < mates)) standby = substitute;
  }
  if (replicas == current.replicas) return;
  PutFirst(current.leader, replicas);
  metadata::PartitionChangeRecord record{id, replicas, {}, replicas, {}};
  std::erase_if(*record.isr, [&](NodeId node) { return !MayKeepOrGain(placer, current, node); });
  placer.Count(current, record);
  draft.Add(std::move(record));
}

// Whether the metadata keep an operator's assignments of such a topic.
bool KeepsPins(TopicKind kind) { return kind == TopicKind::kRaft || kind == TopicKind::kOwnership; }

}  // namespace

std::optional<metadata::PartitionChangeRecord> BuildOwnerChange(Placer& placer, const PartitionId& id,
                                                                const PartitionInfo& current,
                                                                const PartitionTarget& target, Acceptable acceptable) {
  const MetadataImage& image = placer.image();
  metadata::PartitionChangeRecord record{id, {}, {}, {}, {}};
  ReplicaList replicas = current.replicas;
  // A reassignment has nothing to copy, and ends at once.
  std::erase_if(replicas, [&](NodeId replica) { return std::ranges::count(current.removing_replicas, replica) > 0; });
  if (!current.adding_replicas.empty()) record.adding_replicas.emplace();
  if (!current.removing_replicas.empty()) record.removing_replicas.emplace();
  const metadata::PinRecord* const pin = target.reassigns ? nullptr : metadata::PlacementOf(image).pins().Find(id);

  const auto is_candidate = [&](NodeId broker) { return broker != target.distrusted && acceptable(broker); };
  const auto may_own = [&](NodeId broker) { return is_candidate(broker) && HostsOwnership(image, id, broker); };
  const bool may_stay = std::ranges::count(replicas, current.leader) > 0 && may_own(current.leader);
  NodeId owner = target.owner;
  if (owner == kNoNode && target.mode == ElectionMode::kPreferred && may_own(replicas.front()))
    owner = replicas.front();
  if (owner == kNoNode && may_stay) owner = current.leader;
  // No new client reaches a broker whose certificate has expired. If all are alike, the present owner stays.
  const auto is_valid = [&](NodeId broker) { return !metadata::HasExpiredCertificate(image, broker); };
  if (target.mode == ElectionMode::kPreferred && !target.reassigns && !is_valid(owner)) {
    const auto is_successor = [&](NodeId broker) { return is_candidate(broker) && is_valid(broker); };
    owner = may_stay && is_valid(current.leader) ? current.leader : placer.ChooseLeader(id, replicas, is_successor);
    if (owner == kNoNode && may_stay) owner = current.leader;
  }
  if (owner == kNoNode && target.reassigns) owner = FirstAmong(replicas, may_own);
  if (owner == kNoNode && pin != nullptr)
    owner = FirstAmong(pin->nodes, [&](NodeId broker) { return may_own(broker) && placer.Welcomes(id, broker); });
  if (owner == kNoNode) owner = placer.ChooseLeader(id, replicas, is_candidate);

  // An operator's order of the replicas stays.
  const bool keeps_order = (target.reassigns || owner == current.leader) && std::ranges::count(replicas, owner) > 0;
  if (pin != nullptr && std::ranges::count(pin->nodes, owner) > 0) {
    replicas = pin->nodes;
  } else if (owner != kNoNode && !keeps_order) {
    PutFirst(owner, replicas);
  }

  ReplicaList isr = replicas;
  std::erase_if(isr, [&](NodeId replica) { return owner == kNoNode || !acceptable(replica); });
  if (owner != current.leader) record.leader = owner;
  if (isr != current.isr) record.isr = std::move(isr);
  if (replicas != current.replicas) record.replicas = std::move(replicas);
  if (record.changes_nothing()) return std::nullopt;
  placer.Count(current, record);
  return record;
}

void RepairOwnership(const PartitionId& id, const ReplicaList& overdue, bool may_move, Draft& draft) {
  const MetadataImage& image = draft.image();
  const PartitionInfo current = *image.FindPartition(id.topic, id.partition);
  const metadata::PinRecord* const pin = metadata::PlacementOf(image).pins().Find(id);
  if (pin == nullptr) {
    if (AddOwnerChange(id, current, kNoNode, draft) || current.leader == kNoNode) return;
    ReplaceStandbys(id, current, overdue, draft);
  } else if (std::ranges::all_of(pin->nodes, [&](NodeId node) { return HostsOwnership(image, id, node); })) {
    const auto takes_it = [&](NodeId node) {
      if (node == current.leader) return IsActive(image, node);
      return draft.placer().Welcomes(id, node) && !IsCordoned(image, node);
    };
    AddOwnerChange(id, current, may_move ? FirstAmong(pin->nodes, takes_it) : kNoNode, draft);
  } else {
    draft.Add(metadata::PinRecord{id});
  }
}

size_t BalanceOwners(const ControllerConfig& config, Draft& draft) {
  Placer& placer = draft.placer();
  const size_t checks_max = placer.checks() + config.slice_records * kChecksPerRecord;
  size_t moves = 0;
  for (; moves < config.slice_records && placer.checks() < checks_max; ++moves) {
    const std::optional<Placer::Move> move = placer.NextMove();
    if (!move.has_value()) break;
    AddOwnerChange(move->id, *draft.image().FindPartition(move->id.topic, move->id.partition), move->to, draft);
  }
  return moves;
}

void PinAssignments(PartitionId first, TopicKind kind, const std::vector<ReplicaList>& assignments, Draft& draft) {
  if (!KeepsPins(kind)) return;
  for (const ReplicaList& nodes : assignments) draft.Add(metadata::PinRecord{{first.topic, first.partition++}, nodes});
}

void PinReassignment(const PartitionId& id, const PartitionInfo& current, const ReplicaList& target, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (!KeepsPins(image.KindOf(id.topic))) return;
  const metadata::PlacementSection& placement = metadata::PlacementOf(image);
  const metadata::PinRecord* const former = placement.pins().Find(id);
  // A decommission and a change of the replication factor choose nodes without meaning them.
  const bool evacuates = std::ranges::any_of(current.replicas, [&](NodeId node) {
    return std::ranges::count(target, node) == 0 && (image.FindBroker(node) == nullptr || IsCordoned(image, node));
  });
  const bool only_resizes =
      image.KindOf(id.topic) == TopicKind::kRaft
          ? target.size() != metadata::StayingReplicas(current).size()
          : target.size() != current.replicas.size() && target.front() == current.replicas.front();
  if (former == nullptr && (evacuates || only_resizes)) return;
  draft.Add(metadata::PinRecord{id, target, former != nullptr ? former->origin : current.leader});
  if (placement.refusals().Contains(id)) draft.Add(metadata::RefusalsRecord{id});
}

void Unpin(const PartitionId& id, Draft& draft) {
  if (metadata::PlacementOf(draft.image()).pins().Contains(id)) draft.Add(metadata::PinRecord{id});
}

}  // namespace quorate::controller
