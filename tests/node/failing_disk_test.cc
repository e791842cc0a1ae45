// A broker hands its partitions to other brokers when its disk fails. A broker also halts if the cluster's only
// controller is reformatted.
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "node/node_cluster.h"
#include "quorate/producer.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

constexpr int32_t kDiskPartitions = 4;

// Makes writes to the journal (the partitions' write-ahead log) fail. Writes to the metadata log must still succeed.
// Otherwise the node would halt before it could hand over its leaderships.
void FailRecords(NodeCluster& cluster, int id) {
  cluster.At(id).files.SetHook([](const testing::FileCallInfo& call) -> absl::Status {
    const bool writes = call.call == testing::FileCall::kWrite || call.call == testing::FileCall::kSync;
    if (!writes || !absl::StrContains(call.path, "quorate-journal")) return absl::OkStatus();
    return MakeError(Reason::kStorage, Outcome::kUnknown, "Input/output error");
  });
}

TEST_CASE("F-D08: a broker that can't store records hands over its leaderships, logs the cause, and halts") {
  NodeCluster cluster(3, 1);
  cluster.StartAll();
  constexpr int kVictim = 4;  // the broker whose disk fails; nodes 1 to 3 are also controllers
  const int controller = cluster.AwaitController();
  REQUIRE(cluster.Create(controller, "orders", kDiskPartitions, 4).ok());
  const auto leads = [&] {
    for (int32_t index = 0; index < kDiskPartitions; ++index) {
      const auto partition = cluster.Partition(controller, "orders", index);
      if (partition.has_value() && partition->leader == NodeId(kVictim)) return true;
    }
    return false;
  };
  REQUIRE(cluster.Await(leads));
  const absl::StatusOr<std::unique_ptr<Producer>> producer = Producer::Create(cluster.At(controller).node.get(), {});
  REQUIRE(producer.ok());
  FailRecords(cluster, kVictim);
  const Instant began = cluster.clock().Now();
  (*producer)->Send({.topic = "orders", .value = "meets the disk"}, [](const absl::StatusOr<RecordPosition>&) {});
  REQUIRE(cluster.Await([&] { return !leads(); }));
  CHECK(cluster.clock().Now() - began < absl::Seconds(1));  // long before broker 4's session expires
  REQUIRE(cluster.Await([&] { return !cluster.At(kVictim).fault.ok(); }));
  CHECK(ReasonOf(cluster.At(kVictim).fault) == Reason::kStorage);
  const NodeStatus status = cluster.At(kVictim).node->status();
  CHECK(status.broker == BrokerState::kNotRunning);
  CHECK(absl::StrContains(status.fault.message(), "Input/output error"));
  for (int32_t index = 0; index < kDiskPartitions; ++index) {
    CHECK(cluster.Partition(controller, "orders", index)->isr.size() == 3);
  }

  // The disk is repaired, and the broker resumes.
  cluster.Crash(kVictim);
  cluster.At(kVictim).files.SetHook(nullptr);
  REQUIRE(cluster.Start(kVictim).ok());
  CHECK(cluster.Await([&] { return cluster.Partition(controller, "orders", 0)->isr.size() == 4; }));
}

TEST_CASE("M-101: controllers with full disks refuse new topics, but fence a broker and delete a topic") {
  NodeCluster cluster(3, 1);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  const int first = cluster.AwaitController();
  REQUIRE(cluster.Create(first, "orders", 1, 4).ok());
  const auto fill = [&](int id) { cluster.At(id).files.SetQuotaBytes(cluster.At(id).files.TotalBytes() + (3u << 20)); };
  fill(first);
  CHECK(cluster.Await([&] { return cluster.Controller() != first && cluster.Controller() != 0; }));

  for (const int id : {1, 2, 3}) fill(id);
  cluster.executor().RunFor(absl::Seconds(5));
  const int controller = cluster.AwaitController();
  CHECK(ReasonOf(cluster.Create(controller, "more", 1, 1).status()) == Reason::kDiskFull);
  cluster.Crash(4);
  CHECK(cluster.Await([&] { return cluster.Image(controller)->FindBroker(NodeId(4))->fenced; }));
  CHECK(cluster.Delete(controller, "orders").ok());
  CHECK(cluster.Await([&] { return !cluster.Partition(controller, "orders", 0).has_value(); }));

  for (const int id : {1, 2, 3}) cluster.At(id).files.SetQuotaBytes(UINT64_MAX);
  cluster.executor().RunFor(absl::Seconds(2));
  CHECK(cluster.Create(controller, "more", 1, 1).ok());
  for (const int id : {1, 2, 3}) CHECK(cluster.At(id).fault.ok());
}

