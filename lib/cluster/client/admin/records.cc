// The admin calls that go to the leaders of partitions.
#include <algorithm>
#include <map>
#include <utility>

#include "cluster/client/admin/calls.h"
#include "cluster/client/errors.h"
#include "wire/messages/log_offsets.h"

namespace quorate::client {
namespace {

using PartitionStatuses = ClusterClient::Statuses<TopicPartition>;
using FoundOffsets = std::map<TopicPartition, PartitionOffset>;

Results<PartitionOffset> Combine(const std::vector<TopicPartition>& partitions,
                                 const absl::StatusOr<PartitionStatuses>& statuses, const FoundOffsets& found) {
  if (!statuses.ok()) return statuses.status();
  std::vector<PartitionOffset> results;
  for (const TopicPartition& partition : partitions) {
    const absl::Status& status = statuses->at(partition);
    results.push_back(status.ok() ? found.at(partition) : PartitionOffset{.partition = partition, .status = status});
  }
  return results;
}

// Sends ListOffsets once, and stores the offsets in `*found`.
absl::StatusOr<PartitionStatuses> ListAtLeader(ClusterClient& cluster, const Server& leader,
                                               const std::vector<TopicPartition>& batch, int64_t timestamp,
                                               FoundOffsets* found) {
  constexpr int16_t kFirstFlexibleVersion = 6, kVersionWithMaxTimestamp = 7;
  const Versions versions{timestamp == PartitionOffset::kMaxTimestamp ? kVersionWithMaxTimestamp
                                                                      : kFirstFlexibleVersion};
  wire::ListOffsetsRequest request;
  request.replica_id = -1;
  for (const auto& [topic, indexes] : ByTopic(batch)) {
    request.topics.push_back({topic, {}});
    for (const int32_t index : indexes) request.topics.back().partitions.push_back({index, -1, timestamp});
  }
  const auto response = cluster.connections().Exchange<wire::ListOffsetsResponse>(leader, std::move(request), versions);
  if (!response.ok()) return response.status();
  PartitionStatuses statuses;
  for (const auto& topic : response->topics) {
    for (const auto& result : topic.partitions) {
      const TopicPartition partition{topic.name, result.partition_index};
      statuses[partition] = StatusOf(result);
      (*found)[partition] = {partition, result.offset, result.leader_epoch};
    }
  }
  return statuses;
}

// Replaces each offset of -1 in `*offsets` with the partition's high watermark. A retry must spare the records that
// have arrived since the first attempt, so `*ends` remembers each partition's lowest high watermark. A retry still asks
// the leader, because a new leader refuses the remembered offset until its own high watermark has caught up.
//
// If the leader reports an error for a partition, the function removes the partition from `*offsets`, and returns the
// error in the result. ListOffsets needs the permission DESCRIBE, which the search for the leader has needed already.
absl::StatusOr<PartitionStatuses> ResolveLogEnds(ClusterClient& cluster, const Server& leader,
                                                 std::map<TopicPartition, int64_t>* offsets,
                                                 std::map<TopicPartition, int64_t>* ends) {
  std::vector<TopicPartition> unresolved;
  for (const auto& [partition, offset] : *offsets) {
    if (offset == -1) unresolved.push_back(partition);
  }
  PartitionStatuses failed;
  if (unresolved.empty()) return failed;
  FoundOffsets latest;
  const auto listed = ListAtLeader(cluster, leader, unresolved, PartitionOffset::kLatest, &latest);
  if (!listed.ok()) return WithOutcome(listed.status(), Outcome::kNotApplied);
  for (const TopicPartition& partition : unresolved) {
    absl::Status status = listed->contains(partition) ? listed->at(partition) : MismatchedResponse();
    if (status.ok() && latest[partition].offset < 0) status = MismatchedResponse();
    if (!status.ok()) {
      failed[partition] = WithOutcome(status, Outcome::kNotApplied);
      offsets->erase(partition);
      continue;
    }
    int64_t& end = ends->try_emplace(partition, INT64_MAX).first->second;
    end = std::min(end, latest[partition].offset);
    (*offsets)[partition] = end;
  }
  return failed;
}

}  // namespace

Results<PartitionOffset> ListOffsets(ClusterClient& cluster, const std::vector<TopicPartition>& partitions,
                                     int64_t timestamp) {
  FoundOffsets found;
  const auto send = [&](const Server& leader, const std::vector<TopicPartition>& batch) {
    return ListAtLeader(cluster, leader, batch, timestamp, &found);
  };
  return Combine(partitions, cluster.SendToLeaders(partitions, Effect::kNone, send), found);
}

Results<PartitionOffset> DeleteRecords(ClusterClient& cluster, const std::vector<PartitionOffset>& before) {
  std::vector<TopicPartition> partitions;
  std::map<TopicPartition, int64_t> wanted, ends;
  for (const PartitionOffset& entry : before) {
    if (!wanted.emplace(entry.partition, entry.offset).second) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "DeleteRecords names a partition twice");
    }
    partitions.push_back(entry.partition);
  }
  FoundOffsets found;
  const auto send = [&](const Server& leader,
                        const std::vector<TopicPartition>& batch) -> absl::StatusOr<PartitionStatuses> {
    std::map<TopicPartition, int64_t> offsets;
    for (const TopicPartition& partition : batch) offsets[partition] = wanted[partition];
    absl::StatusOr<PartitionStatuses> statuses = ResolveLogEnds(cluster, leader, &offsets, &ends);
    if (!statuses.ok() || offsets.empty()) return statuses;
    wire::DeleteRecordsRequest request;
    for (const auto& [partition, offset] : offsets) {
      if (request.topics.empty() || request.topics.back().name != partition.topic) {
        request.topics.push_back({partition.topic, {}});
      }
      request.topics.back().partitions.push_back({partition.partition, offset});
    }
    const auto response = cluster.connections().Exchange<wire::DeleteRecordsResponse>(leader, std::move(request));
    if (!response.ok()) return response.status();
    for (const auto& topic : response->topics) {
      for (const auto& result : topic.partitions) {
        const TopicPartition partition{topic.name, result.partition_index};
        (*statuses)[partition] = StatusOf(result);
        found[partition] = {partition, result.low_watermark};
      }
    }
    return statuses;
  };
  // The request is idempotent, because it has only explicit offsets.
  return Combine(partitions, cluster.SendToLeaders(partitions, Effect::kIdempotent, send), found);
}

}  // namespace quorate::client
