// Tests CreatePartitions, which adds partitions to existing topics.
#include "controller/new_partitions.h"

#include <string>

#include "controller/cluster.h"
#include "controller/errors.h"
#include "quorate/limits.h"

namespace quorate::controller {
namespace {

using GrownTopic = CreatePartitionsRequest::Topic;

absl::Status Extend(Cluster& cluster, const GrownTopic& topic, bool validate_only = false) {
  auto response = cluster.Take(cluster.controller().CreatePartitions({{topic}, validate_only}, cluster.ctx()));
  if (!response.ok()) return response.status();
  REQUIRE(response->topics.size() == 1);
  CHECK(response->topics[0].name == topic.name);
  return response->topics[0].status;
}

TEST_CASE("each new partition has a leader, and as many replicas as the existing partitions") {
  Cluster cluster;
  cluster.Start({1, 2, 3});
  const TopicId id = cluster.Create({"t", 2, 2}).id;
  REQUIRE(Extend(cluster, {"t", 5}, true).ok());
  CHECK(cluster.image()->FindTopic("t")->partition_count == 2);
  REQUIRE(Extend(cluster, {"t", 5}).ok());
  CHECK(cluster.image()->FindTopic("t")->partition_count == 5);
  for (int p = 2; p < 5; ++p) {
    const PartitionInfo info = cluster.At({id, p});
    CHECK(info.replicas.size() == 2);
    CHECK(info.isr == info.replicas);
    CHECK(info.leader == info.replicas.front());
  }
  REQUIRE(Extend(cluster, {"t", 7, {{Nodes({3, 1}), Nodes({2, 3})}}}).ok());
  CHECK(cluster.At({id, 5}).replicas == Nodes({3, 1}));
  CHECK(cluster.At({id, 6}).leader == NodeId(2));
}

TEST_CASE("partitions can't be added to __consumer_offsets or __transaction_state") {
  const std::string name = GENERATE(as<std::string>{}, "__consumer_offsets", "__transaction_state");
  Cluster cluster;
  cluster.Start({1});
  REQUIRE(cluster.Create({name, 5, 1}).status.ok());
  CHECK(KafkaErrorOf(Extend(cluster, {name, 9})) == kInvalidPartitions);
  CHECK(cluster.image()->FindTopic(name)->partition_count == 5);
}

TEST_CASE("invalid requests to add partitions are refused with Kafka's errors") {
  Cluster cluster;
  cluster.Start({1, 2});
  cluster.Register(3);  // stays fenced
  REQUIRE(cluster.Create({"t", 3, 1}).status.ok());
  struct Case {
    GrownTopic topic;
    int16_t error;
  };
  const Case cases[] = {
      {{"none", 3}, kUnknownTopicOrPartition},
      {{"t", 3}, kInvalidPartitions},
      {{"t", 0}, kInvalidPartitions},
      {{"t", -1}, kInvalidPartitions},
      {{"t", limits::kPartitionsPerTopicMax + 1}, kInvalidPartitions},
      {{"t", INT32_MAX}, kInvalidPartitions},
      {{"t", 20'000}, kPolicyViolation},
      {{"t", 5, {{Nodes({1})}}}, kInvalidReplicaAssignment},
      {{"t", 4, std::vector<std::vector<NodeId>>()}, kInvalidReplicaAssignment},
      {{"t", 4, {{Nodes({1, 2})}}}, kInvalidReplicaAssignment},
      {{"t", 4, {{Nodes({3})}}}, kInvalidReplicaAssignment},
      {{"t", 4, {{Nodes({9})}}}, kInvalidReplicaAssignment},
  };
  const size_t logged = cluster.log().size();
  for (const Case& c : cases) {
    INFO(c.topic.name << " " << c.topic.count);
    CHECK(KafkaErrorOf(Extend(cluster, c.topic)) == c.error);
  }
  CHECK(cluster.log().size() == logged);

  REQUIRE(cluster.Create({"u", 1, 1}).status.ok());
  auto response = cluster.Take(cluster.controller().CreatePartitions({{{"t", 4}, {"u", 2}, {"t", 5}}}, cluster.ctx()));
  REQUIRE(response.ok());
  CHECK(KafkaErrorOf(response->topics[0].status) == kInvalidRequest);
  CHECK(response->topics[1].status.ok());
  CHECK(KafkaErrorOf(response->topics[2].status) == kInvalidRequest);
}

}  // namespace
}  // namespace quorate::controller
