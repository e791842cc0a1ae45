// Tests the handlers of CreatePartitions, ElectLeaders, UpdateFeatures, FindCoordinator and DescribeLogDirs.
#include <string>
#include <vector>

#include "cluster/server/handlers/all.h"
#include "cluster/server/small_cluster.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "wire/coordinator_key.h"
#include "wire/errors.h"
#include "wire/messages/configs.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/partition_admin.h"
#include "wire/messages/quorum.h"
#include "wire/messages/topics.h"

namespace quorate::kafka {
namespace {

using testing::SmallCluster;
using wire::ElectLeadersRequest;
using wire::ElectLeadersResponse;
using wire::FindCoordinatorRequest;
using wire::FindCoordinatorResponse;

TEST_CASE("CreatePartitions adds partitions to existing topics", "[kafka]") {
  SmallCluster cluster({1, 2});
  cluster.CreateOn("t", {1});
  cluster.CreateOn("u", {1});
  wire::CreatePartitionsRequest request;
  request.timeout_ms = 1000;
  request.topics = {{"t", 3, {}}, {"none", 3, {}}, {"u", 2, {}}, {"w", 1, {}}};
  request.topics[2].assignments.emplace(1).at(0).broker_ids = {2};
  const auto response = cluster.Ask<wire::CreatePartitionsResponse>(request, 3);
  REQUIRE(response.results.size() == 4);
  CHECK(response.results[0].error_code == wire::kNone);
  CHECK(response.results[1].name == "none");
  CHECK(response.results[1].error_code == wire::kUnknownTopicOrPartition);
  CHECK_FALSE(response.results[1].error_message.has_value());
  CHECK(response.results[2].error_code == wire::kNone);
  const MetadataImagePtr& image = cluster.cluster.image();
  CHECK(image->FindTopic("t")->partition_count == 3);
  CHECK(image->FindPartition(image->FindTopic("u")->id, 1)->leader == NodeId(2));
}

TEST_CASE("ElectLeaders returns a result for each partition", "[kafka]") {
  SmallCluster cluster({1, 2});
  const PartitionId id = cluster.CreateOn("t", {1, 2});
  ElectLeadersRequest request;
  request.timeout_ms = 1000;
  request.topic_partitions.emplace();
  request.topic_partitions->push_back({"t", {0, 5}});
  request.topic_partitions->push_back({"none", {0}});
  const auto response = cluster.Ask<ElectLeadersResponse>(request, 2);
  CHECK(response.error_code == wire::kNone);
  REQUIRE(response.replica_election_results.size() == 2);
  REQUIRE(response.replica_election_results[0].partition_result.size() == 2);
  CHECK(response.replica_election_results[0].partition_result[0].error_code == wire::kElectionNotNeeded);
  CHECK(response.replica_election_results[0].partition_result[1].error_code == wire::kUnknownTopicOrPartition);
  CHECK(response.replica_election_results[1].topic == "none");

  cluster.Fence(2);
  cluster.Fence(1);
  cluster.cluster.Send(cluster.cluster.Beat(2));
  request.topic_partitions.reset();
  request.election_type = 1;
  const auto early = cluster.Ask<ElectLeadersResponse>(request, 1);
  REQUIRE(early.replica_election_results.size() == 1);
  CHECK(early.replica_election_results[0].partition_result.at(0).error_code == wire::kEligibleLeadersNotAvailable);
  cluster.cluster.ReportLogs(2);
  const auto all = cluster.Ask<ElectLeadersResponse>(request, 1);
  REQUIRE(all.replica_election_results.size() == 1);
  CHECK(all.replica_election_results[0].partition_result.at(0).error_code == wire::kNone);
  CHECK(cluster.cluster.At(id).leader == NodeId(2));

  request.election_type = 7;
  request.topic_partitions.emplace();
  request.topic_partitions->push_back({"t", {0}});
  const auto refused = cluster.Ask<ElectLeadersResponse>(request, 2);
  CHECK(refused.error_code == wire::kInvalidRequest);
  CHECK(refused.replica_election_results.at(0).partition_result.at(0).error_code == wire::kInvalidRequest);
}

// The Java admin client reports the top-level error only for the partitions that the response lists.
TEST_CASE("A refused AlterPartitionReassignments request lists every partition with the error", "[kafka]") {
  SmallCluster cluster({1});
  cluster.requests.On<controller::AlterReassignmentsRequest>(
      [](const auto&, const CallContext&) { return MakeKafkaError(wire::kClusterAuthorizationFailed, "not allowed"); });
  wire::AlterPartitionReassignmentsRequest request;
  request.allow_replication_factor_change = false;
  request.topics.push_back({"t", {{0, std::vector<int32_t>{1}}, {2, std::nullopt}}});
  request.topics.push_back({"u", {{1, std::nullopt}}});
  const auto response = cluster.Ask<wire::AlterPartitionReassignmentsResponse>(request, 1);
  CHECK(response.error_code == wire::kClusterAuthorizationFailed);
  CHECK_FALSE(response.allow_replication_factor_change);
  std::vector<std::string> listed;
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) {
      listed.push_back(topic.name + std::to_string(partition.partition_index));
      CHECK(partition.error_code == wire::kClusterAuthorizationFailed);
      CHECK(partition.error_message == "not allowed");
    }
  }
  CHECK(listed == std::vector<std::string>{"t0", "t2", "u1"});
}

