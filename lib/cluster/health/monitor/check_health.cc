// The public function CheckHealth. It gathers facts through an AdminClient, and applies the rules of
// cluster/health/cluster_facts.h to them.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/problem_kinds.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/health/monitor/cluster_survey.h"
#include "cluster/health/monitor/node_problems.h"
#include "metadata/hosting.h"
#include "metadata/min_isr.h"
#include "metadata/records.h"
#include "quorate/health.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/messages/configs.h"
#include "wire/messages/quorate.h"

namespace quorate {
namespace {

// A running node sends a heartbeat as soon as it learns of a new controller.
constexpr absl::Duration kFirstHeartbeatMax = absl::Seconds(1);
constexpr absl::Duration kFirstHeartbeatPoll = absl::Milliseconds(100);
// For all fenced nodes together, because most of them are down.
constexpr absl::Duration kFencedSurveyMax = absl::Seconds(1);
// An observer fetches again or counts as silent sooner, unless the leader's clock is set back.
constexpr absl::Duration kNextFetchMax = absl::Seconds(5);
constexpr absl::Duration kNextFetchPoll = absl::Milliseconds(100);

// The reassignments, by topic and partition.
using MovesUnderWay = std::map<std::pair<std::string, int32_t>, ReassignmentDescription>;

// Returns an empty map if the server can't list reassignments.
MovesUnderWay ListMovesUnderWay(AdminClient& admin) {
  MovesUnderWay moving;
  const absl::StatusOr<std::vector<ReassignmentDescription>> moves = admin.ListReassignments();
  if (!moves.ok()) return moving;
  for (const ReassignmentDescription& move : *moves) moving[{move.partition.topic, move.partition.partition}] = move;
  return moving;
}

void AddTopicFacts(const TopicDescription& topic, const MovesUnderWay& moving, int16_t level,
                   http::PartitionFacts* facts) {
  const TopicKind kind = KindIn({topic.configs.begin(), topic.configs.end()});
  int32_t min_isr = metadata::DefaultMinIsr(level, kind);
  const auto set = topic.configs.find("min.insync.replicas");
  if (set != topic.configs.end() && !absl::SimpleAtoi(set->second, &min_isr)) min_isr = 1;
  if (kind == TopicKind::kRaft) min_isr = http::kMajorityOfVoters;
  for (const PartitionDescription& partition : topic.partitions) {
    PartitionInfo info{.replicas = partition.replicas, .isr = partition.isr, .leader = partition.leader};
    info.leader_epoch = partition.leader_epoch;
    info.partition_epoch = partition.partition_epoch;
    if (const auto move = moving.find({topic.name, partition.partition}); move != moving.end()) {
      info.adding_replicas = move->second.adding;
      info.removing_replicas = move->second.removing;
    }
    facts->Add(topic.name, partition.partition, info, min_isr);
  }
}

std::set<std::string> TopicsWithSoleReplica(const std::vector<TopicDescription>& topics) {
  const auto is_sole = [](const PartitionDescription& partition) {
    return partition.replicas.size() == 1 && partition.leader != kNoNode;
  };
  std::set<std::string> names;
  for (const TopicDescription& topic : topics) {
    if (std::ranges::any_of(topic.partitions, is_sole)) names.insert(topic.name);
  }
  return names;
}

// A new controller gives each registration a whole session, so the metadata can name an owner that is gone.
absl::Status AddWaitingPartitions(client::ClusterClient& sender, const std::vector<TopicDescription>& topics,
                                  const std::set<std::string>& of_applications, http::PartitionFacts* facts) {
  const Instant until = SystemClock()->Now() + kFirstHeartbeatMax;
  while (true) {
    const auto placement = sender.Send<wire::DescribePlacementResponse>(
        wire::DescribePlacementRequest(), client::Route::Controller(), client::Effect::kNone);
    if (!placement.ok()) return node::CheckAnswered("DescribePlacement", placement.status());
    std::set<std::pair<std::string, int32_t>> waiting;
    for (const TopicDescription& topic : topics) {
      if (!of_applications.contains(topic.name)) continue;
      for (const PartitionDescription& partition : topic.partitions) {
        if (std::ranges::count(placement->unheard, partition.leader.value()) > 0)
          waiting.emplace(topic.name, partition.partition);
      }
    }
    if (!waiting.empty() && SystemClock()->Now() < until) {
      absl::SleepFor(kFirstHeartbeatPoll);
      continue;
    }
    for (const auto& listed : placement->waiting) {
      if (of_applications.contains(listed.topic)) waiting.emplace(listed.topic, listed.partition);
    }
    for (const auto& [topic, index] : waiting) facts->AddWaiting(topic, index);
    return absl::OkStatus();
  }
}

// A node that a hanging call keeps fenced still responds, but SurveyBrokers and AdminClient pass it by.
void SurveyFencedNodes(client::ClusterClient& sender, const ClusterDescription& cluster, http::ClusterFacts* facts) {
  const auto fenced = std::ranges::count_if(cluster.brokers, &BrokerDescription::fenced);
  for (const BrokerDescription& broker : cluster.brokers) {
    client::Route route{.servers = broker.endpoints, .retries = false};
    std::erase_if(route.servers, [](const Endpoint& endpoint) { return endpoint.listener == kDataPlaneListener; });
    if (!broker.fenced || route.servers.empty()) continue;
    wire::DescribeConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(metadata::ConfigResourceType::kBroker);
    resource.resource_name = absl::StrCat(broker.id.value());
    resource.configuration_keys = std::vector<std::string>{node::kNodeProblemsKey, node::kHangingCallKey};
    const auto response = sender.Send<wire::DescribeConfigsResponse>(
        request, route, client::Effect::kNone, {}, client::Deadline::After(kFencedSurveyMax / fenced));
    if (!response.ok() || response->results.empty()) continue;
    std::map<std::string, std::string> configs;
    for (const auto& config : response->results.front().configs)
      configs.emplace(config.name, config.value.value_or(""));
    node::AddConfigProblems(broker.id, configs, facts);
  }
}

absl::Status AddApplicationFacts(AdminClient& admin, const ClusterDescription& cluster,
                                 const std::vector<TopicDescription>& topics, http::ClusterFacts* facts) {
  std::set<std::string> of_applications;
  for (const TopicDescription& topic : topics) {
    if (metadata::HasShards(KindIn({topic.configs.begin(), topic.configs.end()}))) of_applications.insert(topic.name);
  }
  if (of_applications.empty()) return absl::OkStatus();
  client::ClusterClient* const sender = client::ClusterClientOf(admin);
  if (sender != nullptr) SurveyFencedNodes(*sender, cluster, facts);
  const absl::StatusOr<PlacementDescription> placement = admin.DescribePlacement();
  if (!placement.ok()) return node::CheckAnswered("DescribePlacement", placement.status());
  for (const auto& [name, last] : placement->failing) {
    if (of_applications.contains(name.topic)) facts->partitions.AddFailing(name.topic, name.partition, last);
  }
  return sender == nullptr ? absl::OkStatus()
                           : AddWaitingPartitions(*sender, topics, of_applications, &facts->partitions);
}

// The observers that look like controllers without a vote, because they have neither a seat nor a registration.
std::vector<ReplicaKey> UnregisteredObservers(const QuorumDescription& quorum,
                                              const std::vector<http::BrokerFacts>& brokers) {
  std::vector<ReplicaKey> keys;
  for (const ReplicaStatus& observer : quorum.observers) {
    const NodeId id = observer.key.id;
    const auto has_id = [id](const ReplicaStatus& voter) { return voter.key.id == id; };
    const bool is_known = id >= metadata::kWorkerIdMin || std::ranges::any_of(quorum.voters, has_id) ||
                          std::ranges::count(brokers, id, &http::BrokerFacts::id) > 0;
    if (!is_known && !http::IsSilent(quorum, observer)) keys.push_back(observer.key);
  }
  return keys;
}

// A node that was just stopped and unregistered is such an observer until it counts as silent, and the remedy would
// add it back. So this waits until each of them has fetched again, and drops those that fall silent instead.
void DropStoppedObservers(AdminClient& admin, const std::vector<http::BrokerFacts>& brokers,
                          QuorumDescription* quorum) {
  std::vector<ReplicaKey> undecided = UnregisteredObservers(*quorum, brokers);
  const absl::Time described_at = http::LeadersNow(*quorum);
  const Instant until = SystemClock()->Now() + kNextFetchMax;
  while (!undecided.empty() && SystemClock()->Now() < until) {
    absl::SleepFor(kNextFetchPoll);
    const absl::StatusOr<QuorumDescription> later = admin.DescribeQuorum();
    if (!later.ok() || later->epoch != quorum->epoch) return;  // another leader's times aren't comparable
    std::erase_if(undecided, [&](const ReplicaKey& key) {
      const auto observer = std::ranges::find(later->observers, key, &ReplicaStatus::key);
      if (observer != later->observers.end() && !http::IsSilent(*later, *observer))
        return observer->last_fetch > described_at;
      std::erase_if(quorum->observers, [&key](const ReplicaStatus& each) { return each.key == key; });
      return true;
    });
  }
}

std::vector<HealthProblem> SurveyCluster(AdminClient& admin, HealthSeverity least) {
  http::ClusterFacts facts;
  const absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) {
    (ReasonOf(cluster.status()) == Reason::kNoLeader ? facts.leader : facts.reached) = cluster.status();
    if (facts.reached.ok()) node::SurveyControllers(admin, &facts).IgnoreError();
    return http::FindProblems(facts, least);
  }
  for (const BrokerDescription& broker : cluster->brokers) {
    facts.brokers.push_back({broker.id, broker.fenced, broker.in_controlled_shutdown});
  }
  absl::StatusOr<QuorumDescription> quorum =
      cluster->stale ? absl::UnavailableError("the node that responded reaches none; its log has the cause")
                     : admin.DescribeQuorum();
  facts.leader = quorum.status();
  if (quorum.ok()) facts.quorum = *std::move(quorum);
  const absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::nullopt);
  const absl::StatusOr<std::vector<FeatureDescription>> features = admin.DescribeFeatures();
  if (topics.ok()) {
    int16_t level = 0;
    for (const FeatureDescription& feature : features.value_or(std::vector<FeatureDescription>())) {
      if (feature.name == kQuorateVersionFeature) level = feature.level;
    }
    const auto moving = facts.leader.ok() ? ListMovesUnderWay(admin) : MovesUnderWay();
    for (const TopicDescription& topic : *topics) AddTopicFacts(topic, moving, level, &facts.partitions);
  } else if (facts.leader.ok()) {
    facts.reached = topics.status();
  }
  facts.unconfirmed_recovery = features.ok() && std::ranges::count(*features, std::string(kUnconfirmedRecoveryFeature),
                                                                   &FeatureDescription::name) > 0;
  const bool is_quorate = features.ok() && std::ranges::count(*features, std::string(kQuorateVersionFeature),
                                                              &FeatureDescription::name) > 0;
  facts.lists_all_brokers = !cluster->stale && (is_quorate || !facts.brokers.empty());
  absl::Status answered = node::CheckAnswered("DescribeFeatures", features.status());
  if (topics.ok() && facts.leader.ok()) answered.Update(AddApplicationFacts(admin, *cluster, *topics, &facts));
  const std::set<std::string> unreplicated = topics.ok() ? TopicsWithSoleReplica(*topics) : std::set<std::string>();
  const auto has_sole_replica = [&unreplicated](const std::string& topic) { return unreplicated.contains(topic); };
  answered.Update(node::SurveyBrokers(admin, has_sole_replica, &facts));
  if (is_quorate || !facts.leader.ok()) answered.Update(node::SurveyControllers(admin, &facts));
  if (least == HealthSeverity::kNotice && facts.lists_all_brokers && facts.quorum.has_value())
    DropStoppedObservers(admin, facts.brokers, &*facts.quorum);
  facts.now = SystemClock()->WallNow();
  std::vector<HealthProblem> problems = http::FindProblems(facts, least);
  // An error usually explains the missing answer. Without one, the answer may have held an error.
  if (!answered.ok() && (problems.empty() || problems.front().severity != HealthSeverity::kError)) {
    problems.insert(problems.begin(),
                    MakeProblem("unreachable", absl::StrCat("the check is incomplete, because ", answered.message()),
                                "Repeat the check"));
  }
  return problems;
}

}  // namespace

std::vector<HealthProblem> CheckHealth(AdminClient& admin) { return CheckHealth(admin, HealthSeverity::kWarning); }

std::vector<HealthProblem> CheckHealth(AdminClient& admin, HealthSeverity least) {
  std::vector<HealthProblem> problems = SurveyCluster(admin, least);
  for (HealthProblem& problem : problems) problem.blocks = Blocks::kNothing;  // a cluster has no probes
  return problems;
}

}  // namespace quorate
