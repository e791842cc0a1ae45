#include "controller/new_partitions.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/bounds.h"
#include "controller/configs.h"
#include "controller/election.h"
#include "controller/errors.h"
#include "controller/factor.h"
#include "controller/owners.h"
#include "controller/placement.h"
#include "controller/terms.h"
#include "metadata/hosting.h"
#include "metadata/placement_section.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::controller {

absl::Status BadAssignment(int32_t partition, absl::string_view what) {
  return MakeKafkaError(kInvalidReplicaAssignment,
                        absl::StrCat("The manual assignment of partition ", partition, " ", what, "."));
}

absl::Status CheckAssignment(int32_t partition, const ReplicaList& brokers, size_t replication_factor,
                             const MetadataImage& image, TopicKind kind, absl::string_view topic) {
  if (brokers.empty()) return BadAssignment(partition, "has no replica");
  if (brokers.size() > limits::kReplicasMax) {
    return BadAssignment(
        partition, absl::StrCat("has ", brokers.size(), " replicas; at most ", limits::kReplicasMax, " are allowed"));
  }
  if (brokers.size() != replication_factor) {
    return BadAssignment(partition, absl::StrCat("has ", brokers.size(), " replicas, but the other partitions have ",
                                                 replication_factor));
  }
  bool any_active = false;
  absl::btree_set<NodeId> seen;
  for (NodeId id : brokers) {
    const BrokerInfo* broker = image.FindBroker(id);
    if (broker == nullptr) return BadAssignment(partition, absl::StrCat("names unknown broker ", id.value()));
    if (IsCordoned(image, id)) return BadAssignment(partition, absl::StrCat("names cordoned broker ", id.value()));
    if (!metadata::CanHost(*broker, kind))
      return BadAssignment(partition,
                           absl::StrCat("names broker ", id.value(), ", which ", metadata::WhyNotHosted(kind)));
    if (!metadata::TakesTopic(broker->features, kind, topic))
      return BadAssignment(partition, absl::StrCat("names broker ", id.value(), ", which doesn't declare the topic"));
    if (!seen.insert(id).second) return BadAssignment(partition, absl::StrCat("names broker ", id.value(), " twice"));
    any_active = any_active || broker->active();
  }
  if (!any_active) return BadAssignment(partition, "has no replica on an active broker");
  return absl::OkStatus();
}

absl::StatusOr<PartitionInfo> NewPartition(ReplicaList replicas, const MetadataImage& image) {
  PartitionInfo info;
  info.replicas = std::move(replicas);
  info.isr.reserve(info.replicas.size());
  for (NodeId replica : info.replicas) {
    if (IsActive(image, replica)) info.isr.push_back(replica);
  }
  if (info.isr.empty()) {
    return MakeKafkaError(kInvalidReplicationFactor, "A partition would have no replica on an active broker.");
  }
  info.leader = info.isr.front();
  return info;
}

namespace {

using RequestedGrowth = CreatePartitionsRequest::Topic;

// Returns the number of partitions to add.
absl::StatusOr<int32_t> CheckCount(const RequestedGrowth& requested, int32_t present) {
  if (requested.count == present) {
    return MakeKafkaError(kInvalidPartitions, absl::StrCat("Topic already has ", present, " partition(s)."));
  }
  if (requested.count < present) {
    return MakeKafkaError(kInvalidPartitions,
                          absl::StrCat("The topic ", requested.name, " currently has ", present, " partition(s); ",
                                       requested.count, " would not be an increase."));
  }
  // These topics can't get more partitions. Each group id or transactional id maps to a partition, and the mapping
  // depends on the partition count. With a new count, an id could map to a partition that doesn't hold its state.
  if (IsInternal(requested.name)) {
    return MakeKafkaError(kInvalidPartitions, absl::StrCat("The topic ", requested.name, " can't get more partitions, ",
                                                           "because its coordinators would lose their state."));
  }
  if (requested.count > limits::kPartitionsPerTopicMax) {
    return MakeKafkaError(kInvalidPartitions,
                          absl::StrCat("The topic ", requested.name, " can't have ", requested.count,
                                       " partitions; at most ", limits::kPartitionsPerTopicMax, " are allowed."));
  }
  const int32_t more = requested.count - present;
  if (requested.assignments.has_value() && requested.assignments->size() != static_cast<size_t>(more)) {
    return MakeKafkaError(kInvalidReplicaAssignment,
                          absl::StrCat("Attempted to add ", more, " additional partition(s), but only ",
                                       requested.assignments->size(), " assignment(s) were specified."));
  }
  return more;
}

absl::Status AddPartitions(const RequestedGrowth& requested, Random& random, Draft& draft) {
  const MetadataImage& image = draft.image();
  const std::optional<TopicInfo> topic = image.FindTopic(requested.name);
  if (!topic.has_value()) {
    return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("There is no topic named '", requested.name, "'."));
  }
  const int32_t present = topic->partition_count;
  const absl::StatusOr<int32_t> more = CheckCount(requested, present);
  if (!more.ok()) return more.status();
  if (image.KindOf(topic->id) == TopicKind::kRaft) {
    return MakeKafkaError(
        kInvalidPartitions,
        absl::StrCat("The topic ", requested.name, " can't get more partitions, because its keys would ",
                     "move to Raft groups that lack their state. Copy the state into a new topic."));
  }
  if (draft.size() + static_cast<size_t>(*more) > limits::kRecordsPerOperationMax) return TooManyRecords();
  if (absl::Status busy = CheckTermsAllowGrowth(image, requested.name); !busy.ok()) return busy;

