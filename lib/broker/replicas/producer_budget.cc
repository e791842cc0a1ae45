#include "broker/replicas/producer_budget.h"

#include <iterator>

#include "broker/replicas/partition.h"

namespace quorate::broker {
namespace {

constexpr int64_t kIdleTimeStepMs = 1000;
constexpr size_t kEvictionsPerSlice = 4096;
// Evictions run behind the writes, which may meanwhile exceed the budget by this part of it.
constexpr size_t kOverdraftDivisor = 64;

}  // namespace

void ProducerBudget::Account::Update(const partition::Producers& producers, Partition* owner) {
  // The time is rounded up, so that an eviction up to that time always finds a producer.
  const int64_t since_ms = producers.LongestIdleSinceMs();
  const bool has_idle = since_ms < INT64_MAX - kIdleTimeStepMs;
  Set(producers.size(), has_idle ? (since_ms / kIdleTimeStepMs + 1) * kIdleTimeStepMs - 1 : INT64_MAX, owner);
}

void ProducerBudget::Account::Set(size_t count, int64_t since_ms, Partition* owner) {
  if (count != count_) budget_->total_ += count - std::exchange(count_, count);  // wraps around for a decrease
  if (since_ms == since_ms_) return;
  const MutexLock lock(budget_->mutex_);
  if (since_ms != INT64_MAX) budget_->by_age_[{since_ms, number_}] = owner->weak_from_this();
  budget_->by_age_.erase({std::exchange(since_ms_, since_ms), number_});
  budget_->oldest_ms_ = budget_->by_age_.empty() ? INT64_MAX : budget_->by_age_.begin()->first.first;
}

void ProducerBudget::Configure(uint64_t bytes, absl::Duration retry_window) {
  capacity_ = std::max<size_t>(bytes / kBytesPerProducer, 1);
  retry_window_ms_ = absl::ToInt64Milliseconds(retry_window);
}

bool ProducerBudget::MakeRoom(partition::Producers& producers, int64_t now_ms) const {
  const int64_t until_ms = now_ms - retry_window_ms_;
  if (const size_t before = producers.size(); before >= partition_capacity()) {
    producers.Evict(1, until_ms);
    return producers.size() < before;
  }
  const size_t total = total_;
  return total < capacity_ || (oldest_ms_ <= until_ms && total <= capacity_ + capacity_ / kOverdraftDivisor);
}

std::optional<ProducerBudget::Eviction> ProducerBudget::BeginEviction(int64_t now_ms) {
  int64_t until_ms = now_ms - retry_window_ms_;
  if (is_evicting_ || oldest_ms_ > until_ms) return std::nullopt;
  const MutexLock lock(mutex_);
  if (is_evicting_ || by_age_.empty()) return std::nullopt;
  const size_t total = total_;
  if (total <= capacity_) return std::nullopt;
  is_evicting_ = true;
  if (by_age_.size() > 1) until_ms = std::min(until_ms, std::next(by_age_.begin())->first.first);
  return Eviction{by_age_.begin()->second, std::min(total - capacity_, kEvictionsPerSlice), until_ms};
}

bool ProducerBudget::ShouldLogRefusal(Instant now) {
  const MutexLock lock(mutex_);
  if (now < log_refusal_at_) return false;
  log_refusal_at_ = now + absl::Minutes(1);
  return true;
}

}  // namespace quorate::broker
