// Tests the responses to DescribeConfigs, and the encoding of config requests and responses.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/admin_types.h"
#include "cluster/requests/describe_configs.h"
#include "metadata/image_builder.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::requests {
namespace {

using metadata::ConfigResource;
using metadata::ConfigResourceType;

constexpr NodeId kSelf(1);

ConfigResource Topic(const std::string& name) { return {ConfigResourceType::kTopic, name}; }
ConfigResource Broker(const std::string& name) { return {ConfigResourceType::kBroker, name}; }

MetadataImagePtr ImageWith(const std::vector<metadata::ConfigRecord>& configs) {
  metadata::ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(metadata::TopicRecord{TopicId(Uuid(1, 1)), "orders"}).ok());
  for (const metadata::ConfigRecord& config : configs) REQUIRE(builder.Replay(config).ok());
  return std::move(builder).Build({Offset(1), Epoch(1)}).image;
}

// Returns the single config entry of a response. The response must describe exactly one resource and one key.
ConfigState Only(const DescribeConfigsResponse& response) {
  REQUIRE(response.resources.size() == 1);
  REQUIRE(response.resources[0].status.ok());
  REQUIRE(response.resources[0].configs.size() == 1);
  return response.resources[0].configs[0];
}

TEST_CASE("Described values take precedence in this order: topic, broker, cluster default, file, built-in default") {
  const std::string key = "retention.ms";
  const std::string broker_key = "log.retention.ms";
  const DescribeConfigsRequest request{{{Topic("orders"), {key}}}};
  const config::Values nothing;
  const config::Values file = {{"log.retention.hours", "2"}};

  ConfigState state = Only(DescribeConfigs(request, *ImageWith({}), kSelf, nothing));
  CHECK(state.value == "604800000");
  CHECK(state.source == config::Source::kDefault);
  CHECK_FALSE(state.read_only);
  CHECK_FALSE(state.documentation.empty());

  std::vector<metadata::ConfigRecord> set;
  state = Only(DescribeConfigs(request, *ImageWith(set), kSelf, file));
  CHECK(state.value == "7200000");
  CHECK(state.source == config::Source::kFile);
  set.push_back({Broker(""), broker_key, "3"});
  state = Only(DescribeConfigs(request, *ImageWith(set), kSelf, file));
  CHECK(state.value == "3");
  CHECK(state.source == config::Source::kCluster);
  set.push_back({Broker("1"), broker_key, "4"});
  set.push_back({Broker("2"), broker_key, "5"});
  state = Only(DescribeConfigs(request, *ImageWith(set), kSelf, file));
  CHECK(state.value == "4");
  CHECK(state.source == config::Source::kBroker);
  set.push_back({Topic("orders"), key, "6"});
  state = Only(DescribeConfigs(request, *ImageWith(set), kSelf, file));
  CHECK(state.value == "6");
  CHECK(state.source == config::Source::kTopic);
  REQUIRE(state.synonyms.size() == 4);
  CHECK(state.synonyms[3].name == "log.retention.hours");

  // Describing a missing topic is an error, unless the request supplies configs in the field `as_if`. The response then
  // describes an imaginary topic with those configs.
  DescribeConfigsRequest would{{{Topic("coming"), {key}}}};
  CHECK(KafkaErrorOf(DescribeConfigs(would, *ImageWith(set), kSelf, file).resources[0].status) == 3);
  would.resources[0].as_if = {{key, "7"}};
  CHECK(Only(DescribeConfigs(would, *ImageWith(set), kSelf, file)).value == "7");
}

TEST_CASE("DescribeConfigs sorts keys by name, and omits unknown keys and unset cluster defaults") {
  const MetadataImagePtr image = ImageWith({{Broker(""), "log.retention.ms", "3"}});
  const auto all = DescribeConfigs({{{Topic("orders")}, {Broker("1")}, {Broker("")}, {Topic("orders"), {"nonsense"}}}},
                                   *image, kSelf, {});
  REQUIRE(all.resources.size() == 4);
  for (const auto& resource : all.resources) {
    CHECK(resource.status.ok());
    CHECK(std::is_sorted(resource.configs.begin(), resource.configs.end(),
                         [](const auto& a, const auto& b) { return a.key < b.key; }));
  }
  CHECK(all.resources[0].configs.size() == config::Keys(config::Resource::kTopic).size() - 3);  // no data plane
  CHECK(all.resources[1].configs.size() == config::Keys(config::Resource::kBroker).size());
  REQUIRE(all.resources[2].configs.size() == 1);
  CHECK(all.resources[2].configs[0].key == "log.retention.ms");
  CHECK(all.resources[3].configs.empty());
}

