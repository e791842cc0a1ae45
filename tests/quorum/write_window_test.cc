// Tests the write windows alone, and the limits that a write meets on its caller's thread.
#include "quorum/flow/write_window.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "quorate/limits.h"
#include "quorate/testing/manual_executor.h"
#include "quorum/flow/shared_window.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum::write_window {
namespace {

// Fills the window with one batch in each round. Its limit counts records.
struct Rounds {
  int64_t Run(int rounds, absl::Duration link, absl::Duration per_call, absl::Duration per_record) {
    for (; rounds > 0; --rounds) {
      const int64_t records = std::min<int64_t>(window.limit(), 1000);
      const WriteWindow::Ticket ticket = window.OnAppend(now, 0, records);
      const absl::Duration applying = per_call + records * per_record;
      now = now + link + applying;
      window.OnFinish(now, ticket, absl::ToInt64Nanoseconds(applying));
    }
    return window.limit();
  }

  WriteWindow window{kInitialWindow.records, /*has_fixed_cost=*/true};
  Instant now;
};

constexpr absl::Duration kFree = absl::ZeroDuration();

TEST_CASE("M-73: the window opens within a few rounds on a long link, or for a slow commit", "[quorum][window]") {
  const absl::Duration round = absl::Milliseconds(GENERATE(100, 1000));
  CHECK(Rounds().Run(5, round, kFree, kFree) >= 1000);
  CHECK(Rounds().Run(9, kFree, round, kFree) >= 1000);
}

TEST_CASE("M-73: the window follows the cost of records, but not a cost per call", "[quorum][window]") {
  Rounds rounds;
  CHECK(rounds.Run(10, kFree, kFree, absl::Microseconds(990)) == 252);
  CHECK(rounds.Run(2, kFree, kFree, absl::Milliseconds(20)) == 12);
  CHECK(rounds.Run(10, kFree, kFree, absl::Microseconds(1)) >= 1000);
  rounds.now = rounds.now + kReviewPeriod;
  CHECK(rounds.Run(3, kFree, absl::Milliseconds(300), kFree) >= 1000);
}

TEST_CASE("M-73: a write needs twice its wait, unless one stall has caused that", "[quorum][window]") {
  Rounds rounds;
  rounds.Run(3, kFree, kFree, absl::Milliseconds(5));
  CHECK(rounds.window.SecondsNeeded(20) > 0.199);
  rounds.Run(1, kFree, absl::Seconds(3), kFree);
  CHECK(rounds.window.SecondsNeeded(20) < 0.201);
}

TEST_CASE("M-73: records that are applied during a commit don't make a backlog look cheap", "[quorum][window]") {
  WriteWindow window(kInitialWindow.records, /*has_fixed_cost=*/true);
  Instant now;
  for (int round = 0; round < 2; ++round) {
    WriteWindow::Ticket ticket = window.OnAppend(now, 2, 1);
    ticket.drained = 2;
    now = now + absl::Milliseconds(30);
    window.OnFinish(now, ticket, absl::ToInt64Nanoseconds(absl::Milliseconds(10)));
  }
  CHECK(window.SecondsNeeded(12) > 0.199);
  CHECK(window.SecondsNeeded(12) < 0.201);
}

TEST_CASE("M-175: the batches of stuck groups leave a host's window to the others", "[quorum][window]") {
  testing::ManualClock clock;
  testing::ManualExecutor apply(&clock);
  SharedWindow window(&clock, &apply, /*apply_threads=*/1, [] {});
  const SharedWindow::Ticket stuck = window.OnAppend(clock.Now(), {1000, 1 << 20});
  CHECK_FALSE(window.Read(clock.Now()).room.is_positive());
  apply.RunFor(absl::Milliseconds(300));
  window.Tick();
  apply.RunUntilIdle();
  const WriteLoad room = window.Read(clock.Now()).room;
  CHECK(room.is_positive());
  window.OnAppend(clock.Now(), {1, 1});
  window.OnFinish(stuck);
  CHECK(window.Read(clock.Now()).room.records == room.records - 1);
}

TEST_CASE("M-74: a host's pause ends when its leaders no longer wait for anybody", "[quorum][window]") {
  const bool is_still_awaited = GENERATE(false, true);
  testing::ManualClock clock;
  testing::ManualExecutor apply(&clock);
  SharedWindow window(&clock, &apply, /*apply_threads=*/1, [] {});
  window.EngageThrottle(clock.Now(), kLeastShare);
  window.NoteWork(clock.Now(), absl::Seconds(1), /*leads=*/true);
  CHECK(window.Read(clock.Now()).throttled_until > clock.Now());
  apply.RunFor(absl::Milliseconds(300));
  if (is_still_awaited) window.EngageThrottle(clock.Now(), kLeastShare);
  CHECK((window.Read(clock.Now()).throttled_until > clock.Now()) == is_still_awaited);
}

// Only the test runs the apply thread's tasks.
struct OwnApplyThread final : ExecutorFactory {
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return name == "quorate-apply" ? own.MakeSerial(name) : others->MakeSerial(name);
  }
  ExecutorFactory* others = nullptr;
  testing::ManualClock clock;
  testing::ManualExecutor apply{&clock};
  testing::ManualExecutorFactory own{&apply};
};

