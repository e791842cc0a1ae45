// File: broker/replicas/broker_metrics.h
//
// Counts what happens to a broker's records. To add a metric, add a field here and a line in Collect.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_BROKER_METRICS_H_
#define QUORATE_BROKER_REPLICAS_BROKER_METRICS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/metrics.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::broker {

struct TopicTraffic {
  EventCounter produced_records;
  EventCounter produced_bytes;
  EventCounter fetched_bytes;  // by consumers
};

// Counts the records of all share groups by what has happened to them (shares::Tally).
struct ShareMetrics {
  EventCounter delivered;
  EventCounter accepted;
  EventCounter rejected;
  EventCounter released;
  EventCounter expired;
  EventCounter exhausted;
  std::atomic<int64_t> sessions{0};
};

class BrokerMetrics {
 public:
  EventCounter produced_records;
  EventCounter produced_bytes;
  EventCounter truncations;
  EventCounter rebalances;
  LatencyHistogram journal_flush;
  ShareMetrics shares;

  // Counts a batch that was rejected with `error`, and decides whether the caller should log the error. Returns 0 if
  // this error was logged recently. Otherwise returns the number of batches that were rejected with this error since it
  // was last logged, and the caller logs that number.
  uint64_t CountRefusal(wire::ErrorCode error, Instant now);

  // Call it when a partition's oldest open transaction changes. `before_ms` and `now_ms` are the start times of the
  // oldest transaction before and after the change; nullopt means that none is open.
  void OnOldestTransaction(const PartitionId& id, std::optional<int64_t> before_ms, std::optional<int64_t> now_ms);
  // Returns the partitions whose oldest open transaction began before `wall_ms`. The partition with the oldest
  // transaction comes first.
  [[nodiscard]] std::vector<PartitionId> OpenSince(int64_t wall_ms) const;

  // A topic's partitions share its counters, and keep them alive.
  std::shared_ptr<TopicTraffic> TrafficOf(const std::string& topic);

  void Collect(int64_t wall_ms, MetricsBuilder* out) const;
  // Exports the size and the traffic of the largest and busiest topics. `sizes` has the stored bytes by topic.
  void CollectTopics(const std::map<std::string, uint64_t>& sizes, MetricsBuilder* out) const;

 private:
  struct Refusals {
    EventCounter count;
    std::atomic<uint64_t> logged{0};
    std::atomic<int64_t> log_again_at{INT64_MIN};  // an Instant, in nanoseconds
  };

  std::array<Refusals, 256> refusals_;  // indexed by the low byte of the error code

  mutable Mutex mutex_;
  std::multiset<std::pair<int64_t, PartitionId>> transactions_since_ms_ QUORATE_GUARDED_BY(mutex_);
  std::map<std::string, std::weak_ptr<TopicTraffic>> topics_ QUORATE_GUARDED_BY(mutex_);
  size_t prune_at_ QUORATE_GUARDED_BY(mutex_) = 0;  // the size of `topics_` at which expired entries are removed
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_BROKER_METRICS_H_
