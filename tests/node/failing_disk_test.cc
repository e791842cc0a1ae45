// A broker whose disk takes no records any more makes room for the others.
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

// Of the journal only: the quorum's own log is on the same disk, and would halt the node by itself.
void FailRecords(NodeCluster& cluster, int id) {
  cluster.At(id).files.SetHook([](const testing::FileCallInfo& call) -> absl::Status {
    const bool writes = call.call == testing::FileCall::kWrite || call.call == testing::FileCall::kSync;
    if (!writes || !absl::StrContains(call.path, "quorate-journal")) return absl::OkStatus();
    return MakeError(Reason::kStorage, Outcome::kUnknown, "Input/output error");
  });
}

TEST_CASE("F-D08: a broker that can't keep records any more hands over what it leads, says why, and halts") {
  NodeCluster cluster(3, 1);
  cluster.StartAll();
  constexpr int kVictim = 4;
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
  CHECK(cluster.clock().Now() - began < absl::Seconds(1));  // and not when its session ends
  REQUIRE(cluster.Await([&] { return !cluster.At(kVictim).fault.ok(); }));
  CHECK(ReasonOf(cluster.At(kVictim).fault) == Reason::kStorage);
  const NodeStatus status = cluster.At(kVictim).node->status();
  CHECK(status.broker == BrokerState::kNotRunning);
  CHECK(absl::StrContains(status.fault.message(), "Input/output error"));
  for (int32_t index = 0; index < kDiskPartitions; ++index) {
    CHECK(cluster.Partition(controller, "orders", index)->isr.size() == 3);
  }

  // Its disk was mended: it goes on.
  cluster.Crash(kVictim);
  cluster.At(kVictim).files.SetHook(nullptr);
  REQUIRE(cluster.Start(kVictim).ok());
  CHECK(cluster.Await([&] { return cluster.Partition(controller, "orders", 0)->isr.size() == 4; }));
}

}  // namespace
}  // namespace quorate::node