TEST_CASE("M-73: a burst beyond the limits is refused while the engine is busy", "[quorum][window]") {
  const bool proposes = GENERATE(false, true);
  const bool is_large = proposes || GENERATE(false, true);
  OwnApplyThread threads;
  QuorumCluster cluster(1);
  int refused = 0;
  int refused_meanwhile = -1;
  const auto burst = [&] {
    QuorumNode& node = *cluster.At(1).node;
    const auto done = [&](const absl::StatusOr<Proposed>& result) {
      refused += ReasonOf(result.status()) == Reason::kOverloaded ? 1 : 0;
    };
    const std::string record(is_large ? (1 << 20) / 8 : 1, '0');
    // The call that keeps the engine busy is open too.
    const size_t fitting = (is_large ? 8 : limits::kSessionWindowMax) - 1;
    for (size_t call = 0; call < fitting + 10; ++call)
      proposes ? node.Propose({.records = {record}}, done) : node.Write({.records = {record}}, done);
    threads.apply.RunUntilIdle();
    refused_meanwhile = refused;
  };
  cluster.adjust_dependencies = [&](QuorumCluster::Member&, QuorumDependencies& dependencies) {
    threads.others = std::exchange(dependencies.executors, &threads);
  };
  cluster.adjust = [&](QuorumOptions& options) {
    options.batch_bytes_max = 1 << 10;
    options.pending_bytes_max = 1 << 20;
    options.validate = [&](absl::string_view record) {
      if (record == "1") burst();  // on the engine's strand
      return absl::OkStatus();
    };
  };
  cluster.StartAll();
  const auto await = [&](const auto& holds) {
    return cluster.Await([&] {
      threads.apply.RunUntilIdle();
      return holds();
    });
  };
  QuorumNode& node = *cluster.At(1).node;
  REQUIRE(await([&] { return node.Describe().not_ready.empty(); }));
  proposes ? node.Propose({.records = {"1"}}, nullptr) : node.Write({.records = {"1"}}, nullptr);
  REQUIRE(await([&] { return refused_meanwhile >= 0; }));
  CHECK(refused_meanwhile == 10);
}

TEST_CASE("M-73: refusals don't queue without a bound for a busy apply thread", "[quorum][window]") {
  OwnApplyThread threads;
  QuorumCluster cluster(1);
  cluster.adjust_dependencies = [&](QuorumCluster::Member&, QuorumDependencies& dependencies) {
    threads.others = std::exchange(dependencies.executors, &threads);
  };
  cluster.StartAll();
  constexpr int kWaitingMax = 1 << 18;
  int ended = 0;
  const auto write = [&] { cluster.At(1).node->Write({}, [&](const auto& /*refusal*/) { ++ended; }); };
  for (int call = 0; call < kWaitingMax + 10; ++call) write();
  CHECK(ended == 10);
  threads.apply.RunUntilIdle();
  write();
  CHECK(ended == kWaitingMax + 10);
  threads.apply.RunUntilIdle();
}

}  // namespace
}  // namespace quorate::quorum::write_window
