#include "cluster/health/monitor/group_lag.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/types/span.h"
#include "base/metrics_builder.h"
#include "cluster/client/admin/calls.h"
#include "cluster/client/cluster_client.h"
#include "cluster/sharded_state/feed.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/share_groups.h"

namespace quorate::node {
namespace {

using ListedGroup = wire::ListGroupsResponse::ListedGroup;

// These limits apply to one coordinator.
constexpr size_t kOwnGroupsMax = 10'000;
constexpr size_t kOtherGroupsMax = 1000;
constexpr size_t kPositionsPerGroup = 20;  // on average; a position is one partition of one group
constexpr size_t kTopicLagSeriesMax = 20'000;
constexpr size_t kPartitionLagSeriesMax = 5000;

constexpr size_t kGroupsPerRequest = 250;
constexpr int64_t kNeverCommitted = -1;

struct GroupPositions {
  http::GroupLag group;
  std::map<TopicPartition, int64_t> offsets = {};  // committed, or kNeverCommitted
};

// Returns the leaders of __consumer_offsets, with kNoNode if a partition has none.
std::set<NodeId> GroupCoordinatorsOf(const MetadataImage& image) {
  std::set<NodeId> leaders;
  const std::optional<TopicInfo> topic = image.FindTopic("__consumer_offsets");
  if (!topic.has_value()) return leaders;
  image.ForEachPartition(topic->id, [&](const PartitionId& /*id*/, const PartitionInfo& partition) {
    leaders.insert(partition.leader);
    return true;
  });
  return leaders;
}

bool HasMembers(const ListedGroup& group) { return group.group_state != "Empty"; }

// Reads the groups' committed offsets, and their members' partitions. Leaves out a group if either fails. Returns
// nullopt if the coordinator doesn't respond.
std::optional<std::vector<GroupPositions>> ReadPositions(client::ClusterClient& cluster, NodeId coordinator,
                                                         absl::Span<const ListedGroup> listed) {
  constexpr client::Versions kWithGroupsAndNames{.oldest = 8, .newest = 9};
  wire::OffsetFetchRequest request;
  std::map<std::string, GroupPositions> groups;
  std::vector<std::string> with_members;
  for (const ListedGroup& group : listed) {
    request.groups.push_back({group.group_id, std::nullopt, -1, std::nullopt});
    groups[group.group_id].group = {group.group_id, group.group_state, coordinator};
    if (HasMembers(group)) with_members.push_back(group.group_id);
  }
  const auto fetched = cluster.Send<wire::OffsetFetchResponse>(request, client::Route::Broker(coordinator).Once(),
                                                               client::Effect::kNone, kWithGroupsAndNames);
  const auto described = fetched.ok() ? client::DescribeGroups(cluster, with_members) : fetched.status();
  if (!described.ok()) return std::nullopt;
  for (const GroupDescription& group : *described) {
    for (const GroupMemberDescription& member : group.members) {
      for (const TopicPartition& partition : member.assignment)
        groups[group.group].offsets[partition] = kNeverCommitted;
    }
    if (!group.status.ok()) groups.erase(group.group);
  }
  std::vector<GroupPositions> positions;
  for (const auto& group : fetched->groups) {
    const auto found = groups.find(group.group_id);
    if (found == groups.end()) continue;
    bool is_complete = group.error_code == wire::kNone;
    for (const auto& topic : group.topics) {
      for (const auto& partition : topic.partitions) {
        is_complete = is_complete && partition.error_code == wire::kNone;
        if (partition.committed_offset < 0) continue;
        found->second.offsets[{topic.name, partition.partition_index}] = partition.committed_offset;
      }
    }
    if (is_complete) positions.push_back(std::move(found->second));
    groups.erase(found);
  }
  return positions;
}

// The coordinator measures a share group's lag itself. Returns how many groups it has added to `survey`.
int64_t ReadShareGroups(client::ClusterClient& cluster, NodeId coordinator, absl::Span<const ListedGroup> listed,
                        http::GroupSurvey* survey) {
  wire::DescribeShareGroupOffsetsRequest request;
  std::map<std::string, std::string> states;
  for (const ListedGroup& group : listed) {
    request.groups.push_back({group.group_id, std::nullopt});
    states[group.group_id] = group.group_state;
  }
  const auto described = cluster.Send<wire::DescribeShareGroupOffsetsResponse>(
      request, client::Route::Broker(coordinator).Once(), client::Effect::kNone);
  if (!described.ok()) return 0;
  const int64_t before = std::ssize(survey->groups);
  for (const auto& group : described->groups) {
    if (group.error_code != wire::kNone) continue;
    http::GroupLag& lag =
        survey->groups.emplace_back(http::GroupLag{group.group_id, states[group.group_id], coordinator});
    for (const auto& topic : group.topics) {
      for (const auto& partition : topic.partitions) {
        lag.by_topic[topic.topic_name][partition.partition_index] =
            partition.lag < 0 ? std::nullopt : std::optional(partition.lag);
      }
    }
  }
  return std::ssize(survey->groups) - before;
}

// Appends at most `groups_max` consumer groups to `all`, and notes the others in `survey`. Share groups go straight
// into `survey`.
void ReadCoordinator(client::ClusterClient& cluster, NodeId coordinator, size_t groups_max,
                     const std::atomic<bool>& stop, std::vector<GroupPositions>* all, http::GroupSurvey* survey) {
  auto response = cluster.Send<wire::ListGroupsResponse>(
      wire::ListGroupsRequest(), client::Route::Broker(coordinator).Once(), client::Effect::kNone);
  if (!response.ok()) {
    survey->omitted[coordinator] = 1;
    survey->problem = absl::StrCat("broker ", coordinator.value(), " doesn't list its groups");
    return;
  }
  // A feed's offset counts its messages, and says nothing about the topic's end.
  std::erase_if(response->groups,
                [](const ListedGroup& group) { return absl::StartsWith(group.group_id, raft_topics::kFeedPrefix); });
  int64_t& omitted = survey->omitted[coordinator] = std::ssize(response->groups);
  // Groups with members come first, since their lag matters most.
  std::stable_partition(response->groups.begin(), response->groups.end(), &HasMembers);
  response->groups.resize(std::min(response->groups.size(), groups_max));
  const auto shared = std::stable_partition(response->groups.begin(), response->groups.end(),
                                            [](const ListedGroup& group) { return group.group_type != "share"; });
  const auto listed =
      absl::MakeConstSpan(response->groups.data(), static_cast<size_t>(shared - response->groups.begin()));
  for (size_t i = listed.size(); i < response->groups.size() && !stop; i += kGroupsPerRequest) {
    const int64_t read = ReadShareGroups(cluster, coordinator,
                                         absl::MakeConstSpan(response->groups).subspan(i, kGroupsPerRequest), survey);
    if (read == 0) break;  // each further request would time out too
    omitted -= read;
  }
  size_t offsets = 0;
  for (size_t i = 0; i < listed.size() && offsets < groups_max * kPositionsPerGroup && !stop; i += kGroupsPerRequest) {
    auto groups = ReadPositions(cluster, coordinator, listed.subspan(i, kGroupsPerRequest));
    if (!groups.has_value()) return;  // each further request would time out too
    for (GroupPositions& group : *groups) {
      offsets += group.offsets.size();
      --omitted;
      all->push_back(std::move(group));
    }
  }
}

// Returns the log's start or end, for the partitions whose leader responds.
std::map<TopicPartition, int64_t> LogBounds(client::ClusterClient& cluster, const std::set<TopicPartition>& partitions,
                                            int64_t which) {
  std::map<TopicPartition, int64_t> bounds;
  const auto offsets = client::ListOffsets(cluster, {partitions.begin(), partitions.end()}, which);
  if (!offsets.ok()) return bounds;
  for (const PartitionOffset& bound : *offsets) {
    if (bound.status.ok() && bound.offset >= 0) bounds[bound.partition] = bound.offset;
  }
  return bounds;
}

std::vector<http::GroupLag> MeasureLag(client::ClusterClient& cluster, const MetadataImage& image,
                                       std::vector<GroupPositions> all) {
  std::set<TopicPartition> led;
  std::set<TopicPartition> uncommitted;
  for (GroupPositions& group : all) {
    std::erase_if(group.offsets, [&](const auto& entry) {
      const std::optional<TopicInfo> topic = image.FindTopic(entry.first.topic);
      const auto partition = topic.has_value() ? image.FindPartition(topic->id, entry.first.partition) : std::nullopt;
      // A request for a partition without a leader would wait for an election.
      if (partition.has_value() && partition->leader != kNoNode) {
        led.insert(entry.first);
        if (entry.second == kNeverCommitted) uncommitted.insert(entry.first);
      }
      return !partition.has_value();  // an assignment may outlive its topic
    });
  }
  const std::map<TopicPartition, int64_t> starts = LogBounds(cluster, uncommitted, PartitionOffset::kEarliest);
  const std::map<TopicPartition, int64_t> ends = LogBounds(cluster, led, PartitionOffset::kLatest);
  std::vector<http::GroupLag> groups;
  for (GroupPositions& group : all) {
    for (const auto& [partition, committed] : group.offsets) {
      std::optional<int64_t>& lag = group.group.by_topic[partition.topic][partition.partition];
      const auto start = starts.find(partition);
      const auto end = ends.find(partition);
      if (end == ends.end() || (committed == kNeverCommitted && start == starts.end())) continue;
      // An offset beyond the log's end says nothing about where the consumer will go on.
      const int64_t position = committed == kNeverCommitted ? start->second : committed;
      if (position <= end->second) lag = end->second - position;
    }
    groups.push_back(std::move(group.group));
  }
  return groups;
}

// Exports the partitions with the most lag.
void CollectPartitionLag(const http::GroupSurvey& survey, NodeId self, MetricsBuilder* out) {
  struct Series {
    const std::string* group;
    const std::string* topic;
    int32_t partition;
  };
  std::multimap<int64_t, Series, std::greater<>> ranked;
  size_t total = 0;
  for (const http::GroupLag& group : survey.groups) {
    if (group.coordinator != self) continue;
    for (const auto& [topic, partitions] : group.by_topic) {
      for (const auto& [index, lag] : partitions) {
        if (!lag.has_value()) continue;
        ranked.emplace(*lag, Series{&group.id, &topic, index});
        if (++total > kPartitionLagSeriesMax) ranked.erase(std::prev(ranked.end()));
      }
    }
  }
  for (const auto& [lag, series] : ranked) {
    out->Gauge("quorate_group_partition_lag_records", lag, *series.group, *series.topic,
               absl::StrCat(series.partition));
  }
  out->Gauge("quorate_series_omitted", total - ranked.size(), "group_partition_lag_records");
}

}  // namespace

http::GroupSurvey SurveyGroups(client::ClusterClient& cluster, const MetadataImage& image, NodeId self,
                               GroupScope scope, const std::atomic<bool>& stop) {
  http::GroupSurvey survey;
  std::vector<GroupPositions> all;
  for (const NodeId coordinator : GroupCoordinatorsOf(image)) {
    if (coordinator == kNoNode) {
      survey.problem = "partitions of __consumer_offsets are offline";
    } else if (!stop && (coordinator == self || scope == GroupScope::kAll)) {
      ReadCoordinator(cluster, coordinator, coordinator == self ? kOwnGroupsMax : kOtherGroupsMax, stop, &all, &survey);
    }
  }
  if (!stop) std::ranges::move(MeasureLag(cluster, image, std::move(all)), std::back_inserter(survey.groups));
  return survey;
}

http::GroupSurvey UnknownGroups(const http::GroupSurvey& last, const MetadataImage& image, std::string why) {
  std::map<NodeId, int64_t> counts = last.omitted;
  for (const http::GroupLag& group : last.groups) ++counts[group.coordinator];
  http::GroupSurvey unknown{.problem = std::move(why)};
  for (const NodeId coordinator : GroupCoordinatorsOf(image)) {
    if (coordinator != kNoNode) unknown.omitted[coordinator] = std::max<int64_t>(counts[coordinator], 1);
  }
  return unknown;
}

void CollectLag(const http::GroupSurvey& survey, NodeId self, MetricsBuilder* out) {
  size_t series = 0;
  int64_t omitted = survey.omitted.contains(self) ? survey.omitted.at(self) : 0;
  for (const http::GroupLag& group : survey.groups) {
    if (group.coordinator != self) continue;
    bool is_complete = true;
    for (const auto& [topic, partitions] : group.by_topic) {
      // A sum over the known partitions alone would look like progress.
      const auto is_known = [](const auto& partition) { return partition.second.has_value(); };
      if (series == kTopicLagSeriesMax || !std::ranges::all_of(partitions, is_known)) {
        is_complete = false;
        continue;
      }
      int64_t sum = 0;
      for (const auto& [index, lag] : partitions) sum += *lag;
      out->Gauge("quorate_group_lag_records", sum, group.id, topic);
      ++series;
    }
    if (!is_complete) ++omitted;
  }
  out->Gauge("quorate_groups_omitted", omitted);
  CollectPartitionLag(survey, self, out);
}

}  // namespace quorate::node
