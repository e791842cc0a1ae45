// Tests changes to topic and broker settings, and how the settings affect the controller's decisions. The controller
// must return the same errors as Kafka.
#include "controller/configs.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "controller/cluster.h"
#include "controller/errors.h"
#include "quorate/limits.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

using metadata::ConfigResource;
using metadata::ConfigResourceType;
using Change = AlterConfigsRequest::Change;

const ConfigResource kTopic{ConfigResourceType::kTopic, "t"};
const ConfigResource kAllBrokers{ConfigResourceType::kBroker, ""};

absl::Status Alter(Cluster& cluster, const ConfigResource& resource, std::vector<Change> changes, bool replace = false,
                   bool validate_only = false) {
  AlterConfigsRequest request{{{resource, std::move(changes)}}, replace, validate_only};
  auto response = cluster.Take(cluster.controller().AlterConfigs(request, cluster.ctx()));
  REQUIRE(response.ok());
  REQUIRE(response->resources.size() == 1);
  CHECK(response->resources[0].resource == resource);
  return response->resources[0].status;
}

TEST_CASE("connection limits and the keys of absent features can be set at run time") {
  Cluster cluster;
  cluster.Start({1});
  for (const char* const key :
       {"max.connections", "listener.name.plaintext.max.connections", "sasl.kerberos.service.name"}) {
    CHECK(Alter(cluster, kAllBrokers, {{key, "5"}}).ok());
  }
}

TEST_CASE("a topic's configs are created and deleted with the topic") {
  Cluster cluster;
  cluster.Start({1});
  CreateTopicsRequest::Topic topic{"t", 1, 1};
  topic.configs = {{"retention.ms", "1"}, {"cleanup.policy", "compact"}, {"retention.ms", "60000"}};
  REQUIRE(cluster.Create(topic).status.ok());
  CHECK(cluster.image()->TopicConfigs("t") == ConfigMap{{"cleanup.policy", "compact"}, {"retention.ms", "60000"}});
  REQUIRE(cluster.Take(cluster.controller().DeleteTopics({{{"t", {}}}}, cluster.ctx())).ok());
  REQUIRE(cluster.Create({"t", 1, 1}).status.ok());
  CHECK(cluster.image()->TopicConfigs("t").empty());
}

TEST_CASE("a topic whose configs are wrong isn't created") {
  Cluster cluster;
  cluster.Start({1});
  struct Case {
    CreateTopicsRequest::Config config;
    const char* message;
  };
  const Case cases[] = {
      {{"nosuch", "1"}, "Unknown topic config name: nosuch"},
      {{"retention.ms", "abc"}, "Invalid value abc for configuration retention.ms: Not a number of type LONG"},
      {{"retention.ms"}, "Null value not supported for topic configs: retention.ms"},
  };
  for (const Case& c : cases) {
    CreateTopicsRequest::Topic topic{"t", 0, 1};  // configs are validated before partitions
    topic.configs = {c.config};
    const absl::Status status = cluster.Create(topic).status;
    CHECK(KafkaErrorOf(status) == wire::kInvalidConfig);
    CHECK(status.message() == c.message);
  }
  CHECK(cluster.image()->topic_count() == 0);
}

