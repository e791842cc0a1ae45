// Tests creating and deleting topics. The error codes and messages must be the same as Kafka's.
#include "wire/messages/topics.h"

#include <string>

#include "cluster/server/small_cluster.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/quorum.h"

namespace quorate::kafka {
namespace {

using testing::SmallCluster;
using wire::CreateTopicsRequest;
using wire::CreateTopicsResponse;
using wire::DeleteTopicsRequest;
using wire::DeleteTopicsResponse;

CreateTopicsRequest::CreatableTopic Topic(const std::string& name, int32_t partitions, int16_t replicas) {
  CreateTopicsRequest::CreatableTopic topic;
  topic.name = name;
  topic.num_partitions = partitions;
  topic.replication_factor = replicas;
  return topic;
}

TEST_CASE("Each topic in a CreateTopics request succeeds or fails independently", "[kafka]") {
  SmallCluster cluster({1, 2, 3});
  cluster.CreateOn("there", {1});
  CreateTopicsRequest request;
  request.topics = {Topic("new", 4, 2), Topic("there", 1, 1), Topic("none", 0, 1), Topic("many", 1, 4),
                    Topic("a/b", 1, 1)};
  CreateTopicsRequest::CreatableTopic& assigned = request.topics.emplace_back(Topic("assigned", -1, -1));
  assigned.assignments.resize(1);
  assigned.assignments[0].broker_ids = {3, 1};
  const auto response = cluster.Ask<CreateTopicsResponse>(request, 7);
  REQUIRE(response.topics.size() == 6);
  CHECK(response.topics[0].error_code == wire::kNone);
  CHECK_FALSE(response.topics[0].error_message.has_value());
  CHECK(response.topics[0].num_partitions == 4);
  CHECK(response.topics[0].replication_factor == 2);
  CHECK(response.topics[0].topic_id == cluster.cluster.image()->FindTopic("new")->id.value());
  CHECK(response.topics[1].error_code == wire::kTopicAlreadyExists);
  CHECK(response.topics[1].error_message == "Topic 'there' already exists.");
  CHECK(response.topics[1].num_partitions == -1);
  CHECK(response.topics[2].error_code == wire::kInvalidPartitions);
  CHECK(response.topics[3].error_code == wire::kInvalidReplicationFactor);
  CHECK(response.topics[4].error_code == wire::kInvalidTopicException);
  CHECK(response.topics[5].error_code == wire::kNone);
  const TopicId id = cluster.cluster.image()->FindTopic("assigned")->id;
  CHECK(cluster.cluster.image()->FindPartition(id, 0)->leader == NodeId(3));

  request.topics = {Topic("dry", 1, 1)};
  request.validate_only = true;
  CHECK(cluster.Ask<CreateTopicsResponse>(request, 7).topics[0].error_code == wire::kNone);
  CHECK_FALSE(cluster.cluster.image()->FindTopic("dry").has_value());
}

TEST_CASE("Without an active controller, each topic gets a retriable error", "[kafka]") {
  SmallCluster cluster({1});
  cluster.requests.On<controller::CreateTopicsRequest>([](const auto&, const CallContext& context) {
    CHECK(context.deadline == Instant::FromNanos(3'000'000'000));
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "node 1 reaches 1 of 3 voters");
  });
  CreateTopicsRequest request;
  request.topics = {Topic("a", 1, 1), Topic("b", 1, 1)};
  request.timeout_ms = 2000;
  const auto response = cluster.Ask<CreateTopicsResponse>(request, 5);
  REQUIRE(response.topics.size() == 2);
  CHECK(response.topics[1].name == "b");
  CHECK(response.topics[1].error_code == wire::kRequestTimedOut);
  CHECK(response.topics[1].error_message == "node 1 reaches 1 of 3 voters");
}

TEST_CASE("Topics are deleted by name or by id", "[kafka]") {
  SmallCluster cluster({1});
  cluster.CreateOn("a", {1});
  const PartitionId b = cluster.CreateOn("b", {1});
  const PartitionId c = cluster.CreateOn("c", {1});
  DeleteTopicsRequest older;
  older.topic_names = {"a", "none"};
  older.timeout_ms = 1000;
  const auto by_name = cluster.Ask<DeleteTopicsResponse>(older, 5);
  REQUIRE(by_name.responses.size() == 2);
  CHECK(by_name.responses[0].error_code == wire::kNone);
  CHECK(by_name.responses[1].name == "none");
  CHECK(by_name.responses[1].error_code == wire::kUnknownTopicOrPartition);

  DeleteTopicsRequest request;
  request.timeout_ms = 1000;
  request.topics = {
      {std::nullopt, b.topic.value()}, {std::nullopt, Uuid(7, 7)}, {"c", c.topic.value()}, {std::nullopt, Uuid()}};
  const auto by_id = cluster.Ask<DeleteTopicsResponse>(request, 6);
  REQUIRE(by_id.responses.size() == 4);
  CHECK(by_id.responses[0].error_code == wire::kNone);
  CHECK(by_id.responses[0].name == "b");
  CHECK(by_id.responses[1].error_code == wire::kUnknownTopicId);
  CHECK(by_id.responses[1].topic_id == Uuid(7, 7));
  CHECK(by_id.responses[2].error_code == wire::kInvalidRequest);
  CHECK(by_id.responses[3].error_code == wire::kInvalidRequest);
  CHECK(cluster.cluster.image()->topic_count() == 1);
}

TEST_CASE("A topic that appears twice in a request gets a single error entry", "[kafka]") {
  SmallCluster cluster({1});
  const PartitionId id = cluster.CreateOn("there", {1});
  CreateTopicsRequest creation;
  creation.topics = {Topic("a", 1, 1), Topic("b", 1, 1), Topic("a", 1, 1)};
  const auto created = cluster.Ask<CreateTopicsResponse>(creation, 7);
  REQUIRE(created.topics.size() == 2);
  CHECK(created.topics[0].error_code == wire::kInvalidRequest);
  CHECK(created.topics[1].error_code == wire::kNone);

  DeleteTopicsRequest deletion;
  deletion.timeout_ms = 1000;
  deletion.topics = {{std::nullopt, id.topic.value()}, {std::nullopt, id.topic.value()}};
  const auto deleted = cluster.Ask<DeleteTopicsResponse>(deletion, 6);
  REQUIRE(deleted.responses.size() == 1);
  CHECK(deleted.responses[0].error_code == wire::kInvalidRequest);
  CHECK(cluster.cluster.image()->FindTopic("there").has_value());

  wire::CreatePartitionsRequest growth;
  growth.timeout_ms = 1000;
  growth.topics = {{"there", 2, {}}, {"there", 3, {}}};
  const auto grown = cluster.Ask<wire::CreatePartitionsResponse>(growth, 3);
  REQUIRE(grown.results.size() == 1);
  CHECK(grown.results[0].error_code == wire::kInvalidRequest);
}

TEST_CASE("DescribeQuorum describes the metadata partition and treats all other partitions as unknown", "[kafka]") {
  SmallCluster cluster({1});
  cluster.requests.On<requests::DescribeQuorumRequest>([](const auto&, const CallContext&) {
    QuorumDescription quorum;
    quorum.leader = NodeId(2);
    quorum.epoch = Epoch(5);
    quorum.high_watermark = Offset(100);
    ReplicaStatus voter;
    voter.key = {NodeId(2), DirectoryId(Uuid(1, 1))};
    voter.log_end = Offset(101);
    voter.last_fetch = absl::FromUnixMillis(1234);
    voter.last_caught_up = absl::InfinitePast();
    voter.endpoints = {{"CONTROLLER", "host", 9093}};
    quorum.voters = {voter};
    return quorum;
  });
  wire::DescribeQuorumRequest request;
  request.topics = {{"__cluster_metadata", {{0}, {1}}}, {"orders", {{0}}}};
  const auto response = cluster.Ask<wire::DescribeQuorumResponse>(request, 2);
  REQUIRE(response.topics.size() == 2);
  const auto& partition = response.topics[0].partitions.at(0);
  CHECK(partition.leader_id == 2);
  CHECK(partition.leader_epoch == 5);
  CHECK(partition.high_watermark == 100);
  REQUIRE(partition.current_voters.size() == 1);
  CHECK(partition.current_voters[0].log_end_offset == 101);
  CHECK(partition.current_voters[0].last_fetch_timestamp == 1234);
  CHECK(partition.current_voters[0].last_caught_up_timestamp == -1);
  CHECK(response.topics[0].partitions.at(1).error_code == wire::kUnknownTopicOrPartition);
  CHECK(response.topics[1].partitions.at(0).error_code == wire::kUnknownTopicOrPartition);
  REQUIRE(response.nodes.size() == 1);
  CHECK(response.nodes[0].listeners.at(0).port == 9093);
}

}  // namespace
}  // namespace quorate::kafka
