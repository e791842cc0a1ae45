#include <pthread.h>
#include <time.h>

#include <atomic>
#include <condition_variable>
#include <csignal>
#include <mutex>
#include <thread>
#include <vector>

#include "quorate/system.h"
#include "support/catch.h"

namespace quorate {
namespace {

class Latch {
 public:
  void Set() {
    std::lock_guard<std::mutex> lock(mutex_);
    set_ = true;
    changed_.notify_all();
  }
  bool Wait() {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(30), [this] { return set_; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool set_ = false;
};

TEST_CASE("a serial executor runs tasks in order on a thread of its own", "[base][executor]") {
  std::vector<int> order;
  Latch done;
  auto executor = ThreadExecutorFactory()->MakeSerial("test");
  const std::thread::id caller = std::this_thread::get_id();
  for (int i = 0; i < 100; ++i) {
    executor->Post([&order, i, caller] {
      if (std::this_thread::get_id() != caller) order.push_back(i);
    });
  }
  executor->Post([&] { done.Set(); });
  REQUIRE(done.Wait());
  REQUIRE(order.size() == 100);
  for (int i = 0; i < 100; ++i) CHECK(order[i] == i);
}

// Whoever blocks a signal in a thread of its own, and reads it from a descriptor, is to get it (F-H05).
TEST_CASE("a thread of the library hears no signal but those that it causes itself", "[base][executor]") {
  Latch done;
  sigset_t blocked;
  sigset_t mine;
  auto executor = ThreadExecutorFactory()->MakeSerial("test");
  executor->Post([&] {
    pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
    done.Set();
  });
  REQUIRE(done.Wait());
  for (int signal : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGALRM, SIGUSR1, SIGXFSZ, SIGPIPE, SIGRTMIN + 1}) {
    INFO("signal " << signal);
    CHECK(sigismember(&blocked, signal) == 1);
  }
  CHECK(sigismember(&blocked, SIGSEGV) == 0);
  pthread_sigmask(SIG_BLOCK, nullptr, &mine);
  CHECK(sigismember(&mine, SIGTERM) == 0);  // the caller's mask is as it was
}

TEST_CASE("times beyond the clock's range are never, and not at once", "[base][executor]") {
  const Instant now = SystemClock()->Now();
  CHECK((now + absl::Hours(24 * 365 * 300)).is_infinite());
  CHECK((now + absl::InfiniteDuration()).is_infinite());
  CHECK(Instant::FromNanos(-5) + -absl::Hours(24 * 365 * 300) < now);
  CHECK(Instant::Infinite() - Instant::FromNanos(-5) > absl::Hours(24 * 365 * 200));

  std::atomic<int> ran{0};
  clockid_t cpu;
  timespec used;
  Latch ready;
  auto executor = ThreadExecutorFactory()->MakeSerial("test");
  executor->PostAt(now + absl::Hours(24 * 365 * 291), [&] { ++ran; });
  executor->Post([&] {
    pthread_getcpuclockid(pthread_self(), &cpu);
    ready.Set();
  });
  REQUIRE(ready.Wait());
  Latch later;
  executor->PostAt(SystemClock()->Now() + absl::Milliseconds(200), [&] { later.Set(); });
  REQUIRE(later.Wait());
  REQUIRE(clock_gettime(cpu, &used) == 0);
  CHECK(used.tv_sec * 1'000'000'000 + used.tv_nsec < 50'000'000);  // it slept
  CHECK(ran == 0);
}

TEST_CASE("timers run in the order of their time, cancelled ones never", "[base][executor]") {
  std::vector<int> order;
  Latch done;
  auto executor = ThreadExecutorFactory()->MakeSerial("test");
  std::vector<bool> cancels;
  // No timer can run during this task, however long the machine pauses it.
  executor->Post([&] {
    const Instant now = SystemClock()->Now();
    executor->PostAt(now + absl::Milliseconds(20), [&] {
      order.push_back(2);
      done.Set();
    });
    executor->PostAt(now + absl::Milliseconds(5), [&] { order.push_back(1); });
    const Executor::TimerId cancelled = executor->PostAt(now + absl::Milliseconds(10), [&] { order.push_back(9); });
    cancels = {executor->Cancel(cancelled), executor->Cancel(cancelled)};
  });
  REQUIRE(done.Wait());
  CHECK(cancels == std::vector<bool>{true, false});
  CHECK(order == std::vector<int>{1, 2});
}

TEST_CASE("destroying an executor runs what was posted and forgets its timers", "[base][executor]") {
  int ran = 0;
  {
    auto executor = ThreadExecutorFactory()->MakeSerial("test");
    Executor* raw = executor.get();
    executor->PostAt(SystemClock()->Now() + absl::Hours(1), [&] { ran += 100; });
    executor->Post([&, raw] {
      ++ran;
      raw->Post([&] { ++ran; });
    });
  }
  CHECK(ran == 2);
}

}  // namespace
}  // namespace quorate
