// The public function CheckHealth. It gathers facts through an AdminClient, and applies the rules of
// http/cluster_facts.h to them.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "http/cluster_facts.h"
#include "monitor/cluster_survey.h"
#include "quorate/health.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate {
namespace {

// The replicas that reassignments are adding, by topic and partition.
using AddingReplicas = std::map<std::pair<std::string, int32_t>, std::vector<NodeId>>;

// Returns an empty map if the server can't list reassignments.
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
    info.leader_epoch = partition.leader_epoch;
    info.partition_epoch = partition.partition_epoch;
    if (const auto move = adding.find({topic.name, partition.partition}); move != adding.end()) {
      info.adding_replicas = move->second;
    }
    facts->Add(topic.name, partition.partition, info, min_isr);
  }
}

absl::Status AddFailingPartitions(AdminClient& admin, const std::vector<TopicDescription>& topics,
                                  http::PartitionFacts* facts) {
  std::set<std::string> of_applications;
  for (const TopicDescription& topic : topics) {
    if (KindIn({topic.configs.begin(), topic.configs.end()}) != TopicKind::kRecords) of_applications.insert(topic.name);
  }
  if (of_applications.empty()) return absl::OkStatus();
  const absl::StatusOr<PlacementDescription> placement = admin.DescribePlacement();
  if (!placement.ok()) return node::CheckAnswered("DescribePlacement", placement.status());
  for (const auto& [name, last] : placement->failing) {
    if (of_applications.contains(name.topic)) facts->AddFailing(name.topic, name.partition, last);
  }
  return absl::OkStatus();
}

}  // namespace

std::vector<HealthProblem> CheckHealth(AdminClient& admin) { return CheckHealth(admin, HealthSeverity::kWarning); }

std::vector<HealthProblem> CheckHealth(AdminClient& admin, HealthSeverity least) {
  http::ClusterFacts facts;
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) {
    (ReasonOf(cluster.status()) == Reason::kNoLeader ? facts.leader : facts.reached) = cluster.status();
    return http::FindProblems(facts, least);
  }
  for (const BrokerDescription& broker : cluster->brokers) {
    facts.brokers.push_back({broker.id, broker.fenced, broker.in_controlled_shutdown});
  }
  absl::StatusOr<QuorumDescription> quorum =
      cluster->stale ? absl::UnavailableError("the node that responded can't reach a majority")
                     : admin.DescribeQuorum();
  facts.leader = quorum.status();
  if (quorum.ok()) facts.quorum = *std::move(quorum);
  const absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::nullopt);
  if (topics.ok()) {
    const auto adding = facts.leader.ok() ? ListAddingReplicas(admin) : AddingReplicas();
    for (const TopicDescription& topic : *topics) AddTopicFacts(topic, adding, &facts.partitions);
  } else if (facts.leader.ok()) {
    facts.reached = topics.status();
  }
  const absl::StatusOr<std::vector<FeatureDescription>> features = admin.DescribeFeatures();
  facts.unconfirmed_recovery = features.ok() && std::ranges::count(*features, std::string(kUnconfirmedRecoveryFeature),
                                                                   &FeatureDescription::name) > 0;
  const bool is_quorate = features.ok() && std::ranges::count(*features, std::string(kQuorateVersionFeature),
                                                              &FeatureDescription::name) > 0;
  facts.lists_all_brokers = !cluster->stale && (is_quorate || !facts.brokers.empty());
  absl::Status answered = node::CheckAnswered("DescribeFeatures", features.status());
  if (topics.ok() && facts.leader.ok()) answered.Update(AddFailingPartitions(admin, *topics, &facts.partitions));
  answered.Update(node::SurveyBrokers(admin, &facts));
  facts.now = SystemClock()->WallNow();
  std::vector<HealthProblem> problems = http::FindProblems(facts, least);
  // An error usually explains the missing answer. Without one, the answer may have held an error.
  if (!answered.ok() && (problems.empty() || problems.front().severity != HealthSeverity::kError)) {
    problems.insert(
        problems.begin(),
        {"unreachable", absl::StrCat("the check is incomplete, because ", answered.message()), "Repeat the check"});
  }
  return problems;
}

}  // namespace quorate
