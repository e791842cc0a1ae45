// Tests AdminClient against real nodes. Each request must reach its leader or coordinator, even after a failover.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/admin_client.h"
#include "quorate/blocking.h"
#include "quorate/kafka_errors.h"
#include "quorate/producer.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"

namespace quorate::client::admin_cluster {
namespace {

template <typename T>
T Must(absl::StatusOr<T> result) {
  INFO(result.status());
  REQUIRE(result.ok());
  return *std::move(result);
}

// Formats each partition with its offset or error, for example "mail-0:3 mail-1:UNKNOWN_TOPIC_OR_PARTITION ".
std::string Shown(const absl::StatusOr<std::vector<PartitionOffset>>& results) {
  std::string text;
  for (const auto& [partition, offset, epoch, status] : Must(results)) {
    absl::StrAppend(&text, partition.topic, "-", partition.partition, ":",
                    status.ok() ? absl::StrCat(offset) : std::string(KafkaErrorName(KafkaErrorOf(status))), " ");
  }
  return text;
}

std::vector<Endpoint> BrokerPort(TestCluster& cluster, int id) {
  for (const Endpoint& endpoint : cluster.node(id)->advertised_endpoints()) {
    if (endpoint.listener != "CONTROLLER") return {endpoint};
  }
  return {};
}

TEST_CASE("AdminClient finds leaders and coordinators from one bootstrap server", "[client]") {
  const auto cluster = Must(TestCluster::Create({.nodes = 3, .start_timeout = absl::Seconds(120)}));
  const auto admin = Must(AdminClient::Create({.servers = BrokerPort(*cluster, 1), .timeout = absl::Seconds(120)}));
  const NodeId one(1), two(2), three(3);
  REQUIRE(cluster->CreateTopic({.name = "mail", .assignments = {{one, two}, {two, three}, {three, one}}}).ok());
  const std::vector<TopicPartition> mail = {{"mail", 2}, {"mail", 0}, {"mail", 1}};
  const auto producer = Must(Producer::Create(cluster->node(1), {}));
  for (const int32_t partition : {0, 1, 1, 2, 2, 2}) {
    ProducerRecord record;
    record.topic = "mail";
    record.partition = partition;
    producer->Send(record, nullptr);
  }
  REQUIRE(producer->Flush(absl::Seconds(120)).ok());

  CHECK(Shown(admin->ListOffsets(mail, PartitionOffset::kLatest)) == "mail-2:3 mail-0:1 mail-1:2 ");
  CHECK(Shown(admin->ListOffsets({{"mail", 3}, {"other", 0}, {"mail", 0}}, INT64_MAX)) ==
        "mail-3:UNKNOWN_TOPIC_OR_PARTITION other-0:UNKNOWN_TOPIC_OR_PARTITION mail-0:-1 ");
  CHECK(Shown(admin->DeleteRecords({{{"mail", 2}, 2}, {{"mail", 1}, -1}, {{"mail", 0}, 9}})) ==
        "mail-2:2 mail-1:2 mail-0:OFFSET_OUT_OF_RANGE ");

  const std::vector<std::string> groups = {"a", "b", "c", "d"};
  for (const std::string& group : groups) {
    CHECK(Shown(admin->AlterGroupOffsets(group, {{{"mail", 1}, 2}, {{"mail", 0}, 1}})) == "mail-1:2 mail-0:1 ");
  }
  CHECK(Shown(admin->DeleteGroupOffsets("a", {{"mail", 0}})) == "mail-0:-1 ");
  CHECK(Shown(admin->ListGroupOffsets("a")) == "mail-1:2 ");
  CHECK(Shown(admin->AlterGroupOffsetsWithMetadata("a", {{{{"mail", 1}, 2, 7}, "note"}})) == "mail-1:2 ");
  const OffsetWithMetadata noted = Must(admin->ListGroupOffsetsWithMetadata("a")).at(0);
  CHECK((noted.position.leader_epoch == 7 && noted.metadata == "note"));
  CHECK(Must(admin->ListGroups()).size() == 4);
  const std::vector<GroupDescription> described = Must(admin->DescribeGroups({"missing", "d"}));
  CHECK(KafkaErrorOf(described[0].status) == kafka_errors::kGroupIdNotFound);
  CHECK(described[1].state == "Empty");
  CHECK(described[1].coordinator != kNoNode);
  CHECK(Must(admin->DescribeLogDirs(std::nullopt)).size() == 3);

  cluster->Kill(3);
  CHECK(Shown(admin->ListOffsets(mail, PartitionOffset::kLatest)) == "mail-2:3 mail-0:1 mail-1:2 ");
  CHECK(Shown(admin->ListGroupOffsets("b")) == "mail-0:1 mail-1:2 ");
  for (const GroupResult& result : Must(admin->DeleteGroups(groups))) CHECK(result.status.ok());
  CHECK(Must(admin->ListGroups()).empty());
}

TEST_CASE("An open transaction is listed, described, and aborted in one partition", "[client]") {
  const auto cluster = Must(TestCluster::Create({.start_timeout = absl::Seconds(120)}));
  const auto admin = Must(AdminClient::Create({.servers = BrokerPort(*cluster, 1), .timeout = absl::Seconds(120)}));
  REQUIRE(cluster->CreateTopic({.name = "mail", .partitions = 1}).ok());
  CHECK(Must(admin->ListTransactions({})).empty());
  const auto producer =
      Must(Producer::Create(cluster->node(1), {.transactional_id = "t", .transaction_timeout = absl::Minutes(10)}));
  const auto begun = Await<absl::Status>([&](auto done) { producer->BeginTransaction(std::move(done)); });
  REQUIRE(begun == absl::OkStatus());
  producer->Send({.topic = "mail", .value = "open"}, nullptr);
  REQUIRE(producer->Flush(absl::Seconds(120)).ok());

  const TransactionListing listed = Must(admin->ListTransactions({.states = {"Ongoing"}, .id_pattern = "t.*"})).at(0);
  CHECK(listed.coordinator == NodeId(1));
  CHECK(Must(admin->ListTransactions({.older_than = absl::Hours(1)})).empty());
  CHECK(KafkaErrorOf(admin->ListTransactions({.id_pattern = "("}).status()) != kafka_errors::kNone);
  const std::vector<TransactionDescription> described = Must(admin->DescribeTransactions({"missing", "t"}));
  CHECK(KafkaErrorName(KafkaErrorOf(described.at(0).status)) == "TRANSACTIONAL_ID_NOT_FOUND");
  CHECK(described.at(1).timeout == absl::Minutes(10));
  CHECK(described.at(1).partitions == std::vector<TopicPartition>{{"mail", 0}});

  const auto writer = [&] { return Must(admin->DescribeProducers({{"mail", 0}})).at(0).producers.at(0); };
  CHECK(writer().producer_id == listed.producer_id);
  CHECK(writer().transaction_start == 0);
  CHECK(admin->AbortTransaction({"mail", 0}, writer()) == absl::OkStatus());
  CHECK(writer().transaction_start == -1);
}

TEST_CASE("Topic changes, features, elections and descriptions work through Kafka's protocol", "[client]") {
  const auto cluster = Must(TestCluster::Create({.start_timeout = absl::Seconds(120)}));
  const std::vector<Endpoint> servers = BrokerPort(*cluster, 1);
  const auto admin = Must(AdminClient::Create({.servers = servers}));
  const auto created = Must(admin->CreateTopics({{.name = "x"}, {.name = "b", .partitions = 2}, {.name = "x"}}, false));
  REQUIRE(created.size() == 3);
  CHECK(created[1].partitions == 2);
  CHECK(KafkaErrorOf(created[2].status) == kafka_errors::kInvalidRequest);
  CHECK(Must(admin->CreatePartitions({{"b", 3}}, false)).front().status.ok());
  CHECK(
      Must(admin->AlterConfigs({{{.name = "b"}, {{.key = "retention.ms", .value = "5"}}}}, false)).front().status.ok());
  const TopicDescription topic = Must(admin->DescribeTopics({{"b"}})).front();
  CHECK(topic.topic_id == created[1].topic_id);
  CHECK(topic.partitions.size() == 3);
  CHECK(topic.configs.at("retention.ms") == "5");

  const std::vector<FeatureDescription> features = Must(admin->DescribeFeatures());
  const auto version = std::find_if(features.begin(), features.end(), [](const FeatureDescription& feature) {
    return feature.name == "quorate.version";
  });
  REQUIRE(version != features.end());
  const auto beyond = static_cast<int16_t>(version->supported_max + 1);
  CHECK(KafkaErrorOf(admin->UpdateFeatures({{"quorate.version", beyond}}, true)) ==
        kafka_errors::kInvalidUpdateVersion);

  const auto elected = Must(admin->ElectLeaders(Election::kPreferred, {{{"b", 1}}}));
  CHECK(KafkaErrorOf(elected.at(0).status) == kafka_errors::kElectionNotNeeded);
  CHECK(KafkaErrorOf(admin->UnregisterBroker(NodeId(9))) == kafka_errors::kBrokerIdNotRegistered);
  CHECK_FALSE(Must(admin->ClusterName()).empty());
  CHECK(Must(Must(admin->DescribeBrokerVersions()).at(0).apis).back().key < 10000);
  CHECK(Must(admin->DeleteTopics({"b"})).front().topic_id == topic.topic_id);
}

}  // namespace
}  // namespace quorate::client::admin_cluster
