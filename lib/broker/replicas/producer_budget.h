// File: broker/replicas/producer_budget.h
//
// Limits the memory for the producers of all replicas on a broker (docs/internals/data-path.md).
//
// Each open partition has an account, which says how many producers it holds and how long the oldest has been idle.
// While the total exceeds the budget, the partition with the longest idle producer is asked to evict a slice. No
// producer goes within the retry window, so a leader refuses new producers if all are that young.
//
// ProducerBudget is thread-safe. Use an Account only on its partition's serial executor.
#ifndef QUORATE_BROKER_REPLICAS_PRODUCER_BUDGET_H_
#define QUORATE_BROKER_REPLICAS_PRODUCER_BUDGET_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "cluster/partition/producers.h"
#include "quorate/environment.h"

namespace quorate::broker {

class Partition;

class ProducerBudget {
 public:
  static constexpr uint64_t kBytesPerProducer = 256;
  // One partition's producers must fit into a producer snapshot.
  static constexpr size_t kPartitionProducersMax = 2'000'000;

  class Account {
   public:
    explicit Account(ProducerBudget* budget) : budget_(budget), number_(++budget->accounts_) {}
    ~Account() { Close(); }
    Account(const Account&) = delete;
    Account& operator=(const Account&) = delete;

    // Takes no lock unless the second in which the longest idle producer wrote has changed.
    void Update(const partition::Producers& producers, Partition* owner);
    void Close() { Set(0, INT64_MAX, nullptr); }

   private:
    void Set(size_t count, int64_t since_ms, Partition* owner);

    ProducerBudget* const budget_;
    const uint64_t number_;
    size_t count_ = 0;
    int64_t since_ms_ = INT64_MAX;
  };

  // The arguments for Producers::Evict on one partition.
  struct Eviction {
    std::weak_ptr<Partition> partition;
    size_t count = 0;
    int64_t until_ms = 0;
  };

  // Call it before the first partition exists.
  void Configure(uint64_t bytes, absl::Duration retry_window);
  [[nodiscard]] size_t partition_capacity() const { return std::min(capacity_, kPartitionProducersMax); }
  [[nodiscard]] bool is_exceeded() const { return total_ > capacity_; }

  // Returns whether a leader may add a producer to `producers`. Evicts one of them if they fill a partition's capacity.
  bool MakeRoom(partition::Producers& producers, int64_t now_ms) const;
  // Returns the next slice to evict, if any. No other slice begins until the caller has called EndEviction.
  std::optional<Eviction> BeginEviction(int64_t now_ms);
  void EndEviction() { is_evicting_ = false; }
  // Returns true at most once a minute, so that refusals don't flood the log.
  bool ShouldLogRefusal(Instant now);

 private:
  size_t capacity_ = kPartitionProducersMax;  // in producers
  int64_t retry_window_ms_ = 0;
  std::atomic<bool> is_evicting_{false};
  std::atomic<uint64_t> accounts_{0};
  std::atomic<size_t> total_{0};
  std::atomic<int64_t> oldest_ms_{INT64_MAX};  // the first time in `by_age_`

  Mutex mutex_;
  // The accounts that have an idle producer, by its time and their number.
  absl::btree_map<std::pair<int64_t, uint64_t>, std::weak_ptr<Partition>> by_age_ QUORATE_GUARDED_BY(mutex_);
  Instant log_refusal_at_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_PRODUCER_BUDGET_H_