TEST_CASE("If only log.retention.hours is set then log.retention.ms has no value but lists it as a synonym") {
  const config::Values file = {{"log.retention.hours", "2"}};
  const auto answer = DescribeConfigs({{{Broker("1"), {"log.retention.ms"}}, {Broker("1"), {"log.retention.hours"}}}},
                                      *ImageWith({}), kSelf, file);
  const ConfigState& finest = answer.resources[0].configs.at(0);
  CHECK_FALSE(finest.value.has_value());
  CHECK(finest.source == config::Source::kDefault);
  REQUIRE(finest.synonyms.size() == 2);  // log.retention.hours twice: the file's value, then the default
  CHECK(finest.synonyms[0].name == "log.retention.hours");
  const ConfigState& hours = answer.resources[1].configs.at(0);
  CHECK(hours.value == "2");
  CHECK(hours.source == config::Source::kFile);
}

TEST_CASE("A node refuses to describe another broker's configuration, or an unknown type of resource") {
  const auto answer =
      DescribeConfigs({{{Broker("2")}, {Broker("one")}, {{ConfigResourceType{99}, "x"}}}}, *ImageWith({}), kSelf, {});
  for (const auto& resource : answer.resources) CHECK(KafkaErrorOf(resource.status) == 42);
  CHECK(absl::StrContains(answer.resources[0].status.message(), "expected 1"));
}

TEST_CASE("A secret is never returned, wherever it was set") {
  ConfigState secret;
  secret.key = "ssl.key.password";
  secret.sensitive = true;
  secret.synonyms = {{"ssl.key.password", "hunter2", config::Source::kFile}};
  const std::string bytes = EncodeConfigs({{{Broker("1"), absl::OkStatus(), {secret}}}});
  CHECK_FALSE(absl::StrContains(bytes, "hunter2"));
  const std::vector<ResourceDescription> shown = ToResults(DecodeConfigs(bytes).value());
  CHECK_FALSE(shown[0].configs[0].value.has_value());
  CHECK_FALSE(shown[0].configs[0].synonyms[0].value.has_value());
}

TEST_CASE("Config changes and their results survive encoding and decoding") {
  using controller::ConfigOperation;
  controller::AlterConfigsRequest request;
  request.resources = {
      {Topic("orders"), {{"retention.ms", "5"}, {"cleanup.policy", "compact", ConfigOperation::kAppend}}},
      {Broker(""), {{"log.retention.ms", std::nullopt, ConfigOperation::kDelete}}}};
  request.replace = true;
  request.validate_only = true;
  bool forwarded = true;
  const auto read = DecodeAlterConfigs(EncodeAlterConfigs(request), &forwarded);
  REQUIRE(read.ok());
  CHECK_FALSE(forwarded);
  CHECK(read->replace);
  CHECK(read->validate_only);
  REQUIRE(read->resources.size() == 2);
  CHECK(read->resources[0].resource == Topic("orders"));
  CHECK(read->resources[0].changes[0].value == "5");
  CHECK(read->resources[0].changes[1].operation == ConfigOperation::kAppend);
  CHECK(read->resources[1].resource == Broker(""));
  CHECK_FALSE(read->resources[1].changes[0].value.has_value());

  const auto outcome = DecodeConfigOutcomes(
      EncodeConfigOutcomes({{{Topic("orders"), absl::OkStatus()}, {Broker(""), MakeKafkaError(40, "no")}}}));
  REQUIRE(outcome.ok());
  CHECK(outcome->resources[0].status.ok());
  CHECK(KafkaErrorOf(outcome->resources[1].status) == 40);

  request.resources[0].changes.resize(limits::kRecordsPerOperationMax);
  CHECK(ReasonOf(DecodeAlterConfigs(EncodeAlterConfigs(request), &forwarded).status()) == Reason::kInvalidArgument);
}

TEST_CASE("Effective configs survive encoding and decoding, and convert to the admin client's structs") {
  const DescribeConfigsRequest request{{{Topic("orders"), {"retention.ms"}}, {Topic("gone")}}};
  bool forwarded = false;
  const auto asked = DecodeDescribeConfigs(EncodeDescribeConfigs(request), &forwarded);
  REQUIRE(asked.ok());
  CHECK(asked->resources[0].keys == request.resources[0].keys);
  CHECK(asked->resources[1].resource == Topic("gone"));

  DescribeConfigsResponse response =
      DescribeConfigs(*asked, *ImageWith({{Topic("orders"), "retention.ms", "6"}}), kSelf, {});
  response.stale = true;
  const auto answer = DecodeConfigs(EncodeConfigs(response));
  REQUIRE(answer.ok());
  const std::vector<ResourceDescription> shown = ToResults(*answer);
  REQUIRE(shown.size() == 2);
  CHECK(shown[0].stale);
  REQUIRE(shown[0].configs.size() == 1);
  CHECK(shown[0].configs[0].key == "retention.ms");
  CHECK(shown[0].configs[0].value == "6");
  CHECK(shown[0].configs[0].source == ConfigSource::kTopic);
  CHECK(shown[0].configs[0].synonyms.size() == 1);
  CHECK(KafkaErrorOf(shown[1].status) == 3);
}

}  // namespace
}  // namespace quorate::requests
