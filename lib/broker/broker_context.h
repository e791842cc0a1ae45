// File: broker/broker_context.h
//
// The settings and services that a node's partitions share with the code that serves and replicates them.
//
// Thread-safe. Fields without a lock or an atomic type don't change once other threads can see the context.
#ifndef QUORATE_BROKER_BROKER_CONTEXT_H_
#define QUORATE_BROKER_BROKER_CONTEXT_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "base/throttle.h"
#include "broker/broker_metrics.h"
#include "broker/expiry_clock.h"
#include "broker/producer_budget.h"
#include "broker/replicas.h"
#include "journal/journal.h"
#include "partition/replica.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::broker {

// ---- Peer contact ---------------------------------------------------------------------------------------------------
//
// The state that the failure detector (reports/broker_probes.h) and the replicas share.
//
// Thread-safe.

class PeerContact {
 public:
  // The failure detector sends probes (empty requests) to other brokers, to see whether they are alive. This broker is
  // isolated if it can reach neither those brokers nor the controller.
  void SetIsolated(bool isolated) { isolated_.store(isolated, std::memory_order_relaxed); }
  [[nodiscard]] bool isolated() const { return isolated_.load(std::memory_order_relaxed); }

  // Sets whether this broker's disk hangs, and returns whether the value changed. While the disk hangs, the broker
  // delays its responses to probes, so that the other brokers suspect it of having failed.
  bool SetDiskHangs(bool hangs) { return disk_hangs_.exchange(hangs, std::memory_order_relaxed) != hangs; }
  [[nodiscard]] bool disk_hangs() const { return disk_hangs_.load(std::memory_order_relaxed); }

  // Sets whether this broker redirects its clients to other brokers. It does so while its own disk hangs and another
  // broker is healthy. The other brokers have then probably taken over this broker's partitions. This broker may never
  // learn of the takeover, because its metadata log may hang too.
  void SetRedirectsClients(bool redirects) { redirects_clients_.store(redirects, std::memory_order_relaxed); }
  [[nodiscard]] bool redirects_clients() const { return redirects_clients_.load(std::memory_order_relaxed); }

  // The round trip to the farthest broker that this one probes, or zero.
  void SetRoundTrip(absl::Duration time) {
    round_trip_micros_.store(static_cast<int32_t>(absl::ToInt64Microseconds(std::min(time, absl::Minutes(1)))),
                             std::memory_order_relaxed);
  }
  [[nodiscard]] absl::Duration round_trip() const {
    return absl::Microseconds(round_trip_micros_.load(std::memory_order_relaxed));
  }

  // Records that the registered broker `from` has probed this broker.
  void OnProbe(NodeId from, Instant now) {
    const MutexLock lock(mutex_);
    probed_at_[from] = now;
  }
  [[nodiscard]] absl::Duration SinceProbe(NodeId from, Instant now) const {
    const MutexLock lock(mutex_);
    const auto found = probed_at_.find(from);
    return found == probed_at_.end() ? absl::InfiniteDuration() : now - found->second;
  }

  [[nodiscard]] absl::Duration SinceAnyProbe(Instant now) const {
    const MutexLock lock(mutex_);
    absl::Duration since = absl::InfiniteDuration();
    for (const auto& [from, at] : probed_at_) since = std::min(since, now - at);
    return since;
  }

 private:
  std::atomic<bool> isolated_{false};
  std::atomic<bool> disk_hangs_{false};
  std::atomic<bool> redirects_clients_{false};
  std::atomic<int32_t> round_trip_micros_{0};
  mutable Mutex mutex_;
  std::map<NodeId, Instant> probed_at_ QUORATE_GUARDED_BY(mutex_);
};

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

// ---- Broker context -------------------------------------------------------------------------------------------------

class MarkerSearches;
class Partition;
class RemoteRequests;

