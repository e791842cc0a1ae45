// Tests the notices of topics that have yet to grow with the cluster.
#include "cluster/health/monitor/single_copies.h"

#include <vector>

#include "controller/cluster.h"

namespace quorate::node {
namespace {

TEST_CASE("A topic that has yet to grow is named, also if it has a second copy") {
  const bool has_two = GENERATE(false, true);
  controller::Cluster cluster;
  cluster.Start({1});
  if (has_two) cluster.Start({2});
  REQUIRE(cluster.Create({"orders", 1, -1, {}, {}}).status.ok());
  const SingleCopies copies(/*default_factor=*/-1);
  REQUIRE(copies.Problems(*cluster.image()).empty());

  cluster.Start({3});
  const std::vector<HealthProblem> problems = copies.Problems(*cluster.image());
  REQUIRE(problems.size() == 1);
  CHECK(problems.front().kind == (has_two ? "too_few_replicas" : "single_copy"));
}

}  // namespace
}  // namespace quorate::node
