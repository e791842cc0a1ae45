#include "controller/raft_topics.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/errors.h"
#include "controller/registry.h"
#include "metadata/hosting.h"
#include "metadata/raft_founders.h"
#include "metadata/raft_groups.h"
#include "quorate/status.h"

namespace quorate::controller {

absl::Status CheckGroupSize(size_t replicas) {
  if (std::cmp_less_equal(replicas, metadata::kRaftReplicasMax)) return absl::OkStatus();
  return MakeKafkaError(kInvalidReplicationFactor,
                        absl::StrCat("A Raft group can't have ", replicas, " replicas; at most ",
                                     metadata::kRaftReplicasMax, " are allowed."));
}

absl::StatusOr<PartitionInfo> NewRaftPartition(ReplicaList replicas, const MetadataImage& image) {
  if (absl::Status status = CheckGroupSize(replicas.size()); !status.ok()) return status;
  const auto active = std::ranges::count_if(replicas, [&](NodeId node) { return IsActive(image, node); });
  if (2 * active <= std::ssize(replicas)) {
    return MakeKafkaError(kInvalidReplicationFactor, absl::StrCat("A Raft group needs a majority to begin, but only ",
                                                                  active, " of a partition's ", replicas.size(),
                                                                  " replicas would be on running brokers."));
  }
  PartitionInfo info;
  info.replicas = std::move(replicas);
  return info;
}

metadata::RaftGroupRecord NewRaftGroup(const PartitionId& id, const ReplicaList& replicas, const MetadataImage& image) {
  metadata::RaftGroupRecord group{.id = id, .recovery_epoch = metadata::LastRecovery(image).leader_epoch};
  for (const NodeId node : replicas)
    group.founders.push_back({node, *metadata::RaftDiskIn(image.FindBroker(node)->features)});
  if (replicas.size() > 1) {
    for (const NodeId node : replicas) group.founders.push_back(metadata::YetToBegin(node));
  }
  return group;
}

absl::StatusOr<std::optional<TopicId>> FormerIdOf(const CreateTopicsRequest::Topic& topic, TopicKind kind,
                                                  const MetadataImage& image) {
  const auto given =
      std::ranges::find_if(topic.configs, [](const auto& one) { return one.key == metadata::kRaftFormerIdKey; });
  if (given == topic.configs.end()) return std::nullopt;
  const absl::StatusOr<Uuid> id = Uuid::Parse(given->value.value_or(""));
  bool is_free = kind == TopicKind::kRaft && id.ok() && !id->is_reserved();
  // The ids of a topic's groups differ only in their lower halves.
  if (is_free)
    image.ForEachTopic([&](const TopicInfo& other) { return is_free = other.id.value().high() != id->high(); });
  if (is_free) return TopicId(*id);
  return MakeKafkaError(wire::kInvalidConfig,
                        absl::StrCat(metadata::kRaftFormerIdKey, " needs a Raft topic, and an id that isn't in use."));
}

metadata::RaftGroupRecord FormerRaftGroup(const PartitionId& id, const ReplicaList& replicas) {
  return {.id = id, .founders = {{replicas.front(), DirectoryId()}}, .recovery_epoch = -1};
}

// No other replica takes the place of a leader that goes (M-210).
std::optional<metadata::PartitionChangeRecord> WithdrawHints(const PartitionId& id, const PartitionInfo& current,
                                                             Acceptable acceptable) {
  if (std::ranges::all_of(current.isr, acceptable)) return std::nullopt;
  if (!acceptable(current.leader)) return metadata::PartitionChangeRecord{id, ReplicaList(), kNoNode, {}, {}};
  ReplicaList isr = current.isr;
  std::erase_if(isr, [&](NodeId node) { return !acceptable(node); });
  return metadata::PartitionChangeRecord{id, std::move(isr), {}, {}, {}};
}

absl::StatusOr<wire::ReportGroupsResponse> ReportGroups(const wire::ReportGroupsRequest& request,
                                                        const ControllerConfig& config, Draft& draft) {
  const MetadataImage& image = draft.image();
  const NodeId sender(request.broker_id);
  if (absl::Status stale = RequireBrokerEpoch(image, sender, BrokerEpoch(request.broker_epoch)); !stale.ok())
    return stale;
  std::set<PartitionId> changed;
  for (const wire::ReportGroupsRequest::Group& group : request.groups) {
    if (changed.size() == config.slice_records) break;
    const PartitionId id{TopicId(group.topic_id), group.partition};
    const std::optional<PartitionInfo> current = image.FindPartition(id.topic, id.partition);
    const bool begins = group.voters.empty() && !group.in_sync.empty();
    // A delayed report could otherwise end a reassignment of which its sender knew nothing.
    if (!current.has_value() || (!begins && current->partition_epoch != group.partition_epoch)) continue;
    const metadata::GroupReport report{id, Epoch(group.epoch), ReplicaList(group.voters.begin(), group.voters.end()),
                                       ReplicaList(group.in_sync.begin(), group.in_sync.end())};
    std::optional<metadata::ReportedChange> change = metadata::ChangeByReport(image, sender, report);
    if (!change.has_value() || !changed.insert(id).second) continue;
    draft.Add(std::move(change->partition));
    if (change->group.has_value()) draft.Add(*std::move(change->group));
  }
  return wire::ReportGroupsResponse();
}

}  // namespace quorate::controller
