// File: transport/grpc_relays.h
//
// Passes a listener's HTTP/2 connections to gRPC through socket pairs (lib/net/relay.h). Each connection gets a relay,
// which copies its bytes to and from gRPC. The relay decrypts TLS, because gRPC's own TLS can't share a port with other
// protocols. The relay also closes the connection if an HTTP/2 header block is too long, because gRPC 1.51 needs
// quadratic time to parse a header block.
//
// gRPC doesn't see the client's address. It sees only the name of the relay's socket, so each relay's socket gets a
// unique name. GrpcRelays::Find maps that name back to the real caller.
//
// Thread-safe. The relays share one I/O thread, which starts with the first connection.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_RELAYS_H_
#define QUORATE_LIB_TRANSPORT_GRPC_RELAYS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "net/dial.h"
#include "net/log_throttle.h"
#include "net/relay.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"

namespace quorate::transport {

// Limits the size of HTTP/2 header blocks. Pass all of a client's bytes to Feed, starting with the HTTP/2 preface.
class HeaderLimit {
 public:
  explicit HeaderLimit(size_t bytes_max) : bytes_max_(bytes_max) {}
  // Returns an error as soon as a frame's length would make the header block too long. The block's size includes the
  // 9-byte prefix of each of its frames.
  absl::Status Feed(absl::string_view bytes);

 private:
  static constexpr size_t kPrefaceBytes = 24;

  const size_t bytes_max_;
  size_t skip_ = kPrefaceBytes;  // bytes before the next frame
  std::string frame_header_;
  size_t block_bytes_ = 0;
};

struct GrpcCaller {
  std::string address = {};    // as gRPC writes it: "ipv4:127.0.0.1:54321"
  std::string principal = {};  // empty on a plain connection
  std::shared_ptr<net::OverflowSlot> overflow = {};
};

class GrpcRelays {
 public:
  explicit GrpcRelays(std::shared_ptr<LogSink> log_sink) : log_sink_(std::move(log_sink)) {}
  ~GrpcRelays() { Stop(); }

  // Takes ownership of `connection`. Returns the descriptor for gRPC. On failure, closes the connection, logs the
  // reason and returns nullopt.
  std::optional<int> Add(net::Connection connection);
  // How many relays fit into so many descriptors.
  static int CountFor(int descriptors);
  // Whether gRPC's name for a peer is that of a relay, open or closed.
  static bool IsRelay(absl::string_view peer);
  // `peer` is the peer name that gRPC reports for a call. Returns nullopt if that connection has closed.
  [[nodiscard]] std::optional<GrpcCaller> Find(const std::string& peer) const;
  // Closes all connections, and joins the thread. It must not run concurrently with Add.
  void Stop();

 private:
  struct Entry {
    GrpcCaller caller;
    std::shared_ptr<net::Relay> relay;
  };

  absl::StatusOr<int> TryAdd(net::Connection* connection);
  void Log(absl::string_view reason, const std::string& peer, const absl::Status& why);

  const std::shared_ptr<LogSink> log_sink_;
  net::LogThrottle throttle_{absl::Seconds(10)};

  mutable Mutex mutex_;
  std::unique_ptr<net::IoThread> thread_ QUORATE_GUARDED_BY(mutex_);
  uint64_t added_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Entry> entries_ QUORATE_GUARDED_BY(mutex_);  // keyed by gRPC's peer name
};

// ---- Tunnel ---------------------------------------------------------------------------------------------------------
//
// Makes an outgoing TLS connection on gRPC's behalf, and relays it to gRPC through a socket pair. gRPC's own TLS
// support isn't used. It would ignore the configured TLS versions and cipher suites, and wouldn't see reloaded
// certificates. It would also hide the cause of a failed handshake. A tunnel connects once: after it has closed, the
// gRPC channel that uses it can't reconnect.
//
// All tunnels of the process share one thread, which ends when the last tunnel is destroyed. Thread-safe.

class GrpcTunnel {
 public:
  // Begins to connect. Sets `*socket` to gRPC's end of the socket pair, or to -1 if the tunnel has failed already.
  GrpcTunnel(const Endpoint& to, net::DialOptions options, int* socket);
  ~GrpcTunnel();
  GrpcTunnel(const GrpcTunnel&) = delete;
  GrpcTunnel& operator=(const GrpcTunnel&) = delete;

  [[nodiscard]] bool closed() const;
  // Returns an error only if the tunnel never connected. An error therefore proves that no request reached the server.
  [[nodiscard]] absl::Status failure() const;
  // Whether the connection has ended after its handshake, without a byte from the server.
  [[nodiscard]] bool ended_unanswered() const;

 private:
  struct State;

  std::shared_ptr<net::IoThread> thread_;  // null if it couldn't be started
  const std::shared_ptr<State> state_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_RELAYS_H_
