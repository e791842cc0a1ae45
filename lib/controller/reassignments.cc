#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/admin_decisions.h"
#include "controller/configs.h"
#include "controller/errors.h"
#include "controller/factor.h"
#include "controller/owners.h"
#include "controller/partition_change.h"
#include "controller/raft_topics.h"
#include "metadata/hosting.h"
#include "metadata/log_doubt.h"
#include "metadata/placement_section.h"
#include "metadata/raft_groups.h"
#include "quorate/limits.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

// The current state of a partition that a request names.
struct ReassignedPartition {
  PartitionId id;
  PartitionInfo info;
  std::string name;

  [[nodiscard]] absl::Status Refuse(absl::string_view why) const {
    return MakeKafkaError(kInvalidReplicaAssignment, absl::StrCat("The reassignment of ", name, " ", why, "."));
  }
};

// Validates the target replicas. A newly added replica must be on a broker that is registered and isn't cordoned. The
// partition's existing replicas are exempt from that check. For example, if the replicas are [1,2,3] and brokers 2 and
// 3 have been unregistered, the target [1,4,3] is valid.
absl::Status CheckTarget(const ReassignedPartition& partition, const ReplicaList& target, const MetadataImage& image) {
  if (target.empty()) return partition.Refuse("has no replica");
  if (AwaitsImport(partition.info)) return partition.Refuse("must wait until its records are imported");
  absl::btree_set<NodeId> all;
  for (const NodeId broker : target) {
    if (!all.insert(broker).second) return partition.Refuse(absl::StrCat("names broker ", broker.value(), " twice"));
    if (partition.info.HasReplica(broker)) continue;
    if (image.FindBroker(broker) == nullptr)
      return partition.Refuse(absl::StrCat("names unknown broker ", broker.value()));
    if (IsCordoned(image, broker)) return partition.Refuse(absl::StrCat("names cordoned broker ", broker.value()));
    const TopicKind kind = image.KindOf(partition.id.topic);
    if (!metadata::CanHost(*image.FindBroker(broker), kind))
      return partition.Refuse(absl::StrCat("names broker ", broker.value(), ", which ", metadata::WhyNotHosted(kind)));
    if (!metadata::TakesTopic(image.FindBroker(broker)->features, kind, image.FindTopic(partition.id.topic)->name))
      return partition.Refuse(absl::StrCat("names broker ", broker.value(), ", which doesn't declare the topic"));
  }
  all.insert(partition.info.replicas.begin(), partition.info.replicas.end());
  if (all.size() <= limits::kReplicasMax) return absl::OkStatus();
  return partition.Refuse(absl::StrCat("needs ", all.size(), " old and new replicas at once; at most ",
                                       limits::kReplicasMax, " are allowed"));
}

void AddChange(const PartitionId& id, const PartitionInfo& current, const PartitionTarget& target,
               const LogReports& reports, Draft& draft) {
  const MetadataImage& image = draft.image();
  const auto can_lead = [&](NodeId replica) {
    return IsActive(image, replica) && !reports.IsOffline(image, id, replica);
  };
  if (auto record = BuildPartitionChange(id, current, target, can_lead, RulesOf(draft, id.topic)))
    draft.Add(*std::move(record));
}

absl::Status StartReassignment(const ReassignedPartition& partition, const ReplicaList& target, bool may_change_factor,
                               const LogReports& reports, Draft& draft) {
  const PartitionInfo& current = partition.info;
  if (absl::Status bad = CheckTarget(partition, target, draft.image()); !bad.ok()) return bad;
  if (draft.image().KindOf(partition.id.topic) == TopicKind::kRaft) {
    if (absl::Status bad = CheckGroupSize(target.size()); !bad.ok()) return bad;
  }
  const size_t factor = current.replicas.size() - current.removing_replicas.size();
  if (!may_change_factor && target.size() != factor) {
    return MakeKafkaError(kInvalidReplicationFactor,
                          absl::StrCat("The replication factor of ", partition.name, " is changed from ", factor,
                                       " to ", target.size(), "."));
  }
  metadata::PartitionChangeRecord record = BeginReassignment(partition.id, current, target);
  const PartitionInfo begun = metadata::Changed(current, record);
  if (!record.changes_nothing()) draft.Add(std::move(record));
  // A reassignment that adds no replica has nothing to wait for, so try to complete it at once.
  PartitionTarget completion{begun.isr, ElectionMode::kOnline, std::nullopt};
  completion.reassigns = true;
  AddChange(partition.id, begun, completion, reports, draft);
  PinReassignment(partition.id, current, target, draft);
  return absl::OkStatus();
}

// Returns true if the reassignment can be cancelled without losing records. Cancelling drops the added replicas, so one
// of the original replicas must have every committed record.
//
// If the partition has no leader, there is a second condition: no added replica may be in the ISR or among the eligible
// leader replicas (ELR). Such a replica must be kept, because it could be the only possible leader if the original
// replicas never come back.
bool OriginalsSuffice(const PartitionId& id, const PartitionInfo& partition, const MetadataImage& image,
                      const LogReports& reports) {
  const auto is_added = [&](NodeId replica) {
    return std::ranges::find(partition.adding_replicas, replica) != partition.adding_replicas.end();
  };
  if (partition.leader != kNoNode) {
    return std::ranges::any_of(partition.isr, [&](NodeId replica) {
      return !is_added(replica) && IsActive(image, replica) && !reports.IsOffline(image, id, replica);
    });
  }
  return !(partition.isr.empty() && partition.elr.empty()) && std::ranges::none_of(partition.isr, is_added) &&
         std::ranges::none_of(partition.elr, is_added);
}

