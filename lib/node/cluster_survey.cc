#include "node/cluster_survey.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/node_tls.h"
#include "quorate/health.h"
#include "quorate/kafka_errors.h"
#include "quorate/system.h"

namespace quorate {
namespace node {
namespace {

constexpr size_t kSurveyedGroupsMax = 1000;

// Adds the broker's certificates and held partition, and returns its reserve. Apache Kafka describes none of them.
int64_t SurveyConfigs(AdminClient& admin, NodeId broker, http::ClusterFacts* facts) {
  const auto described = admin.DescribeConfigs({{ConfigResource::Type::kBroker, absl::StrCat(broker.value())}});
  if (!described.ok() || described->empty()) return 0;
  int64_t reserve = 0;
  for (const ConfigDescription& config : described->front().configs) {
    const std::string value = config.value.value_or("");
    if (config.key == "quorate.data.reserve.bytes" && !absl::SimpleAtoi(value, &reserve)) reserve = 0;
    if (config.key == kHeldPartitionKey) facts->held_partitions.push_back(value);
    if (const auto certificate = ParseCertificateConfig(broker, config.key, value)) {
      facts->certificates.push_back(*certificate);
    }
  }
  return reserve;
}

// The replicas that reassignments are adding, by topic and partition.
using AddingReplicas = std::map<std::pair<std::string, int32_t>, std::vector<NodeId>>;

// A server without reassignments has none.
AddingReplicas ListAddingReplicas(AdminClient& admin) {
  AddingReplicas adding;
  const absl::StatusOr<std::vector<ReassignmentDescription>> moves = admin.ListReassignments();
  if (!moves.ok()) return adding;
  for (const ReassignmentDescription& move : *moves)
    adding[{move.partition.topic, move.partition.partition}] = move.adding;
  return adding;
}

void AddTopicFacts(const TopicDescription& topic, const AddingReplicas& adding, http::PartitionFacts* facts) {
  int32_t min_isr = 1;
  const auto set = topic.configs.find("min.insync.replicas");
  if (set != topic.configs.end() && !absl::SimpleAtoi(set->second, &min_isr)) min_isr = 1;
  for (const PartitionDescription& partition : topic.partitions) {
    PartitionInfo info{.replicas = partition.replicas, .isr = partition.isr, .leader = partition.leader};
    if (const auto move = adding.find({topic.name, partition.partition}); move != adding.end()) {
      info.adding_replicas = move->second;
    }
    facts->Add(topic.name, partition.partition, info, min_isr);
  }
}

// Only partitions of which a running follower has records are probed, so no dormant partition is opened.
void SurveyLeaders(AdminClient& admin, const std::vector<BrokerLogDirs>& brokers, http::ClusterFacts* facts) {
  std::map<TopicPartition, const http::PartitionFacts::LoneLeader*> lone;
  for (const auto& each : facts->partitions.lone_leaders) lone[{each.topic, each.index}] = &each;
  if (lone.empty()) return;
  std::set<NodeId> reached;
  std::set<TopicPartition> followed;
  for (const BrokerLogDirs& broker : brokers) {
    if (broker.status.ok()) reached.insert(broker.broker);
    for (const LogDirDescription& directory : broker.directories) {
      for (const ReplicaOnDisk& replica : directory.replicas) {
        const auto found = lone.find({replica.topic, replica.partition});
        if (found == lone.end() || replica.is_future) continue;
        const bool leads = found->second->leader == broker.broker;
        // Only damage makes a leader lag.
        if (leads && replica.offset_lag > 0) facts->damaged_leaders.push_back(*found->second);
        if (!leads && replica.bytes > 0) followed.insert(found->first);
      }
    }
  }
  std::erase_if(followed, [&](const TopicPartition& partition) { return !reached.contains(lone[partition]->leader); });
  if (followed.empty()) return;
  // The client retries until its timeout, so a change of the leader doesn't count.
  const auto offsets = admin.ListOffsets({followed.begin(), followed.end()}, PartitionOffset::kEarliest);
  if (!offsets.ok()) return;
  for (const PartitionOffset& offset : *offsets) {
    if (KafkaErrorOf(offset.status) != kafka_errors::kNotLeaderOrFollower) continue;
    facts->refusing_leaders.push_back(*lone.at(offset.partition));
  }
}

// Groups with members come first, since their lag matters most.
std::vector<std::string> GroupsToSurvey(std::vector<GroupListing> listed) {
  std::stable_partition(listed.begin(), listed.end(), [](const GroupListing& each) { return each.state != "Empty"; });
  listed.resize(std::min(listed.size(), kSurveyedGroupsMax));
  std::vector<std::string> names;
  names.reserve(listed.size());
  for (GroupListing& each : listed) names.push_back(std::move(each.group));
  return names;
}

// A partition without a leader is left out.
std::map<TopicPartition, int64_t> LogEnds(AdminClient& admin, const std::set<TopicPartition>& partitions) {
  std::map<TopicPartition, int64_t> ends;
  const auto offsets = admin.ListOffsets({partitions.begin(), partitions.end()}, PartitionOffset::kLatest);
  if (!offsets.ok()) return ends;
  for (const PartitionOffset& end : *offsets) {
    if (end.status.ok()) ends[end.partition] = end.offset;
  }
  return ends;
}

}  // namespace

void SurveyBrokers(AdminClient& admin, http::ClusterFacts* facts) {
  const absl::StatusOr<std::vector<BrokerLogDirs>> described = admin.DescribeLogDirs(std::nullopt);
  if (!described.ok()) return;  // a controller's port can't tell
  for (const BrokerLogDirs& broker : *described) {
    for (http::BrokerFacts& known : facts->brokers) {
      if (known.id == broker.broker) known.reached = broker.status;
    }
    if (!broker.status.ok()) continue;
    const int64_t reserve = SurveyConfigs(admin, broker.broker, facts);
    for (const LogDirDescription& directory : broker.directories) {
      facts->disks.push_back(
          {broker.broker, directory.path, directory.status, directory.usable_bytes, directory.total_bytes, reserve});
    }
  }
  SurveyLeaders(admin, *described, facts);
  // The list needs every broker, and would wait for one that is known to be unreachable.
  if (!std::ranges::all_of(*described, [](const BrokerLogDirs& broker) { return broker.status.ok(); })) return;
  const auto open = admin.ListTransactions({{"Ongoing", "PrepareCommit", "PrepareAbort"}, http::kLongTransaction});
  if (!open.ok()) return;
  for (const TransactionListing& transaction : *open) facts->long_transactions.push_back(transaction.transactional_id);
}

std::optional<GroupSurvey> SurveyGroups(AdminClient& admin, const std::atomic<bool>& stop) {
  absl::StatusOr<std::vector<GroupListing>> listed = admin.ListGroups();
  if (!listed.ok() || stop) return std::nullopt;
  const size_t total = listed->size();
  const auto described = admin.DescribeGroups(GroupsToSurvey(*std::move(listed)));
  if (!described.ok()) return std::nullopt;
  GroupSurvey survey;
  std::vector<std::vector<PartitionOffset>> commits;  // of each group in the survey
  std::set<TopicPartition> partitions;
  std::set<NodeId> failed;  // coordinators to skip, because each group would time out
  for (const GroupDescription& group : *described) {
    if (stop) return std::nullopt;
    if (!group.status.ok() || failed.contains(group.coordinator)) continue;
    absl::StatusOr<std::vector<PartitionOffset>> offsets = admin.ListGroupOffsets(group.group);
    if (!offsets.ok()) {
      failed.insert(group.coordinator);
      continue;
    }
    for (const PartitionOffset& offset : *offsets) partitions.insert(offset.partition);
    survey.groups.push_back({group.group, group.state, group.coordinator});
    commits.push_back(*std::move(offsets));
  }
  const std::map<TopicPartition, int64_t> ends = LogEnds(admin, partitions);
  for (size_t i = 0; i < commits.size(); ++i) {
    for (const PartitionOffset& commit : commits[i]) {
      const auto end = ends.find(commit.partition);
      if (end == ends.end() || !commit.status.ok()) continue;
      survey.groups[i].by_topic[commit.partition.topic] += std::max<int64_t>(end->second - commit.offset, 0);
    }
  }
  survey.omitted = static_cast<int64_t>(total - survey.groups.size());
  return survey;
}

}  // namespace node

std::vector<HealthProblem> CheckHealth(AdminClient& admin) {
  http::ClusterFacts facts;
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) {
    (ReasonOf(cluster.status()) == Reason::kNoLeader ? facts.leader : facts.reached) = cluster.status();
    return http::FindProblems(facts);
  }
  for (const BrokerDescription& broker : cluster->brokers) {
    facts.brokers.push_back({broker.id, broker.fenced, broker.in_controlled_shutdown});
  }
  absl::StatusOr<QuorumDescription> quorum =
      cluster->stale ? absl::UnavailableError("the node that responded reaches no majority") : admin.DescribeQuorum();
  facts.leader = quorum.status();
  if (quorum.ok()) facts.quorum = *std::move(quorum);
  const absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::nullopt);
  if (topics.ok()) {
    const auto adding = facts.leader.ok() ? node::ListAddingReplicas(admin) : node::AddingReplicas();
    for (const TopicDescription& topic : *topics) node::AddTopicFacts(topic, adding, &facts.partitions);
  } else if (facts.leader.ok()) {
    facts.reached = topics.status();
  }
  node::SurveyBrokers(admin, &facts);
  facts.now = SystemClock()->WallNow();
  return http::FindProblems(facts);
}

}  // namespace quorate
