// Checks that CrashRun, the randomized crash test, finds typical journal bugs. These tests link a copy of the journal
// module with deliberate bugs. Each bug is off until a test enables it by name.
#include <utility>
#include <vector>

#include "journal/crash_run.h"
#include "support/broken_invariant.h"
#include "support/catch.h"
#include "support/one_mutant.h"

namespace quorate::journal {
namespace {

// Returns the first seed that violates a guarantee or an invariant, or 0 if none does.
uint64_t FindBreak(uint64_t seeds, const CrashRun::Options& options) {
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    bool is_found = false;
    const std::string broken = BrokenInvariant([&] { is_found = !CrashRun(seed, options).Run().empty(); });
    if (is_found || !broken.empty()) return seed;
  }
  return 0;
}

TEST_CASE("The randomized crash test finds each deliberate bug", "[journal]") {
  const CrashRun::Options crashes;
  const CrashRun::Options lazy{.flush = FlushMode::kNone};
  const CrashRun::Options direct{.direct = true};
  const CrashRun::Options lazy_direct{.flush = FlushMode::kNone, .direct = true};
  const CrashRun::Options direct_io{.direct = true, .direct_io = true};
  struct Mutant {
    const char* id;
    const char* what;
    CrashRun::Options found_by;
  };
  const std::vector<Mutant> mutants = {
      {"J-early", "an append is answered before its flush", crashes},
      {"J-early-effect", "what isn't durable takes effect on files", lazy},
      {"J-no-sync", "what has settled counts without a sync", crashes},
      {"J-sync-error", "a sync that failed is taken for one that didn't", crashes},
      {"J-roll", "a file goes on where it was truncated", crashes},
      {"J-cancels-from", "a segment doesn't cancel what a crash left before it", crashes},
      {"J-copy", "what can be read after a crash is taken for durable", crashes},
      {"J-own-mark", "a frame says of its own group that it is durable", crashes},
      {"J-watermark", "the high watermark stays above the end of a truncated log", crashes},
      {"J-one-catalog", "the journal's room is used again while the older catalog needs it", crashes},
      {"J-extent-sync", "an extent counts without a sync of its segment", direct},
      {"J-extent-name", "an extent counts without a sync of its segment's name", direct},
      {"J-extent-removal", "a replayed removal deletes the directory of the recreated partition", direct},
      {"J-extent-torn", "recovery trusts an unsynced extent", lazy_direct},
      {"J-direct-io-flush", "an extent counts while its batches wait in the buffer", direct_io},
  };
  for (const Mutant& mutant : mutants) {
    const testing::OneMutant switched_on(mutant.id);
    const uint64_t seed = FindBreak(300, mutant.found_by);
    UNSCOPED_INFO(mutant.id << ": seed " << seed);
    INFO("no seed detected the deliberate bug " << mutant.id << ": " << mutant.what);
    CHECK(seed != 0);
  }
}

}  // namespace
}  // namespace quorate::journal
