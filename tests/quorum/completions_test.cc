#include "quorum/state/apply/completions.h"

#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// The apply thread and the relief, each an executor of its own: a test says whose tasks run.
struct TwoThreads {
  testing::ManualClock clock;
  testing::ManualExecutor apply{&clock};
  testing::ManualExecutor relief{&clock};
  testing::ManualExecutorFactory factory{&relief};
  Completions completions{&apply, &factory, &clock};
  std::vector<int> ran;   // in time
  std::vector<int> late;  // on the relief

  // Its deadline is at `seconds`.
  void Post(int number, int seconds = 60) {
    completions.Post(Instant() + absl::Seconds(seconds),
                     [this, number](bool is_late) { (is_late ? late : ran).push_back(number); });
  }
};

TEST_CASE("completions run in order, and many of them in one turn", "[quorum][completions]") {
  TwoThreads threads;
  for (int i = 1; i <= 3; ++i) threads.Post(i);
  CHECK(threads.ran.empty());
  CHECK(threads.apply.pending() == 1);
  CHECK(threads.apply.RunOne());
  CHECK(threads.ran == std::vector<int>{1, 2, 3});
  CHECK(threads.apply.idle());
  threads.Post(4);
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{1, 2, 3, 4});
}

TEST_CASE("a completion that calls again doesn't keep the thread from others", "[quorum][completions]") {
  TwoThreads threads;
  threads.completions.Post(Instant::Infinite(), [&](bool) {
    threads.ran.push_back(1);
    threads.Post(3);
  });
  threads.apply.Post([&] { threads.ran.push_back(2); });
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{1, 2, 3});
}

TEST_CASE("F-H02: beside a stuck apply thread runs what is overdue, and nothing else", "[quorum][completions]") {
  TwoThreads threads;
  threads.Post(1, /*seconds=*/10);
  threads.Post(2, /*seconds=*/5);
  threads.relief.RunFor(absl::Seconds(7));
  CHECK(threads.late.empty());  // the apply thread isn't stuck, only busy
  threads.completions.ApplyStalled(true);
  threads.Post(3, /*seconds=*/20);
  threads.Post(4, /*seconds=*/6);
  threads.relief.RunUntilIdle();
  CHECK(threads.late == std::vector<int>{2, 4});
  threads.relief.RunFor(absl::Seconds(4));
  CHECK(threads.late == std::vector<int>{2, 4, 1});
  // It comes back: what has time left is told where the host expects it.
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{3});
  threads.completions.ApplyStalled(false);
  threads.relief.RunFor(absl::Seconds(60));
  threads.Post(5, /*seconds=*/1);
  threads.relief.RunFor(absl::Seconds(1));
  CHECK(threads.late == std::vector<int>{2, 4, 1});
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{3, 5});
}

TEST_CASE("F-H02: if the relief gets no thread, completions wait for the apply thread", "[quorum][completions]") {
  struct NoThreads final : ExecutorFactory {
    std::unique_ptr<Executor> MakeSerial(absl::string_view) override {
      throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
    }
  } factory;
  testing::ManualClock clock;
  testing::ManualExecutor apply(&clock);
  Completions completions(&apply, &factory, &clock);
  std::vector<bool> late;
  completions.Post(clock.Now(), [&](bool is_late) { late.push_back(is_late); });
  REQUIRE_NOTHROW(completions.ApplyStalled(true));
  completions.Post(clock.Now(), [&](bool is_late) { late.push_back(is_late); });
  CHECK(late.empty());
  apply.RunUntilIdle();
  completions.ApplyStalled(false);
  CHECK(late == std::vector<bool>{false, false});
}

TEST_CASE("F-H02: a thousand calls that ended beside a stuck thread don't disturb those that wait",
          "[quorum][completions]") {
  TwoThreads threads;
  threads.completions.ApplyStalled(true);
  threads.Post(-1, /*seconds=*/1'000'000);
  for (int i = 0; i < 1000; ++i) {
    threads.Post(i, /*seconds=*/i);
    threads.relief.RunFor(absl::Seconds(1));
    if (i == 500) threads.Post(-2, /*seconds=*/1'000'000);
  }
  CHECK(threads.late.size() == 1000);
  CHECK(threads.ran.empty());
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{-1, -2});
}

TEST_CASE("F-H02: each completion runs once, whoever takes it", "[quorum][completions]") {
  TwoThreads threads;
  threads.completions.Post(Instant::Infinite(), [&](bool) {  // "stuck": the rest happens while it runs
    threads.completions.ApplyStalled(true);
    threads.relief.RunFor(absl::Seconds(10));
    CHECK(threads.late == std::vector<int>{1});
  });
  threads.Post(1, /*seconds=*/5);
  threads.Post(2, /*seconds=*/15);
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{2});
  threads.relief.RunFor(absl::Seconds(10));
  CHECK(threads.late == std::vector<int>{1});

  bool told = false;
  threads.completions.AfterRelief([&] { told = true; });
  threads.relief.RunUntilIdle();
  CHECK(told);
  threads.completions.Stop();
  threads.Post(3, /*seconds=*/1);
  threads.apply.RunUntilIdle();
  CHECK(threads.ran == std::vector<int>{2, 3});
}

}  // namespace
}  // namespace quorate::quorum
