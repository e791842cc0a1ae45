#include "base/thread_pool.h"

#include <algorithm>
#include <atomic>
#include <ctime>
#include <future>
#include <memory>
#include <numeric>
#include <vector>

#include "base/platform.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate {
namespace {

TEST_CASE("A pool's executors keep their order, and their destructors run what is posted", "[multiraft]") {
  const auto pool = NewThreadPool("test", 3).value();
  std::vector<std::vector<int>> seen(50);
  {
    std::vector<std::unique_ptr<Executor>> executors;
    for (size_t i = 0; i < seen.size(); ++i) executors.push_back(pool->MakeSerial(""));
    for (int step = 0; step < 200; ++step) {
      for (size_t i = 0; i < seen.size(); ++i) executors[i]->Post([&list = seen[i], step] { list.push_back(step); });
    }
  }
  std::vector<int> expected(200);
  std::iota(expected.begin(), expected.end(), 0);
  for (const std::vector<int>& list : seen) CHECK(list == expected);
}

TEST_CASE("A pool's timers fire unless they are cancelled or forgotten", "[multiraft]") {
  const auto pool = NewThreadPool("test", 1).value();
  std::atomic<int> fired{0};
  const Instant now = SystemClock()->Now();
  auto executor = pool->MakeSerial("");
  const Executor::TimerId late = executor->PostAt(now + absl::Hours(1), [&] { fired += 100; });
  executor->PostAt(now + absl::Hours(2), [&] { fired += 10; });
  const Executor::TimerId soon = executor->PostAt(now + absl::Milliseconds(1), [&] { ++fired; });
  REQUIRE(testing::WaitUntil([&] { return fired > 0; }, absl::Seconds(30)));
  CHECK(!executor->Cancel(soon));
  CHECK(executor->Cancel(late));
  executor.reset();
  CHECK(fired == 1);
}

TEST_CASE("More blocked executors than a pool has threads don't hold up another one", "[multiraft]") {
  const auto pool = NewThreadPool("test", 2).value();
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future();
  std::atomic<bool> ran{false};
  std::vector<std::unique_ptr<Executor>> executors;
  for (int i = 0; i < 7; ++i) executors.emplace_back(pool->MakeSerial(""))->Post([released] { released.wait(); });
  executors.emplace_back(pool->MakeSerial(""))->Post([&] { ran = true; });
  CHECK(testing::WaitUntil([&] { return ran.load(); }, absl::Seconds(30)));
  release.set_value();
}

TEST_CASE("A pool doesn't replace threads that compute", "[multiraft][slow]") {
  const auto cpu_time = [] {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return absl::DurationFromTimespec(time);
  };
  const auto pool = NewThreadPool("test", 2).value();
  std::atomic<int> computing{0};
  std::vector<int> seen(10);
  {
    std::vector<std::unique_ptr<Executor>> executors;
    for (int& at_once : seen) {
      executors.emplace_back(pool->MakeSerial(""))->Post([&] {
        at_once = ++computing;
        for (const absl::Duration end = cpu_time() + absl::Milliseconds(70); cpu_time() < end;) {
        }
        --computing;
      });
    }
  }
  // The fallback has no thread ids, and so takes a thread that waits for a core for one that sleeps.
  if (platform::ThisThreadId() == 0) return;
  // On a loaded machine, a page fault can put one to sleep.
  CHECK(*std::ranges::max_element(seen) <= 3);
}

}  // namespace
}  // namespace quorate