TEST_CASE("UpdateFeatures refuses the whole request if one feature can't be updated", "[kafka]") {
  SmallCluster cluster({1});
  wire::UpdateFeaturesRequest request;
  request.feature_updates = {{std::string(kMetadataVersionFeature), kMetadataVersionMax}};
  const auto same = cluster.Ask<wire::UpdateFeaturesResponse>(request, 1);
  CHECK(same.error_code == wire::kNone);
  CHECK(same.results.size() == 1);
  request.feature_updates.push_back({"streams.version", 1});
  const auto refused = cluster.Ask<wire::UpdateFeaturesResponse>(request, 1);
  CHECK(refused.error_code == wire::kInvalidUpdateVersion);
  CHECK(refused.error_message.has_value());
  CHECK(refused.results.empty());
}

TEST_CASE("UpdateFeatures refuses an unknown upgrade type", "[kafka]") {
  SmallCluster cluster({1});
  wire::UpdateFeaturesRequest request;
  request.feature_updates = {{std::string(kMetadataVersionFeature), kMetadataVersionMax}};
  CHECK(cluster.Ask<wire::UpdateFeaturesResponse>(request, 0).error_code == wire::kNone);  // version 0 has no type
  for (int type = 0; type <= 4; ++type) {
    INFO(type);
    request.feature_updates[0].upgrade_type = static_cast<int8_t>(type);
    const wire::ErrorCode expected = type == 0 || type == 4 ? wire::kInvalidUpdateVersion : wire::kNone;
    CHECK(cluster.Ask<wire::UpdateFeaturesResponse>(request, 1).error_code == expected);
  }
}

TEST_CASE("K-M7: a coordinator key hashes to the same partition as in Kafka", "[kafka]") {
  CHECK(wire::CoordinatorPartition("", 50) == 0);
  CHECK(wire::CoordinatorPartition("a", 50) == 97 % 50);
  CHECK(wire::CoordinatorPartition("polygenelubricants", 50) == 0);  // hashes to -2^31, so abs() would overflow
  CHECK(wire::CoordinatorPartition("group-1", 1 << 30) == 293427299);
  CHECK(wire::CoordinatorPartition("\xc3\xa4", 1000) == 228);                 // U+00E4
  CHECK(wire::CoordinatorPartition("\xf0\x9f\x98\x80", 1 << 30) == 1772899);  // U+1F600: 31 * 0xd83d + 0xde00
  CHECK(wire::CoordinatorPartition("\xff", 1 << 30) == 0xfffd);
}

TEST_CASE("K-M8: the first FindCoordinator request creates the offsets topic, with as many replicas as possible",
          "[kafka]") {
  SmallCluster cluster({1, 2});
  FindCoordinatorRequest request;
  request.coordinator_keys = {"a", "b", "a"};
  const auto response = cluster.Ask<FindCoordinatorResponse>(request, 6);
  REQUIRE(response.coordinators.size() == 3);
  const MetadataImagePtr& image = cluster.cluster.image();
  const std::optional<TopicInfo> topic = image->FindTopic("__consumer_offsets");
  REQUIRE(topic.has_value());
  CHECK(topic->partition_count == 50);
  CHECK(image->TopicConfigs(topic->id).at("cleanup.policy") == "compact");
  const PartitionInfo partition = *image->FindPartition(topic->id, 47);
  CHECK(partition.replicas.size() == 2);
  CHECK(response.coordinators[0].error_code == wire::kNone);
  CHECK(response.coordinators[0].node_id == partition.leader.value());
  CHECK(response.coordinators[0].host == "broker");
  CHECK(response.coordinators[2].node_id == response.coordinators[0].node_id);

  FindCoordinatorRequest older;
  older.key = "a";
  const auto one = cluster.Ask<FindCoordinatorResponse>(older, 1);
  CHECK(one.node_id == partition.leader.value());
  CHECK(one.error_message == "NONE");
  older.key_type = 2;
  CHECK(cluster.Ask<FindCoordinatorResponse>(older, 1).error_code == wire::kCoordinatorNotAvailable);
  older.key_type = 9;
  CHECK(cluster.Ask<FindCoordinatorResponse>(older, 1).error_code == wire::kInvalidRequest);
}