TEST_CASE("A broker that halts abruptly is removed from the ISR long before its session expires") {
  NodeCluster cluster(3, 1);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  const int controller = cluster.AwaitController();
  REQUIRE(cluster.Create(controller, "orders", 1, 4).ok());
  cluster.executor().RunFor(absl::Milliseconds(500));  // the first probes show that the peers are near
  cluster.At(4).files.SetHook([](const testing::FileCallInfo& /*call*/) {
    return MakeError(Reason::kStorage, Outcome::kUnknown, "Input/output error");
  });
  REQUIRE(cluster.Create(controller, "meets-the-disk", 1, 1).ok());
  REQUIRE(cluster.Await([&] { return !cluster.At(4).fault.ok(); }));
  CHECK(cluster.Await([&] { return !cluster.Partition(controller, "orders", 0)->InIsr(NodeId(4)); }, absl::Seconds(2)));
}

TEST_CASE("A broker keeps its metadata when its sole controller was formatted again") {
  const bool static_voters = GENERATE(false, true);
  const bool broker_runs = GENERATE(false, true);
  const bool has_snapshot = GENERATE(false, true);
  CAPTURE(static_voters, broker_runs, has_snapshot);
  NodeCluster cluster(1, 1, 1, static_voters);
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.Create(1, "old", 1, 2).ok());
  REQUIRE(cluster.Await([&] { return cluster.Partition(2, "old", 0).has_value(); }));
  if (!broker_runs) cluster.Crash(2);
  cluster.Crash(1);
  if (!broker_runs) cluster.executor().RunFor(absl::Seconds(1));  // until its last message is gone
  NodeCluster::Member& controller = cluster.At(1);
  controller.path = "/again";
  controller.options.log_dirs = {controller.path};
  controller.identity.directory_id = DirectoryId(Uuid(6, 6));
  if (!static_voters) controller.identity.initial_voters = {cluster.VoterOf(1)};
  REQUIRE(FormatDirectory(&controller.files, controller.path, controller.identity).ok());
  // Start the reformatted controller twice. Two starts make its new metadata log longer than broker 2's copy of the old
  // log, and give the new log a higher epoch.
  for (int life = 0; life < 2; ++life) {
    if (life > 0) cluster.Crash(1);
    REQUIRE(cluster.Start(1).ok());
    cluster.Await([] { return false; }, absl::Seconds(12));
  }
  if (broker_runs) {
    // The controller has heard of the broker's history in time, so it founds no other.
    CHECK(absl::StrContains(cluster.At(1).node->DescribeQuorum().not_ready, "quorate member recover"));
    CHECK(cluster.Image(1)->FindBroker(NodeId(1)) == nullptr);
    CHECK(cluster.Partition(2, "old", 0).has_value());
    return;
  }
  if (has_snapshot) REQUIRE(cluster.TakeSnapshot(1).ok());
  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
  CHECK(absl::StrContains(cluster.At(2).fault.message(), "was formatted again"));
  const MetadataImagePtr image = cluster.Image(1);
  const BrokerInfo* broker = image->FindBroker(NodeId(2));
  CHECK((broker == nullptr || broker->fenced));
}

}  // namespace
}  // namespace quorate::node
