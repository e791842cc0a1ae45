// Runs thousands of random simulations of a classic group. world.h lists the invariants that they check.
#include "broker/groups/random_run.h"
#include "support/catch.h"
#include "support/extent.h"

namespace quorate::groups {
namespace {

World::Totals LiveAllClassic(uint64_t first, uint64_t last) {
  World::Totals totals;
  for (uint64_t seed = first; seed <= last; ++seed) {
    const Life life = LiveOnce(seed);
    INFO("seed " << seed);
    INFO(life.description);
    REQUIRE(life.violations == std::vector<std::string>());
    REQUIRE(life.settled);
    totals.generations += life.totals.generations;
    totals.commits += life.totals.commits;
    totals.fenced += life.totals.fenced;
    totals.coordinators += life.totals.coordinators;
    totals.replays_compared += life.totals.replays_compared;
  }
  return totals;
}

TEST_CASE("random runs of a group keep every invariant and converge", "[groups]") {
  const uint16_t divisor = testing::ShortOrLong(5, 1);
  const World::Totals totals = LiveAllClassic(1, 1000 / divisor);
  // The simulations must cause enough of each event, or passing them would prove little.
  CHECK(totals.generations * divisor > 10'000);
  CHECK(totals.commits * divisor > 50'000);
  CHECK(totals.fenced * divisor > 2000);
  CHECK(totals.coordinators * divisor > 1500);
  CHECK(totals.replays_compared * divisor > 20'000);
}

// Takes a minute or two. Run it with test_groups "[long]".
TEST_CASE("many more random runs of a group", "[.][long]") { (void)LiveAllClassic(1001, 100'000); }

}  // namespace
}  // namespace quorate::groups
