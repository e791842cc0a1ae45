#include "controller/partition_change.h"

#include <algorithm>
#include <utility>

#include "controller/configs.h"
#include "controller/imports.h"
#include "controller/owners.h"
#include "controller/placer.h"
#include "controller/raft_topics.h"
#include "controller/recovery.h"
#include "metadata/expired_certificate.h"
#include "metadata/log_doubt.h"
#include "metadata/min_isr.h"

namespace quorate::controller {
namespace {

bool IsAmong(const ReplicaList& members, NodeId replica) {
  return std::find(members.begin(), members.end(), replica) != members.end();
}

int32_t MinIsrUnder(const PartitionRules& rules, NodeId leader) {
  return rules.image == nullptr ? rules.min_isr : metadata::MinIsrUnder(rules.min_isr, *rules.image, leader);
}

struct Confirmation {
  bool is_awaited = false;
  NodeId new_leader = kNoNode;  // kNoNode if the present epoch serves
};

// An application's replica can lose its log unseen, and keep its place. So before other copies go, a replica that stays
// proves its log: it joins the ISR just now, or it begins a leader epoch, which checks the logs.
Confirmation ConfirmationOfRemoval(const PartitionInfo& current, const PartitionTarget& target, const ReplicaList& isr,
                                   NodeId leader, const PartitionRules& rules) {
  const ReplicaList& removing = current.removing_replicas;
  if (rules.kind != TopicKind::kReplicated || removing.empty()) return {};
  const NodeId next = IsAmong(removing, leader) ? isr.front() : leader;  // the replicas that stay come first
  if (rules.image->FindBroker(next) == nullptr) return {};
  if (!target.by_leader) return {true, next};
  const auto joins_to_stay = [&](NodeId id) { return !IsAmong(current.isr, id) && !IsAmong(removing, id); };
  if (std::ranges::any_of(isr, joins_to_stay)) return {};
  // Another epoch would make the application open its logs again, so that a slow one would never finish.
  const bool is_confirming =
      next == current.leader && CompletesReassignment(current, current.isr, next, MinIsrUnder(rules, next));
  return is_confirming ? Confirmation{isr != current.isr} : Confirmation{true, next};
}

// Ends the reassignment in `record`, and takes `dropped` out of the partition and of `isr`.
void EndReassignment(const PartitionInfo& current, const ReplicaList& dropped, ReplicaList& isr,
                     metadata::PartitionChangeRecord& record) {
  if (!current.adding_replicas.empty()) record.adding_replicas.emplace();
  if (!current.removing_replicas.empty()) record.removing_replicas.emplace();
  if (dropped.empty()) return;
  const auto is_dropped = [&](NodeId replica) { return IsAmong(dropped, replica); };
  record.replicas = current.replicas;
  std::erase_if(*record.replicas, is_dropped);
  std::erase_if(isr, is_dropped);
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

// A broker that has lost a directory doesn't report the sole replicas that were in it (node/lost_replicas.h). So each
// of its sole replicas needs a report, even one without a place.
bool IsUnreportedSole(const PartitionInfo& current, const PartitionTarget& target, const PartitionRules& rules) {
  if (current.replicas.size() != 1 || current.leader != kNoNode || rules.kind != TopicKind::kRecords) return false;
  const BrokerInfo* broker = rules.image->FindBroker(current.replicas.front());
  return broker != nullptr && broker->id != target.best_log && metadata::DoubtOf(*broker) == metadata::LogDoubt::kLost;
}

// The members of the ISR and the ELR that may not use their places yet.
ReplicaList InDoubt(const PartitionInfo& current, const PartitionTarget& target, const PartitionRules& rules) {
  ReplicaList doubted;
  if (rules.image == nullptr || (current.leader != kNoNode && current.elr.empty())) return doubted;
  for (const NodeId replica : current.replicas) {
    // An eligible replica that its leader adds to the ISR has fetched the whole log.
    const bool joins = !current.InIsr(replica) && IsAmong(target.isr, replica);
    if (joins || replica == target.distrusted || IsAmong(target.confirmed, replica)) continue;
    if (metadata::MustReportLog(*rules.image, rules.kind, current, replica) || IsUnreportedSole(current, target, rules))
      doubted.push_back(replica);
  }
  return doubted;
}

// A sole replica without a place may run on an empty directory, which only its report shows (unclean_recovery.h).
bool AwaitsSoleReport(const PartitionInfo& current, const ReplicaList& isr, const PartitionTarget& target,
                      const PartitionRules& rules) {
  return rules.level >= kQuorateVersionSafeDefaults && current.replicas.size() == 1 && isr.empty() &&
         target.mode != ElectionMode::kRecovery;
}

// unclean.leader.election.enable would elect whichever replica starts first, so it waits while logs are compared: after
// a quorum recovery, and while a running replica is in doubt. It also waits for a first report, which says to which
// offset the groups must return (lossy_elections.h).
ElectionMode ModeInForce(const PartitionInfo& current, const PartitionTarget& target, const ReplicaList& doubted,
                         Acceptable acceptable, const PartitionRules& rules) {
  if (target.mode != ElectionMode::kUnclean || target.by_operator) return target.mode;
  const bool waits = AwaitsFirstLeader(current, rules.recovery_epoch) ||
                     std::any_of(doubted.begin(), doubted.end(), acceptable) ||
                     (UncleanElectionNeedsReport(rules) && target.best_log == kNoNode);
  return waits ? ElectionMode::kOnline : target.mode;
}

// The last member of the ISR has acknowledged records with acks=1 alone, and an eligible leader replica lacks them. A
// cluster that stops and starts in order would lose them, which nobody has asked for while min.insync.replicas is
// unset.
bool AwaitsLastMember(const ReplicaList& isr, ElectionMode mode, Acceptable acceptable, const PartitionRules& rules) {
  if (rules.kind != TopicKind::kRecords || rules.min_isr != kUnsetMinIsr || mode == ElectionMode::kUnclean)
    return false;
  return isr.size() == 1 && !acceptable(isr.front()) && rules.image->FindBroker(isr.front()) != nullptr;
}

// No new client reaches a broker whose certificate has expired, so another member of the ISR gets the leadership. If
// all are alike, a working leader stays, because its clients are connected.
Election AvoidExpired(Election election, const PartitionInfo& current, const ReplicaList& isr, ElectionMode mode,
                      Acceptable trusted, const PartitionRules& rules) {
  const auto has_expired = [&](NodeId id) { return metadata::HasExpiredCertificate(*rules.image, id); };
  const bool is_open = mode == ElectionMode::kPreferred || election.leader != current.leader;
  if (rules.image == nullptr || !is_open || election.unclean || !IsAmong(isr, election.leader) ||
      !has_expired(election.leader)) {
    return election;
  }
  const auto is_valid = [&](NodeId id) { return trusted(id) && !has_expired(id); };
  const Election other = Elect(current, isr, ElectionMode::kOnline, is_valid);
  return other.leader != kNoNode ? other : Elect(current, isr, ElectionMode::kOnline, trusted);
}

}  // namespace

PartitionRules RulesOf(Placer& placer, const TopicId& topic) {
  const MetadataImage& image = placer.image();
  const TopicKind kind = image.KindOf(topic);
  PartitionRules rules{image.quorate_version(), metadata::MinIsrSettingOf(image, topic),
                       metadata::LastRecovery(image).leader_epoch, &image, kind};
  if (kind != TopicKind::kRecords) rules.placer = &placer;
  return rules;
}

PartitionRules RulesOf(Draft& draft, const TopicId& topic) { return RulesOf(draft.placer(), topic); }

bool CompletesReassignment(const PartitionInfo& current, const ReplicaList& isr, NodeId leader, int32_t min_isr) {
  const ReplicaList& adding = current.adding_replicas;
  const ReplicaList& removing = current.removing_replicas;
  if (leader == kNoNode || (adding.empty() && removing.empty())) return false;
  const auto is_awaited = [&](NodeId replica) { return !IsAmong(isr, replica) && !IsAmong(removing, replica); };
  if (std::any_of(adding.begin(), adding.end(), is_awaited)) return false;
  if (removing.empty()) return true;
  const auto in_sync_beside = [&](const ReplicaList& others) {
    return static_cast<size_t>(std::count_if(isr.begin(), isr.end(), [&](NodeId id) { return !IsAmong(others, id); }));
  };
  const size_t staying = current.replicas.size() - removing.size();
  const size_t wanted = std::max(static_cast<size_t>(MinIsrFor(min_isr, staying)), in_sync_beside(adding));
  return in_sync_beside(removing) >= std::min(wanted, staying);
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
  if (rules.kind == TopicKind::kOwnership) return BuildOwnerChange(*rules.placer, id, current, target, acceptable);
  if (rules.kind == TopicKind::kRaft) return WithdrawHints(id, current, acceptable);
  if (KeepsAwaitingImport(current, target)) return std::nullopt;
  metadata::PartitionChangeRecord record{id, {}, {}, {}, {}};
  ReplicaList isr = InReplicaOrder(current.replicas, target.isr);
  ReplicaList elr = current.elr;
  std::erase(isr, target.distrusted);
  std::erase(elr, target.distrusted);
  LeaderRecoveryState recovery = target.recovery.value_or(current.recovery);
  const ReplicaList doubted =
      AwaitsSoleReport(current, isr, target, rules) ? current.replicas : InDoubt(current, target, rules);
  const auto is_doubted = [&](NodeId replica) { return IsAmong(doubted, replica); };
  const auto is_trusted = [&](NodeId replica) { return acceptable(replica) && !is_doubted(replica); };
  const ElectionMode mode = ModeInForce(current, target, doubted, acceptable, rules);
  const Election election = AwaitsLastMember(isr, mode, acceptable, rules)
                                ? Election()
                                : AvoidExpired(Elect(current, isr, elr, target.best_log, mode, acceptable, doubted),
                                               current, isr, mode, is_trusted, rules);
  const bool lossy = election.unclean || election.recovered || (target.is_lossy && election.leader != kNoNode);
  if (election.unclean) recovery = LeaderRecoveryState::kRecovering;
  if (election.leader != kNoNode) {
    std::erase_if(isr, [&](NodeId member) { return !is_trusted(member); });
    if (isr.empty()) isr = {election.leader};
  }

  Confirmation confirmation;
  if (target.cancels_reassignment) {
    EndReassignment(current, current.adding_replicas, isr, record);
  } else if (CompletesReassignment(current, isr, election.leader, MinIsrUnder(rules, election.leader))) {
    confirmation = ConfirmationOfRemoval(current, target, isr, election.leader, rules);
    if (!confirmation.is_awaited) EndReassignment(current, current.removing_replicas, isr, record);
  }
  const ReplicaList& replicas = record.replicas.has_value() ? *record.replicas : current.replicas;
  // Replicas that are being added don't raise the minimum, or a growing partition would refuse writes.
  const size_t replica_count = replicas.size() - record.adding_replicas.value_or(current.adding_replicas).size();
  // These are the replicas after the change, so a reassignment that lowers the minimum also clears the list.
  const auto min_isr = static_cast<size_t>(MinIsrFor(MinIsrUnder(rules, election.leader), replica_count));
  // After a lossy election the leader's log is the only measure of completeness.
  const bool watermark_stands = !lossy && isr.size() < std::min(min_isr, replica_count);
  elr = watermark_stands ? EligibleBeside(isr, current, target.distrusted) : ReplicaList();
  std::erase_if(elr, [&](NodeId replica) { return !IsAmong(replicas, replica); });
  // A running member that lost the comparison of logs may lack committed records.
  std::erase_if(elr, [&](NodeId id) { return is_doubted(id) && current.InIsr(id) && acceptable(id); });
  if (elr != current.elr) record.elr = std::move(elr);
  if (lossy) record.lossy_leader_epoch = current.leader_epoch + 1;
  if (election.leader != current.leader) record.leader = election.leader;
  // Each member of the new ISR is as safe a successor as the elected one, so an application gets the least loaded.
  const bool fails_over = current.leader != kNoNode && election.leader != kNoNode && !IsAmong(isr, current.leader);
  if (rules.placer != nullptr && fails_over) {
    const NodeId best = rules.placer->ChooseLeader(id, replicas, [&](NodeId member) { return IsAmong(isr, member); });
    if (best != kNoNode) record.leader = best;
  }
  if (confirmation.new_leader != kNoNode) record.leader = confirmation.new_leader;
  // The leader must forget a removed replica's position, even if it sees the broker's return in the same image.
  if (record.replicas.has_value())
    record.leader = IsAmong(replicas, election.leader) || election.leader == kNoNode ? election.leader : isr.front();
  if (isr != current.isr) record.isr = std::move(isr);
  if (recovery != current.recovery) record.recovery = recovery;
  if (record.changes_nothing()) return std::nullopt;
  if (rules.placer != nullptr) rules.placer->Count(current, record);
  return record;
}

metadata::PartitionChangeRecord BeginReassignment(const PartitionId& id, const PartitionInfo& current,
                                                  const ReplicaList& target) {
  ReplicaList replicas = target;
  ReplicaList removing;
  for (const NodeId replica : current.replicas) {
    if (IsAmong(target, replica)) continue;
    replicas.push_back(replica);
    removing.push_back(replica);
  }
  ReplicaList adding;
  for (const NodeId replica : replicas) {
    if (!current.HasReplica(replica) || IsAmong(current.adding_replicas, replica)) adding.push_back(replica);
  }
  const auto if_other = [](ReplicaList list, const ReplicaList& present) {
    return list == present ? std::nullopt : std::optional(std::move(list));
  };
  metadata::PartitionChangeRecord record{id, if_other(InReplicaOrder(replicas, current.isr), current.isr), {}, {}, {}};
  record.elr = if_other(InReplicaOrder(replicas, current.elr), current.elr);
  record.adding_replicas = if_other(std::move(adding), current.adding_replicas);
  record.removing_replicas = if_other(std::move(removing), current.removing_replicas);
  record.replicas = if_other(std::move(replicas), current.replicas);
  return record;
}

}  // namespace quorate::controller
