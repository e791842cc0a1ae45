// Any node accepts admin requests and forwards them to the controller if necessary. Changes take effect on all nodes.
#include <string>
#include <utility>

#include "cluster/requests/admin_codec.h"
#include "cluster/requests/methods.h"
#include "node/node_cluster.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

using metadata::ConfigResource;
using metadata::ConfigResourceType;

// Sends a request to `to`, and decodes the response.
template <typename Decode>
auto Ask(NodeCluster& cluster, const Endpoint& to, const char* method, std::string payload, Decode decode) {
  const auto bytes = cluster.Call(to, method, std::move(payload));
  INFO(bytes.status().ToString());
  REQUIRE(bytes.ok());
  auto answer = decode(*bytes);
  REQUIRE(answer.ok());
  return *std::move(answer);
}

TEST_CASE("Settings that are changed through one node take effect on every node") {
  NodeCluster cluster(3);
  cluster.StartAll();
  const int controller = cluster.AwaitController();
  REQUIRE(cluster.Create(controller, "orders", 1, 3).ok());
  const ConfigResource orders{ConfigResourceType::kTopic, "orders"};
  const ConfigResource all_brokers{ConfigResourceType::kBroker, ""};

  controller::AlterConfigsRequest change;
  change.resources = {{orders, {{"retention.ms", "5"}}},
                      {all_brokers, {{"log.segment.bytes", "1048576"}}},
                      {{ConfigResourceType::kTopic, "gone"}, {{"retention.ms", "5"}}}};
  const auto changed = Ask(cluster, cluster.Clients(Other(controller)), requests::kAlterConfigs,
                           requests::EncodeAlterConfigs(change), &requests::DecodeConfigOutcomes);
  REQUIRE(changed.resources.size() == 3);
  CHECK(changed.resources[0].status.ok());
  CHECK(changed.resources[1].status.ok());
  CHECK(KafkaErrorOf(changed.resources[2].status) == 3);

  for (int id = 1; id <= 3; ++id) {
    CAPTURE(id);
    requests::DescribeConfigsRequest question;
    question.resources = {{orders, {"retention.ms", "segment.bytes"}}, {{ConfigResourceType::kBroker, "1"}}};
    const auto answer = Ask(cluster, cluster.Clients(id), requests::kDescribeConfigs,
                            requests::EncodeDescribeConfigs(question), &requests::DecodeConfigs);
    CHECK_FALSE(answer.stale);
    REQUIRE(answer.resources[0].configs.size() == 2);
    CHECK(answer.resources[0].configs[0].value == "5");
    CHECK(answer.resources[0].configs[1].value == "1048576");
    CHECK(answer.resources[0].configs[1].source == config::Source::kCluster);
    CHECK(answer.resources[1].status.ok() == (id == 1));

    requests::DescribeTopicsCall call;
    call.names = {"orders"};
    const auto page = Ask(cluster, cluster.Clients(id), requests::kDescribeTopics, requests::EncodeDescribeTopics(call),
                          &requests::DecodeTopics);
    CHECK(page.topics[0].configs.at("retention.ms") == "5");
    CHECK(page.topics[0].configs.at("segment.bytes") == "1048576");
  }
}

TEST_CASE("Any node accepts requests to add partitions and to elect leaders") {
  NodeCluster cluster(3);
  cluster.StartAll();
  const int controller = cluster.AwaitController();
  REQUIRE(cluster.Create(controller, "orders", 1, 3).ok());
  const Endpoint other = cluster.Clients(Other(controller));

  const auto more =
      Ask(cluster, other, requests::kCreatePartitions, requests::EncodeCreatePartitions({{{"orders", 4}, {"gone", 2}}}),
          &requests::DecodePartitionsCreated);
  REQUIRE(more.topics.size() == 2);
  CHECK(more.topics[0].status.ok());
  CHECK(KafkaErrorOf(more.topics[1].status) == 3);
  CHECK(cluster.Partition(controller, "orders", 3).has_value());

  controller::ElectLeadersRequest election;
  election.partitions = {{"orders", 0}, {"orders", 9}};
  const auto elected =
      Ask(cluster, other, requests::kElectLeaders, requests::EncodeElectLeaders(election), &requests::DecodeElected);
  REQUIRE(elected.partitions.size() == 2);
  CHECK(KafkaErrorOf(elected.partitions[0].status) == 84);  // ELECTION_NOT_NEEDED: the preferred replica leads
  CHECK(KafkaErrorOf(elected.partitions[1].status) == 3);

  const auto refused = cluster.Call(other, requests::kUpdateFeatures,
                                    requests::EncodeUpdateFeatures({{{"no.such.feature", 1, false}}, true}));
  CHECK(KafkaErrorOf(refused.status()) != 0);
}

}  // namespace
}  // namespace quorate::node