TEST_CASE("KIP-339: settings are set and deleted, and list items are appended and subtracted") {
  Cluster cluster;
  cluster.Start({1});
  REQUIRE(cluster.Create({"t", 1, 1}).status.ok());
  const auto configs = [&] { return cluster.image()->TopicConfigs("t"); };
  REQUIRE(Alter(cluster, kTopic, {{"retention.ms", "5"}, {"segment.ms", "7"}}).ok());
  CHECK(configs() == ConfigMap{{"retention.ms", "5"}, {"segment.ms", "7"}});
  REQUIRE(Alter(cluster, kTopic, {{"segment.ms", {}, ConfigOperation::kDelete}}).ok());
  CHECK(configs() == ConfigMap{{"retention.ms", "5"}});

  // The topic doesn't set cleanup.policy, so kAppend adds to the default value, "delete".
  REQUIRE(Alter(cluster, kTopic, {{"cleanup.policy", "compact", ConfigOperation::kAppend}}).ok());
  CHECK(configs().at("cleanup.policy") == "delete,compact");
  REQUIRE(Alter(cluster, kTopic, {{"cleanup.policy", "compact, delete", ConfigOperation::kAppend}}).ok());
  CHECK(configs().at("cleanup.policy") == "delete,compact");
  REQUIRE(Alter(cluster, kTopic, {{"cleanup.policy", "delete", ConfigOperation::kSubtract}}).ok());
  CHECK(configs().at("cleanup.policy") == "compact");

  const size_t logged = cluster.log().size();
  REQUIRE(Alter(cluster, kTopic, {{"retention.ms", "5"}}).ok());
  REQUIRE(Alter(cluster, kTopic, {{"segment.ms", {}, ConfigOperation::kDelete}}).ok());
  CHECK(cluster.log().size() == logged);
  REQUIRE(Alter(cluster, kTopic, {{"retention.ms", "9"}}, false, true).ok());  // only validates the change
  CHECK(cluster.log().size() == logged);

  REQUIRE(Alter(cluster, kTopic, {{"segment.ms", "8"}}, true).ok());  // the non-incremental API deletes other keys
  CHECK(configs() == ConfigMap{{"segment.ms", "8"}});
}

TEST_CASE("APPEND and SUBTRACT keep a list's order and duplicates and can handle a million items") {
  Cluster cluster;
  cluster.Start({1});
  REQUIRE(cluster.Create({"t", 1, 1}).status.ok());
  const auto after = [&](ConfigOperation operation, const std::string& items) -> std::string {
    REQUIRE(Alter(cluster, kTopic, {{"cleanup.policy", items, operation}}).ok());
    return cluster.image()->TopicConfigs("t").at("cleanup.policy");
  };
  CHECK(after(ConfigOperation::kSet, "delete,delete") == "delete,delete");
  CHECK(after(ConfigOperation::kAppend, "compact,delete,compact") == "delete,delete,compact");
  CHECK(after(ConfigOperation::kSet, "delete,compact,delete,delete") == "delete,compact,delete,delete");
  CHECK(after(ConfigOperation::kSubtract, "delete,other,delete") == "compact,delete");

  // Searching the list once for each of these items would take many minutes.
  std::string many = "0";
  for (int item = 1; item < 1'000'000; ++item) absl::StrAppend(&many, ",", item);
  const std::string repeating = absl::StrCat(many, ",7,delete");
  const absl::Status refused = Alter(cluster, kTopic, {{"cleanup.policy", repeating, ConfigOperation::kAppend}});
  const size_t bytes = std::string("compact,delete,").size() + many.size();
  const std::string expected = absl::StrCat("The value of cleanup.policy has ", bytes, " bytes; at most ",
                                            limits::kConfigValueBytesMax, " are allowed.");
  CHECK(std::string(refused.message()) == expected);
  CHECK(after(ConfigOperation::kSubtract, repeating) == "compact");
}

TEST_CASE("invalid config changes are refused with Kafka's errors") {
  Cluster cluster;
  cluster.Start({1});
  REQUIRE(cluster.Create({"t", 1, 1}).status.ok());
  const std::string long_value(limits::kConfigValueBytesMax + 1, 'x');
  struct Case {
    ConfigResource resource;
    std::vector<Change> changes;
    int16_t error;
    const char* message;
  };
  const ConfigResource none{ConfigResourceType::kTopic, "none"};
  const Case cases[] = {
      {kTopic,
       {{"retention.ms", "5", ConfigOperation::kAppend}},
       wire::kInvalidConfig,
       "Can't APPEND to key retention.ms because its type is not LIST."},
      {kTopic, {{"nosuch", "1"}}, wire::kInvalidConfig, "Unknown topic config name: nosuch"},
      {kTopic, {{"retention.ms"}}, kInvalidRequest, "Null value not supported for : retention.ms"},
      {kTopic, {{"retention.ms", "1"}, {"retention.ms", "2"}}, kInvalidRequest, "Error due to duplicate config keys"},
      {kTopic, {{"compression.type", long_value}}, wire::kInvalidConfig, nullptr},
      {none, {{"retention.ms", "1"}}, kUnknownTopicOrPartition, "The topic 'none' does not exist."},
      {none, {{"nosuch", "1"}}, wire::kInvalidConfig, "Unknown topic config name: nosuch"},
      {{ConfigResourceType::kTopic, ""}, {}, kInvalidRequest, "Default topic resources are not allowed."},
      {{ConfigResourceType::kBroker, "one"}, {}, kInvalidRequest, "Unable to parse broker name as a base 10 number."},
      {{ConfigResourceType::kBroker, "7"}, {}, kBrokerIdNotRegistered, "No node with id 7 found."},
      {kAllBrokers, {{"node.id", "5"}}, kInvalidRequest, "Cannot update these configs dynamically: [node.id]"},
  };
  const size_t logged = cluster.log().size();
  for (const Case& c : cases) {
    const absl::Status status = Alter(cluster, c.resource, c.changes);
    INFO(status.message());
    CHECK(KafkaErrorOf(status) == c.error);
    if (c.message != nullptr) CHECK(status.message() == c.message);
  }
  CHECK(cluster.log().size() == logged);

  AlterConfigsRequest twice{{{kTopic, {{"retention.ms", "1"}}}, {kTopic, {{"segment.ms", "1"}}}, {kAllBrokers, {}}}};
  auto response = cluster.Take(cluster.controller().AlterConfigs(twice, cluster.ctx()));
  REQUIRE(response.ok());
  CHECK(KafkaErrorOf(response->resources[0].status) == kInvalidRequest);
  CHECK(KafkaErrorOf(response->resources[1].status) == kInvalidRequest);
  CHECK(response->resources[2].status.ok());
}

