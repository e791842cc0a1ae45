// File: transport/tcp_served_calls.h
//
// The calls in flight on one port's TCP connections. Each ends once, by the first of these: the handler's reply, a
// reply that is dropped uncalled, its deadline, or the end of its connection. A reply may come from any thread, also
// after the server is gone.
//
// Thread-safe; owned by a shared_ptr.
#ifndef QUORATE_LIB_TRANSPORT_TCP_SERVED_CALLS_H_
#define QUORATE_LIB_TRANSPORT_TCP_SERVED_CALLS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "net/byte_budget.h"
#include "net/frame_stream.h"
#include "quorate/environment.h"
#include "quorate/transport.h"
#include "transport/tcp_frames.h"

namespace quorate::transport {

class TcpServedCalls : public std::enable_shared_from_this<TcpServedCalls> {
 public:
  static constexpr size_t kCallsPerConnectionMax = 16384;

  struct Caller {
    std::shared_ptr<net::FrameStream> stream = {};
    std::string address = {};
    std::string principal = {};
  };

  explicit TcpServedCalls(absl::Duration timeout_max) : timeout_max_(timeout_max) {}

  // Before the first call. `handler` outlives all connections.
  void Handle(std::string method, RpcHandler* handler) { handlers_[std::move(method)] = handler; }
  // Runs the handler, or responds with the refusal. `share` is held until the call ends.
  void Begin(const Caller& caller, const RequestBody& request, net::BudgetShare share);
  void OnClosed(const net::FrameStream* stream);
  void EndOverdue(Instant now);
  void RefuseNewCalls() { refusing_ = true; }
  // Returns when no call is in flight, or at the deadline.
  void AwaitIdle(Instant deadline);

  // Bounds the requests of all connections together.
  net::ByteBudget* budget() { return &budget_; }

 private:
  class Reply;
  struct Entry {
    std::shared_ptr<net::FrameStream> stream = {};
    uint64_t id = 0;  // the caller's
    Instant deadline = {};
    net::BudgetShare share = {};
  };
  using Entries = std::map<uint64_t, Entry>;  // by serial number, which is never reused

  void Complete(const net::FrameStream* stream, uint64_t serial, absl::StatusOr<std::string> result);

  const absl::Duration timeout_max_;
  absl::flat_hash_map<std::string, RpcHandler*> handlers_;  // calls hold views into the keys
  net::ByteBudget budget_{size_t{256} << 20};
  std::atomic<bool> refusing_{false};

  Mutex mutex_;
  CondVar idle_;
  uint64_t last_serial_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::map<const net::FrameStream*, Entries> calls_ QUORATE_GUARDED_BY(mutex_);  // without empty ones
  int responding_ QUORATE_GUARDED_BY(mutex_) = 0;  // taken from calls_, and not yet given to their streams
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_SERVED_CALLS_H_