TEST_CASE("The first transactional producer triggers the creation of the transaction state topic", "[kafka]") {
  SmallCluster cluster({1, 2});
  cluster.properties = {{"transaction.state.log.num.partitions", "4"}};
  FindCoordinatorRequest request;
  request.key = "a";
  request.key_type = 1;
  const auto response = cluster.Ask<FindCoordinatorResponse>(request, 3);
  const MetadataImagePtr& image = cluster.cluster.image();
  const std::optional<TopicInfo> topic = image->FindTopic("__transaction_state");
  REQUIRE(topic.has_value());
  CHECK(topic->partition_count == 4);
  CHECK(image->TopicConfigs(topic->id).at("min.insync.replicas") == "2");
  CHECK(image->TopicConfigs(topic->id).at("unclean.leader.election.enable") == "false");
  CHECK(response.node_id == image->FindPartition(topic->id, 97 % 4)->leader.value());
}

TEST_CASE("No coordinator is available while the offsets topic can't be created", "[kafka]") {
  SmallCluster cluster({1});
  // An explicitly configured replication factor isn't lowered to the number of brokers.
  cluster.properties = {{"offsets.topic.replication.factor", "3"}};
  FindCoordinatorRequest request;
  request.coordinator_keys = {"a"};
  const auto response = cluster.Ask<FindCoordinatorResponse>(request, 4);
  CHECK(response.coordinators.at(0).error_code == wire::kCoordinatorNotAvailable);
  CHECK(response.coordinators.at(0).node_id == -1);
  CHECK(cluster.cluster.image()->topic_count() == 0);
}

TEST_CASE("DescribeLogDirs reports the size of partitions on disk", "[kafka]") {
  SmallCluster cluster({1});
  cluster.backend.log_dirs = [] {
    LogDir directory;
    directory.path = "/data";
    directory.usable_bytes = 1000;
    directory.partitions = {{"t", 0, 10, 0}, {"u", 0, 20, 3}, {"t", 1, 30, 0}};
    LogDir broken;
    broken.path = "/broken";
    broken.status = MakeError(Reason::kStorage, Outcome::kNotApplied, "it is gone");
    return std::vector<LogDir>{directory, broken};
  };
  ServeBrokerApis(cluster.backend, &cluster.table);
  const auto all = cluster.Ask<wire::DescribeLogDirsResponse>(wire::DescribeLogDirsRequest{}, 5);
  REQUIRE(all.results.size() == 2);
  CHECK(all.results[0].log_dir == "/data");
  CHECK(all.results[0].usable_bytes == 1000);
  REQUIRE(all.results[0].topics.size() == 2);
  CHECK(all.results[0].topics[0].partitions.size() == 2);
  CHECK(all.results[0].topics[1].partitions.at(0).offset_lag == 3);
  CHECK(all.results[1].error_code == wire::kKafkaStorageError);

  wire::DescribeLogDirsRequest some;
  some.topics.emplace();
  some.topics->push_back({"t", {1, 7}});
  const auto found = cluster.Ask<wire::DescribeLogDirsResponse>(some, 1).results.at(0);
  REQUIRE(found.topics.size() == 1);
  REQUIRE(found.topics[0].partitions.size() == 1);
  CHECK(found.topics[0].partitions[0].partition_size == 30);
}

TEST_CASE("DescribeLogDirs marks the directories of a cordoned broker", "[kafka]") {
  constexpr int8_t kBrokerType = 4;
  constexpr int8_t kSetOperation = 0;
  SmallCluster cluster({1, 2});
  cluster.backend.log_dirs = [] { return std::vector<LogDir>(1); };
  ServeDescribeLogDirs(cluster.backend, &cluster.table);
  const auto is_cordoned_after = [&](const std::string& broker, const std::string& value) {
    wire::IncrementalAlterConfigsRequest request;
    request.resources = {{kBrokerType, broker, {{"cordoned.log.dirs", kSetOperation, value}}}};
    REQUIRE(cluster.Ask<wire::IncrementalAlterConfigsResponse>(request, 1).responses.at(0).error_code == wire::kNone);
    const auto described = cluster.Ask<wire::DescribeLogDirsResponse>(wire::DescribeLogDirsRequest{}, 5);
    return described.results.at(0).is_cordoned;
  };
  CHECK_FALSE(is_cordoned_after("2", "*"));  // broker 1 answers the requests
  CHECK(is_cordoned_after("1", "*"));
  CHECK_FALSE(is_cordoned_after("1", ""));
}

}  // namespace
}  // namespace quorate::kafka
