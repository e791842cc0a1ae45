// Tests moves between data directories with real threads.
#include <atomic>
#include <future>
#include <memory>
#include <thread>

#include "broker/journal/moving_log.h"

namespace quorate::journal {
namespace {

TEST_CASE("A log moves back and forth while other threads append to it and read it", "[journal]") {
  MovingLog log;
  log.machine.Stop();
  log.machine.options.executors = nullptr;
  log.machine.options.clock = nullptr;
  REQUIRE(log.Start().ok());
  std::atomic<bool> is_over = false;
  std::atomic<int> failures = 0;
  const auto await = [&](auto call) {
    const auto result = std::make_shared<std::promise<bool>>();
    call([result](const auto& outcome) { result->set_value(outcome.ok()); });
    failures += result->get_future().get() ? 0 : 1;
  };
  int64_t end = 0;
  std::thread writer([&] {
    for (; !is_over; ++end) {
      await([&](auto done) {
        log.journal().Append({{kMoved, {ToPiece(MakeBatch(end, 1, 1, 9))}, Offset(end), Offset(end)}}, done);
      });
      await([&](auto done) { log.journal().Read(kMoved, Offset(end / 2), 100, done); });
    }
  });
  for (const char* target : {kOtherPath, kPath, kOtherPath, kPath}) {
    CHECK(log.journal().Move(kMoved, target).ok());
    while (!log.ArrivalsIn(target).empty()) await([&](auto done) { log.journal().Flush(done); });
    CHECK(log.Home() == target);
  }
  is_over = true;
  writer.join();
  CHECK(failures == 0);
  CHECK(log.journal().Partitions().at(0).end == Offset(end));
}

}  // namespace
}  // namespace quorate::journal