absl::Status CancelReassignment(const ReassignedPartition& partition, const LogReports& reports, Draft& draft) {
  const PartitionInfo& current = partition.info;
  if (current.adding_replicas.empty() && current.removing_replicas.empty()) {
    return MakeKafkaError(kNoReassignmentInProgress, absl::StrCat(partition.name, " isn't being reassigned."));
  }
  ReplicaList originals = current.replicas;
  for (const NodeId added : current.adding_replicas) std::erase(originals, added);
  // An added replica may vote already, so the group has to move back.
  if (draft.image().KindOf(partition.id.topic) == TopicKind::kRaft) {
    metadata::PartitionChangeRecord record = BeginReassignment(partition.id, current, originals);
    if (!record.changes_nothing()) draft.Add(std::move(record));
    Unpin(partition.id, draft);
    return absl::OkStatus();
  }
  if (!current.adding_replicas.empty() && !OriginalsSuffice(partition.id, current, draft.image(), reports)) {
    return partition.Refuse(
        "can't be cancelled, because an added replica may have the only copy of some records; wait until an original "
        "replica is in sync, or reassign the partition again");
  }
  // An application's original replicas must prove their logs before a complete copy goes.
  const auto is_complete = [&](NodeId replica) { return metadata::HasClaim(current, replica); };
  if (std::ranges::any_of(current.adding_replicas, is_complete) &&
      draft.image().KindOf(partition.id.topic) == TopicKind::kReplicated) {
    return StartReassignment(partition, originals, /*may_change_factor=*/true, reports, draft);
  }
  PartitionTarget target{current.isr, ElectionMode::kOnline, std::nullopt};
  target.cancels_reassignment = true;
  AddChange(partition.id, current, target, reports, draft);
  return absl::OkStatus();
}

bool Evacuates(const PartitionInfo& current, const ReplicaList& target, const MetadataImage& image) {
  return std::ranges::any_of(current.replicas, [&](NodeId broker) {
    return std::ranges::count(target, broker) == 0 &&
           (image.FindBroker(broker) == nullptr || IsCordoned(image, broker));
  });
}

// Whether the request says how many replicas the topic should have, or which. A request that must keep the factor only
// balances the load, and one that leaves a cordoned or unregistered broker only evacuates it.
bool ChoosesReplicas(const ReassignedPartition& partition, const std::optional<ReplicaList>& target,
                     bool may_change_factor, const MetadataImage& image) {
  const PartitionInfo& current = partition.info;
  const bool grows = metadata::FactorChoiceOf(image, partition.id.topic) == metadata::FactorChoice::kCluster;
  // A cancelled growth would otherwise begin again at once.
  if (!target.has_value()) return grows && current.removing_replicas.empty();
  if (!may_change_factor || Evacuates(current, *target, image)) return false;
  // Of another topic, only a single copy is worth noting. Moving one doesn't say that one is enough.
  const ReplicaList staying = metadata::StayingReplicas(current);
  return grows || (target->size() == 1 && (staying.size() > 1 || staying == *target));
}

absl::Status AlterReassignment(const AlterReassignmentsRequest::Partition& requested, bool may_change_factor,
                               const LogReports& reports, Draft& draft) {
  const std::optional<TopicInfo> topic = draft.image().FindTopic(requested.topic);
  if (!topic.has_value()) {
    return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("There is no topic named '", requested.topic, "'."));
  }
  std::string name = absl::StrCat(requested.topic, "-", requested.partition);
  std::optional<PartitionInfo> info = draft.image().FindPartition(topic->id, requested.partition);
  if (!info) return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("There is no partition ", name, "."));
  const ReassignedPartition partition{{topic->id, requested.partition}, *std::move(info), std::move(name)};
  // A cancellation may come earlier: it keeps the voters that the restored replication factor would remove.
  if (requested.replicas.has_value() && draft.image().KindOf(topic->id) == TopicKind::kRaft &&
      !metadata::IsAssignmentInForce(draft.image(), partition.id))
    return partition.Refuse(
        "must wait until the quorum recovery is confirmed, and its Raft group has reported its voters");
  absl::Status altered = requested.replicas.has_value()
                             ? StartReassignment(partition, *requested.replicas, may_change_factor, reports, draft)
                             : CancelReassignment(partition, reports, draft);
  if (altered.ok() && ChoosesReplicas(partition, requested.replicas, may_change_factor, draft.image()))
    NoteOperatorsChoice(topic->id, draft);
  if (altered.ok() && requested.replicas.has_value() && Evacuates(partition.info, *requested.replicas, draft.image()))
    NoteEvacuation(topic->id, metadata::StayingReplicas(partition.info).size(), requested.replicas->size(), draft);
  return altered;
}

}  // namespace

absl::StatusOr<AlterReassignmentsResponse> AlterReassignments(const AlterReassignmentsRequest& request,
                                                              const ControllerConfig& config, const LogReports& reports,
                                                              Portion& portion, Draft& draft) {
  AlterReassignmentsResponse response;
  absl::btree_set<std::pair<absl::string_view, int32_t>> seen;
  for (size_t i = portion.from; i < request.partitions.size(); ++i) {
    if (std::max(i - portion.from, draft.size()) >= config.slice_records) {
      portion.next = i;
      break;
    }
    const AlterReassignmentsRequest::Partition& requested = request.partitions[i];
    // If the request names a partition twice, apply the pending records first, so that the second change builds on the
    // first change.
    if (!seen.emplace(requested.topic, requested.partition).second) {
      if (absl::Status status = draft.Settle(); !status.ok()) return status;
    }
    response.partitions.push_back(
        {requested.topic, requested.partition,
         AlterReassignment(requested, request.allow_replication_factor_change, reports, draft)});
  }
  return response;
}

}  // namespace quorate::controller
