// Tests brokers that return on empty directories, and what follows a lossy election.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/server/rpc_replica_channel.h"
#include "node/records_fixture.h"
#include "wire/errors.h"
#include "wire/frame.h"
#include "wire/messages/configs.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/partition_admin.h"
#include "wire/messages/quorate.h"
#include "wire/messages/share_groups.h"

namespace quorate::node {
namespace {

// Node 1 is the controller and the only coordinator. The two partitions of "orders" are on the other brokers, and only
// partition 0 has records.
class MountedBrokers : public RecordsCluster {
 public:
  static constexpr size_t kLargeRecords = 40;

  explicit MountedBrokers(int replicas, bool has_metadata_dirs = false) : RecordsCluster(1, 1, replicas) {
    Configure([](NodeOptions& options) {
      options.broker.offsets_topic_partitions = 1;
      options.broker.offsets_topic_replication_factor = 1;
      options.properties["share.coordinator.state.topic.replication.factor"] = "1";
    });
    REQUIRE(Start(1).ok());
    REQUIRE(Await([&] { return Ask<wire::FindCoordinatorResponse>(FindGroup(), 4).coordinators.at(0).node_id == 1; }));
    for (int id = 2; id < 2 + replicas; ++id) {
      brokers_.push_back(NodeId(id));
      if (has_metadata_dirs) {
        At(id).options.metadata_log_dir = At(id).path;
        FormatVolume(id);
      }
      REQUIRE(Start(id).ok());
    }
    REQUIRE(Await([&] { return AllBrokersRunning(); }));
    CreateOnAll("orders");
    Write(3);
  }

  void CreateOnAll(const std::string& topic) {
    At(1).node->CreateTopics({{topic, -1, -1, {brokers_, brokers_}, {}}}, /*validate_only=*/false, absl::Seconds(10),
                             [](const auto& /*results*/) {});
    REQUIRE(Await([&] { return Partition(1, topic, 1).has_value(); }));
  }

  void Write(int records, const std::string& value = "v") {
    const std::unique_ptr<Producer> producer = MakeProducer(1);
    for (int i = 0; i < records; ++i)
      REQUIRE(Send(*producer, {.topic = "orders", .partition = 0, .value = value}).ok());
  }
  size_t CountRecords() { return ReadAll(*MakeConsumer(1), {"orders", 0}).size(); }
  bool IsLed(int32_t p) { return Partition(1, "orders", p)->leader != kNoNode; }
  bool ReportsLoss() {
    const Metrics metrics = At(1).node->CollectMetrics();
    const MetricSample* sample = FindSample(metrics, "quorate_health_problems", {{"kind", "lossy_election"}});
    return sample != nullptr && sample->value > 0;
  }

