// Checks that the random simulations find deliberately inserted bugs. The bugs are modeled on real bugs in other
// implementations. These tests link a copy of the partition module in which each bug can be switched on by name.
#include "cluster/partition/random_run.h"
#include "support/broken_invariant.h"
#include "support/catch.h"
#include "support/one_mutant.h"

namespace quorate::partition {
namespace {

// Returns whether the simulation with this seed violates a guarantee to clients, or an internal invariant.
bool IsBrokenLife(uint64_t seed) {
  bool violates = false;
  const std::string broken = BrokenInvariant([&] { violates = !LiveOnce(seed).violations.empty(); });
  return violates || !broken.empty();
}

// Returns the first seed whose simulation fails with the bug switched on. Returns 0 if all of them pass.
uint64_t FindBreak(const char* bug, uint64_t seeds) {
  const testing::OneMutant mutant(bug);
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    if (IsBrokenLife(seed)) return seed;
  }
  return 0;
}

TEST_CASE("the random runs of a partition find seeded bugs") {
  const std::vector<std::pair<const char*, const char*>> mutants = {
      {"P-01", "a restarted leader resumes leading in its old leader epoch"},
      {"P-02", "the high watermark ignores a follower whose addition to the ISR is pending"},
      {"P-04", "a follower joins the ISR before reaching the leader epoch's start offset"},
      {"P-07", "a follower truncates to the high watermark, not to the point of divergence"},
      {"P-10", "followers can fetch from a new leader epoch before the leader has persisted it"},
  };
  for (const auto& [id, what] : mutants) {
    const uint64_t seed = FindBreak(id, 20'000);
    INFO(id << ", " << what << ": seed " << seed);
    REQUIRE(seed != 0);
    CHECK_FALSE(IsBrokenLife(seed));  // without the bug, the same seed must pass
  }
}

}  // namespace
}  // namespace quorate::partition
