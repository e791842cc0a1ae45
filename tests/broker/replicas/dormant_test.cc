// A dormant partition exists in the metadata, but no client has used it and no broker has opened it. The first use
// "wakes" it, which means that the brokers open it. These tests check that a dormant partition needs no log and no
// fetches, and that its ISR stays current. They also check that every guarantee holds once it wakes.
#include "broker/batches/batch_builder.h"
#include "broker/replicas_cluster.h"
#include "broker/replicas_fixture.h"
#include "broker/scripted_controller.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr int kDormant = 30;

bool IsrsBecome(ReplicasCluster& cluster, size_t size) {
  return cluster.RunUntil(
      [&] {
        for (int index = 0; index < kDormant; ++index) {
          if (cluster.controller().Partition(index).isr.size() != size) return false;
        }
        return true;
      },
      absl::Seconds(10));
}

TEST_CASE("A broker leaves and rejoins the ISRs of dormant partitions without any partition being opened") {
  const uint64_t seed = GENERATE(range(1u, 11u));
  ReplicasCluster cluster({.seed = seed, .partitions = kDormant, .break_permille = seed > 5 ? 200 : 0});
  cluster.Crash(2, testing::Survival::kNone);
  REQUIRE(IsrsBecome(cluster, 2));
  cluster.Start(2);
  REQUIRE(IsrsBecome(cluster, 3));
  for (int id = 1; id <= 3; ++id) CHECK(cluster.LogsOn(id) == 0);
  CHECK(cluster.totals().fetches == 0);
}

TEST_CASE("The first record opens a dormant partition on all brokers, including those with late metadata") {
  const uint64_t seed = GENERATE(range(1u, 21u));
  ReplicasCluster cluster(
      {.seed = seed, .partitions = kDormant, .min_insync_replicas = 3, .metadata_delay_max = absl::Milliseconds(100)});
  cluster.clients().Produce(0);
  REQUIRE(cluster.RunUntil([&] { return cluster.clients().all_acknowledged(); }, absl::Milliseconds(450)));
  for (int id = 1; id <= 3; ++id) CHECK(cluster.LogsOn(id) == 1);
  CHECK(cluster.totals().isr_changes == 0);
}

TEST_CASE("If a partition wakes while a broker is down, the broker opens it after restarting") {
  ReplicasCluster cluster({.partitions = kDormant});
  cluster.Crash(2, testing::Survival::kNone);
  REQUIRE(IsrsBecome(cluster, 2));
  cluster.clients().Produce(0);
  REQUIRE(cluster.RunUntil([&] { return cluster.clients().all_acknowledged(); }, absl::Seconds(1)));
  cluster.Start(2);
  REQUIRE(IsrsBecome(cluster, 3));
  CHECK(cluster.LogsOn(2) == 1);
}

// Broker 1 leads a dormant partition and is its only in-sync replica. Broker 2 is unfenced, so broker 1 asks the
// controller to add broker 2 to the ISR.
struct DormantLeader {
  DormantLeader() {
    one.Stop();
    one.machine.options.create = false;
    one.controller = &controller;
    one.Start();
    metadata::PartitionChangeRecord shrink;
    shrink.id = {one.CreateTopic("orders", 1, {NodeId(1), NodeId(2)}), 0};
    shrink.isr = ReplicaList{NodeId(1)};
    one.Apply({shrink});
    one.machine.Run();
  }
  ~DormantLeader() {
    for (auto& asked : controller.open) std::move(asked.done)(absl::CancelledError("the test is over"));
  }
  void Reply(absl::StatusOr<int16_t> error) {
    REQUIRE(one.machine.executor.RunUntilTrue([&] { return !controller.open.empty(); }, absl::Seconds(1)));
    ScriptedController::Asked asked = std::move(controller.open.front());
    controller.open.pop_front();
    const AlterPartitionRequest::Partition& change = asked.request.partitions.at(0);
    CHECK(change.new_isr.size() == 2);
    AlterPartitionResponse reply;
    reply.partitions.push_back({change.id, StatusOfKafkaError(error.value_or(0)), {}});
    error.ok() ? std::move(asked.done)(reply) : std::move(asked.done)(error.status());
    one.machine.Run();
  }
  // Produces one record and returns the error code, or nullopt if the record is still waiting for broker 2.
  std::optional<int16_t> Write() {
    wire::BatchBuilder batch({});
    batch.Add({.timestamp = absl::ToUnixMillis(one.machine.clock.WallNow()), .value = "first"});
    const auto answer = one.Send("orders", batch.Build());
    one.machine.Run();
    if (!answer->has_value()) return std::nullopt;
    return answer->value().responses.at(0).partition_responses.at(0).error_code;
  }

  ScriptedController controller;
  OneBroker one;
};

TEST_CASE("K-R22: the first write to a dormant partition also waits for a proposed ISR member") {
  DormantLeader leader;
  REQUIRE(leader.controller.open.size() == 1);
  SECTION("the AlterPartition request is in flight") { CHECK(leader.Write() == std::nullopt); }
  SECTION("the request was accepted, and the metadata doesn't show that yet") {
    leader.Reply(wire::kNone);
    CHECK(leader.Write() == std::nullopt);
  }
  SECTION("the request was refused") {
    leader.Reply(wire::kIneligibleReplica);
    CHECK(leader.Write() == wire::kNone);
  }
  SECTION("a retry was refused, but the first request may still reach the controller") {
    leader.Reply(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"));
    leader.Reply(wire::kIneligibleReplica);
    CHECK(leader.Write() == std::nullopt);
  }
}

TEST_CASE("K-R6: a restarted broker doesn't lead a dormant partition until its metadata shows its new registration") {
  DormantLeader leader;
  leader.Reply(wire::kNone);
  leader.one.Crash();
  leader.one.epoch = BrokerEpoch(9);
  leader.one.Start();
  CHECK(leader.Write() == wire::kNotLeaderOrFollower);
}

TEST_CASE("An unused partition tells its offsets without a log, and tells the same once it is open") {
  const int64_t timestamp = GENERATE(-1, -2, -3, -4, -5, 0, 1000);
  OneBroker one;
  one.CreateTopic("orders");
  const auto unused = one.OffsetNow("orders", timestamp);
  CHECK(one.machine.journal->Partitions().empty());
  REQUIRE(one.ReadNow("orders", 0).error_code == wire::kNone);
  REQUIRE(one.machine.journal->Partitions().size() == 1);
  const auto open = one.OffsetNow("orders", timestamp);
  CHECK(unused.error_code == open.error_code);
  CHECK(unused.offset == open.offset);
  CHECK(unused.timestamp == open.timestamp);
  CHECK(unused.leader_epoch == open.leader_epoch);
}

TEST_CASE("The followers of a new topic get no log") {
  OneBroker one;
  one.CreateTopic("orders", 3, {NodeId(2), NodeId(1)});
  one.machine.Run();
  CHECK(one.machine.journal->Partitions().empty());
}

}  // namespace
}  // namespace quorate::broker
