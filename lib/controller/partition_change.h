// File: controller/partition_change.h
//
// The one place that turns "this is what should become of the partition" into a record. Fencing,
// controlled shutdown, unfencing and ISR changes all come through here, so that the rules for leaders
// and epochs exist once:
//
//   * an ISR with a leader has only members that could lead, because acknowledgements wait for each of them. Once
//     none is left, the ISR stays as it is and the leader becomes none: each of the members has everything that was
//     acknowledged, so the first that comes back may lead (fault F-B06);
//   * a leader is written, and so the leader epoch raised, exactly when the leader changes or a replica is removed.
//     Shrinking or growing the ISR doesn't raise it (Kafka's rule since metadata.version 3.6-IV0);
//   * every record raises the partition epoch; a change that changes nothing is no record;
//   * a replica that leaves an ISR which is then below min.insync.replicas is eligible to lead (KIP-966), until the ISR
//     has that size again;
//   * a replica that may have lost records leaves both lists, even as their last member;
//   * a replica whose log is in doubt (metadata/log_doubt.h) neither leads nor stays beside a leader, unless the target
//     confirms it;
//   * a reassignment completes with the change that brings its last adding replica into the ISR, unless that would
//     leave fewer replicas in sync than before. A leader that is removed hands over in the same record. For an
//     application's log, a removal needs a replica that stays to join the ISR, or to confirm it in a new leader epoch.
//
// Ownership topics have simpler rules (owners.h), and Raft groups elect their own leaders (raft_topics.h).
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_PARTITION_CHANGE_H_
#define QUORATE_CONTROLLER_PARTITION_CHANGE_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "controller/draft.h"
#include "controller/election.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::controller {

struct PartitionTarget {
  ReplicaList isr;
  ElectionMode mode = ElectionMode::kOnline;
  std::optional<LeaderRecoveryState> recovery;  // absent: as it is, unless an unclean election says otherwise
  NodeId distrusted = kNoNode;                  // may have lost records, so it leaves the ISR and the ELR
  NodeId best_log = kNoNode;          // for kUnclean and kRecovery: the replica with the best log, if one is known
  bool cancels_reassignment = false;  // the adding replicas go, and the removing ones stay
  bool by_operator = false;           // an operator has asked for this election
  ReplicaList confirmed = {};         // replicas whose reports have settled their doubts
  bool is_lossy = false;              // the confirmed replicas may still lack committed records
  NodeId owner = kNoNode;             // of an ownership topic: the broker that the balance has chosen
  bool by_leader = false;             // the leader has proposed this ISR
  bool reassigns = false;             // an operator has just named the replicas
};

// The part of the metadata that the rules depend on.
struct PartitionRules {
  int16_t level = kQuorateVersionMin;    // of quorate.version
  int32_t min_isr = 1;                   // a setting (metadata/min_isr.h)
  int32_t recovery_epoch = 0;            // RecoveryRecord::leader_epoch
  const MetadataImage* image = nullptr;  // for the brokers' doubts; null: there are none
  TopicKind kind = TopicKind::kRecords;
  Placer* placer = nullptr;  // set for an application's topic; it counts the change
};
PartitionRules RulesOf(Placer& placer, const TopicId& topic);
PartitionRules RulesOf(Draft& draft, const TopicId& topic);

// Whether unclean.leader.election.enable elects only a replica that has reported its log.
inline bool UncleanElectionNeedsReport(const PartitionRules& rules) {
  return rules.level >= kQuorateVersionSafeDefaults && rules.kind == TopicKind::kRecords;
}

// The record that takes the partition from `current` to `target`; nullopt if it is there already.
std::optional<metadata::PartitionChangeRecord> BuildPartitionChange(const PartitionId& id, const PartitionInfo& current,
                                                                    const PartitionTarget& target,
                                                                    Acceptable acceptable, const PartitionRules& rules);

// Whether the reassignment can end with this ISR. Dropping replicas must leave neither fewer in sync than the minimum,
// nor fewer than there are among the original replicas, unless the whole target is in sync. `min_isr` is a
// setting, so the minimum is that of the target.
bool CompletesReassignment(const PartitionInfo& current, const ReplicaList& isr, NodeId leader, int32_t min_isr);

// The record that begins to move the partition to the replicas `target`. It keeps its present replicas until the new
// ones are in sync. A reassignment in progress is superseded, and its adding replicas stay marked as such, so that a
// cancellation returns to the original replicas.
metadata::PartitionChangeRecord BeginReassignment(const PartitionId& id, const PartitionInfo& current,
                                                  const ReplicaList& target);

// `members` in the order of `replicas`, as every ISR is written.
ReplicaList InReplicaOrder(const ReplicaList& replicas, const ReplicaList& members);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PARTITION_CHANGE_H_
