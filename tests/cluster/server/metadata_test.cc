// Tests Metadata responses about brokers, topics and partitions. The expected values were recorded from Kafka 4.4.
#include "wire/messages/metadata.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/all.h"
#include "cluster/server/small_cluster.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/cluster.h"
#include "wire/messages/find_coordinator.h"

namespace quorate::kafka {
namespace {

using testing::SmallCluster;
using wire::MetadataRequest;
using wire::MetadataResponse;

MetadataRequest AskFor(std::initializer_list<const char*> names, bool create = false) {
  MetadataRequest request;
  request.topics.emplace();
  for (const char* name : names) request.topics->push_back({Uuid(), name});
  request.allow_auto_topic_creation = create;
  return request;
}

TEST_CASE("A broker whose disk hangs closes the connection instead of naming itself as leader", "[kafka]") {
  SmallCluster cluster({1, 2, 3});
  cluster.CreateOn("led", {1, 2});  // broker 1 answers the requests, and the first replica leads
  cluster.CreateOn("followed", {2, 1});
  cluster.CreateOn("sole", {1});
  bool hangs = false;
  cluster.backend.redirects_clients = [&hangs] { return hangs; };
  ApiTable table;
  ServeBrokerApis(cluster.backend, &table);
  const auto closes = [&](const auto& request, int16_t version) {
    CallContext context;
    context.listener = "PLAINTEXT";
    return testing::Ask(table, request, version, context).exchange->closed.has_value();
  };
  CHECK_FALSE(closes(AskFor({"led"}), 12));
  hangs = true;
  CHECK(closes(AskFor({"followed", "led"}), 12));

  CHECK_FALSE(closes(AskFor({"followed", "sole", "unknown"}), 12));
  CHECK_FALSE(closes(MetadataRequest(), 12));

  const int coordinator = GENERATE(1, 2);
  cluster.CreateOn("__consumer_offsets", {coordinator, 3});
  wire::FindCoordinatorRequest find;
  find.key = "group";
  find.coordinator_keys = {"group"};
  for (const int16_t version : {int16_t{3}, int16_t{4}}) CHECK(closes(find, version) == (coordinator == 1));
}

TEST_CASE("A string in a response is truncated to Kafka's limit of 32,767 bytes", "[kafka]") {
  SmallCluster cluster({1});
  const std::string name(40'000, 'x');
  CHECK(cluster.Ask<MetadataResponse>(AskFor({name.c_str()}), 12).topics.at(0).name.value_or("").size() == 32'767);
}

TEST_CASE("Metadata names brokers, topics and leaders (K-M1)", "[kafka]") {
  SmallCluster cluster({1, 2, 3});
  const PartitionId id = cluster.CreateOn("orders", {2, 3});
  MetadataRequest all;
  const auto response = cluster.Ask<MetadataResponse>(all, 12);
  REQUIRE(response.brokers.size() == 3);
  CHECK(response.brokers[1].host == "broker");
  CHECK(response.brokers[1].port == 9002);
  CHECK(response.cluster_id == controller::kCluster.ToString());
  CHECK(response.controller_id == 1);
  REQUIRE(response.topics.size() == 1);
  const MetadataResponse::Topic& topic = response.topics[0];
  CHECK(topic.name == "orders");
  CHECK(topic.topic_id == id.topic.value());
  CHECK(topic.topic_authorized_operations == INT32_MIN);
  REQUIRE(topic.partitions.size() == 1);
  CHECK(topic.partitions[0].leader_id == 2);
  CHECK(topic.partitions[0].replica_nodes == std::vector<int32_t>{2, 3});
  CHECK(topic.partitions[0].isr_nodes == std::vector<int32_t>{2, 3});

  // An empty list means all topics in version 0, and no topics in later versions.
  CHECK(cluster.Ask<MetadataResponse>(AskFor({}), 0).topics.size() == 1);
  CHECK(cluster.Ask<MetadataResponse>(AskFor({}), 1).topics.empty());
}

TEST_CASE("Metadata lists a missing topic with its error (K-M2)", "[kafka]") {
  SmallCluster cluster({1});
  const PartitionId id = cluster.CreateOn("orders", {1});
  const std::string too_long(250, 'x');
  const auto named =
      cluster.Ask<MetadataResponse>(AskFor({"none", "orders", "a/b", "..", "", too_long.c_str(), "orders"}), 12);
  std::vector<int16_t> codes;
  for (const MetadataResponse::Topic& topic : named.topics) codes.push_back(topic.error_code);
  CHECK(codes == std::vector<int16_t>{3, 0, 17, 17, 17, 17});

  MetadataRequest by_id;
  by_id.topics = {{id.topic.value(), std::nullopt}, {Uuid(7, 7), std::nullopt}, {Uuid(), std::nullopt}};
  const auto found = cluster.Ask<MetadataResponse>(by_id, 12);
  REQUIRE(found.topics.size() == 3);
  CHECK(found.topics[0].name == "orders");
  CHECK(found.topics[1].error_code == wire::kUnknownTopicId);
  CHECK(found.topics[1].topic_id == Uuid(7, 7));
  CHECK(found.topics[2].error_code == wire::kInvalidRequest);
  CHECK(cluster.Ask<MetadataResponse>(by_id, 10).topics[0].error_code == wire::kInvalidRequest);
}

// The Java admin client describes a topic by id with an empty name, not a null one.
TEST_CASE("Metadata finds a topic by its id even if the request has a name too", "[kafka]") {
  SmallCluster cluster({1});
  const PartitionId orders = cluster.CreateOn("orders", {1});
  const PartitionId payments = cluster.CreateOn("payments", {1});
  MetadataRequest request = AskFor({}, true);
  request.topics->push_back({orders.topic.value(), ""});
  request.topics->push_back({payments.topic.value(), ""});
  request.topics->push_back({Uuid(7, 7), "deleted"});
  for (const int16_t version : {int16_t{12}, int16_t{13}}) {
    const auto response = cluster.Ask<MetadataResponse>(request, version);
    REQUIRE(response.topics.size() == 3);
    CHECK(response.topics[0].name == "orders");
    CHECK(response.topics[0].partitions.size() == 1);
    CHECK(response.topics[1].name == "payments");
    CHECK(response.topics[2].error_code == wire::kUnknownTopicId);
    CHECK(response.topics[2].topic_id == Uuid(7, 7));
  }
  CHECK_FALSE(cluster.cluster.image()->FindTopic("deleted").has_value());
}

TEST_CASE("A leaderless partition has LEADER_NOT_AVAILABLE and lists its offline replicas (K-M4)", "[kafka]") {
  SmallCluster cluster({1, 2});
  cluster.CreateOn("solo", {2});
  cluster.Fence(2);
  const auto response = cluster.Ask<MetadataResponse>(AskFor({"solo"}), 12);
  CHECK(response.brokers.size() == 1);
  CHECK(response.topics[0].error_code == wire::kNone);
  const MetadataResponse::Partition& partition = response.topics[0].partitions.at(0);
  CHECK(partition.error_code == wire::kLeaderNotAvailable);
  CHECK(partition.leader_id == -1);
  CHECK(partition.leader_epoch == 1);
  CHECK(partition.offline_replicas == std::vector<int32_t>{2});
}

TEST_CASE("Metadata lists only the brokers that advertise the client's listener (K-M6)", "[kafka]") {
  SmallCluster cluster({1});
  cluster.CreateOn("orders", {1});
  const auto response = cluster.Ask<MetadataResponse>(AskFor({"orders"}), 12, "EXTERNAL");
  CHECK(response.brokers.empty());
  CHECK(response.controller_id == -1);
  CHECK(response.topics[0].partitions[0].error_code == wire::kListenerNotFound);
  const auto older = cluster.Ask<MetadataResponse>(AskFor({"orders"}), 5, "EXTERNAL");
  CHECK(older.topics[0].partitions[0].error_code == wire::kLeaderNotAvailable);
}

TEST_CASE("A requested topic is auto-created if both the client and the broker allow it (K-M3)", "[kafka]") {
  SmallCluster cluster({1});
  CHECK(cluster.Ask<MetadataResponse>(AskFor({"new"}, false), 12).topics[0].error_code == 3);
  CHECK_FALSE(cluster.cluster.image()->FindTopic("new").has_value());
  const auto response = cluster.Ask<MetadataResponse>(AskFor({"new", "a/b", "__consumer_offsets"}, true), 12);
  CHECK(response.topics[0].error_code == wire::kNone);
  CHECK(response.topics[0].partitions.size() == 1);
  CHECK(response.topics[1].error_code == wire::kInvalidTopicException);
  CHECK(response.topics[2].error_code == wire::kUnknownTopicOrPartition);
  CHECK(cluster.cluster.image()->topic_count() == 1);

  ApiTable limited;
  cluster.backend.auto_create_topics_max = cluster.backend.requests->Image()->topic_count();
  ServeMetadata(cluster.backend, &limited);
  const auto beyond = testing::Ask(limited, AskFor({"other"}, true), 12);
  CHECK(beyond.Answer<MetadataResponse>().topics[0].error_code == wire::kPolicyViolation);
  CHECK_FALSE(cluster.backend.requests->Image()->FindTopic("other").has_value());

  ApiTable without;
  cluster.backend.auto_create_topics = false;
  ServeMetadata(cluster.backend, &without);
  const auto asked = testing::Ask(without, AskFor({"other"}, true), 12);
  CHECK(asked.Answer<MetadataResponse>().topics[0].error_code == 3);
}

TEST_CASE("An auto-created topic gets the defaults that are set in the broker's file", "[kafka]") {
  SmallCluster cluster({1, 2, 3});  // the controller's defaults are one partition and three replicas
  const auto shape_of = [&](const char* name) {
    const auto response = cluster.Ask<MetadataResponse>(AskFor({name}, true), 12);
    const auto& partitions = response.topics.at(0).partitions;
    return absl::StrCat(partitions.size(), " x ", partitions.at(0).replica_nodes.size());
  };
  cluster.properties = {{"num.partitions", "4"}};
  CHECK(shape_of("wide") == "4 x 3");
  cluster.properties = {{"default.replication.factor", "1"}};
  CHECK(shape_of("single") == "1 x 1");
}

TEST_CASE("An auto-created topic gets the controller's defaults if the broker's file has none", "[kafka]") {
  SmallCluster cluster({1});
  std::vector<int32_t> requested;
  cluster.requests.On<controller::CreateTopicsRequest>(
      [&](const controller::CreateTopicsRequest& request, const CallContext&) {
        requested = {request.topics.at(0).partitions, request.topics.at(0).replication_factor};
        return controller::CreateTopicsResponse();
      });
  cluster.Ask<MetadataResponse>(AskFor({"new"}, true), 12);
  CHECK(requested == std::vector<int32_t>{-1, -1});
}

TEST_CASE("DescribeCluster lists fenced brokers when it is asked to", "[kafka]") {
  SmallCluster cluster({1, 2});
  cluster.Fence(2);
  wire::DescribeClusterRequest request;
  request.include_cluster_authorized_operations = true;
  const auto live = cluster.Ask<wire::DescribeClusterResponse>(request, 2);
  REQUIRE(live.brokers.size() == 1);
  CHECK(live.cluster_authorized_operations == 8096);
  request.include_fenced_brokers = true;
  const auto all = cluster.Ask<wire::DescribeClusterResponse>(request, 2);
  REQUIRE(all.brokers.size() == 2);
  CHECK(all.brokers[1].is_fenced);
  CHECK(all.brokers[1].port == 9002);
  request.endpoint_type = 2;
  CHECK(cluster.Ask<wire::DescribeClusterResponse>(request, 2).error_code == wire::kMismatchedEndpointType);
  request.endpoint_type = 5;
  CHECK(cluster.Ask<wire::DescribeClusterResponse>(request, 2).error_code == wire::kUnsupportedEndpointType);
}

using PartitionsRequest = wire::DescribeTopicPartitionsRequest;
using PartitionsResponse = wire::DescribeTopicPartitionsResponse;

// Formats a response as text. For example, "a:0:1 b:0 next b:1" means partitions 0 and 1 of topic a, partition 0 of
// topic b, and a cursor at partition 1 of topic b. A "!" follows the name of a topic that has an error.
std::string ShownPartitions(const PartitionsResponse& response) {
  std::string text;
  for (const PartitionsResponse::Topic& topic : response.topics) {
    absl::StrAppend(&text, text.empty() ? "" : " ", *topic.name, topic.error_code == 0 ? "" : "!");
    for (const PartitionsResponse::Partition& partition : topic.partitions) {
      absl::StrAppend(&text, ":", partition.partition_index);
      CHECK((partition.eligible_leader_replicas.has_value() && partition.last_known_elr.has_value()));
    }
  }
  if (!response.next_cursor.has_value()) return text;
  return absl::StrCat(text, " next ", response.next_cursor->topic_name, ":", response.next_cursor->partition_index);
}

TEST_CASE("DescribeTopicPartitions goes through a cluster page by page (K-M10)", "[kafka]") {
  SmallCluster cluster({1});
  REQUIRE(cluster.cluster.Create({"b", 3, 1}).status.ok());
  REQUIRE(cluster.cluster.Create({"a", 2, 1}).status.ok());
  cluster.requests.image = cluster.cluster.image();
  PartitionsRequest request;
  CHECK(ShownPartitions(cluster.Ask<PartitionsResponse>(request, 0)) == "a:0:1 b:0:1:2");
  request.topics = {{"none"}, {"b"}};
  CHECK(ShownPartitions(cluster.Ask<PartitionsResponse>(request, 0)) == "b:0:1:2 none!");
  request.topics = {};
  for (const int32_t limit : {0, 1, 2, 3, 5}) {
    INFO(limit);
    request.cursor.reset();
    request.response_partition_limit = limit;
    std::string seen;
    for (int pages = 0; pages < 6; ++pages) {
      const auto page = cluster.Ask<PartitionsResponse>(request, 0);
      for (const PartitionsResponse::Topic& topic : page.topics) {
        CHECK_FALSE(topic.partitions.empty());
        for (const auto& partition : topic.partitions) absl::StrAppend(&seen, *topic.name, partition.partition_index);
      }
      if (!page.next_cursor.has_value()) break;
      request.cursor = PartitionsRequest::Cursor{page.next_cursor->topic_name, page.next_cursor->partition_index};
    }
    CHECK(seen == "a0a1b0b1b2");
  }
  request.topics = {{"a"}};
  request.cursor = PartitionsRequest::Cursor{"a", -1};
  CHECK(cluster.Ask<PartitionsResponse>(request, 0).topics.at(0).error_code == wire::kInvalidRequest);
}

}  // namespace
}  // namespace quorate::kafka
