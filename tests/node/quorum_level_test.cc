// Tests the level of the nodes' own quorum, which follows quorate.version.
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/node_cluster.h"
#include "support/catch.h"

namespace quorate::node::quorum_level_test {
namespace {

QuorumDescription QuorumAt(NodeCluster& cluster, int id) { return cluster.At(id).node->DescribeQuorum(); }

void AddTopics(NodeCluster& cluster, const std::string& prefix, int count) {
  for (int i = 0; i < count; ++i) REQUIRE(cluster.Create(1, absl::StrCat(prefix, i), 1, 1).ok());
}

TEST_CASE("The metadata quorum has no level while quorate.version is held, and has one on every node afterwards") {
  NodeCluster cluster(3, 1);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionSafeDefaults - 1; });
  cluster.StartAll();
  AddTopics(cluster, "held", 3);
  cluster.executor().RunFor(absl::Seconds(30));
  for (int id = 1; id <= 4; ++id) CHECK(QuorumAt(cluster, id).level == 0);

  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMax; });
  // The second round begins with snapshots that have the level and the lineage.
  for (const char* round : {"risen", "again"}) {
    for (int id = 1; id <= 4; ++id) {
      cluster.Crash(id);
      REQUIRE(cluster.Start(id).ok());
      REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
    }
    for (int id = 1; id <= 4; ++id) REQUIRE(cluster.Await([&] { return QuorumAt(cluster, id).level == 7; }));
    AddTopics(cluster, round, 3);
    for (int id = 1; id <= 4; ++id) {
      CHECK(cluster.Await([&] { return cluster.Image(id)->digest() == cluster.Image(1)->digest(); }));
      REQUIRE(cluster.TakeSnapshot(id).ok());
      CHECK(cluster.At(id).fault.ok());
    }
  }
}

TEST_CASE("M-93: a node keeps its newer metadata from a controller that starts from an older copy, and trims it") {
  NodeCluster cluster(1, 1);
  cluster.StartAll();
  AddTopics(cluster, "old", 1);
  const testing::SimDisk copy = cluster.At(1).files.SaveDisk();
  AddTopics(cluster, "newer", 10);
  cluster.executor().RunFor(absl::Seconds(10));
  const Offset newer_end = QuorumAt(cluster, 2).log_end;
  cluster.Crash(2);
  cluster.Crash(1);

  cluster.At(1).files.LoadDisk(copy);
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Await([&] { return cluster.Controller() == 1; }));
  cluster.executor().RunFor(absl::Seconds(30));
  for (int round = 0; round < 4; ++round) {
    AddTopics(cluster, absl::StrCat("other", round, "-"), 30);
    REQUIRE(cluster.TakeSnapshot(1).ok());
  }
  REQUIRE(QuorumAt(cluster, 1).log_start > newer_end);

  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
  CHECK_THAT(std::string(cluster.At(2).fault.message()), matchers::Contains("older copies"));
  CHECK(QuorumAt(cluster, 2).log_end == newer_end);
}

}  // namespace
}  // namespace quorate::node::quorum_level_test
