#include "controller/partition_change.h"

#include <algorithm>
#include <utility>

#include "controller/configs.h"

namespace quorate::controller {
namespace {

bool IsAmong(const ReplicaList& members, NodeId replica) {
  return std::find(members.begin(), members.end(), replica) != members.end();
}

// Whether the reassignment can end with this ISR. Dropping replicas must neither take the leader away nor leave fewer
// in sync than the minimum.
bool CompletesReassignment(const PartitionInfo& current, const ReplicaList& isr, NodeId leader, size_t min_isr) {
  const ReplicaList& adding = current.adding_replicas;
  const ReplicaList& removing = current.removing_replicas;
  if (leader == kNoNode || (adding.empty() && removing.empty())) return false;
  if (!std::all_of(adding.begin(), adding.end(), [&](NodeId replica) { return IsAmong(isr, replica); })) return false;
  if (removing.empty()) return true;
  const auto staying = std::count_if(isr.begin(), isr.end(), [&](NodeId member) { return !IsAmong(removing, member); });
  return !IsAmong(removing, leader) &&
         static_cast<size_t>(staying) >= std::min(min_isr, current.replicas.size() - removing.size());
}

// The replicas outside `isr` that were in the ISR or the ELR.
ReplicaList EligibleBeside(const ReplicaList& isr, const PartitionInfo& current, NodeId distrusted) {
  ReplicaList elr;
  for (const NodeId replica : current.replicas) {
    if (replica == distrusted || IsAmong(isr, replica)) continue;
    if (current.InIsr(replica) || IsAmong(current.elr, replica)) elr.push_back(replica);
  }
  return elr;
}

}  // namespace

PartitionRules RulesOf(const MetadataImage& image, const TopicId& topic) {
  return {image.quorate_version(), MinIsrOf(image, topic)};
}

ReplicaList InReplicaOrder(const ReplicaList& replicas, const ReplicaList& members) {
  ReplicaList ordered;
  ordered.reserve(members.size());
  for (NodeId replica : replicas) {
    if (std::find(members.begin(), members.end(), replica) != members.end()) ordered.push_back(replica);
  }
  return ordered;
}

std::optional<metadata::PartitionChangeRecord> BuildPartitionChange(const PartitionId& id, const PartitionInfo& current,
                                                                    const PartitionTarget& target,
                                                                    Acceptable acceptable,
                                                                    const PartitionRules& rules) {
  metadata::PartitionChangeRecord record{id, {}, {}, {}, {}};
  const bool has_elr = rules.level >= kQuorateVersionElr;
  ReplicaList isr = InReplicaOrder(current.replicas, target.isr);
  ReplicaList elr = current.elr;
  std::erase(isr, target.distrusted);
  std::erase(elr, target.distrusted);
  LeaderRecoveryState recovery = target.recovery.value_or(current.recovery);
  const Election election = Elect(current, isr, elr, target.best_log, target.mode, acceptable);
  const bool lossy = election.unclean || election.recovered;
  if (election.unclean) recovery = LeaderRecoveryState::kRecovering;
  if (election.leader != kNoNode) {
    std::erase_if(isr, [&](NodeId member) { return !acceptable(member); });
    if (isr.empty()) isr = {election.leader};
  }
  // The last member stays where no other replica can hold records: at level 0 there are none. Otherwise the partition
  // waits with an empty ISR, which release 0.2 understands, too.
  if (isr.empty() && (rules.level == 0 || (!has_elr && current.replicas.size() == 1))) isr = current.isr;

  size_t replica_count = current.replicas.size();
  if (CompletesReassignment(current, isr, election.leader, rules.min_isr)) {
    if (!current.adding_replicas.empty()) record.adding_replicas.emplace();
    if (!current.removing_replicas.empty()) {
      const auto is_removed = [&](NodeId replica) { return IsAmong(current.removing_replicas, replica); };
      record.removing_replicas.emplace();
      record.replicas = current.replicas;
      replica_count -= std::erase_if(*record.replicas, is_removed);
      std::erase_if(isr, is_removed);
    }
  }
  if (has_elr) {
    // After a lossy election the leader's log is the only measure of completeness.
    const bool watermark_stands = !lossy && isr.size() < std::min(rules.min_isr, replica_count);
    elr = watermark_stands ? EligibleBeside(isr, current, target.distrusted) : ReplicaList();
    if (elr != current.elr) record.elr = std::move(elr);
    if (lossy) record.lossy_leader_epoch = current.leader_epoch + 1;
  }
  if (election.leader != current.leader) record.leader = election.leader;
  if (isr != current.isr) record.isr = std::move(isr);
  if (recovery != current.recovery) record.recovery = recovery;
  if (record.changes_nothing()) return std::nullopt;
  return record;
}

metadata::PartitionChangeRecord BeginReassignment(const PartitionId& id, const PartitionInfo& current,
                                                  const ReplicaList& target) {
  ReplicaList replicas = target;
  ReplicaList adding;
  ReplicaList removing;
  for (const NodeId replica : target) {
    if (!current.HasReplica(replica) || IsAmong(current.adding_replicas, replica)) adding.push_back(replica);
  }
  for (const NodeId replica : current.replicas) {
    if (IsAmong(target, replica)) continue;
    replicas.push_back(replica);
    removing.push_back(replica);
  }
  metadata::PartitionChangeRecord record{id, {}, {}, std::move(replicas), {}};
  record.adding_replicas = std::move(adding);
  if (removing != current.removing_replicas) record.removing_replicas = std::move(removing);
  return record;
}

}  // namespace quorate::controller
