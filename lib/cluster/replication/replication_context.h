// File: cluster/replication/replication_context.h
//
// The settings and services that the ISR rules need. Kafka's partitions (broker/replicas/broker_context.h) and an
// application's shards (cluster/data_plane/shard_context.h) each extend this context.
//
// Thread-safe. Its fields don't change once other threads can see the context.
#ifndef QUORATE_CLUSTER_REPLICATION_REPLICATION_CONTEXT_H_
#define QUORATE_CLUSTER_REPLICATION_REPLICATION_CONTEXT_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/mutex.h"
#include "cluster/partition/replica.h"
#include "cluster/replication/replicas_options.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"

namespace quorate::broker {

// Counts how often each follower has stalled. A stall means that the follower kept a partition's high watermark from
// advancing until a timeout expired. The count is reset when the follower makes progress. Thread-safe.
class FollowerStalls final : public partition::StallCounts {
 public:
  void OnStall(NodeId follower) override {
    const MutexLock lock(mutex_);
    int& count = counts_[follower];
    if (count < std::numeric_limits<int>::max()) ++count;
    has_any_.store(true, std::memory_order_relaxed);
  }
  void OnProgress(NodeId follower) override {
    if (!has_any_.load(std::memory_order_relaxed)) return;
    const MutexLock lock(mutex_);
    counts_.erase(follower);
    has_any_.store(!counts_.empty(), std::memory_order_relaxed);
  }
  [[nodiscard]] int StallsOf(NodeId follower) const override {
    if (!has_any_.load(std::memory_order_relaxed)) return 0;
    const MutexLock lock(mutex_);
    const auto found = counts_.find(follower);
    return found == counts_.end() ? 0 : found->second;
  }

  // Records a Fetch response. The kernel doesn't tell when it has arrived, so this assumes TCP at its slowest: one
  // initial window per round trip. Short links get no allowance, which keeps their failover quick under load.
  void OnSent(NodeId follower, uint64_t bytes, absl::Duration round_trip, const partition::SilenceBounds& bounds,
              Clock* clock) {
    constexpr uint64_t kWindowBytes = 16u << 10;
    constexpr absl::Duration kLongLink = absl::Milliseconds(10);
    if (bytes < kWindowBytes || round_trip < kLongLink) return;
    const Instant now = clock->Now();
    const MutexLock lock(mutex_);
    Instant& until = in_transit_until_[follower];
    until = std::min(std::max(until, now + bounds.min) + round_trip * static_cast<int64_t>(bytes / kWindowBytes),
                     now + 2 * bounds.max);
  }
  [[nodiscard]] Instant InTransitUntil(NodeId follower) const override {
    const MutexLock lock(mutex_);
    const auto found = in_transit_until_.find(follower);
    return found == in_transit_until_.end() ? Instant() : found->second;
  }

 private:
  std::atomic<bool> has_any_{false};  // false while `counts_` is empty, so that callers can skip the lock
  mutable Mutex mutex_;
  std::map<NodeId, int> counts_ QUORATE_GUARDED_BY(mutex_);
  std::map<NodeId, Instant> in_transit_until_ QUORATE_GUARDED_BY(mutex_);
};

struct ReplicationContext {
  ReplicasOptions options;
  Clock* clock = nullptr;
  Executor* executor = nullptr;
  std::shared_ptr<LogSink> log_sink;
  // Runs when an invariant of the data path breaks; the node must then stop. It may run on any thread, and repeatedly.
  std::function<void(absl::Status)> on_broken;
  std::shared_ptr<FollowerStalls> stalls = std::make_shared<FollowerStalls>();

  // Returns whether a QUORATE_INVARIANT check has failed on this thread, within the current InvariantScope. If so, the
  // function also logs the failure and tells the node to stop. `where` names the component in the log line.
  bool StopIfBroken(absl::string_view where) {
    absl::Status broken = InvariantScope::Take();
    if (broken.ok()) return false;
    OnBroken(where, std::move(broken));
    return true;
  }

  void OnBroken(absl::string_view where, absl::Status broken) {
    log_sink->Write(LogLevel::kError, "broker",
                    absl::StrCat("event=invariant_broken where=\"", where, "\" cause=\"", broken.message(), "\""));
    if (on_broken) on_broken(std::move(broken));
  }
};

// A scope guard that tells the node to stop if an invariant breaks while the guard exists. Use it in code that runs
// outside any strand (serial executor). Code on a strand needs no guard, because the strand's owner checks for broken
// invariants.
class InvariantWatch {
 public:
  InvariantWatch(ReplicationContext* context, absl::string_view where) : context_(context), where_(where) {}
  ~InvariantWatch() { context_->StopIfBroken(where_); }
  InvariantWatch(const InvariantWatch&) = delete;
  InvariantWatch& operator=(const InvariantWatch&) = delete;

 private:
  ReplicationContext* const context_;
  const absl::string_view where_;
  const InvariantScope scope_;
};

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REPLICATION_REPLICATION_CONTEXT_H_
