#include "cluster/health/monitor/cluster_survey.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "cluster/auth/node_tls.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "cluster/health/monitor/node_problems.h"
#include "cluster/requests/controller_problems_key.h"
#include "metadata/records.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "wire/messages/configs.h"

namespace quorate::node {
namespace {

// Sends DescribeConfigs to the broker, and returns the broker's quorate.data.reserve.bytes. A quorate broker also
// reports two other things as read-only configs: the validity of its certificates, and a partition with a long-running
// open transaction. The function adds both to `facts`. An Apache Kafka broker has none of these configs.
absl::StatusOr<int64_t> SurveyConfigs(AdminClient& admin, NodeId broker, http::ClusterFacts* facts) {
  const auto described = admin.DescribeConfigs({{ConfigResource::Type::kBroker, absl::StrCat(broker.value())}});
  if (!described.ok()) return described.status();
  if (described->empty()) return 0;
  if (!described->front().status.ok()) return described->front().status;
  int64_t reserve = 0;
  std::map<std::string, std::string> configs;
  for (const ConfigDescription& config : described->front().configs) {
    const std::string value = config.value.value_or("");
    if (config.key == "quorate.data.reserve.bytes" && !absl::SimpleAtoi(value, &reserve)) reserve = 0;
    if (config.key == "process.roles" && absl::StrContains(value, "controller")) {
      for (http::BrokerFacts& known : facts->brokers) known.is_controller |= known.id == broker;
    }
    if (config.key == kHeldPartitionKey) facts->held_partitions.push_back(value);
    configs.emplace(config.key, value);
    if (const auto certificate = ParseCertificateConfig(broker, config.key, value)) {
      facts->certificates.push_back(*certificate);
    }
  }
  AddConfigProblems(broker, configs, facts);
  return reserve;
}

// Finds the damaged partitions that have a single replica. They may be far too many for PartitionFacts::lone_leaders.
void SurveySoleReplicas(const std::vector<BrokerLogDirs>& brokers,
                        absl::FunctionRef<bool(const std::string&)> has_sole_replica, http::ClusterFacts* facts) {
  const auto for_each_replica = [&](const auto& visit) {
    for (const BrokerLogDirs& broker : brokers) {
      for (const LogDirDescription& directory : broker.directories) {
        for (const ReplicaOnDisk& replica : directory.replicas) {
          if (!replica.is_future) visit(broker.broker, replica);
        }
      }
    }
  };
  std::map<TopicPartition, NodeId> damaged;
  std::map<std::string, bool> is_unreplicated;  // `has_sole_replica` may scan the topic's partitions
  for_each_replica([&](NodeId broker, const ReplicaOnDisk& replica) {
    if (replica.offset_lag <= 0) return;
    const auto [topic, is_new] = is_unreplicated.try_emplace(replica.topic);
    if (is_new) topic->second = has_sole_replica(replica.topic);
    if (topic->second) damaged.try_emplace({replica.topic, replica.partition}, broker);
  });
  if (damaged.empty()) return;
  // Some of the topic's partitions may have further replicas.
  for_each_replica([&](NodeId broker, const ReplicaOnDisk& replica) {
    const auto found = damaged.find({replica.topic, replica.partition});
    if (found != damaged.end() && found->second != broker) damaged.erase(found);
  });
  for (const auto& lone : facts->partitions.lone_leaders) damaged.erase({lone.topic, lone.index});
  for (const auto& [partition, broker] : damaged) {
    facts->damaged_leaders.push_back({partition.topic, partition.partition, broker, /*is_sole=*/true});
  }
}

// Checks each partition leader that is alone in its ISR. Finds out whether the leader has a damaged log or refuses to
// lead. To detect a refusal, this function sends ListOffsets to the leader.
//
// A broker keeps a partition closed until its first use, to save resources. ListOffsets would open such an unused
// partition. So the request lists a partition only if a running follower has records of it, which shows that the
// partition is in use.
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
        // In DescribeLogDirs, a quorate leader reports an offset lag above 0 only if its log is damaged.
        if (leads && replica.offset_lag > 0) facts->damaged_leaders.push_back(*found->second);
        if (!leads && replica.bytes > 0) followed.insert(found->first);
      }
    }
  }
  std::erase_if(followed, [&](const TopicPartition& partition) { return !reached.contains(lone[partition]->leader); });
  if (followed.empty()) return;
  // The admin client retries until its timeout. So NOT_LEADER_OR_FOLLOWER here means a lasting refusal, not a brief
  // leader change.
  const auto offsets = admin.ListOffsets({followed.begin(), followed.end()}, PartitionOffset::kEarliest);
  if (!offsets.ok()) return;
  for (const PartitionOffset& offset : *offsets) {
    if (KafkaErrorOf(offset.status) != kafka_errors::kNotLeaderOrFollower) continue;
    facts->refusing_leaders.push_back(*lone.at(offset.partition));
  }
}

void SumTopicBytes(const std::vector<BrokerLogDirs>& brokers, http::ClusterFacts* facts) {
  auto sums = std::make_shared<absl::flat_hash_map<std::string, int64_t>>();
  for (const BrokerLogDirs& broker : brokers) {
    for (const LogDirDescription& directory : broker.directories) {
      for (const ReplicaOnDisk& replica : directory.replicas) (*sums)[replica.topic] += replica.bytes;
    }
  }
  facts->topic_bytes = std::move(sums);
}

