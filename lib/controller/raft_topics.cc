#include "controller/raft_topics.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/errors.h"
#include "controller/registry.h"
#include "metadata/hosting.h"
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
  return group;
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
    // A delayed report could otherwise end a reassignment of which its sender knew nothing.
    if (!current.has_value() || current->partition_epoch != group.partition_epoch) continue;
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
