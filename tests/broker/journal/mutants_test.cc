// Checks that CrashRun, the randomized crash test, finds typical journal bugs. These tests link a copy of the journal
// module with deliberate bugs. Each bug is off until a test enables it by name.
#include <utility>
#include <vector>

#include "broker/journal/catalog_run.h"
#include "broker/journal/crash_run.h"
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
  const CrashRun::Options recycles{.direct = true, .direct_io = true, .recycles = true};
  struct Mutant {
    const char* id;
    const char* what;
    CrashRun::Options found_by;
  };
  const std::vector<Mutant> mutants = {
      {"J-early", "an append is acknowledged before it is flushed", crashes},
      {"J-early-effect", "a journal write is applied to the catalog before it is flushed", lazy},
      {"J-no-sync", "batches copied from the journal to segments count as durable without an fsync", crashes},
      {"J-sync-error", "a failed fsync of the journal is treated as a success", crashes},
      {"J-roll", "a truncated segment is appended to instead of being rolled", crashes},
      {"J-cancels-from", "recovery replays journal frames that a later journal file has cancelled", crashes},
      {"J-copy", "recovery treats readable but unsynced journal frames as durable", crashes},
      {"J-own-mark", "a journal frame marks earlier frames of the same unsynced write as durable", crashes},
      {"J-watermark", "the high watermark stays above the end of a truncated log", crashes},
      {"J-one-catalog", "a journal file is recycled while the older catalog copy still needs it", crashes},
      {"J-extent-sync", "a direct write to a segment counts as durable without an fsync", direct},
      {"J-extent-name", "a direct write to a new segment counts as durable without a directory fsync", direct},
      {"J-extent-removal", "recovery replays a partition deletion on the recreated partition's directory", direct},
      {"J-extent-torn", "recovery accepts a torn direct write to a segment", lazy_direct},
      {"J-direct-io-flush", "a direct I/O write counts as durable while its batches are still buffered", direct_io},
      {"J-spare-reader", "an expired segment is overwritten while a reader still refers to it", recycles},
  };
  for (const Mutant& mutant : mutants) {
    const testing::OneMutant switched_on(mutant.id);
    const uint64_t seed = FindBreak(300, mutant.found_by);
    UNSCOPED_INFO(mutant.id << ": seed " << seed);
    INFO("no seed detected the deliberate bug " << mutant.id << ": " << mutant.what);
    CHECK(seed != 0);
  }
}

TEST_CASE("The test of appends during a catalog write finds its deliberate bug", "[journal]") {
  // Switch on a deliberate bug: recovery replays journal entries that the catalog already includes.
  const testing::OneMutant frames_take_effect_twice("J-as-of");
  bool comes_back = true;
  const std::string broken = BrokenInvariant([&] { comes_back = catalog_run::ComesBack(); });
  CHECK_FALSE(comes_back);
  CHECK(broken.find("batches.first >= end") != std::string::npos);
}

}  // namespace
}  // namespace quorate::journal
