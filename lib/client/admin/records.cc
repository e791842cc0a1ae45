// The admin calls that go to the leaders of partitions.
#include <map>
#include <utility>

#include "client/admin/calls.h"
#include "client/errors.h"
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

}  // namespace

Results<PartitionOffset> ListOffsets(ClusterClient& cluster, const std::vector<TopicPartition>& partitions,
                                     int64_t timestamp) {
  constexpr int16_t kFirstFlexibleVersion = 6, kVersionWithMaxTimestamp = 7;
  const Versions versions{timestamp == PartitionOffset::kMaxTimestamp ? kVersionWithMaxTimestamp
                                                                      : kFirstFlexibleVersion};
  FoundOffsets found;
  const auto send = [&](const Server& leader,
                        const std::vector<TopicPartition>& batch) -> absl::StatusOr<PartitionStatuses> {
    wire::ListOffsetsRequest request;
    request.replica_id = -1;
    for (const auto& [topic, indexes] : ByTopic(batch)) {
      request.topics.push_back({topic, {}});
      for (const int32_t index : indexes) request.topics.back().partitions.push_back({index, -1, timestamp});
    }
    const auto response =
        cluster.connections().Exchange<wire::ListOffsetsResponse>(leader, std::move(request), versions);
    if (!response.ok()) return response.status();
    PartitionStatuses statuses;
    for (const auto& topic : response->topics) {
      for (const auto& result : topic.partitions) {
        const TopicPartition partition{topic.name, result.partition_index};
        statuses[partition] = StatusOf(result);
        found[partition] = {partition, result.offset, result.leader_epoch};
      }
    }
    return statuses;
  };
  return Combine(partitions, cluster.SendToLeaders(partitions, Effect::kNone, send), found);
}

Results<PartitionOffset> DeleteRecords(ClusterClient& cluster, const std::vector<PartitionOffset>& before) {
  std::vector<TopicPartition> partitions;
  std::map<TopicPartition, int64_t> offsets;
  bool has_log_end = false;
  for (const PartitionOffset& entry : before) {
    if (!offsets.emplace(entry.partition, entry.offset).second) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "DeleteRecords names a partition twice");
    }
    partitions.push_back(entry.partition);
    has_log_end |= entry.offset == -1;
  }
  FoundOffsets found;
  const auto send = [&](const Server& leader,
                        const std::vector<TopicPartition>& batch) -> absl::StatusOr<PartitionStatuses> {
    wire::DeleteRecordsRequest request;
    for (const auto& [topic, indexes] : ByTopic(batch)) {
      request.topics.push_back({topic, {}});
      for (const int32_t index : indexes) request.topics.back().partitions.push_back({index, offsets[{topic, index}]});
    }
    const auto response = cluster.connections().Exchange<wire::DeleteRecordsResponse>(leader, std::move(request));
    if (!response.ok()) return response.status();
    PartitionStatuses statuses;
    for (const auto& topic : response->topics) {
      for (const auto& result : topic.partitions) {
        const TopicPartition partition{topic.name, result.partition_index};
        statuses[partition] = StatusOf(result);
        found[partition] = {partition, result.low_watermark};
      }
    }
    return statuses;
  };
  // An offset of -1 means the high watermark. Such a request isn't idempotent, because a retry would also delete the
  // records appended since the first attempt.
  const Effect effect = has_log_end ? Effect::kOnce : Effect::kIdempotent;
  return Combine(partitions, cluster.SendToLeaders(partitions, effect, send), found);
}

}  // namespace quorate::client
