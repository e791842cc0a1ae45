// Lets every file operation of a move between data directories fail, or be the last one before a crash.
#include <set>
#include <string>
#include <vector>

#include "broker/journal/moving_log.h"

namespace quorate::journal {
namespace {

using testing::Survival;

TEST_CASE("A crash at any file operation of a move loses nothing, even if a directory is then unavailable",
          "[journal]") {
  const Survival survival = GENERATE(Survival::kNone, Survival::kRandom, Survival::kAll);
  const std::string unavailable = GENERATE("", "/data", "/more");
  std::set<std::string> homes;
  for (uint64_t call = 1;; ++call) {
    INFO("call " << call << ", unavailable: " << unavailable);
    MovingLog log(FlushMode::kJournal, call);
    log.Fill();
    log.machine.files.CrashAtCall(call, testing::CrashMoment::kBefore);
    REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
    log.RunWithAppends();
    if (!log.machine.files.crashed()) break;
    log.Crash(survival);
    // A torn placement file keeps a node with an unavailable directory from starting.
    if (log.Start(unavailable).ok()) {
      homes.insert(log.Home());
      if (!log.journal().IsOffline(kMoved)) {
        log.CheckAndContinue();
        log.Append();
      }
      // A torn write of the journal costs the proof, but an interrupted move must not.
      if (unavailable.empty() && survival != Survival::kRandom) CHECK(log.journal().LastBrokerEpoch() == 7);
      log.machine.RunFor(absl::Milliseconds(call % 2));
      log.Crash(survival);
    }
    REQUIRE(log.Start() == absl::OkStatus());
    log.CheckAndContinue();
    log.machine.RunFor(absl::Seconds(15));
    CHECK(log.Traces() == std::vector{log.Home() + "/orders-0"});
  }
  CHECK(homes == std::set<std::string>{kPath, kOtherPath});
}

TEST_CASE("A failure of any file operation of a move loses nothing", "[journal]") {
  for (uint64_t call = 1;; ++call) {
    INFO("call " << call);
    MovingLog log(FlushMode::kJournal, call);
    log.Fill();
    const uint64_t before = log.machine.files.calls();
    log.machine.files.FailCall(call);
    REQUIRE(log.journal().Move(kMoved, kOtherPath).ok());
    log.RunWithAppends();
    if (log.machine.files.calls() - before < call) break;
    if (!log.journal().IsOffline(kMoved)) CHECK(log.acknowledged == log.sent);
    CHECK(log.journal().WriteAge() == absl::ZeroDuration());
    log.Crash(Survival::kRandom);
    REQUIRE(log.Start() == absl::OkStatus());
    log.CheckAndContinue();
    log.machine.RunFor(absl::Seconds(15));
    CHECK(log.Traces() == std::vector{log.Home() + "/orders-0"});
  }
}

}  // namespace
}  // namespace quorate::journal