absl::Status SurveyDescribed(AdminClient& admin, const std::vector<BrokerLogDirs>& described,
                             http::ClusterFacts* facts) {
  absl::Status answered;
  for (const BrokerLogDirs& broker : described) {
    for (http::BrokerFacts& known : facts->brokers) {
      if (known.id != broker.broker) continue;
      known.reached = broker.status;
      if (broker.status.ok() && broker.directories.empty()) known.hosts_records = false;
    }
    if (!broker.status.ok()) continue;
    const absl::StatusOr<int64_t> reserve = SurveyConfigs(admin, broker.broker, facts);
    answered.Update(CheckAnswered("DescribeConfigs", reserve.status()));
    for (const LogDirDescription& directory : broker.directories) {
      facts->disks.push_back({broker.broker, directory.path, directory.status, directory.usable_bytes,
                              directory.total_bytes, reserve.value_or(0)});
    }
  }
  return answered;
}

}  // namespace

void AddConfigProblems(NodeId node, const std::map<std::string, std::string>& configs, http::ClusterFacts* facts) {
  if (const auto list = configs.find(kNodeProblemsKey); list != configs.end()) AddNodeProblems(list->second, facts);
  const auto add = [&](const std::string& key, absl::string_view kind) {
    const auto found = configs.find(key);
    if (found == configs.end()) return;
    HealthProblem problem = OfNodePart(NodePart::kControllers, MakeProblem(kind, ReadableText(found->second)));
    const auto is_listed = [&](const http::NodeProblem& known) {
      return known.node == node && known.problem.kind == problem.kind;
    };
    if (std::ranges::none_of(facts->node_problems, is_listed))
      facts->node_problems.push_back({node, std::move(problem)});
  };
  add(kHangingCallKey, "data_plane_hangs");
  add(kQuorumProblemKey, "not_voting/node");
  add(kHistoryConflictKey, "history_conflict/node");
  add(absl::StrCat(kDeclarationKeyPrefix, "topic_missing"), "topic_missing/deleted");
  add(absl::StrCat(kDeclarationKeyPrefix, "topic_differs"), "topic_differs");
}

absl::Status CheckAnswered(absl::string_view call, const absl::Status& result) {
  const Reason reason = ReasonOf(result);
  const bool passes = reason == Reason::kDeadlineExceeded || reason == Reason::kUnreachable ||
                      reason == Reason::kOverloaded || reason == Reason::kShuttingDown || reason == Reason::kHalted ||
                      reason == Reason::kNoLeader;
  return passes ? absl::UnavailableError(absl::StrCat(call, " failed: ", result.message())) : absl::OkStatus();
}

absl::Status SurveyControllers(AdminClient& admin, http::ClusterFacts* facts) {
  client::ClusterClient* const sender = client::ClusterClientOf(admin);
  if (sender == nullptr) return absl::OkStatus();
  wire::DescribeConfigsRequest request;
  auto& resource = request.resources.emplace_back();
  resource.resource_type = static_cast<int8_t>(metadata::ConfigResourceType::kBroker);
  resource.configuration_keys = std::vector<std::string>{requests::kControllerProblemsKey};
  const auto response =
      sender->Send<wire::DescribeConfigsResponse>(request, client::Route::AnyNode(), client::Effect::kNone);
  if (!response.ok() || response->results.empty()) return CheckAnswered("DescribeConfigs", response.status());
  for (const auto& config : response->results.front().configs) AddNodeProblems(config.value.value_or(""), facts);
  return absl::OkStatus();
}

absl::Status SurveyListedBrokers(AdminClient& admin, http::ClusterFacts* facts) {
  std::vector<NodeId> listed;
  for (const http::BrokerFacts& broker : facts->brokers) {
    if (!broker.fenced) listed.push_back(broker.id);
  }
  if (listed.empty()) return absl::OkStatus();
  const absl::StatusOr<std::vector<BrokerLogDirs>> described = admin.DescribeLogDirs(std::move(listed));
  if (described.ok()) return SurveyDescribed(admin, *described, facts);
  // One of them has been fenced just now.
  if (KafkaErrorOf(described.status()) == kafka_errors::kInvalidRequest) return described.status();
  return CheckAnswered("DescribeLogDirs", described.status());
}

absl::Status SurveyBrokers(AdminClient& admin, absl::FunctionRef<bool(const std::string& topic)> has_sole_replica,
                           http::ClusterFacts* facts) {
  const absl::StatusOr<std::vector<BrokerLogDirs>> described = admin.DescribeLogDirs(std::nullopt);
  absl::Status answered = CheckAnswered("DescribeLogDirs", described.status());
  if (!described.ok()) return answered;  // A controller's port doesn't serve DescribeLogDirs.
  answered.Update(SurveyDescribed(admin, *described, facts));
  SurveyLeaders(admin, *described, facts);
  SurveySoleReplicas(*described, has_sole_replica, facts);
  SumTopicBytes(*described, facts);
  // Skip ListTransactions if a broker is unreachable. The request goes to every broker, and would block until it times
  // out.
  if (!std::ranges::all_of(*described, [](const BrokerLogDirs& broker) { return broker.status.ok(); })) return answered;
  const auto open = admin.ListTransactions({{"Ongoing", "PrepareCommit", "PrepareAbort"}, http::kLongTransaction});
  answered.Update(CheckAnswered("ListTransactions", open.status()));
  if (!open.ok()) return answered;
  for (const TransactionListing& transaction : *open) facts->long_transactions.push_back(transaction.transactional_id);
  return answered;
}

}  // namespace quorate::node
