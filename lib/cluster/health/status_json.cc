#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "cluster/health/routes.h"
#include "quorate/version.h"

namespace quorate::http {
namespace {

constexpr size_t kRowsMax = 100;    // the most rows in the topic list, and in the group list
constexpr size_t kOpenedMax = 200;  // the most partitions listed for a topic that the user has expanded
// The status page draws each topic's health as a bar of at most this many cells. A cell that covers several partitions
// shows the worst health among them.
constexpr int64_t kCellsMax = 60;
constexpr size_t kTextBytesMax = 1000;

using Json = nlohmann::ordered_json;

// Shortens `text` for the page, and shows its control characters and invalid UTF-8 as escapes.
std::string Text(absl::string_view text) { return ReadableText(text.substr(0, kTextBytesMax)); }

Json Ids(const std::vector<NodeId>& ids) {
  Json items = Json::array();
  for (const NodeId id : ids) items.push_back(id.value());
  return items;
}

// ---- Sections ----

Json ProblemsJson(const Snapshot& snapshot, bool notices) {
  Json items = Json::array();
  for (const HealthProblem& problem : snapshot.problems) {
    if ((problem.severity == HealthSeverity::kNotice) != notices) continue;
    items.push_back({{"kind", Text(problem.kind)},
                     {"message", Text(problem.message)},
                     {"remedy", Text(problem.remedy)},
                     {"severity", Text(ToString(problem.severity))}});
  }
  return items;
}

// Prefers the leader's description of the quorum to this node's own description, because only the leader knows the
// voters' progress.
Json QuorumJson(const Snapshot& snapshot) {
  const bool from_leader = snapshot.facts.quorum.has_value();
  const QuorumDescription& quorum = from_leader ? *snapshot.facts.quorum : snapshot.own_quorum;
  Json voters = Json::array();
  for (const ReplicaStatus& voter : quorum.voters) {
    const char* state = "unknown";
    if (voter.key.id == quorum.leader) {
      state = "leader";
    } else if (from_leader) {
      state = IsSilent(quorum, voter) ? "lost" : "follower";
    }
    const int64_t lag = voter.log_end == kNoOffset ? -1 : std::max<int64_t>(quorum.high_watermark - voter.log_end, 0);
    voters.push_back({{"id", voter.key.id.value()}, {"state", state}, {"lag", lag}});
  }
  return {{"leader", quorum.leader.value()},
          {"epoch", quorum.epoch.value()},
          {"highWatermark", quorum.high_watermark.value()},
          {"voters", std::move(voters)}};
}

Json DisksJson(const Snapshot& snapshot, NodeId broker) {
  Json items = Json::array();
  for (const DiskFacts& disk : snapshot.facts.disks) {
    if (disk.node != broker) continue;
    items.push_back({{"path", Text(disk.path)},
                     {"free", disk.free_bytes},
                     {"total", disk.total_bytes},
                     {"ok", disk.status.ok() && disk.space() == DiskFacts::Space::kEnough}});
  }
  return items;
}

Json BrokersJson(const Snapshot& snapshot) {
  const MetadataImage& image = *snapshot.image;
  Json items = Json::array();
  for (const BrokerFacts& facts : snapshot.facts.brokers) {
    const BrokerInfo* broker = image.FindBroker(facts.id);
    if (broker == nullptr) continue;
    const char* state = facts.reached.ok() ? "running" : "silent";
    if (facts.shutting_down) state = "stopping";
    if (facts.fenced) state = "fenced";
    if (snapshot.is_stale && facts.id != snapshot.self) state = "unknown";
    const auto levels = std::ranges::find(broker->features, std::string(kQuorateVersionFeature), &FeatureRange::name);
    items.push_back({{"id", facts.id.value()},
                     {"state", state},
                     {"address", Text(broker->endpoints.empty() ? "" : broker->endpoints[0].address.Address())},
                     {"rack", Text(broker->rack.value_or(""))},
                     {"leaders", image.LeaderCount(facts.id)},
                     {"replicas", image.ReplicaCount(facts.id)},
                     {"inSync", image.IsrCount(facts.id)},
                     {"disks", DisksJson(snapshot, facts.id)},
                     {"levelMax", levels == broker->features.end() ? 0 : levels->max}});
  }
  return items;
}

struct TopicRow {
  TopicInfo topic;
  size_t replicas = 0;
  PartitionHealth worst = PartitionHealth::kOk;
  std::array<int64_t, 4> counts = {};  // partition counts, indexed by PartitionHealth
  std::string cells = {};              // the health bar: each cell's PartitionHealth as one digit
};

TopicRow RowOf(const Snapshot& snapshot, const TopicInfo& topic) {
  TopicRow row{topic};
  const int64_t cells = std::min<int64_t>(topic.partition_count, kCellsMax);
  row.cells.assign(static_cast<size_t>(cells), '0');
  const int32_t min_isr = MinIsrOf(*snapshot.image, topic.id, snapshot.fallback_min_isr);
  snapshot.image->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
    const PartitionHealth health = HealthOf(partition, min_isr);
    row.replicas = std::max(row.replicas, partition.replicas.size());
    row.worst = std::max(row.worst, health);
    ++row.counts[static_cast<size_t>(health)];
    char& cell = row.cells[static_cast<size_t>(id.partition * cells / topic.partition_count)];
    cell = std::max(cell, static_cast<char>('0' + static_cast<int>(health)));
    return true;
  });
  return row;
}

