// Tests the Kafka requests that describe, alter and list configs.
#include "wire/messages/configs.h"

#include <optional>
#include <string>
#include <vector>

#include "cluster/server/small_cluster.h"
#include "config/keys.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/topics.h"

namespace quorate::kafka {
namespace {

using testing::SmallCluster;
using wire::DescribeConfigsRequest;
using wire::DescribeConfigsResponse;
using wire::IncrementalAlterConfigsRequest;
using wire::IncrementalAlterConfigsResponse;
using Result = DescribeConfigsResponse::DescribeConfigsResult;
using Shown = DescribeConfigsResponse::DescribeConfigsResourceResult;

enum : int8_t { kTopic = 2, kBroker = 4 };
enum : int8_t { kSet = 0, kDelete = 1, kAppend = 2 };
enum : int8_t { kFromTopic = 1, kFromCluster = 3, kFromFile = 4, kDefault = 5 };

Result Describe(SmallCluster& cluster, int8_t type, const std::string& name,
                std::optional<std::vector<std::string>> keys = std::nullopt) {
  DescribeConfigsRequest request;
  request.resources = {{type, name, std::move(keys)}};
  request.include_synonyms = true;
  request.include_documentation = true;
  const auto response = cluster.Ask<DescribeConfigsResponse>(request, 4);
  REQUIRE(response.results.size() == 1);
  CHECK(response.results[0].resource_name == name);
  CHECK(response.results[0].resource_type == type);
  return response.results[0];
}

Shown DescribeOne(SmallCluster& cluster, int8_t type, const std::string& name, const std::string& key) {
  const Result result = Describe(cluster, type, name, std::vector<std::string>{key});
  REQUIRE(result.error_code == wire::kNone);
  REQUIRE(result.configs.size() == 1);
  CHECK(result.configs[0].name == key);
  return result.configs[0];
}

IncrementalAlterConfigsResponse::AlterConfigsResourceResponse Alter(
    SmallCluster& cluster, int8_t type, const std::string& name,
    std::vector<IncrementalAlterConfigsRequest::AlterableConfig> configs) {
  IncrementalAlterConfigsRequest request;
  request.resources = {{type, name, std::move(configs)}};
  const auto response = cluster.Ask<IncrementalAlterConfigsResponse>(request, 1);
  REQUIRE(response.responses.size() == 1);
  CHECK(response.responses[0].resource_name == name);
  CHECK(response.responses[0].resource_type == type);
  return response.responses[0];
}

TEST_CASE("DescribeConfigs returns a topic's effective values and their sources", "[kafka]") {
  SmallCluster cluster({1});
  cluster.properties = {{"log.retention.hours", "2"}, {"log.segment.bytes", "2000000"}};
  cluster.CreateOn("t", {1});

  Shown retention = DescribeOne(cluster, kTopic, "t", "retention.ms");
  CHECK(retention.value == "7200000");
  CHECK(retention.config_source == kFromFile);
  CHECK(retention.config_type == 5);
  CHECK_FALSE(retention.read_only);
  CHECK(retention.documentation.has_value());
  REQUIRE(retention.synonyms.size() == 1);
  CHECK(retention.synonyms[0].name == "log.retention.hours");

  CHECK(Alter(cluster, kBroker, "", {{"log.retention.ms", kSet, "5000"}}).error_code == wire::kNone);
  retention = DescribeOne(cluster, kTopic, "t", "retention.ms");
  CHECK(retention.value == "5000");
  CHECK(retention.config_source == kFromCluster);

  CHECK(Alter(cluster, kTopic, "t", {{"retention.ms", kSet, "6000"}}).error_code == wire::kNone);
  retention = DescribeOne(cluster, kTopic, "t", "retention.ms");
  CHECK(retention.value == "6000");
  CHECK(retention.config_source == kFromTopic);
  REQUIRE(retention.synonyms.size() == 3);
  CHECK(retention.synonyms[0].value == "6000");
  CHECK(retention.synonyms[1].value == "5000");

  const Result all = Describe(cluster, kTopic, "t");
  CHECK(all.configs.size() == config::Keys(config::Resource::kTopic).size() - 3);  // no data plane
  CHECK(Describe(cluster, kTopic, "t", std::vector<std::string>{"nosuch"}).configs.empty());
  CHECK(Describe(cluster, kTopic, "none").error_code == wire::kUnknownTopicOrPartition);
  CHECK(Describe(cluster, 99, "x").error_code == wire::kInvalidRequest);
}

TEST_CASE("DescribeConfigs returns a broker's static and dynamic settings", "[kafka]") {
  SmallCluster cluster({1, 2});
  cluster.properties = {{"num.partitions", "7"}};
  const Shown partitions = DescribeOne(cluster, kBroker, "1", "num.partitions");
  CHECK(partitions.value == "7");
  CHECK(partitions.config_source == kFromFile);
  CHECK(partitions.read_only);
  REQUIRE(partitions.synonyms.size() == 2);
  CHECK(partitions.synonyms[1].source == kDefault);

  Shown retention = DescribeOne(cluster, kBroker, "1", "log.retention.ms");
  CHECK_FALSE(retention.value.has_value());
  CHECK(retention.config_source == kDefault);
  CHECK_FALSE(retention.read_only);
  CHECK(retention.synonyms.back().name == "log.retention.hours");

  CHECK(Describe(cluster, kBroker, "").configs.empty());
  CHECK(Alter(cluster, kBroker, "", {{"log.retention.ms", kSet, "5000"}}).error_code == wire::kNone);
  const Result of_all = Describe(cluster, kBroker, "");
  REQUIRE(of_all.configs.size() == 1);
  CHECK(of_all.configs[0].value == "5000");
  CHECK(of_all.configs[0].config_source == kFromCluster);
  CHECK(DescribeOne(cluster, kBroker, "1", "log.retention.ms").value == "5000");

  const Result other = Describe(cluster, kBroker, "2");
  CHECK(other.error_code == wire::kInvalidRequest);
  CHECK(other.error_message == "Unexpected broker id, expected 1 or empty string, but received 2");
  CHECK(Describe(cluster, kBroker, "abc").error_message == "Broker id must be an integer, but it is: abc");
}

// The broker refuses some of these resources itself, and forwards the rest to the controller.
TEST_CASE("IncrementalAlterConfigs returns its results in the order of the request", "[kafka]") {
  SmallCluster cluster({1});
  cluster.CreateOn("t", {1});
  IncrementalAlterConfigsRequest request;
  request.resources = {{16, "metrics", {}},
                       {kTopic, "t", {{"retention.ms", kSet, "5"}}},
                       {kTopic, "u", {{"retention.ms", 9, "5"}}},
                       {kTopic, "none", {{"retention.ms", kSet, "5"}}},
                       {kBroker, "", {{"log.retention.ms", kAppend, "5"}}}};
  const auto response = cluster.Ask<IncrementalAlterConfigsResponse>(request, 1);
  REQUIRE(response.responses.size() == 5);
  CHECK(response.responses[0].error_code == wire::kInvalidRequest);
  CHECK(response.responses[1].error_code == wire::kNone);
  CHECK_FALSE(response.responses[1].error_message.has_value());
  CHECK(response.responses[2].error_code == wire::kInvalidRequest);
  CHECK(response.responses[3].error_code == wire::kUnknownTopicOrPartition);
  CHECK(response.responses[4].error_code == wire::kInvalidConfig);
  CHECK(cluster.cluster.image()->TopicConfigs("t") == ConfigMap{{"retention.ms", "5"}});

  wire::AlterConfigsRequest older;
  older.resources = {{kTopic, "t", {{"segment.ms", "7"}}}};
  older.validate_only = true;
  CHECK(cluster.Ask<wire::AlterConfigsResponse>(older, 2).responses.at(0).error_code == wire::kNone);
  CHECK(cluster.cluster.image()->TopicConfigs("t") == ConfigMap{{"retention.ms", "5"}});
  older.validate_only = false;
  CHECK(cluster.Ask<wire::AlterConfigsResponse>(older, 0).responses.at(0).error_code == wire::kNone);
  CHECK(cluster.cluster.image()->TopicConfigs("t") == ConfigMap{{"segment.ms", "7"}});
}

TEST_CASE("CreateTopics returns the new topic's effective configuration", "[kafka]") {
  SmallCluster cluster({1});
  cluster.properties = {{"min.insync.replicas", "2"}};
  wire::CreateTopicsRequest request;
  wire::CreateTopicsRequest::CreatableTopic& topic = request.topics.emplace_back();
  topic.name = "t";
  topic.num_partitions = topic.replication_factor = 1;
  topic.configs = {{"retention.ms", "5"}};
  const auto created = cluster.Ask<wire::CreateTopicsResponse>(request, 7).topics.at(0);
  CHECK(created.error_code == wire::kNone);
  REQUIRE(created.configs.has_value());
  CHECK(created.configs->size() == config::Keys(config::Resource::kTopic).size() - 3);  // no data plane
  for (const auto& config : *created.configs) {
    const bool own = config.name == "retention.ms";
    const bool of_file = config.name == "min.insync.replicas";
    CHECK(config.config_source == (own ? kFromTopic : of_file ? kFromFile : kDefault));
    if (own) CHECK(config.value == "5");
  }
  CHECK(cluster.Ask<wire::CreateTopicsResponse>(request, 7).topics.at(0).configs->empty());  // the topic already exists
}

TEST_CASE("Log levels can be raised, but not below what the application's sink takes", "[kafka]") {
  struct WarningSink final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kWarning; }
    void Write(LogLevel level, absl::string_view component, absl::string_view /*line*/) override {
      if (Enabled(level)) components.emplace_back(component);
    }
    std::vector<std::string> components;
  };
  constexpr int8_t kLogger = 8;
  const auto sink = std::make_shared<WarningSink>();
  SmallCluster cluster({1, 2});
  cluster.backend.log_levels = std::make_shared<LogLevels>(sink);
  cluster.table = ApiTable();
  ServeBrokerApis(cluster.backend, &cluster.table);
  CHECK(Alter(cluster, kLogger, "1", {{"root", kSet, "ERROR"}, {"raft", kSet, "WARN"}}).error_code == wire::kNone);
  CHECK(Alter(cluster, kLogger, "1", {{"net", kSet, "WARN"}, {"raft", kSet, "INFO"}}).error_code ==
        wire::kInvalidConfig);
  CHECK(Alter(cluster, kLogger, "1", {{"raft", kAppend, "WARN"}}).error_code == wire::kInvalidRequest);
  CHECK(Alter(cluster, kLogger, "2", {{"raft", kSet, "WARN"}}).error_code == wire::kInvalidRequest);
  IncrementalAlterConfigsRequest trial;
  trial.resources = {{kLogger, "1", {{"net", kSet, "WARN"}}}};
  trial.validate_only = true;
  CHECK(cluster.Ask<IncrementalAlterConfigsResponse>(trial, 1).responses.at(0).error_code == wire::kNone);
  CHECK(DescribeOne(cluster, kLogger, "1", "net").value == "ERROR");
  for (const char* const component : {"raft", "net", "unlisted"})
    cluster.backend.log_levels->Write(LogLevel::kWarning, component, "event=test");
  CHECK(sink->components == std::vector<std::string>{"raft"});
}

TEST_CASE("Topics and brokers are listed as config resources", "[kafka]") {
  SmallCluster cluster({1, 2});
  cluster.CreateOn("t", {1});
  const auto names = [&](std::vector<int8_t> types, int16_t version) {
    std::vector<std::string> found;
    wire::ListConfigResourcesRequest request;
    request.resource_types = std::move(types);
    for (const auto& resource : cluster.Ask<wire::ListConfigResourcesResponse>(request, version).config_resources) {
      found.push_back(resource.resource_name);
    }
    return found;
  };
  CHECK(names({}, 1) == std::vector<std::string>{"1", "2", "1", "2", "t"});  // brokers, and their loggers
  CHECK(names({kTopic}, 1) == std::vector<std::string>{"t"});
  CHECK(names({}, 0).empty());  // version 0 lists only client metrics subscriptions
  CHECK(names({32}, 1).empty());
  wire::ListConfigResourcesRequest unknown;
  unknown.resource_types = {99};
  CHECK(cluster.Ask<wire::ListConfigResourcesResponse>(unknown, 1).error_code == wire::kUnsupportedVersion);
}

}  // namespace
}  // namespace quorate::kafka
