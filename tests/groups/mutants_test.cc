// Checks that the random group simulations detect deliberately inserted bugs. The bugs are modeled on real bugs in
// other implementations. These tests link a special build of the groups module, in which each bug can be switched on by
// its id.
#include "groups/random_run.h"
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

TEST_CASE("the random runs of groups find seeded bugs", "[groups]") {
  const std::vector<std::pair<const char*, const char*>> mutants = {
      {"G-01", "members hear of an assignment before the log has it"},
      {"G-02", "a commit is acknowledged before the log has it"},
      {"G-03", "a member of an old generation may commit"},
      {"G-04", "who is sent away while it waits hears nothing"},
      {"G-05", "who asks again gets no answer to its first question"},
      {"G-06", "an offset that was deleted is back after a restart"},
      {"G-07", "a member that comes back while the assignment is made gets none"},
      {"G-08", "a rebalance ends in the same generation"},
  };
  for (const auto& [id, what] : mutants) {
    const testing::OneMutant mutant(id);
    const uint64_t seed = FindBreak(2000);
    UNSCOPED_INFO(id << ": seed " << seed);
    INFO(id << ", " << what << ", was not detected by any seed");
    CHECK(seed != 0);
  }
}

}  // namespace
}  // namespace quorate::groups