Json PartitionsJson(const Snapshot& snapshot, const TopicInfo& topic) {
  const int32_t min_isr = MinIsrOf(*snapshot.image, topic.id, snapshot.fallback_min_isr);
  std::array<std::vector<Json>, 4> by_health;
  snapshot.image->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
    const auto health = static_cast<size_t>(HealthOf(partition, min_isr));
    if (by_health[health].size() == kOpenedMax) return true;
    by_health[health].push_back({{"index", id.partition},
                                 {"health", health},
                                 {"leader", partition.leader.value()},
                                 {"replicas", Ids(partition.replicas)},
                                 {"isr", Ids(partition.isr)}});
    return true;
  });
  Json items = Json::array();
  for (auto list = by_health.rbegin(); list != by_health.rend(); ++list) {
    for (Json& item : *list) {
      if (items.size() < kOpenedMax) items.push_back(std::move(item));
    }
  }
  return items;
}

Json BytesJson(const ClusterFacts& facts, absl::string_view topic) {
  if (facts.topic_bytes == nullptr) return {};
  const auto bytes = facts.topic_bytes->find(topic);
  return bytes == facts.topic_bytes->end() ? Json() : Json(bytes->second);
}

Json TopicsJson(const Snapshot& snapshot, absl::string_view filter, absl::string_view opened) {
  std::vector<TopicRow> rows;
  snapshot.image->ForEachTopic([&](const TopicInfo& topic) {
    if (absl::StrContains(topic.name, filter) && Allows(snapshot.listed_topics, topic.name))
      rows.push_back(RowOf(snapshot, topic));
    return true;
  });
  const auto rank = [](const TopicRow& row) { return std::pair(row.worst, !absl::StartsWith(row.topic.name, "__")); };
  std::stable_sort(rows.begin(), rows.end(), [&](const TopicRow& a, const TopicRow& b) { return rank(a) > rank(b); });
  Json items = Json::array();
  for (size_t i = 0; i < std::min(rows.size(), kRowsMax); ++i) {
    const TopicRow& row = rows[i];
    items.push_back({{"name", Text(row.topic.name)},
                     {"partitions", row.topic.partition_count},
                     {"replicas", row.replicas},
                     {"counts", row.counts},
                     {"cells", row.cells},
                     {"opened", row.topic.name == opened ? PartitionsJson(snapshot, row.topic) : Json()},
                     {"bytes", BytesJson(snapshot.facts, row.topic.name)}});
  }
  return {{"matching", rows.size()}, {"rows", std::move(items)}};
}

