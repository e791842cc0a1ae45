// File: net/current_trust.h
//
// The authorities that a TlsContext trusts since its last reload. Its open connections check their peers against them,
// so that removing an authority also shuts out whoever is connected with a certificate of that authority.
//
// Thread-safe.
#ifndef QUORATE_NET_CURRENT_TRUST_H_
#define QUORATE_NET_CURRENT_TRUST_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/mutex.h"

struct ssl_ctx_st;
struct ssl_st;

namespace quorate::net {

class CurrentTrust {
 public:
  // Takes over the trust store of `context`.
  void Replace(std::shared_ptr<ssl_ctx_st> context);
  // Counts the calls of Replace.
  [[nodiscard]] uint64_t version() const { return version_.load(std::memory_order_acquire); }
  // Whether the peer's certificate still leads to a trusted authority. Its dates don't count, because an open
  // connection outlives its certificate. The peer must have shown one, and version() must be above 0.
  [[nodiscard]] bool Covers(const ssl_st* connection) const;

 private:
  std::atomic<uint64_t> version_{0};
  mutable Mutex mutex_;
  std::shared_ptr<ssl_ctx_st> context_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::net

#endif  // QUORATE_NET_CURRENT_TRUST_H_
