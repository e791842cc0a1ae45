// File: broker/replicas/broker_context.h
//
// The settings and services that a node's partitions share with the code that serves and replicates them.
//
// Thread-safe. Fields without a lock or an atomic type don't change once other threads can see the context.
#ifndef QUORATE_BROKER_REPLICAS_BROKER_CONTEXT_H_
#define QUORATE_BROKER_REPLICAS_BROKER_CONTEXT_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/mutex.h"
#include "base/recent_problems.h"
#include "base/retry.h"
#include "base/throttle.h"
#include "broker/coordinator/coordinator_budget.h"
#include "broker/journal/journal.h"
#include "broker/replicas/broker_metrics.h"
#include "broker/replicas/expiry_clock.h"
#include "broker/replicas/producer_budget.h"
#include "broker/replicas/replicas.h"
#include "cluster/partition/replica.h"
#include "cluster/registration/peer_contact.h"
#include "cluster/replication/replication_context.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::broker {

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
struct BrokerContext : ReplicationContext {
  journal::Journal* journal = nullptr;
  PartitionHooks hooks;
  std::shared_ptr<PeerContact> contact = std::make_shared<PeerContact>();
  std::shared_ptr<ProducerBudget> producers = std::make_shared<ProducerBudget>();
  std::shared_ptr<CoordinatorBudget> coordinators = std::make_shared<CoordinatorBudget>();
  std::shared_ptr<RecentProblems> problems = std::make_shared<RecentProblems>();
  std::shared_ptr<BrokerMetrics> metrics = std::make_shared<BrokerMetrics>();
  std::shared_ptr<Throttle> leader_throttle = std::make_shared<Throttle>();  // shared by all followers' sessions
  std::shared_ptr<MarkerSearches> marker_searches;
  std::shared_ptr<ExpiryClock> expiry_clock = std::make_shared<ExpiryClock>();
  std::atomic<int32_t> recovery_epoch{0};        // see ReplicaOptions::recovery_epoch
  std::atomic<bool> awaits_registration{false};  // see Replicas::AwaitRegistration
  std::shared_ptr<RemoteRequests> remote;        // null without a channel to other brokers

  [[nodiscard]] int64_t WallMs() const { return absl::ToUnixMillis(clock->WallNow()); }
  // The time to store with something that expires (ExpiryClock::Stamp).
  [[nodiscard]] int64_t StampMs(int64_t wall_ms) const { return expiry_clock->Stamp(wall_ms, clock->Now()); }
  [[nodiscard]] int64_t StampMs() const { return StampMs(WallMs()); }
  // The time for every decision to delete something because of its age.
  [[nodiscard]] int64_t ExpiryMs() const {
    const int64_t wall_ms = WallMs();
    return expiry_clock->Limit(wall_ms, clock->Now());
  }

  // Reports that the limit with the configuration key `key` has refused a client. `other_remedy` is an imperative.
  void NoteLimit(absl::string_view refused, absl::string_view key, absl::string_view other_remedy,
                 std::function<bool()> holds = nullptr) const {
    problems->Note(
        clock->Now(),
        LimitProblem(refused, key, absl::StrCat("Raise ", key, " and restart the broker, or ", other_remedy)),
        absl::StrCat(key, refused), std::move(holds));
  }

  // Returns the backoff before the next request to another broker, after `tries` failed attempts (K-R36).
  [[nodiscard]] absl::Duration BackoffAfter(int tries) const {
    constexpr absl::Duration kMin = absl::Milliseconds(2);
    return ExponentialBackoff(kMin, std::max(options.fetch_backoff, kMin), std::min(tries, 16));
  }
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_BROKER_CONTEXT_H_
