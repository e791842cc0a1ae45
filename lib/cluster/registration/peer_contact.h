// File: cluster/registration/peer_contact.h
//
// The state that the failure detector (cluster/reports/broker_probes.h) and the replicas share.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_REGISTRATION_PEER_CONTACT_H_
#define QUORATE_CLUSTER_REGISTRATION_PEER_CONTACT_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::broker {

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

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REGISTRATION_PEER_CONTACT_H_
