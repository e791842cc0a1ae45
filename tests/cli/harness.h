// Runs a whole command line in process, against a cluster that the test made up.
#ifndef QUORATE_TESTS_CLI_HARNESS_H_
#define QUORATE_TESTS_CLI_HARNESS_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "cli/program.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::cli {

// The cluster behind FakeAdmin. `down`: what every call answers instead, when set.
struct FakeCluster {
  std::map<std::string, TopicDescription> topics;
  QuorumDescription quorum;
  std::vector<FeatureDescription> features = {{"quorate.version"}};
  int brokers = 3;
  bool brokers_run = false;
  absl::Status down;
  AdminClientOptions last_options;
  int calls = 0;
  bool stale = false;
  // Changes of the quorum: what they end with and are seen to do before; what was asked for.
  absl::Status refusal;
  std::vector<PendingVoterChange> progress;
  std::optional<Voter> added;
  std::optional<ReplicaKey> removed;
  QuorumChangeOptions last_change;
  // Settings that were made, by resource. For topics `log.retention.hours=1` is in the brokers' file.
  std::map<std::pair<ConfigResource::Type, std::string>, std::map<std::string, std::string>> configs;
  std::string dead_broker;
  std::string fenced_broker;  // as in Apache Kafka, its settings can't be changed
  int broker_descriptions = 0;
  bool moves_delete_topic = false;
  bool moves_make_stale = false;
  std::function<void()> on_list_reassignments;
  Clock* clock = SystemClock();  // the commands' clock
  std::vector<AclBinding> acls;  // DescribeAcls returns them for any filter
  std::vector<GroupListing> groups;
  std::map<std::string, std::map<TopicPartition, int64_t>> committed;  // by group
  int offline_lookups = 0;  // the ListOffsets calls that had to wait for a partition without a leader
  std::vector<TransactionDescription> transactions;
  std::vector<ProducerDescription> producers;  // of every partition
  std::string offline_topic;                   // DescribeProducers fails for its partitions
  bool keeps_leader = false;                   // TransferLeadership succeeds without effect
};

class FakeAdmin final : public AdminClient {
 public:
  explicit FakeAdmin(FakeCluster* cluster) : cluster_(cluster) {}

