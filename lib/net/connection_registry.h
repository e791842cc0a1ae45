// File: net/connection_registry.h
//
// Counts a port's open gRPC and TCP connections, and decides which may stay (F-X06).
//
// The port's limits, in total and per address, are for clients. A connection beyond them may be another node's, so it
// gets one of a few overflow slots. Its handler then claims a lasting slot, once the hello or a request shows who is
// calling. Peers, nodes' calls and tools each have their own lasting slots, so a false claim in a request can't keep a
// peer out. A connection that has got none within a short time is evicted.
//
// gRPC closes the descriptors that it was handed, and doesn't tell the accept loop. Watching a duplicate descriptor is
// no solution: it would cost a second descriptor per connection, even when descriptors are scarce, and would keep the
// socket open after gRPC has closed it. So the registry stores each connection's descriptor and IdentityOfSocket,
// which shows whether the descriptor still refers to the same socket.
//
// Sweep makes this check for every connection. It runs before a limit applies to a new connection, and once a second.
// Sweeping 1,000 connections takes about 0.2 ms, and there is no cost per message.
//
// Thread-safe.
#ifndef QUORATE_NET_CONNECTION_REGISTRY_H_
#define QUORATE_NET_CONNECTION_REGISTRY_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "net/descriptor_budget.h"
#include "net/log_throttle.h"
#include "quorate/environment.h"
#include "quorate/health.h"
#include "quorate/log_sink.h"

namespace quorate::net {

// A connection in an overflow slot has this long to send its first bytes, and as long again to show who is calling.
// That is enough for nodes and quorate's tools, which speak at once.
inline constexpr absl::Duration kOverflowTimeout = absl::Seconds(2);
// For this long it isn't evicted for a newcomer. Otherwise a queue of waiting clients would evict every connection
// before its first round trip.
inline constexpr absl::Duration kOverflowGrace = absl::Milliseconds(200);

// Limits that can only lower a port's own.
struct ConnectionCaps {
  int total = std::numeric_limits<int>::max();
  int per_address = std::numeric_limits<int>::max();
  // Set only for a connection that gRPC gets through a relay. It limits the clients' connections of that kind.
  std::optional<int> relayed = {};
};

enum class CallerKind : uint8_t { kClient, kTool, kNode, kPeer };

class ConnectionRegistry;

// The place of a connection that arrived beyond the clients' limits.
class OverflowSlot {
 public:
  // Returns whether the connection may be served, now and from now on. Any thread may call it.
  [[nodiscard]] bool Claim(CallerKind kind);
  // The handler calls this while it takes the connection. `close` runs at most once, on the accept loop's thread.
  // `awaits_hello` makes the connection the last to be evicted.
  void OnEviction(std::function<void()> close, bool awaits_hello = false) {
    close_ = std::move(close);
    awaits_hello_ = awaits_hello;
  }

 private:
  friend class ConnectionRegistry;

  std::weak_ptr<ConnectionRegistry> registry_;
  int fd_ = -1;
  std::function<void()> close_;
  bool awaits_hello_ = false;
  std::atomic<bool> may_stay_{false};
};

class ConnectionRegistry : public std::enable_shared_from_this<ConnectionRegistry> {
 public:
  struct Options {
    int total_max = 0;
    int per_address_max = 0;
    uint16_t port = 0;
    std::shared_ptr<LogSink> log_sink = NullLogSink();
    DescriptorBudget descriptors = DescriptorBudget::OfProcess();
  };

  // Admit needs a registry that a shared_ptr owns.
  explicit ConnectionRegistry(Options options) : options_(std::move(options)) {}

  // Returns whether the limits allow another client from `address`. Calls Sweep before it returns false, unless a
  // flood of connections would spend too much time on that.
  bool HasRoom(const std::string& address, const ConnectionCaps& caps = {});
  // Counts a client, whatever the limits.
  void Add(int fd, const std::string& address);
  // Counts a client and returns null, or gives the connection an overflow slot. Call Evict after the hand-over.
  std::shared_ptr<OverflowSlot> Admit(int fd, const std::string& address, const ConnectionCaps& caps, Instant now);
  // Closes the connections in overflow slots that are overdue or too many. An overdue one stays if there is room now.
  void Evict(Instant now);
  // Forgets `fd`. Call it before closing `fd`.
  void Remove(int fd);
  // Forgets the connections that their handlers have closed.
  void Sweep();
  // For a connection that a limit has ended before it came to the registry.
  void NoteRefusal(const std::string& address);

  // Set while a limit that has lately refused a connection is still reached.
  [[nodiscard]] std::optional<HealthProblem> Problem(Instant now) const;
  [[nodiscard]] uint64_t refused() const { return refused_.load(); }
  [[nodiscard]] int size() const;
  // The number of clients from `address`.
  [[nodiscard]] int CountOf(const std::string& address) const;

 private:
  friend class OverflowSlot;

  struct Entry {
    std::string identity = {};  // IdentityOfSocket
    std::string address = {};
    ConnectionCaps caps = {};
    std::optional<CallerKind> kind = CallerKind::kClient;  // nullopt in an overflow slot
    std::shared_ptr<OverflowSlot> slot = {};
    Instant deadline = {};
    bool was_refused = false;
  };
  using Entries = std::map<int, Entry>;
  struct Refusal {
    std::string address;
    ConnectionCaps caps;
    Instant at;
  };

  bool Claim(const OverflowSlot& slot, CallerKind kind);
  bool Settle(Entry* entry, CallerKind kind) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool HasLastingSlot(CallerKind kind) const QUORATE_REQUIRES(mutex_);
  // Returns the limit that leaves no room for such a client, or an empty string.
  [[nodiscard]] std::string ReachedLimit(const std::string& address, const ConnectionCaps& caps) const
      QUORATE_REQUIRES(mutex_);
  void Insert(int fd, Entry entry) QUORATE_REQUIRES(mutex_);
  Entries::iterator Erase(Entries::iterator it) QUORATE_REQUIRES(mutex_);
  void Count(int fd, const Entry& entry, int change) QUORATE_REQUIRES(mutex_);
  // Runs without the lock, because the log sink is the application's code.
  void Refuse(const std::string& address, const ConnectionCaps& caps) QUORATE_EXCLUDES(mutex_);

  const Options options_;
  LogThrottle throttle_{absl::Seconds(10)};
  std::atomic<uint64_t> refused_{0};

  mutable Mutex mutex_;
  Entries entries_ QUORATE_GUARDED_BY(mutex_);  // by descriptor
  std::set<int> in_overflow_ QUORATE_GUARDED_BY(mutex_);
  std::map<CallerKind, int> per_kind_ QUORATE_GUARDED_BY(mutex_);
  Instant sweeps_again_ QUORATE_GUARDED_BY(mutex_);
  std::map<std::string, int> clients_per_address_ QUORATE_GUARDED_BY(mutex_);
  int relayed_clients_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::optional<Refusal> last_refusal_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::net

#endif  // QUORATE_NET_CONNECTION_REGISTRY_H_
