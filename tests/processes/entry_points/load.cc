#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "entry_point.h"
#include "quorate/status.h"

namespace quorate::entry_points {

std::string OfferLoad(EntryPoint& entry, int partitions, int rate, int seconds, size_t bytes) {
  const auto began = std::chrono::steady_clock::now();
  std::mutex mutex;
  std::condition_variable ended;
  std::vector<std::array<int, 3>> tallies(static_cast<size_t>(seconds));
  int open = rate * seconds;
  const auto count = [&](const Answer& answer) {
    const auto second = static_cast<size_t>((std::chrono::steady_clock::now() - began) / std::chrono::seconds(1));
    const size_t failure = OutcomeOf(answer.status()) == Outcome::kNotApplied ? 1 : 2;
    const std::lock_guard lock(mutex);
    tallies.resize(std::max(tallies.size(), second + 1));
    ++tallies[second][answer.ok() ? 0 : failure];
    if (--open == 0) ended.notify_all();
  };
  std::minstd_rand random(std::random_device{}());
  std::uniform_int_distribution any_partition(0, partitions - 1);
  for (int call = 0; call < rate * seconds; ++call) {
    std::this_thread::sleep_until(began + std::chrono::milliseconds(int64_t{1000} * call / rate));
    entry.Write(any_partition(random), std::string(bytes, ' '), count);
  }
  std::unique_lock lock(mutex);
  ended.wait(lock, [&] { return open == 0; });
  std::string text;
  for (const auto& tally : tallies) absl::StrAppend(&text, absl::StrJoin(tally, ","), " ");
  return text;
}

}  // namespace quorate::entry_points
