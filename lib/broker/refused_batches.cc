#include "broker/refused_batches.h"

#include "absl/time/time.h"
#include "partition/batch_info.h"

namespace quorate::broker {
namespace {

// Longer than a producer's batches in flight take to arrive.
constexpr absl::Duration kRefusalMemory = absl::Seconds(5);
constexpr size_t kRefusalsMax = 10'000;

}  // namespace

void RefusedBatches::Add(Instant now, size_t partition, const wire::BatchHeader& batch) {
  if (batch.producer_id < 0) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  until_ = now + kRefusalMemory;
  active_.store(true, std::memory_order_release);
  const Key key{partition, batch.producer_id, batch.producer_epoch};
  if (refusals_.size() >= kRefusalsMax) {
    // The overflow stands in for all entries, so the map can start again.
    overflow_until_ = until_;
    refusals_.clear();
  }
  Refusal& refusal = refusals_[key];
  if (now >= refusal.until || !partition::IsSequenceAhead(batch.base_sequence, refusal.sequence)) {
    refusal.sequence = batch.base_sequence;
  }
  refusal.until = until_;
}

bool RefusedBatches::HasPredecessor(Instant now, size_t partition, const wire::BatchHeader& batch) {
  if (batch.producer_id < 0) return false;
  const std::lock_guard<std::mutex> lock(mutex_);
  if (now >= until_) {
    refusals_.clear();
    active_.store(false, std::memory_order_release);
    return false;
  }
  if (now < overflow_until_) return true;
  const auto found = refusals_.find(Key{partition, batch.producer_id, batch.producer_epoch});
  return found != refusals_.end() && now < found->second.until &&
         partition::IsSequenceAhead(batch.base_sequence, found->second.sequence);
}

}  // namespace quorate::broker