struct GroupRow {
  const GroupLag* group = nullptr;
  int64_t known_lag = 0;
  int64_t unknown_partitions = 0;
  std::string worst = {};  // the partition with the most lag
};

GroupRow RowOf(const GroupLag& group) {
  GroupRow row{&group};
  int64_t most = 0;
  for (const auto& [topic, partitions] : group.by_topic) {
    for (const auto& [index, lag] : partitions) {
      if (!lag.has_value()) ++row.unknown_partitions;
      row.known_lag += lag.value_or(0);
      if (lag.value_or(0) <= most) continue;
      most = *lag;
      row.worst = absl::StrCat(topic, "-", index);
    }
  }
  return row;
}

Json GroupsJson(const GroupSurvey& survey, absl::string_view filter) {
  std::vector<GroupRow> rows;
  for (const GroupLag& group : survey.groups) {
    if (absl::StrContains(group.id, filter)) rows.push_back(RowOf(group));
  }
  const auto rank = [](const GroupRow& row) { return std::pair(row.unknown_partitions > 0, row.known_lag); };
  std::stable_sort(rows.begin(), rows.end(), [&](const GroupRow& a, const GroupRow& b) { return rank(a) > rank(b); });
  Json items = Json::array();
  for (size_t i = 0; i < std::min(rows.size(), kRowsMax); ++i) {
    const GroupRow& row = rows[i];
    const bool is_known = row.unknown_partitions == 0 && !row.group->by_topic.empty();
    items.push_back({{"id", Text(row.group->id)},
                     {"state", Text(row.group->state)},
                     {"topics", row.group->by_topic.size()},
                     {"lag", is_known ? Json(row.known_lag) : Json()},
                     {"lagAtLeast", row.known_lag},
                     {"worst", Text(row.worst)}});
  }
  int64_t omitted = 0;
  for (const auto& [coordinator, count] : survey.omitted) omitted += count;
  return {
      {"matching", rows.size()}, {"omitted", omitted}, {"rows", std::move(items)}, {"problem", Text(survey.problem)}};
}

// Returns cumulative counters. The status page computes rates from two successive readings.
Json TotalsJson(const Metrics& metrics) {
  const auto total = [&](absl::string_view name, const MetricLabels& labels) {
    const MetricSample* sample = FindSample(metrics, name, labels);
    return sample == nullptr ? 0 : static_cast<int64_t>(sample->value);
  };
  return {{"records", total("quorate_produced_records_total", {})},
          {"bytesIn", total("quorate_produced_bytes_total", {})},
          {"bytesOut", total("quorate_response_bytes_total", {{"api", "Fetch"}})}};
}

}  // namespace

absl::string_view Release() { return QUORATE_VERSION_STRING; }

std::string StatusJson(const Snapshot& snapshot, absl::string_view filter, absl::string_view opened) {
  const Json status = {{"node", snapshot.self.value()},
                       {"cluster", Text(snapshot.cluster)},
                       {"timeMs", absl::ToUnixMillis(snapshot.time)},
                       {"notReady", Text(snapshot.ready.message())},
                       {"topicCount", snapshot.image->topic_count()},
                       {"partitionCount", snapshot.image->partition_count()},
                       {"problems", ProblemsJson(snapshot, /*notices=*/false)},
                       {"quorum", QuorumJson(snapshot)},
                       {"brokers", BrokersJson(snapshot)},
                       {"topics", TopicsJson(snapshot, filter, opened)},
                       {"groups", GroupsJson(snapshot.groups, filter)},
                       {"totals", TotalsJson(snapshot.metrics)},
                       {"notices", ProblemsJson(snapshot, /*notices=*/true)},
                       {"release", Text(Release())},
                       {"level", snapshot.image->quorate_version()},
                       {"stale", snapshot.is_stale},
                       {"surveyProblem", Text(snapshot.survey_problem)}};
  return JsonText(status);
}

}  // namespace quorate::http
