// The admin calls about groups and their offsets.
#include "wire/messages/groups.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/admin/sorting.h"
#include "cluster/client/consumer_protocol.h"
#include "cluster/client/errors.h"
#include "quorate/limits.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/share_groups.h"

namespace quorate::client {
namespace {

using GroupStatuses = ClusterClient::Statuses<std::string>;
using GroupsByName = std::map<std::string, GroupDescription>;

// This client needs version 8 or 9 of OffsetCommit and OffsetFetch. Older versions of OffsetFetch lack the `groups`
// field. Newer versions identify topics by id, but this client sends names.
constexpr Versions kOffsetVersions{.oldest = 8, .newest = 9};

Route CoordinatorOf(const std::string& group) { return Route::Coordinator(CoordinatorType::kGroup, group); }

template <typename Assignment>
std::vector<TopicPartition> PartitionsOf(const Assignment& assignment) {
  std::vector<TopicPartition> partitions;
  for (const auto& topic : assignment.topic_partitions) {
    for (const int32_t partition : topic.partitions) partitions.push_back({topic.topic_name, partition});
  }
  StableSort(&partitions);
  return partitions;
}

GroupDescription DescriptionOf(const wire::ConsumerGroupDescribeResponse::DescribedGroup& from) {
  GroupDescription group{.group = from.group_id,
                         .status = StatusOf(from),
                         .state = from.group_state,
                         .assignor = from.assignor_name,
                         .epoch = from.group_epoch,
                         .assignment_epoch = from.assignment_epoch};
  for (const wire::ConsumerGroupDescribeResponse::Member& member : from.members) {
    group.members.push_back({member.member_id, member.instance_id.value_or(""), member.client_id, member.client_host,
                             PartitionsOf(member.assignment), member.member_epoch,
                             PartitionsOf(member.target_assignment)});
  }
  return group;
}

GroupDescription DescriptionOf(const wire::DescribeGroupsResponse::DescribedGroup& from) {
  GroupDescription group{
      .group = from.group_id, .status = StatusOf(from), .state = from.group_state, .assignor = from.protocol_data};
  // Before version 6, DescribeGroups reports a missing group with the state "Dead" and no error.
  if (from.error_code == wire::kGroupIdNotFound || (from.error_code == wire::kNone && from.group_state == "Dead")) {
    group.status = KafkaStatus(wire::kGroupIdNotFound);
    group.state = "Dead";
  }
  for (const wire::DescribeGroupsResponse::DescribedGroupMember& member : from.members) {
    group.members.push_back(
        {member.member_id, member.group_instance_id.value_or(""), member.client_id, member.client_host});
    if (from.protocol_type != "consumer") continue;
    group.members.back().assignment =
        DecodeAssignment(member.member_assignment).value_or(std::vector<TopicPartition>());
  }
  return group;
}

// Tries ConsumerGroupDescribe first, which finds only groups that use the consumer protocol (KIP-848). The other groups
// are then requested with DescribeGroups.
Results<GroupDescription> DescribeAtCoordinator(ClusterClient& cluster, const Server& coordinator,
                                                const std::vector<std::string>& names) {
  std::vector<GroupDescription> found;
  wire::DescribeGroupsRequest classic;
  const auto consumers = cluster.connections().Exchange<wire::ConsumerGroupDescribeResponse>(
      coordinator, wire::ConsumerGroupDescribeRequest{names});
  if (consumers.ok()) {
    for (const auto& group : consumers->groups) {
      if (group.error_code == wire::kGroupIdNotFound || group.error_code == wire::kUnsupportedVersion) {
        classic.groups.push_back(group.group_id);
      } else {
        found.push_back(DescriptionOf(group));
      }
    }
  } else if (ReasonOf(consumers.status()) == Reason::kUnsupportedVersion) {
    classic.groups = names;
  } else {
    return consumers.status();
  }
  if (classic.groups.empty()) return found;
  const auto response = cluster.connections().Exchange<wire::DescribeGroupsResponse>(coordinator, std::move(classic));
  if (!response.ok()) return response.status();
  for (const auto& group : response->groups) found.push_back(DescriptionOf(group));
  return found;
}

Results<GroupDescription> DescribeSharesAtCoordinator(ClusterClient& cluster, const Server& coordinator,
                                                      const std::vector<std::string>& names) {
  const auto response = cluster.connections().Exchange<wire::ShareGroupDescribeResponse>(
      coordinator, wire::ShareGroupDescribeRequest{names});
  if (!response.ok()) return response.status();
  std::vector<GroupDescription> found;
  for (const auto& from : response->groups) {
    found.push_back({.group = from.group_id,
                     .status = StatusOf(from),
                     .state = from.error_code == wire::kGroupIdNotFound ? "Dead" : from.group_state,
                     .assignor = from.assignor_name,
                     .epoch = from.group_epoch,
                     .assignment_epoch = from.assignment_epoch});
    for (const auto& member : from.members) {
      found.back().members.push_back({member.member_id, "", member.client_id, member.client_host,
                                      PartitionsOf(member.assignment), member.member_epoch});
    }
  }
  return found;
}

Results<GroupDescription> DescribeGroupsWith(decltype(&DescribeAtCoordinator) describe, ClusterClient& cluster,
                                             const std::vector<std::string>& groups) {
  GroupsByName found;
  const auto send = [&](const Server& server, const std::vector<std::string>& batch) -> absl::StatusOr<GroupStatuses> {
    Results<GroupDescription> described = describe(cluster, server, batch);
    if (!described.ok()) return described.status();
    GroupStatuses statuses;
    for (GroupDescription& group : *described) {
      group.coordinator = server.id;
      group.coordinator_endpoint = server.endpoint;
      StableSort(&group.members, [](const auto& a, const auto& b) { return a.member_id < b.member_id; });
      const std::string name = group.group;
      statuses[name] = group.status;
      found[name] = std::move(group);
    }
    return statuses;
  };
  const auto statuses = cluster.SendToCoordinators(CoordinatorType::kGroup, groups, Effect::kNone, send);
  if (!statuses.ok()) return statuses.status();
  std::vector<GroupDescription> descriptions;
  for (const std::string& name : groups) {
    GroupDescription& group = descriptions.emplace_back(found[name]);
    group.group = name;
    group.status = statuses->at(name);
  }
  return descriptions;
}

bool AwaitsCoordinator(wire::ErrorCode error) {
  const RetryCondition condition = RetryConditionOfKafkaError(error);
  return condition != RetryCondition::kNone && condition != RetryCondition::kFreshMetadata;
}

// Copies each partition's status from the response into `offsets`. If any partition has a retriable coordinator error,
// returns that error instead, so that ClusterClient retries the whole request.
template <typename Topic>
Results<PartitionOffset> WithStatuses(std::vector<PartitionOffset> offsets, const std::vector<Topic>& topics,
                                      std::string Topic::*name = &Topic::name) {
  std::map<TopicPartition, absl::Status> statuses;
  for (const auto& topic : topics) {
    for (const auto& partition : topic.partitions) {
      if (AwaitsCoordinator(partition.error_code)) return StatusOf(partition);
      statuses[{topic.*name, partition.partition_index}] = StatusOf(partition);
    }
  }
  for (PartitionOffset& offset : offsets) {
    const auto status = statuses.find(offset.partition);
    offset.status = status == statuses.end() ? MismatchedResponse() : status->second;
  }
  return offsets;
}

}  // namespace

Results<GroupListing> ListGroups(ClusterClient& cluster) {
  // Each broker lists the groups that it coordinates. A retry queries all brokers again, because a failed broker's
  // groups may have moved to any other broker.
  const auto attempt = [&](const Server& bootstrap) -> Results<GroupListing> {
    std::vector<GroupListing> groups;
    const auto list = [&](const Server& broker) {
      auto response = cluster.connections().Exchange<wire::ListGroupsResponse>(broker, wire::ListGroupsRequest());
      if (!response.ok()) {
        return WithContext(absl::StrCat("broker ", broker.id.value(), " doesn't list its groups"), response.status());
      }
      for (wire::ListGroupsResponse::ListedGroup& group : response->groups) {
        groups.push_back({std::move(group.group_id), std::move(group.group_state), std::move(group.group_type),
                          std::move(group.protocol_type)});
      }
      return absl::OkStatus();
    };
    if (absl::Status failed = cluster.ForEachCoordinator(bootstrap, CoordinatorType::kGroup, list); !failed.ok()) {
      return failed;
    }
    // Remove duplicates. While a group is moving to another coordinator, both the old and the new coordinator may list
    // it.
    StableSort(&groups, [](const auto& a, const auto& b) { return a.group < b.group; });
    groups.erase(
        std::unique(groups.begin(), groups.end(), [](const auto& a, const auto& b) { return a.group == b.group; }),
        groups.end());
    return groups;
  };
  return cluster.Run<std::vector<GroupListing>>(Route::AnyBroker(), Effect::kNone, cluster.NewDeadline(), attempt);
}

Results<GroupDescription> DescribeGroups(ClusterClient& cluster, const std::vector<std::string>& groups) {
  return DescribeGroupsWith(&DescribeAtCoordinator, cluster, groups);
}

Results<GroupResult> DeleteGroups(ClusterClient& cluster, const std::vector<std::string>& groups) {
  const auto send = [&](const Server& server, const std::vector<std::string>& batch) -> absl::StatusOr<GroupStatuses> {
    const auto response =
        cluster.connections().Exchange<wire::DeleteGroupsResponse>(server, wire::DeleteGroupsRequest{batch});
    if (!response.ok()) return response.status();
    GroupStatuses statuses;
    for (const auto& result : response->results) statuses[result.group_id] = StatusOf(result);
    return statuses;
  };
  const auto statuses = cluster.SendToCoordinators(CoordinatorType::kGroup, groups, Effect::kOnce, send);
  if (!statuses.ok()) return statuses.status();
  std::vector<GroupResult> results;
  for (const std::string& name : groups) results.push_back({name, statuses->at(name)});
  return results;
}

std::vector<PartitionOffset> WithoutMetadata(const std::vector<OffsetWithMetadata>& offsets) {
  std::vector<PartitionOffset> positions;
  for (const OffsetWithMetadata& offset : offsets) positions.push_back(offset.position);
  return positions;
}

Results<OffsetWithMetadata> ListGroupOffsets(ClusterClient& cluster, const std::string& group) {
  wire::OffsetFetchRequest request;
  request.groups.push_back({group, std::nullopt, -1, std::nullopt});
  const auto attempt = [&](const Server& server) -> Results<OffsetWithMetadata> {
    const auto response = cluster.connections().Exchange<wire::OffsetFetchResponse>(server, request, kOffsetVersions);
    if (!response.ok()) return response.status();
    if (response->groups.size() != 1) return MismatchedResponse();
    if (response->groups[0].error_code != wire::kNone) return StatusOf(response->groups[0]);
    std::vector<OffsetWithMetadata> offsets;
    for (const auto& topic : response->groups[0].topics) {
      for (const auto& partition : topic.partitions) {
        if (partition.error_code == wire::kNone && partition.committed_offset < 0) continue;
        offsets.push_back({{{topic.name, partition.partition_index},
                            partition.committed_offset,
                            partition.committed_leader_epoch,
                            StatusOf(partition)},
                           partition.metadata.value_or("")});
      }
    }
    StableSort(&offsets, [](const auto& a, const auto& b) { return a.position.partition < b.position.partition; });
    return offsets;
  };
  return cluster.Run<std::vector<OffsetWithMetadata>>(CoordinatorOf(group), Effect::kNone, cluster.NewDeadline(),
                                                      attempt);
}

Results<PartitionOffset> AlterGroupOffsets(ClusterClient& cluster, const std::string& group,
                                           const std::vector<OffsetWithMetadata>& offsets) {
  std::map<std::string, std::vector<wire::OffsetCommitRequest::Partition>> topics;
  for (const auto& [offset, text] : offsets) {
    topics[offset.partition.topic].push_back({offset.partition.partition, offset.offset, offset.leader_epoch, text});
  }
  wire::OffsetCommitRequest request;
  request.group_id = group;
  for (auto& [name, partitions] : topics) request.topics.push_back({name, Uuid(), std::move(partitions)});
  const auto attempt = [&](const Server& server) -> Results<PartitionOffset> {
    const auto response = cluster.connections().Exchange<wire::OffsetCommitResponse>(server, request, kOffsetVersions);
    if (!response.ok()) return response.status();
    return WithStatuses(WithoutMetadata(offsets), response->topics);
  };
  return RunChange<PartitionOffset>(cluster, CoordinatorOf(group), Effect::kIdempotent, attempt);
}

Results<PartitionOffset> DeleteGroupOffsets(ClusterClient& cluster, const std::string& group,
                                            const std::vector<TopicPartition>& partitions) {
  wire::OffsetDeleteRequest request;
  request.group_id = group;
  for (const auto& [topic, indexes] : ByTopic(partitions)) {
    // A very long name can't be encoded in an OffsetDelete request, so the client has to check the length itself.
    if (topic.size() > limits::kTopicNameBytesMax) {
      return MakeKafkaError(wire::kInvalidTopicException,
                            absl::StrCat("a topic name must have at most ", limits::kTopicNameBytesMax, " bytes"));
    }
    request.topics.push_back({topic, {}});
    for (const int32_t index : indexes) request.topics.back().partitions.push_back({index});
  }
  std::vector<PartitionOffset> offsets;
  for (const TopicPartition& partition : partitions) offsets.push_back({partition});
  const auto attempt = [&](const Server& server) -> Results<PartitionOffset> {
    const auto response = cluster.connections().Exchange<wire::OffsetDeleteResponse>(server, request);
    if (!response.ok()) return response.status();
    return WithStatuses(offsets, response->topics);
  };
  return RunChange<PartitionOffset>(cluster, CoordinatorOf(group), Effect::kIdempotent, attempt);
}

Results<GroupDescription> DescribeShareGroups(ClusterClient& cluster, const std::vector<std::string>& groups) {
  return DescribeGroupsWith(&DescribeSharesAtCoordinator, cluster, groups);
}

Results<ShareGroupOffset> ListShareGroupOffsets(ClusterClient& cluster, const std::string& group) {
  wire::DescribeShareGroupOffsetsRequest request;
  request.groups.push_back({group, std::nullopt});
  const auto attempt = [&](const Server& server) -> Results<ShareGroupOffset> {
    const auto response = cluster.connections().Exchange<wire::DescribeShareGroupOffsetsResponse>(server, request);
    if (!response.ok()) return response.status();
    if (response->groups.size() != 1) return MismatchedResponse();
    if (response->groups[0].error_code != wire::kNone) return StatusOf(response->groups[0]);
    std::vector<ShareGroupOffset> offsets;
    for (const auto& topic : response->groups[0].topics) {
      for (const auto& one : topic.partitions) {
        if (AwaitsCoordinator(one.error_code)) return StatusOf(one);
        offsets.push_back(
            {{{topic.topic_name, one.partition_index}, one.start_offset, one.leader_epoch, StatusOf(one)}, one.lag});
      }
    }
    StableSort(&offsets, [](const auto& a, const auto& b) { return a.start.partition < b.start.partition; });
    return offsets;
  };
  return cluster.Run<std::vector<ShareGroupOffset>>(CoordinatorOf(group), Effect::kNone, cluster.NewDeadline(),
                                                    attempt);
}

Results<PartitionOffset> AlterShareGroupOffsets(ClusterClient& cluster, const std::string& group,
                                                const std::vector<PartitionOffset>& offsets) {
  std::map<std::string, std::vector<wire::AlterShareGroupOffsetsRequest::Partition>> topics;
  for (const PartitionOffset& one : offsets)
    topics[one.partition.topic].push_back({one.partition.partition, one.offset});
  wire::AlterShareGroupOffsetsRequest request;
  request.group_id = group;
  for (auto& [name, partitions] : topics) request.topics.push_back({name, std::move(partitions)});
  const auto attempt = [&](const Server& server) -> Results<PartitionOffset> {
    const auto response = cluster.connections().Exchange<wire::AlterShareGroupOffsetsResponse>(server, request);
    if (!response.ok()) return response.status();
    return WithStatuses(offsets, response->responses, &wire::AlterShareGroupOffsetsResponse::Topic::topic_name);
  };
  return RunChange<PartitionOffset>(cluster, CoordinatorOf(group), Effect::kIdempotent, attempt);
}

absl::Status DeleteShareGroupOffsets(ClusterClient& cluster, const std::string& group, const std::string& topic) {
  const wire::DeleteShareGroupOffsetsRequest request{group, {{topic}}};
  const auto attempt = [&](const Server& server) -> Results<absl::Status> {
    const auto response = cluster.connections().Exchange<wire::DeleteShareGroupOffsetsResponse>(server, request);
    if (!response.ok()) return response.status();
    if (response->responses.size() != 1) return MismatchedResponse();
    return std::vector<absl::Status>{StatusOf(response->responses[0])};
  };
  const auto results = RunChange<absl::Status>(cluster, CoordinatorOf(group), Effect::kIdempotent, attempt);
  return results.ok() ? results->front() : results.status();
}

}  // namespace quorate::client
