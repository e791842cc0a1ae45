// Checks that the random group simulations detect deliberately inserted bugs. The bugs are modeled on real bugs in
// other implementations. These tests link a special build of the groups module, in which each bug can be switched on by
// its id.
#include "broker/groups/consumer_random_run.h"
#include "broker/groups/random_run.h"
#include "support/broken_invariant.h"
#include "support/catch.h"
#include "support/one_mutant.h"

namespace quorate::groups {
namespace {

// Returns the first seed whose simulation violates an invariant or doesn't converge. Returns 0 if all seeds pass.
uint64_t FindBreak(uint64_t seeds) {
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    bool is_found = false;
    const std::string broken = BrokenInvariant([&] {
      const Life life = LiveOnce(seed);
      is_found = !life.violations.empty() || !life.settled;
    });
    if (is_found || !broken.empty()) return seed;
  }
  return 0;
}

TEST_CASE("the random group simulations detect deliberately inserted bugs", "[groups]") {
  const std::vector<std::pair<const char*, const char*>> mutants = {
      {"G-01", "SyncGroup returns an assignment before it is persisted"},
      {"G-02", "an offset commit is acknowledged before it is persisted"},
      {"G-03", "an offset commit with a stale generation is accepted"},
      {"G-04", "a removed member's pending JoinGroup gets no response"},
      {"G-05", "a pending JoinGroup gets no response when the member sends another"},
      {"G-06", "a deleted offset reappears after a coordinator restart"},
      {"G-07", "a static member that rejoins during CompletingRebalance gets no assignment"},
      {"G-08", "a rebalance doesn't increment the generation"},
  };
  for (const auto& [id, what] : mutants) {
    const testing::OneMutant mutant(id);
    const uint64_t seed = FindBreak(2000);
    UNSCOPED_INFO(id << ": seed " << seed);
    INFO(id << ", " << what << ", was not detected by any seed");
    CHECK(seed != 0);
  }
}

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
