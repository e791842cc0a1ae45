// Runs random journal operations, and crashes the simulated machine before or after a random disk call. After each
// crash, the recovered data must match a model in memory. Set QUORATE_JOURNAL_SEEDS=N to run N seeds in each test.
#include <cstdlib>

#include "broker/journal/crash_run.h"
#include "support/catch.h"
#include "support/extent.h"

namespace quorate::journal {
namespace {

uint64_t Seeds(uint64_t usual) {
  const char* wanted = std::getenv("QUORATE_JOURNAL_SEEDS");
  return wanted == nullptr ? testing::ShortOrLong(usual / 10 + 2, usual) : std::strtoull(wanted, nullptr, 10);
}

void RunAll(uint64_t seeds, CrashRun::Options options) {
  uint64_t answers = 0;
  uint64_t recycled = 0;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    CrashRun run(seed, options);
    INFO("seed " << seed);
    REQUIRE(run.Run() == "");
    answers += run.answers();
    recycled += run.recycled();
  }
  CHECK(answers > seeds * 20);
  if (options.recycles) CHECK(recycled > seeds);
}

TEST_CASE("All acknowledged appends and a prefix of the unacknowledged ones survive any crash", "[journal]") {
  RunAll(Seeds(60), {});
}

TEST_CASE("With flush=none, a process crash loses nothing", "[journal]") {
  RunAll(Seeds(20), {.flush = FlushMode::kNone, .process_dies_only = true});
}

TEST_CASE("With flush=none, a prefix of the appends survives a power failure", "[journal]") {
  RunAll(Seeds(20), {.flush = FlushMode::kNone});
}

TEST_CASE("Writes that bypass the journal keep the same guarantees as writes to the journal", "[journal]") {
  SECTION("crashes") { RunAll(Seeds(20), {.direct = true}); }
  SECTION("no flush, the process dies") {
    RunAll(Seeds(6), {.flush = FlushMode::kNone, .process_dies_only = true, .direct = true});
  }
  SECTION("no flush, the power fails") { RunAll(Seeds(12), {.flush = FlushMode::kNone, .direct = true}); }
  SECTION("a bit flips") { RunAll(Seeds(20), {.crashes = 3, .corruption = true, .direct = true}); }
}

TEST_CASE("Writes that bypass both the journal and the page cache keep the journal's guarantees", "[journal]") {
  SECTION("crashes") { RunAll(Seeds(20), {.direct = true, .direct_io = true}); }
  SECTION("a bit flips") { RunAll(Seeds(10), {.crashes = 3, .corruption = true, .direct = true, .direct_io = true}); }
}

TEST_CASE("Recycled segments keep the journal's guarantees", "[journal]") {
  CrashRun::Options options{.direct = true, .direct_io = true, .recycles = true};
  options.corruption = GENERATE(false, true);
  RunAll(Seeds(8), options);
}

TEST_CASE("A flipped bit is reported, unless it hits an unacknowledged append", "[journal]") {
  RunAll(Seeds(60), {.crashes = 3, .corruption = true});
}

}  // namespace
}  // namespace quorate::journal