  const std::optional<PartitionInfo> first = image.FindPartition(topic->id, 0);
  const size_t factor = first.has_value() ? first->replicas.size() - first->removing_replicas.size() : 1;
  const TopicKind kind = image.KindOf(topic->id);
  std::vector<ReplicaList> placed;
  if (requested.assignments.has_value()) {
    placed = *requested.assignments;
    for (size_t i = 0; i < placed.size(); ++i) {
      const absl::Status bad =
          CheckAssignment(present + static_cast<int32_t>(i), placed[i], factor, image, kind, requested.name);
      if (!bad.ok()) return bad;
    }
  } else {
    absl::StatusOr<std::vector<ReplicaList>> found =
        PlaceTopic(draft, kind, requested.name, *more, static_cast<int32_t>(factor), random);
    if (!found.ok()) return found.status();
    placed = *std::move(found);
  }
  std::vector<PartitionInfo> partitions;
  for (const ReplicaList& replicas : placed) {
    absl::StatusOr<PartitionInfo> partition = NewPartition(replicas, image);
    if (!partition.ok()) return partition.status();
    partitions.push_back(*std::move(partition));
  }
  const int32_t first_epoch = kind == TopicKind::kRecords ? 0 : EndTermsForGrowth(*topic, draft);
  int32_t index = present;
  const int32_t recovery_epoch = metadata::LastRecovery(image).leader_epoch;
  for (PartitionInfo& partition : partitions) {
    // The history that a quorum recovery lost may have had this partition, and brokers may still hold its log.
    if (recovery_epoch > 0)
      partition.leader_epoch = partition.lossy_leader_epoch = partition.partition_epoch = recovery_epoch + 1;
    partition.leader_epoch = std::max(partition.leader_epoch, first_epoch);
    draft.Add(metadata::PartitionRecord{{topic->id, index++}, std::move(partition)});
  }
  if (!requested.assignments.has_value()) return absl::OkStatus();
  PinAssignments({topic->id, present}, kind, placed, draft);
  if (metadata::FactorChoiceOf(draft.image(), topic->id) == metadata::FactorChoice::kCluster)
    NoteOperatorsChoice(topic->id, draft);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CreatePartitionsResponse> CreatePartitions(const CreatePartitionsRequest& request, Random& random,
                                                          Draft& draft) {
  absl::btree_map<std::string, int> times;
  for (const RequestedGrowth& requested : request.topics) ++times[requested.name];
  CreatePartitionsResponse response;
  for (const RequestedGrowth& requested : request.topics) {
    absl::Status status = times[requested.name] > 1 ? MakeKafkaError(kInvalidRequest, "Duplicate topic name.")
                                                    : AddPartitions(requested, random, draft);
    if (KafkaErrorOf(status) == kPolicyViolation || ReasonOf(status) == Reason::kChangePending) return status;
    response.topics.push_back({requested.name, std::move(status)});
  }
  return response;
}

}  // namespace quorate::controller
