// File: transport/detours.h
//
// The addresses at which a transport reaches those peers whose own address fails (see "detour" in peer_dialer.h). A
// node's RPC client goes the same ways, so that a node which can follow a leader can also call it.
//
// Thread-safe.
#ifndef QUORATE_TRANSPORT_DETOURS_H_
#define QUORATE_TRANSPORT_DETOURS_H_

#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/voter_check.h"
#include "quorate/types.h"

namespace quorate::transport {

class Detours {
 public:
  struct Detour {
    Endpoint failing;
    Endpoint working;
  };

  void Replace(std::vector<Detour> detours) {
    const MutexLock lock(mutex_);
    detours_ = std::move(detours);
  }

  // Returns the address to dial for `endpoint`. The listener's name stays, because it selects the security settings.
  [[nodiscard]] Endpoint WayTo(const Endpoint& endpoint) const {
    const MutexLock lock(mutex_);
    for (const auto& [failing, working] : detours_) {
      if (SameAddress(failing, endpoint)) return {endpoint.listener, working.host, working.port};
    }
    return endpoint;
  }

 private:
  mutable Mutex mutex_;
  std::vector<Detour> detours_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::transport

#endif  // QUORATE_TRANSPORT_DETOURS_H_