// Callbacks from a partition to the broker-wide components, such as the replica fetchers. The hooks are set before the
// first partition exists; each may be null.
struct PartitionHooks {
  // Runs on the partition's strand (its serial executor) when a follower's fetch position may have changed.
  std::function<void(const std::shared_ptr<Partition>&, const partition::Replica&)> on_fetch;
  // Runs on the partition's strand when a leader may have an ISR to propose.
  std::function<void(const std::shared_ptr<Partition>&)> on_isr;
  // Runs on the partition's strand when a leader may have to tell its followers to open the partition.
  std::function<void(const std::shared_ptr<Partition>&, const partition::Replica&)> on_followers;
  // Runs on BrokerContext::executor when dormant (not yet opened) partitions may have ISR changes to propose.
  std::function<void()> on_dormant_isrs;
  // Runs on the executor, with the partition table's lock held, when a reassignment has removed this broker's replica.
  std::function<void(const PartitionId&)> on_removed;
  // Asks the quorum whether `leader_epoch` is still the partition's newest epoch, and passes the result to the callback
  // (see LeaderCheck::Confirm). If the hook is null, callers trust this broker's metadata and skip the check.
  std::function<void(const PartitionId&, int32_t leader_epoch, absl::AnyInvocable<void(bool) &&>)> confirm_leader;
};

// The settings and services that all parts of a node's data path share.
struct BrokerContext {
  ReplicasOptions options;
  Clock* clock = nullptr;
  Executor* executor = nullptr;
  journal::Journal* journal = nullptr;
  std::shared_ptr<LogSink> log_sink;
  PartitionHooks hooks;
  // Runs when an invariant of the data path breaks; the node must then stop. It may run on any thread, and repeatedly.
  std::function<void(absl::Status)> on_broken;
  std::shared_ptr<PeerContact> contact = std::make_shared<PeerContact>();
  std::shared_ptr<FollowerStalls> stalls = std::make_shared<FollowerStalls>();
  std::shared_ptr<ProducerBudget> producers = std::make_shared<ProducerBudget>();
  std::shared_ptr<BrokerMetrics> metrics = std::make_shared<BrokerMetrics>();
  std::shared_ptr<Throttle> leader_throttle = std::make_shared<Throttle>();  // shared by all followers' sessions
  std::shared_ptr<MarkerSearches> marker_searches;
  ExpiryClock expiry_clock;
  // Whether the metadata identifies lossy leader elections: those that may have lost committed records, such as unclean
  // elections. True once the feature quorate.version has reached the level kQuorateVersionElr.
  std::atomic<bool> knows_lossy_elections{false};
  std::atomic<int32_t> recovery_epoch{0};        // see ReplicaOptions::recovery_epoch
  std::atomic<bool> awaits_registration{false};  // see Replicas::AwaitRegistration
  std::atomic<uint64_t> coordinator_bytes{0};    // the used part of ReplicasOptions::coordinator_state_bytes
  std::shared_ptr<RemoteRequests> remote;        // null without a channel to other brokers

  [[nodiscard]] int64_t WallMs() const { return absl::ToUnixMillis(clock->WallNow()); }
  // The time for every decision to delete something because of its age.
  [[nodiscard]] int64_t ExpiryMs() const {
    const int64_t wall_ms = WallMs();
    return expiry_clock.Limit(wall_ms, clock->Now());
  }

  // Returns the backoff before the next request to another broker, after `tries` failed attempts (K-R36).
  [[nodiscard]] absl::Duration BackoffAfter(int tries) const {
    constexpr absl::Duration kMin = absl::Milliseconds(2);
    return ExponentialBackoff(kMin, std::max(options.fetch_backoff, kMin), std::min(tries, 16));
  }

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
  InvariantWatch(BrokerContext* context, absl::string_view where) : context_(context), where_(where) {}
  ~InvariantWatch() { context_->StopIfBroken(where_); }
  InvariantWatch(const InvariantWatch&) = delete;
  InvariantWatch& operator=(const InvariantWatch&) = delete;

 private:
  BrokerContext* const context_;
  const absl::string_view where_;
  const InvariantScope scope_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_BROKER_CONTEXT_H_