  absl::StatusOr<std::vector<TopicResult>> CreateTopics(std::vector<NewTopic> topics, bool validate_only) override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<TopicResult> results;
    for (const NewTopic& topic : topics) results.push_back(CreateOne(topic, validate_only));
    return results;
  }

  absl::StatusOr<std::vector<TopicResult>> DeleteTopics(std::vector<std::string> names) override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<TopicResult> results;
    for (const std::string& name : names) {
      TopicResult result;
      result.name = name;
      if (cluster_->topics.erase(name) == 0) result.status = Unknown();
      results.push_back(result);
    }
    return results;
  }

  absl::StatusOr<std::vector<TopicDescription>> DescribeTopics(std::optional<std::vector<std::string>> names) override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<TopicDescription> results;
    for (const std::string& name : names.value_or(Names())) {
      auto found = cluster_->topics.find(name);
      if (found != cluster_->topics.end()) {
        results.push_back(found->second);
        results.back().stale = cluster_->stale;
      } else {
        TopicDescription missing;
        missing.name = name;
        missing.status = Unknown();
        results.push_back(missing);
      }
    }
    return results;
  }

  absl::StatusOr<TopicList> ListTopics() override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<std::string> names = Names();
    std::reverse(names.begin(), names.end());  // the order isn't the client's to rely on
    return TopicList{names, cluster_->stale};
  }

  absl::StatusOr<std::vector<AclBinding>> DescribeAcls(const AclFilter& /*filter*/) override { return cluster_->acls; }
  absl::StatusOr<std::vector<ClientQuota>> DescribeClientQuotas(const ClientQuotaFilter& /*filter*/) override {
    return std::vector<ClientQuota>();
  }

  absl::StatusOr<ClusterDescription> DescribeCluster() override {
    ClusterDescription description;
    description.stale = cluster_->stale;
    for (int id = 1; id <= cluster_->brokers; ++id) description.brokers.emplace_back().id = NodeId(id);
    for (BrokerDescription& broker : description.brokers) {
      broker.fenced = !cluster_->brokers_run || std::to_string(broker.id.value()) == cluster_->fenced_broker;
    }
    return description;
  }

  absl::StatusOr<std::vector<TopicResult>> CreatePartitions(std::vector<NewPartitions> topics, bool) override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<TopicResult> results;
    for (const NewPartitions& wanted : topics) {
      TopicResult& result = results.emplace_back();
      result.name = wanted.topic;
      const auto found = cluster_->topics.find(wanted.topic);
      if (found == cluster_->topics.end()) {
        result.status = Unknown();
        continue;
      }
      std::vector<PartitionDescription>& partitions = found->second.partitions;
      const int32_t now = static_cast<int32_t>(partitions.size());
      if (wanted.count <= now) {
        result.status = MakeKafkaError(37, "Topic already has " + std::to_string(now) + " partition(s).");
        continue;
      }
      for (int32_t p = now; p < wanted.count; ++p) {
        partitions.push_back(partitions.front());
        partitions.back().partition = p;
        if (wanted.assignments) partitions.back().replicas = wanted.assignments->at(static_cast<size_t>(p - now));
      }
    }
    return results;
  }

  absl::StatusOr<std::vector<ResourceDescription>> DescribeConfigs(std::vector<ConfigResource> resources) override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<ResourceDescription> results;
    for (const ConfigResource& resource : resources) {
      cluster_->broker_descriptions += resource.type == ConfigResource::Type::kBroker;
      results.push_back(DescribeOne(resource));
    }
    return results;
  }

  absl::StatusOr<std::vector<ResourceResult>> AlterConfigs(std::vector<ResourceChange> changes, bool) override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    std::vector<ResourceResult> results;
    for (const ResourceChange& resource : changes) {
      ResourceResult& result = results.emplace_back();
      result.resource = resource.resource;
      result.status = DescribeOne(resource.resource).status;
      if (!cluster_->fenced_broker.empty() && resource.resource.name == cluster_->fenced_broker) {
        result.status = MakeKafkaError(8, "the broker isn't running");
      }
      if (!result.status.ok()) continue;
      auto& configs = cluster_->configs[{resource.resource.type, resource.resource.name}];
      for (const ConfigChange& change : resource.changes) {
        if (change.value == "burn") {
          result.status = MakeKafkaError(40, "Invalid value burn for configuration " + change.key);
        } else if (change.operation == ConfigChange::Operation::kDelete) {
          configs.erase(change.key);
        } else {
          configs[change.key] = change.value;
        }
      }
    }
    return results;
  }

  absl::StatusOr<std::vector<ReassignmentDescription>> ListReassignments() override {
    if (cluster_->on_list_reassignments) cluster_->on_list_reassignments();
    return std::vector<ReassignmentDescription>();
  }
  absl::StatusOr<std::vector<ReassignmentResult>> AlterReassignments(const std::vector<NewReassignment>& moves,
                                                                     bool) override {
    if (!cluster_->refusal.ok()) return cluster_->refusal;
    for (const auto& [name, replicas] : moves) {
      cluster_->topics.at(name.topic).partitions.at(name.partition).replicas = replicas.value_or(std::vector<NodeId>());
    }
    if (cluster_->moves_make_stale) cluster_->stale = true;
    if (cluster_->moves_delete_topic) cluster_->topics.erase(moves.at(0).partition.topic);
    return std::vector<ReassignmentResult>();
  }

  absl::StatusOr<std::vector<GroupListing>> ListGroups() override { return cluster_->groups; }
  absl::StatusOr<std::vector<GroupDescription>> DescribeGroups(const std::vector<std::string>& names) override {
    std::vector<GroupDescription> results;
    for (const std::string& name : names) {
      const auto found = std::ranges::find(cluster_->groups, name, &GroupListing::group);
      results.push_back({.group = name, .state = found == cluster_->groups.end() ? "Dead" : found->state});
    }
    return results;
  }
  absl::StatusOr<std::vector<GroupResult>> DeleteGroups(const std::vector<std::string>& names) override {
    std::vector<GroupResult> results;
    for (const std::string& name : names) {
      cluster_->committed.erase(name);
      results.push_back({name});
    }
    return results;
  }
  absl::StatusOr<std::vector<PartitionOffset>> ListGroupOffsets(const std::string& group) override {
    std::vector<PartitionOffset> results;
    for (const auto& [partition, offset] : cluster_->committed[group]) results.push_back({partition, offset});
    return results;
  }
  absl::StatusOr<std::vector<PartitionOffset>> AlterGroupOffsets(const std::string& group,
                                                                 const std::vector<PartitionOffset>& offsets) override {
    for (const PartitionOffset& one : offsets) cluster_->committed[group][one.partition] = one.offset;
    return offsets;
  }
  absl::StatusOr<std::vector<PartitionOffset>> DeleteGroupOffsets(const std::string& group,
                                                                  const std::vector<TopicPartition>& asked) override {
    std::vector<PartitionOffset> results;
    for (const TopicPartition& partition : asked) {
      cluster_->committed[group].erase(partition);
      results.push_back({partition});
    }
    return results;
  }
  // Every log has the offsets from 2 to 10, and its record at offset 5 is the first at any time.
  absl::StatusOr<std::vector<PartitionOffset>> ListOffsets(const std::vector<TopicPartition>& asked,
                                                           int64_t time) override {
    std::vector<PartitionOffset> results;
    bool waits = false;
    for (const TopicPartition& partition : asked) {
      results.push_back({partition, time == PartitionOffset::kEarliest ? 2
                                    : time == PartitionOffset::kLatest ? 10
                                                                       : 5});
      if (cluster_->topics.at(partition.topic).partitions.at(partition.partition).leader != kNoNode) continue;
      results.back().status = MakeKafkaError(5, "the partition has no leader");
      waits = true;
    }
    cluster_->offline_lookups += waits;
    return results;
  }

  absl::StatusOr<std::vector<TransactionListing>> ListTransactions(const TransactionFilter&) override {
    std::vector<TransactionListing> listings;
    for (const TransactionDescription& one : cluster_->transactions) {
      listings.push_back({one.transactional_id, one.coordinator, one.producer_id, one.state});
    }
    return listings;
  }
  absl::StatusOr<std::vector<TransactionDescription>> DescribeTransactions(const std::vector<std::string>&) override {
    return cluster_->transactions;
  }
  absl::StatusOr<std::vector<PartitionProducers>> DescribeProducers(const std::vector<TopicPartition>& asked) override {
    std::vector<PartitionProducers> results;
    for (const TopicPartition& partition : asked) results.push_back({partition, {}, cluster_->producers});
    for (PartitionProducers& result : results) {
      if (result.partition.topic == cluster_->offline_topic) result.status = MakeKafkaError(5, "it has no leader");
    }
    return results;
  }
  absl::StatusOr<std::vector<PartitionProducers>> DescribeProducersOnBroker(
      NodeId, const std::vector<TopicPartition>& asked) override {
    return DescribeProducers(asked);
  }
  absl::Status AbortTransaction(const TopicPartition&, const ProducerDescription& producer) override {
    std::erase_if(cluster_->producers, [&](const auto& one) { return one.producer_id == producer.producer_id; });
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<FeatureDescription>> DescribeFeatures() override { return cluster_->features; }
  absl::StatusOr<QuorumDescription> DescribeQuorum() override {
    if (absl::Status down = Enter(); !down.ok()) return down;
    return cluster_->quorum;
  }

  absl::Status AddController(const Voter& voter, const QuorumChangeOptions& options) override {
    cluster_->added = voter;
    return Change(options);
  }
  absl::Status RemoveController(const ReplicaKey& key, const QuorumChangeOptions& options) override {
    cluster_->removed = key;
    return Change(options);
  }
  absl::Status TransferLeadership(std::optional<NodeId> to, const QuorumChangeOptions& options) override {
    if (to && !cluster_->keeps_leader) cluster_->quorum.leader = *to;
    return Change(options);
  }

 private:
  [[nodiscard]] ResourceDescription DescribeOne(const ConfigResource& resource) const {
    const bool is_topic = resource.type == ConfigResource::Type::kTopic;
    ResourceDescription description;
    description.resource = resource;
    if (is_topic && !cluster_->topics.contains(resource.name)) description.status = Unknown();
    if (!is_topic && !resource.name.empty() && resource.name == cluster_->dead_broker) {
      description.status = MakeError(Reason::kUnreachable, Outcome::kNotApplied, "broker 2 is out of service");
    }
    const auto set = cluster_->configs.find({resource.type, resource.name});
    if (set != cluster_->configs.end()) {
      for (const auto& [key, value] : set->second) {
        const ConfigSource source = is_topic                ? ConfigSource::kTopic
                                    : resource.name.empty() ? ConfigSource::kAllBrokers
                                                            : ConfigSource::kBroker;
        description.configs.push_back({key, value, source, false, false, "", {{key, value, source}}});
      }
    }
    if (is_topic) {
      description.configs.push_back({"retention.ms",
                                     "3600000",
                                     ConfigSource::kFile,
                                     false,
                                     false,
                                     "",
                                     {{"log.retention.hours", "1", ConfigSource::kFile},
                                      {"log.retention.hours", "168", ConfigSource::kDefault}}});
    } else if (!resource.name.empty()) {
      description.configs.push_back({"ssl.key.password", std::nullopt, ConfigSource::kFile, true, true, "", {}});
    }
    return description;
  }
  absl::Status Change(const QuorumChangeOptions& options) {
    if (absl::Status down = Enter(); !down.ok()) return down;
    cluster_->last_change = options;
    if (!options.dry_run) {
      for (const PendingVoterChange& step : cluster_->progress) options.on_progress(step);
    }
    return cluster_->refusal;
  }
  static absl::Status Unknown() { return MakeKafkaError(3, "This server does not host this topic-partition."); }
  absl::Status Enter() {
    ++cluster_->calls;
    return cluster_->down;
  }
  [[nodiscard]] std::vector<std::string> Names() const {
    std::vector<std::string> names;
    for (const auto& [name, topic] : cluster_->topics) names.push_back(name);
    return names;
  }

  TopicResult CreateOne(const NewTopic& topic, bool validate_only) {
    TopicResult result;
    result.name = topic.name;
    if (cluster_->topics.contains(topic.name)) {
      result.status = MakeKafkaError(36, "Topic '" + topic.name + "' already exists.");
      return result;
    }
    if (topic.replication_factor > cluster_->brokers) {
      result.status =
          MakeKafkaError(38, "The target replication factor of " + std::to_string(topic.replication_factor) +
                                 " cannot be reached because only " + std::to_string(cluster_->brokers) +
                                 " broker(s) are registered.");
      return result;
    }
    TopicDescription made;
    made.name = topic.name;
    made.topic_id = Uuid(7, 1000 + cluster_->topics.size());
    std::vector<std::vector<NodeId>> assignments = topic.assignments;
    if (assignments.empty()) {
      std::vector<NodeId> replicas;
      for (int i = 1; i <= std::max<int>(1, topic.replication_factor); ++i) replicas.push_back(NodeId(i));
      assignments.assign(std::max(1, topic.partitions), replicas);
    }
    made.replication_factor = static_cast<int16_t>(assignments.front().size());
    for (const std::vector<NodeId>& replicas : assignments) {
      PartitionDescription partition;
      partition.partition = static_cast<int32_t>(made.partitions.size());
      partition.leader = replicas.front();
      partition.replicas = partition.isr = replicas;
      made.partitions.push_back(partition);
    }
    made.configs = topic.configs;
    result.topic_id = made.topic_id;
    result.partitions = static_cast<int32_t>(made.partitions.size());
    result.replication_factor = made.replication_factor;
    if (!validate_only) cluster_->topics[topic.name] = made;
    return result;
  }

  FakeCluster* const cluster_;
};

struct CommandResult {
  int exit_code = -1;
  std::string out;
  std::string err;
};

// Runs the program with `args`, of which the first is the name that it was started under.
inline CommandResult Run(FakeCluster* cluster, std::vector<std::string> args) {
  std::ostringstream out, err;
  Context context;
  context.out = &out;
  context.err = &err;
  context.files = PosixFileSystem();
  context.random = SystemRandom();
  context.clock = cluster->clock;
  context.make_admin = [cluster](AdminClientOptions options) -> absl::StatusOr<std::unique_ptr<AdminClient>> {
    cluster->last_options = std::move(options);
    return std::make_unique<FakeAdmin>(cluster);
  };
  CommandResult result;
  result.exit_code = RunProgram(args, &context);
  result.out = out.str();
  result.err = err.str();
  return result;
}

}  // namespace quorate::cli

#endif  // QUORATE_TESTS_CLI_HARNESS_H_
