// Runs simulations of a KIP-848 group with random faults. consumer_world.h describes the faults and the invariant.
#include <string>
#include <vector>

#include "broker/groups/consumer_random_run.h"
#include "support/catch.h"
#include "support/extent.h"

namespace quorate::groups {
namespace {

ConsumerWorld::Totals LiveAll(uint64_t first, uint64_t last) {
  ConsumerWorld::Totals totals;
  for (uint64_t seed = first; seed <= last; ++seed) {
    const GroupLife life = LiveAsConsumers(seed);
    INFO("seed " << seed);
    INFO(life.description);
    REQUIRE(life.violations == std::vector<std::string>());
    REQUIRE(life.settled);
    totals.moves += life.totals.moves;
    totals.fenced += life.totals.fenced;
    totals.restarts += life.totals.restarts;
    totals.revocations += life.totals.revocations;
  }
  return totals;
}

TEST_CASE("random runs of consumer groups keep one owner for each partition, and converge") {
  const uint16_t divisor = testing::ShortOrLong(5, 1);
  const ConsumerWorld::Totals totals = LiveAll(1, 300 / divisor);
  // The runs prove little unless they produce enough of the events counted below.
  CHECK(totals.moves * divisor > 5000);
  CHECK(totals.fenced * divisor > 50);
  CHECK(totals.restarts * divisor > 500);
  CHECK(totals.revocations * divisor > 2000);
}

TEST_CASE("many more random runs of consumer groups", "[.][long]") { (void)LiveAll(301, 20'000); }

}  // namespace
}  // namespace quorate::groups
