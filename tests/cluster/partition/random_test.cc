// Runs thousands of random simulations of a partition. Leaders change, crashes lose unsynced data, and messages are
// lost, delayed or duplicated. world.h lists the invariants that must hold.
#include "cluster/partition/random_run.h"
#include "support/catch.h"
#include "support/extent.h"

namespace quorate::partition {
namespace {

World::Totals LiveAll(uint64_t first, uint64_t last) {
  World::Totals totals;
  for (uint64_t seed = first; seed <= last; ++seed) {
    const Life life = LiveOnce(seed);
    INFO("seed " << seed);
    INFO(life.description);
    REQUIRE(life.violations == std::vector<std::string>());
    REQUIRE(life.settled);
    totals.acknowledged += life.totals.acknowledged;
    totals.elections += life.totals.elections;
    totals.truncations += life.totals.truncations;
    totals.isr_changes += life.totals.isr_changes;
    totals.duplicates += life.totals.duplicates;
  }
  return totals;
}

TEST_CASE("random runs of a partition keep every invariant and converge") {
  const uint16_t divisor = testing::ShortOrLong(5, 1);
  const World::Totals totals = LiveAll(1, 2000 / divisor);
  // The simulations prove little unless each kind of event happened often.
  CHECK(totals.acknowledged * divisor > 50'000);
  CHECK(totals.elections * divisor > 5000);
  CHECK(totals.truncations * divisor > 500);
  CHECK(totals.isr_changes * divisor > 2000);
  CHECK(totals.duplicates * divisor > 1000);
}

// Takes a minute or two. Run it with test_partition "[long]".
TEST_CASE("many more random runs of a partition", "[.][long]") { (void)LiveAll(2001, 200'000); }

}  // namespace
}  // namespace quorate::partition
