#include <algorithm>
#include <array>
#include <initializer_list>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/utf8.h"
#include "http/routes.h"

namespace quorate::http {
namespace {

constexpr size_t kRowsMax = 100;    // the most rows in the topic list, and in the group list
constexpr size_t kOpenedMax = 200;  // the most partitions listed for a topic that the user has expanded
// The status page draws each topic's health as a bar of at most this many cells. A cell that covers several partitions
// shows the worst health among them.
constexpr int64_t kCellsMax = 60;
constexpr size_t kTextBytesMax = 1000;

// ---- JSON values, as text ----

// Quotes `text` as a JSON string. ReadableText leaves no control characters or invalid UTF-8, so only backslashes and
// quotes need escaping.
std::string Text(absl::string_view text) {
  const std::string readable = ReadableText(text.substr(0, kTextBytesMax));
  return absl::StrCat("\"", absl::StrReplaceAll(readable, {{"\\", "\\\\"}, {"\"", "\\\""}}), "\"");
}

template <typename Integer>
std::string Number(Integer value) {
  return absl::StrCat(static_cast<int64_t>(value));
}

std::string Flag(bool value) { return value ? "true" : "false"; }

std::string Array(const std::vector<std::string>& items) { return absl::StrCat("[", absl::StrJoin(items, ","), "]"); }

std::string Object(std::initializer_list<std::pair<absl::string_view, std::string>> members) {
  std::string out = "{";
  for (const auto& [name, value] : members) absl::StrAppend(&out, out.size() > 1 ? ",\"" : "\"", name, "\":", value);
  return out + "}";
}

std::string Ids(const std::vector<NodeId>& ids) {
  std::vector<std::string> items;
  items.reserve(ids.size());
  for (const NodeId id : ids) items.push_back(Number(id.value()));
  return Array(items);
}

// ---- Sections ----

std::string ProblemsJson(const Snapshot& snapshot) {
  std::vector<std::string> items;
  for (const HealthProblem& problem : snapshot.problems) {
    items.push_back(
        Object({{"kind", Text(problem.kind)}, {"message", Text(problem.message)}, {"remedy", Text(problem.remedy)}}));
  }
  return Array(items);
}

// Prefers the leader's description of the quorum to this node's own description, because only the leader knows the
// voters' progress.
std::string QuorumJson(const Snapshot& snapshot) {
  const bool from_leader = snapshot.facts.quorum.has_value();
  const QuorumDescription& quorum = from_leader ? *snapshot.facts.quorum : snapshot.own_quorum;
  std::vector<std::string> voters;
  for (const ReplicaStatus& voter : quorum.voters) {
    const char* state = "unknown";
    if (voter.key.id == quorum.leader) {
      state = "leader";
    } else if (from_leader) {
      state = IsSilent(quorum, voter) ? "lost" : "follower";
    }
    const int64_t lag = voter.log_end == kNoOffset ? -1 : std::max<int64_t>(quorum.high_watermark - voter.log_end, 0);
    voters.push_back(Object({{"id", Number(voter.key.id.value())}, {"state", Text(state)}, {"lag", Number(lag)}}));
  }
  return Object({{"leader", Number(quorum.leader.value())},
                 {"epoch", Number(quorum.epoch.value())},
                 {"highWatermark", Number(quorum.high_watermark.value())},
                 {"voters", Array(voters)}});
}

std::string DisksJson(const Snapshot& snapshot, NodeId broker) {
  std::vector<std::string> items;
  for (const DiskFacts& disk : snapshot.facts.disks) {
    if (disk.node != broker) continue;
    items.push_back(Object({{"path", Text(disk.path)},
                            {"free", Number(disk.free_bytes)},
                            {"total", Number(disk.total_bytes)},
                            {"ok", Flag(disk.status.ok() && disk.space() == DiskFacts::Space::kEnough)}}));
  }
  return Array(items);
}

std::string BrokersJson(const Snapshot& snapshot) {
  const MetadataImage& image = *snapshot.image;
  std::vector<std::string> items;
  for (const BrokerFacts& facts : snapshot.facts.brokers) {
    const BrokerInfo* broker = image.FindBroker(facts.id);
    if (broker == nullptr) continue;
    const char* state = facts.reached.ok() ? "running" : "silent";
    if (facts.shutting_down) state = "stopping";
    if (facts.fenced) state = "fenced";
    items.push_back(Object({{"id", Number(facts.id.value())},
                            {"state", Text(state)},
                            {"address", Text(broker->endpoints.empty() ? "" : broker->endpoints[0].address.Address())},
                            {"rack", Text(broker->rack.value_or(""))},
                            {"leaders", Number(image.LeaderCount(facts.id))},
                            {"replicas", Number(image.ReplicaCount(facts.id))},
                            {"inSync", Number(image.IsrCount(facts.id))},
                            {"disks", DisksJson(snapshot, facts.id)}}));
  }
  return Array(items);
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

std::string PartitionsJson(const Snapshot& snapshot, const TopicInfo& topic) {
  const int32_t min_isr = MinIsrOf(*snapshot.image, topic.id, snapshot.fallback_min_isr);
  std::array<std::vector<std::string>, 4> by_health;
  snapshot.image->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
    const auto health = static_cast<size_t>(HealthOf(partition, min_isr));
    if (by_health[health].size() == kOpenedMax) return true;
    by_health[health].push_back(Object({{"index", Number(id.partition)},
                                        {"health", Number(health)},
                                        {"leader", Number(partition.leader.value())},
                                        {"replicas", Ids(partition.replicas)},
                                        {"isr", Ids(partition.isr)}}));
    return true;
  });
  std::vector<std::string> items;
  for (auto list = by_health.rbegin(); list != by_health.rend(); ++list)
    items.insert(items.end(), list->begin(), list->end());
  items.resize(std::min(items.size(), kOpenedMax));
  return Array(items);
}

std::string TopicsJson(const Snapshot& snapshot, absl::string_view filter, absl::string_view opened) {
  std::vector<TopicRow> rows;
  snapshot.image->ForEachTopic([&](const TopicInfo& topic) {
    if (absl::StrContains(topic.name, filter)) rows.push_back(RowOf(snapshot, topic));
    return true;
  });
  const auto rank = [](const TopicRow& row) { return std::pair(row.worst, !absl::StartsWith(row.topic.name, "__")); };
  std::stable_sort(rows.begin(), rows.end(), [&](const TopicRow& a, const TopicRow& b) { return rank(a) > rank(b); });
  std::vector<std::string> items;
  for (size_t i = 0; i < std::min(rows.size(), kRowsMax); ++i) {
    const TopicRow& row = rows[i];
    items.push_back(Object({{"name", Text(row.topic.name)},
                            {"partitions", Number(row.topic.partition_count)},
                            {"replicas", Number(row.replicas)},
                            {"counts", absl::StrCat("[", absl::StrJoin(row.counts, ","), "]")},
                            {"cells", Text(row.cells)},
                            {"opened", row.topic.name == opened ? PartitionsJson(snapshot, row.topic) : "null"}}));
  }
  return Object({{"matching", Number(rows.size())}, {"rows", Array(items)}});
}

std::string GroupsJson(const Snapshot& snapshot, absl::string_view filter) {
  std::vector<std::pair<int64_t, const GroupLag*>> rows;
  for (const GroupLag& group : snapshot.groups) {
    int64_t total = 0;
    for (const auto& [topic, lag] : group.by_topic) total += lag;
    if (absl::StrContains(group.id, filter)) rows.emplace_back(total, &group);
  }
  std::stable_sort(rows.begin(), rows.end(), [](const auto& a, const auto& b) { return a.first > b.first; });
  std::vector<std::string> items;
  for (size_t i = 0; i < std::min(rows.size(), kRowsMax); ++i) {
    const auto& [lag, group] = rows[i];
    items.push_back(Object({{"id", Text(group->id)},
                            {"state", Text(group->state)},
                            {"topics", Number(group->by_topic.size())},
                            {"lag", Number(lag)}}));
  }
  return Object(
      {{"matching", Number(rows.size())}, {"omitted", Number(snapshot.groups_omitted)}, {"rows", Array(items)}});
}

// Returns cumulative counters. The status page computes rates from two successive readings.
std::string TotalsJson(const Metrics& metrics) {
  const auto total = [&](absl::string_view name, const MetricLabels& labels) {
    const MetricSample* sample = FindSample(metrics, name, labels);
    return Number(sample == nullptr ? 0 : sample->value);
  };
  return Object({{"records", total("quorate_produced_records_total", {})},
                 {"bytesIn", total("quorate_produced_bytes_total", {})},
                 {"bytesOut", total("quorate_response_bytes_total", {{"api", "Fetch"}})}});
}

}  // namespace

std::string StatusJson(const Snapshot& snapshot, absl::string_view filter, absl::string_view opened) {
  return Object({{"node", Number(snapshot.self.value())},
                 {"cluster", Text(snapshot.cluster)},
                 {"timeMs", Number(absl::ToUnixMillis(snapshot.time))},
                 {"notReady", Text(snapshot.ready.message())},
                 {"topicCount", Number(snapshot.image->topic_count())},
                 {"partitionCount", Number(snapshot.image->partition_count())},
                 {"problems", ProblemsJson(snapshot)},
                 {"quorum", QuorumJson(snapshot)},
                 {"brokers", BrokersJson(snapshot)},
                 {"topics", TopicsJson(snapshot, filter, opened)},
                 {"groups", GroupsJson(snapshot, filter)},
                 {"totals", TotalsJson(snapshot.metrics)}});
}

}  // namespace quorate::http
