// The operator's view of the placer, on real threads and sockets. tests/controller/placer_test.cc has its rules.
#include "cluster/data_plane/planes.h"
#include "quorate/health.h"

namespace quorate::shards_test {
namespace {

TEST_CASE("An admin client ends pins, and sees a partition that every node resigns", "[placer]") {
  Planes planes([](NodeOptions& options) { options.properties["auto.leader.rebalance.enable"] = "false"; });
  const std::vector<NodeId> first = {NodeId(1)};
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {first, first, first}, Jobs(3, kShortLease).configs}));
  const std::unique_ptr<AdminClient> admin = planes.Admin();
  CHECK(admin->DescribePlacement().value_or(PlacementDescription()).pinned == 3);
  CHECK(admin->DescribePlacement().value_or(PlacementDescription()).pins[{"jobs", 2}] == first);
  REQUIRE(Soon([&] { return admin->RebalanceOwners().ok() && planes.Shares() == std::vector{1, 1, 1}; }));

  CHECK(Soon([&] {
    for (int node = 1; node <= 3; ++node) {
      if (const ShardPtr shard = planes.ShardOf(node, 2)) shard->Resign().IgnoreError();
    }
    return std::ranges::any_of(CheckHealth(*admin), [](const HealthProblem& problem) {
      return problem.kind == "partitions_failing" && problem.message.ends_with("jobs-2");
    });
  }));
}

}  // namespace
}  // namespace quorate::shards_test