  void Format(int id, const std::string& path) {
    DirectoryIdentity identity = At(id).identity;
    identity.directory_id = DirectoryId(Uuid(9, ++directories_));
    REQUIRE(FormatDirectory(&At(id).files, path, identity).ok());
  }
  // Stops all brokers of "orders", and starts them after `change`.
  void RollOut(absl::FunctionRef<void(int)> change) {
    for (const NodeId id : brokers_) {
      REQUIRE(ControlledShutdown(id.value(), absl::Seconds(30)).ok());
      Crash(id.value());
    }
    for (const NodeId id : brokers_) {
      change(id.value());
      REQUIRE(Start(id.value()).ok());
    }
    REQUIRE(Await([&] { return AllBrokersRunning(); }));
    executor().RunFor(absl::Seconds(10));
  }
  void MountWrongVolumes() {
    RollOut([this](int id) { MountWrongVolume(id); });
  }
  // One broker after the other gets a wrong volume, faster than they copy the log.
  void RemountWhileCopying() {
    Write(kLargeRecords, std::string(100'000, 'v'));
    constexpr int8_t kTopic = 2, kBroker = 4;
    wire::IncrementalAlterConfigsRequest throttle;
    throttle.resources = {{kTopic, "orders", {{"follower.replication.throttled.replicas", 0, "*"}}},
                          {kBroker, "2", {{"follower.replication.throttled.rate", 0, "10000"}}}};
    for (const auto& result : Ask<wire::IncrementalAlterConfigsResponse>(throttle, 1).responses)
      REQUIRE(result.error_code == wire::kNone);
    for (const NodeId broker : brokers_) {
      const int id = broker.value();
      ControlledShutdown(id, absl::Seconds(30)).IgnoreError();
      Crash(id);
      MountWrongVolume(id);
      REQUIRE(Start(id).ok());
      REQUIRE(Await([&] { return AllBrokersRunning(); }));
      executor().RunFor(absl::Seconds(10));
    }
  }
  void SwapVolumes(const std::string& outgoing, const std::string& incoming) {
    RollOut([&](int id) {
      REQUIRE(At(id).files.Rename(At(id).options.log_dirs.front(), outgoing).ok());
      REQUIRE(At(id).files.Rename(incoming, At(id).options.log_dirs.front()).ok());
      REQUIRE(At(id).files.SyncDirectory("/").ok());
    });
  }
  void MountRightVolumes() { SwapVolumes("/wrong", "/right"); }
  void ElectUncleanly() {
    wire::ElectLeadersRequest request;
    request.election_type = 1;
    request.timeout_ms = 5000;
    request.topic_partitions.emplace().push_back({"orders", {0}});
    Ask<wire::ElectLeadersResponse>(request, 2);
    REQUIRE(Await([&] { return IsLed(0); }));
  }

  void Commit(int64_t offset, int64_t retention_ms = -1, int32_t leader_epoch = -1) {
    wire::OffsetCommitRequest request;
    request.group_id = "billing";
    request.retention_time_ms = retention_ms;
    request.topics.push_back({"orders", Uuid(), {{0, offset, leader_epoch, ""}}});
    const int16_t version = leader_epoch < 0 ? 4 : 6;  // none has both fields
    REQUIRE(Await([&] {
      return Ask<wire::OffsetCommitResponse>(request, version).topics.at(0).partitions.at(0).error_code == 0;
    }));
  }
  int64_t Committed() {
    wire::OffsetFetchRequest request;
    request.groups.push_back({"billing", std::nullopt, -1, {{{"orders", Uuid(), {0}}}}});
    wire::OffsetFetchResponse response;
    REQUIRE(
        Await([&] { return (response = Ask<wire::OffsetFetchResponse>(request, 9)).groups.at(0).error_code == 0; }));
    return response.groups.at(0).topics.at(0).partitions.at(0).committed_offset;
  }

  template <typename Response, typename Request>
  Response Ask(const Request& request, int16_t version) {
    const wire::RequestHeader header{&wire::ApiOf(Request::kKey), version, 1, "test"};
    const std::string frame = wire::Join(wire::EncodeRequestFrame(header, request)).substr(wire::kFrameLengthBytes);
    absl::StatusOr<std::string> answer;
    REQUIRE(Await([&] { return (answer = Call(Clients(1), kafka::kKafkaCall, frame)).ok(); }));
    return wire::Decode<Response>(wire::DecodeResponseFrame(*answer, *header.api, version).value().body, version)
        .value();
  }

 private:
  static wire::FindCoordinatorRequest FindGroup() { return {"", 0, {"billing"}}; }
  void MountWrongVolume(int id) {
    REQUIRE(At(id).files.Rename(At(id).options.log_dirs.front(), "/right").ok());
    FormatVolume(id);
  }
  void FormatVolume(int id) {
    if (!At(id).options.metadata_log_dir.empty()) At(id).options.log_dirs = {"/records"};
    Format(id, At(id).options.log_dirs.front());
  }

  ReplicaList brokers_;
  uint64_t directories_ = 900;
};

TEST_CASE("Empty directories don't lead, and the partitions return with the right volumes") {
  const int replicas = GENERATE(1, 3);
  const bool has_metadata_dirs = GENERATE(false, true);
  CAPTURE(replicas, has_metadata_dirs);
  MountedBrokers cluster(replicas, has_metadata_dirs);
  cluster.Commit(3);
  cluster.MountWrongVolumes();
  REQUIRE_FALSE(cluster.IsLed(0));
  cluster.RollOut([](int /*id*/) {});
  REQUIRE_FALSE(cluster.IsLed(0));

  cluster.MountRightVolumes();
  REQUIRE(cluster.IsLed(0));
  CHECK(cluster.IsLed(1));  // it was never used
  CHECK(cluster.CountRecords() == 3);
  CHECK(cluster.Committed() == 3);
}

TEST_CASE("The same wrong volumes don't lead when they are mounted a second time") {
  const int replicas = GENERATE(1, 3);
  const bool has_metadata_dirs = GENERATE(false, true);
  CAPTURE(replicas, has_metadata_dirs);
  MountedBrokers cluster(replicas, has_metadata_dirs);
  cluster.MountWrongVolumes();
  cluster.MountRightVolumes();
  cluster.CreateOnAll("later");
  REQUIRE(cluster.Send(*cluster.MakeProducer(1), {.topic = "later", .partition = 0, .value = "v"}).ok());

  cluster.SwapVolumes("/right", "/wrong");
  REQUIRE_FALSE(cluster.IsLed(0));
  REQUIRE(cluster.Partition(1, "later", 0)->leader == kNoNode);
  cluster.MountRightVolumes();
  CHECK(cluster.CountRecords() == 3);
  CHECK(cluster.ReadAll(*cluster.MakeConsumer(1), {"later", 0}).size() == 1);
  CHECK(cluster.IsLed(1));
}

TEST_CASE("An empty directory doesn't lead beside an intact one, although the list of directories is gone with it") {
  MountedBrokers cluster(1);
  cluster.RollOut([&](int id) {
    cluster.At(id).options.log_dirs.emplace_back("/second");
    cluster.Format(id, "/second");
  });
  cluster.MountWrongVolumes();
  cluster.RollOut([](int /*id*/) {});
  REQUIRE_FALSE(cluster.IsLed(0));
  cluster.MountRightVolumes();
  CHECK(cluster.CountRecords() == 3);
  CHECK(cluster.IsLed(1));
}

TEST_CASE("An unfinished copy in a new directory doesn't lead, and the partition returns with the right volumes") {
  MountedBrokers cluster(2, /*has_metadata_dirs=*/GENERATE(false, true));
  cluster.RemountWhileCopying();
  REQUIRE_FALSE(cluster.IsLed(0));
  cluster.RollOut([](int /*id*/) {});
  REQUIRE_FALSE(cluster.IsLed(0));
  cluster.MountRightVolumes();
  CHECK(cluster.CountRecords() == 3 + MountedBrokers::kLargeRecords);
}

TEST_CASE("A group returns to the end of a lossy election's winner, and its later commits stand") {
  MountedBrokers cluster(1);
  cluster.Commit(3);
  cluster.MountWrongVolumes();
  cluster.ElectUncleanly();
  cluster.Write(4);
  CHECK(cluster.Committed() == 0);

  cluster.Commit(3, /*retention_ms=*/GENERATE(-1, 3'600'000));
  cluster.Crash(1);
  REQUIRE(cluster.Start(1).ok());
  CHECK(cluster.Committed() == 3);
}

TEST_CASE("A commit after a lossy election returns to its winner's end if the position is from before it") {
  MountedBrokers cluster(1);
  const int32_t before = cluster.Partition(1, "orders", 0)->leader_epoch;
  cluster.MountWrongVolumes();
  cluster.ElectUncleanly();
  cluster.Write(4);
  cluster.Commit(3, -1, before);
  CHECK(cluster.Committed() == 0);
  cluster.Commit(3, -1, cluster.Partition(1, "orders", 0)->leader_epoch);
  CHECK(cluster.Committed() == 3);
}

TEST_CASE("A share group that was only reset returns to the end of a lossy election's winner") {
  MountedBrokers cluster(1);
  const auto reset = [&] {
    const wire::AlterShareGroupOffsetsRequest request{"queue", {{"orders", {{0, 3}}}}};
    REQUIRE(cluster.Await([&] {
      const auto response = cluster.Ask<wire::AlterShareGroupOffsetsResponse>(request, 0);
      return response.error_code == 0 && response.responses.at(0).partitions.at(0).error_code == 0;
    }));
  };
  const auto start = [&] {
    const wire::DescribeShareGroupOffsetsRequest request{{{"queue", std::nullopt}}};
    const auto response = cluster.Ask<wire::DescribeShareGroupOffsetsResponse>(request, 0);
    return response.groups.at(0).topics.at(0).partitions.at(0).start_offset;
  };
  cluster.RollOut([&](int /*id*/) { reset(); });  // only node 1 runs, so it gets the group's state
  cluster.MountWrongVolumes();
  cluster.ElectUncleanly();
  cluster.Write(4);
  CHECK(start() == 0);
  reset();
  CHECK(start() == 3);
}

TEST_CASE("Health reports a lossy election until an operator confirms it") {
  MountedBrokers cluster(1);
  cluster.MountWrongVolumes();
  REQUIRE_FALSE(cluster.ReportsLoss());
  cluster.ElectUncleanly();
  cluster.Crash(1);
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Await([&] { return cluster.ReportsLoss(); }));
  const auto confirm = [&](int32_t partition) {
    return cluster.Ask<wire::ConfirmElectionsResponse>(
        wire::ConfirmElectionsRequest{{{"orders", partition}}, false, 5000}, 0);
  };
  CHECK(confirm(2).error_code == wire::kUnknownTopicOrPartition);
  CHECK(confirm(1).confirmed.empty());
  CHECK(cluster.ReportsLoss());
  CHECK(confirm(0).confirmed.size() == 1);
  CHECK(cluster.Await([&] { return !cluster.ReportsLoss(); }));
}

}  // namespace
}  // namespace quorate::node
