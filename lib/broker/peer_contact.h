// File: broker/peer_contact.h
//
// The state that the failure detector (node/broker_probes.h) and the replicas share.
//
// Thread-safe.
#ifndef QUORATE_BROKER_PEER_CONTACT_H_
#define QUORATE_BROKER_PEER_CONTACT_H_

#include <atomic>
#include <map>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::broker {

class PeerContact {
 public:
  // This broker reaches neither the brokers that it probes nor the controller.
  void SetIsolated(bool isolated) { isolated_.store(isolated, std::memory_order_relaxed); }
  [[nodiscard]] bool isolated() const { return isolated_.load(std::memory_order_relaxed); }

  // This broker's disk hangs, so probes get no timely response. Returns whether that is news.
  bool SetDiskHangs(bool hangs) { return disk_hangs_.exchange(hangs, std::memory_order_relaxed) != hangs; }
  [[nodiscard]] bool disk_hangs() const { return disk_hangs_.load(std::memory_order_relaxed); }

  // A registered broker has probed this one.
  void OnProbe(NodeId from, Instant now) {
    const MutexLock lock(mutex_);
    probed_at_[from] = now;
  }
  [[nodiscard]] absl::Duration SinceProbe(NodeId from, Instant now) const {
    const MutexLock lock(mutex_);
    const auto found = probed_at_.find(from);
    return found == probed_at_.end() ? absl::InfiniteDuration() : now - found->second;
  }

 private:
  std::atomic<bool> isolated_{false};
  std::atomic<bool> disk_hangs_{false};
  mutable Mutex mutex_;
  std::map<NodeId, Instant> probed_at_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_PEER_CONTACT_H_
