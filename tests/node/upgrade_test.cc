// Tests the feature level quorate.version in a whole cluster. The level rises only when every node allows it.
#include "node/node_cluster.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

TEST_CASE("quorate.version rises from level 0 once all nodes allow it, and the topics survive") {
  NodeCluster cluster(3, 1);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = 0; });
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 3, 3).ok());
  cluster.executor().RunFor(absl::Seconds(10));
  REQUIRE(cluster.Image(1)->quorate_version() == 0);

  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMax; });
  for (int id : {1, 2, 3, 4}) {
    cluster.Crash(id);
    REQUIRE(cluster.Start(id).ok());
    REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  }
  for (int id : {1, 2, 3, 4}) {
    CHECK(cluster.Await([&] { return cluster.Image(id)->quorate_version() == kQuorateVersionMax; }));
    CHECK(cluster.Image(id)->FindTopic("orders").has_value());
    CHECK(cluster.At(id).fault.ok());
  }
}

TEST_CASE("quorate.version doesn't rise until the active controller has heard from every voter") {
  NodeCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = 0; });
  cluster.StartAll();
  for (int id : {1, 2, 3}) cluster.Crash(id);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMax; });
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.AwaitController() != 0);
  cluster.executor().RunFor(absl::Seconds(30));
  CHECK(cluster.Image(1)->quorate_version() == 0);
  REQUIRE(cluster.Start(3).ok());
  CHECK(cluster.Await([&] { return cluster.Image(1)->quorate_version() == kQuorateVersionMax; }));
}

}  // namespace
}  // namespace quorate::node