TEST_CASE("broker settings are set for one broker or as the cluster default") {
  Cluster cluster;
  cluster.Start({1});
  REQUIRE(Alter(cluster, kAllBrokers, {{"log.retention.ms", "5"}}).ok());
  REQUIRE(Alter(cluster, {ConfigResourceType::kBroker, "1"}, {{"log.retention.ms", "6"}}).ok());
  CHECK(cluster.image()->ClusterConfigs() == ConfigMap{{"log.retention.ms", "5"}});
  CHECK(cluster.image()->BrokerConfigs(NodeId(1)) == ConfigMap{{"log.retention.ms", "6"}});
}

// Creates a topic on brokers 1 and 2, and shrinks its ISR to broker 1. If the test then fences broker 1, no live
// replica is in sync.
PartitionId LoseTheIsr(Cluster& cluster, const std::string& topic) {
  const PartitionId id = cluster.CreateOn(topic, {1, 2});
  const PartitionInfo now = cluster.At(id);
  const AlterPartitionRequest shrink{
      NodeId(1),
      cluster.image()->FindBroker(NodeId(1))->epoch,
      {{id, now.leader_epoch, {{NodeId(1)}}, LeaderRecoveryState::kRecovered, now.partition_epoch}}};
  REQUIRE(cluster.Take(cluster.controller().AlterPartition(shrink, cluster.ctx())).ok());
  return id;
}

TEST_CASE("unclean leader election is enabled for each topic separately") {
  Cluster cluster;
  cluster.Start({1, 2});
  const PartitionId strict = LoseTheIsr(cluster, "strict");
  const PartitionId loose = LoseTheIsr(cluster, "loose");
  REQUIRE(Alter(cluster, {ConfigResourceType::kTopic, "loose"}, {{"unclean.leader.election.enable", "true"}}).ok());
  cluster.Fence(1);
  cluster.ReportLogs(2);
  CHECK(cluster.At(strict).leader == kNoNode);
  CHECK(cluster.At(loose).leader == NodeId(2));
  CHECK(cluster.At(loose).recovery == LeaderRecoveryState::kRecovering);

  REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
  CHECK(cluster.At(strict).leader == kNoNode);

  // A new cluster default applies to every topic that has no setting of its own. The controller elects a leader at its
  // next Tick().
  CHECK(cluster.controller().NextDeadline() > cluster.now());
  REQUIRE(Alter(cluster, kAllBrokers, {{"unclean.leader.election.enable", "true"}}).ok());
  CHECK(cluster.controller().NextDeadline() <= cluster.now());
  REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
  CHECK(cluster.At(strict).leader == NodeId(2));
  REQUIRE(cluster.Take(cluster.controller().Tick(cluster.ctx())).ok());
  CHECK(cluster.controller().NextDeadline() > cluster.now());
}

}  // namespace
}  // namespace quorate::controller
