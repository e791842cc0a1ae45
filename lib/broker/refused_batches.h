// File: broker/refused_batches.h
//
// Remembers for a few seconds the idempotent batches that this broker refused before they reached a partition, for
// example while their topic was being created. The producer has later batches in flight. A partition that doesn't know
// the producer would accept one of those, and then refuse the retry of the first as out of order (K-I5).
//
// Thread-safe.
#ifndef QUORATE_BROKER_REFUSED_BATCHES_H_
#define QUORATE_BROKER_REFUSED_BATCHES_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <tuple>

#include "absl/container/flat_hash_map.h"
#include "quorate/environment.h"
#include "wire/record_batch.h"

namespace quorate::broker {

class RefusedBatches {
 public:
  // `partition` is a hash of the topic, as the request names it, and the partition's index.
  void Add(Instant now, size_t partition, const wire::BatchHeader& batch);
  // False: nothing is remembered. Takes no lock.
  [[nodiscard]] bool active() const { return active_.load(std::memory_order_acquire); }
  // Whether an earlier batch of the same producer may just have been refused.
  [[nodiscard]] bool HasPredecessor(Instant now, size_t partition, const wire::BatchHeader& batch);

 private:
  using Key = std::tuple<size_t, int64_t, int16_t>;  // partition, producer id, producer epoch
  struct Refusal {
    int32_t sequence = 0;  // of the earliest refused batch
    Instant until;
  };

  std::atomic<bool> active_{false};  // written with the lock held
  std::mutex mutex_;                 // guards what follows
  absl::flat_hash_map<Key, Refusal> refusals_;
  Instant until_;           // the last refusal expires
  Instant overflow_until_;  // until then every batch counts as having a refused predecessor
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REFUSED_BATCHES_H_
