// Runs simulations of a KIP-848 group with random faults. consumer_world.h describes the faults and the invariant.
#include <string>
#include <utility>
#include <vector>

#include "groups/consumer_world.h"
#include "support/catch.h"
#include "support/one_mutant.h"

namespace quorate::groups {
namespace {

struct GroupLife {
  bool settled = false;
  std::vector<std::string> violations;
  std::string description;
  ConsumerWorld::Totals totals;
};

GroupLife LiveAsConsumers(uint64_t seed) {
  Xoshiro random(seed * 7919);
  ConsumerWorldOptions options;
  options.seed = seed;
  options.lost_percent = static_cast<int>(random.Below(3)) * 15;
  options.uncommitted_percent = static_cast<int>(random.Below(3)) * 30;
  options.failed_percent = static_cast<int>(random.Below(3)) * 2;
  options.classic_percent = static_cast<int>(random.Below(3)) * 30;
  options.same_topics = random.Below(3) == 0;
  ConsumerWorld world(options);
  for (int step = 0; step < 40; ++step) {
    world.RunFor(absl::Milliseconds(random.Below(step % 8 == 0 ? 60'000 : 4000)));
    world.OneChange();
    if (step % 10 == 0) world.CheckReplay();
  }
  world.Calm();
  for (int wait = 0; wait < 40 && !world.Settled(); ++wait) world.RunFor(absl::Seconds(10));
  world.CheckReplay();
  return {world.Settled(), world.violations(), world.Describe(), world.totals()};
}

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
  const ConsumerWorld::Totals totals = LiveAll(1, 300);
  // The runs prove little unless they produce enough of the events counted below.
  CHECK(totals.moves > 5000);
  CHECK(totals.fenced > 50);
  CHECK(totals.restarts > 500);
  CHECK(totals.revocations > 2000);
}

TEST_CASE("many more random runs of consumer groups", "[.][long]") { (void)LiveAll(301, 20'000); }

TEST_CASE("the random runs of consumer groups find seeded bugs") {
  const std::vector<std::pair<const char*, const char*>> mutants = {
      {"G-20", "a partition is assigned to a member while another member still owns it"},
      {"G-21", "the coordinator doesn't wait for a member to confirm a partition revocation"},
      {"G-22", "a member that times out is never removed and keeps its partitions"},
      {"G-23", "ConsumerGroupHeartbeat returns an assignment before it is persisted"},
  };
  for (const auto& [id, what] : mutants) {
    const testing::OneMutant mutant(id);
    uint64_t found = 0;
    for (uint64_t seed = 1; seed <= 500 && found == 0; ++seed) {
      const GroupLife life = LiveAsConsumers(seed);
      if (!life.violations.empty() || !life.settled) found = seed;
    }
    INFO("no run found the seeded bug " << id << ": " << what);
    CHECK(found != 0);
  }
}

}  // namespace
}  // namespace quorate::groups
