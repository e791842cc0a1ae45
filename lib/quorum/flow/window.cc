#include "quorum/flow/window.h"

#include <algorithm>

namespace quorate::quorum {
namespace {

constexpr double kWindowSeconds = 1;
constexpr Workload kColdWindow = {32, 256 << 10};
// The next records may cost more than the last, so the window exceeds what it has carried by this factor at most.
constexpr int64_t kWindowGrowth = 8;
// A round trip or a database's commit takes as long for a small batch. The window must span several, or it can't grow.
constexpr double kFixedCostsPerWindow = 3;
// If records are so much cheaper together than alone, the cost is per call, and the window spans twice as many calls.
constexpr double kSavingOfBatches = 4;
constexpr int64_t kFewBytes = 16 << 10;
constexpr absl::Duration kPaceMemory = absl::Seconds(5);

double SecondsBetween(Instant from, Instant to) {
  return static_cast<double>(std::max<int64_t>(to.nanos() - from.nanos(), 1)) * 1e-9;
}

}  // namespace

// The quorum's own records cost nothing, so one sample isn't enough.
void RecentCost::Note(Instant began, Instant ended, int64_t records) {
  constexpr double kWeightOfPast = 0.75;
  seconds_ = kWeightOfPast * seconds_ + SecondsBetween(began, ended);
  records_ = kWeightOfPast * records_ + static_cast<double>(records);
  noted_at_ = ended;
}

Cost RecentCost::At(Instant now) const {
  return {.per_record = records_ == 0 || now - noted_at_ > kPaceMemory ? 0 : seconds_ / records_};
}

void Window::RecentPeak::Note(Instant now, int64_t sample) {
  if (sample >= value || now - at > kPaceMemory) *this = {sample, now};
}

Window::Trip Window::Append(Instant now, Workload batch) const {
  return {.left = batch, .appended_at = now, .finished_at_append = finished_, .took_before = pace_.took};
}

void Window::Commit(Instant now, Step last_step, Trip& trip) const {
  trip.committed_at = now;
  trip.sampled_from = last_step;
  trip.records_at_commit = finished_.records;
}

void Window::Advance(Trip& trip, Workload part) {
  trip.left = trip.left - part;
  finished_ = finished_ + part;
}

void Window::Finish(Step step, Trip& trip) {
  const Instant now = step.at;
  const bool has_records = trip.left.records > 0;
  Advance(trip, trip.left);
  if (!has_records) return;
  finished_at_ = now;
  const Workload carried = finished_ - trip.finished_at_append;
  const int64_t records = finished_.records - trip.records_at_commit;
  const double applying = SecondsBetween(trip.sampled_from.at, now);
  const double took = SecondsBetween(trip.appended_at, now);
  const auto blend = [weight = pace_.took == 0 ? 1 : weight_](double& mean, double sample) {
    mean = (1 - weight) * mean + weight * sample;
  };
  blend(pace_.records, static_cast<double>(records));
  blend(pace_.applying, applying);
  blend(pace_.committing, SecondsBetween(trip.appended_at, trip.committed_at));
  blend(pace_.bytes, static_cast<double>(carried.bytes));
  blend(pace_.took, took);
  // A stall can't have delayed both this batch and one that was finished before its append.
  pace_.lasting = std::min(pace_.took, trip.took_before);
  // The wait for a host's threads looks like a cost per call, but larger batches only make it longer.
  const double timed = static_cast<double>(step.worked_ns - trip.sampled_from.worked_ns) * 1e-9;
  const double work = timed > 0 ? std::min(timed, applying) : applying;
  pace_.lone_work = records == 1 ? work : std::min(pace_.lone_work, work);
  const bool is_one_group = weight_ == 1;
  pace_.lone_record = is_one_group ? pace_.lone_work * applying / work : pace_.lone_work;
  pace_.was_stall = is_one_group && 2 * work > applying && pace_.lasting > 0 &&
                    std::max(took, applying) > std::max(kWindowSeconds, 4 * pace_.lasting);
  pace_.few_bytes = carried.bytes <= kFewBytes ? took : std::min(pace_.few_bytes, took);
  pace_.most_records.Note(now, carried.records);
  pace_.most_bytes.Note(now, carried.bytes);
}

void Window::ForgetIfIdle(Instant now) {
  if (now - finished_at_ > kPaceMemory) pace_ = {};
}

// Only two records together can show that a cost is per call, so they are free. A few bytes take a round trip whatever
// their number, so they say nothing about the wait.
double Cost::Of(Workload work) const {
  return std::max(work.records > 2 ? per_record * static_cast<double>(work.records) : 0,
                  work.bytes > kColdWindow.bytes ? per_byte * static_cast<double>(work.bytes) : 0);
}

// A cost per call arises whether or not one more record joins, so it doesn't count. Nor does a single stall.
Cost Window::cost() const {
  if (pace_.took == 0 || pace_.was_stall) return {};
  const double mean = pace_.applying / pace_.records;
  const double added = pace_.records < 2 ? mean : (pace_.applying - pace_.lone_record) / (pace_.records - 1);
  return {std::clamp(added, 0.0, mean), pace_.took / pace_.bytes};
}

double Window::Span(bool is_short) const {
  const bool costs_per_call = pace_.records * pace_.lone_record > kSavingOfBatches * pace_.applying;
  return std::max(kWindowSeconds / (is_short ? 4 : 1),
                  kFixedCostsPerWindow * (costs_per_call ? 2 : 1) * pace_.lone_record);
}

Workload Window::Limit(bool is_short) const {
  if (pace_.took == 0) return kColdWindow;
  const auto bounded = [](double amount, int64_t least, int64_t most) {
    return static_cast<int64_t>(std::clamp(amount + 0.5, static_cast<double>(least), static_cast<double>(most)));
  };
  return {bounded((Span(is_short) + pace_.committing) * pace_.records / pace_.applying, 1,
                  kColdWindow.records + kWindowGrowth * pace_.most_records.value),
          bounded(std::max(kWindowSeconds, kFixedCostsPerWindow * pace_.few_bytes) * pace_.bytes / pace_.took,
                  kColdWindow.bytes, kColdWindow.bytes + kWindowGrowth * pace_.most_bytes.value)};
}

}  // namespace quorate::quorum
