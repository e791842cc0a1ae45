// File: net/http/listener.h
//
// Serves HTTP on one port, one request per connection. A single I/O thread reads and writes all connections, so a slow
// client doesn't occupy a thread. The I/O thread responds to /health/live and /health/ready itself, so they never wait
// behind a metrics scrape. A worker thread handles all other requests. The listener limits the number of connections
// and the size of a request. It also limits the time for reading a request and for writing a response.
//
// The listener keeps a few spare descriptors, and trades one for a connection when the process has no other. A silent
// liveness probe would get every member restarted that has the same shortage.
//
// Signals are masked on the I/O thread and the worker thread. Don't destroy the listener on either thread.
#ifndef QUORATE_NET_HTTP_LISTENER_H_
#define QUORATE_NET_HTTP_LISTENER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/platform.h"
#include "base/threads.h"
#include "net/http/responder.h"
#include "net/log_throttle.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/types.h"

namespace quorate::net {
class TlsContext;
}  // namespace quorate::net

namespace quorate::http {

struct ListenerOptions {
  Endpoint bind = {};
  size_t connections_max = 32;  // at the limit, a new connection evicts the oldest
  size_t request_bytes_max = 16u << 10;
  absl::Duration request_timeout = absl::Seconds(5);
  absl::Duration response_timeout = absl::Seconds(15);
  std::shared_ptr<net::TlsContext> tls = {};  // null for plain HTTP
  std::shared_ptr<LogSink> log_sink = {};     // failed TLS handshakes are logged here; may be null
};

class Listener {
 public:
  // Fails with kInUse if the port is taken. `handler` must not block for paths under /health/.
  static absl::StatusOr<std::unique_ptr<Listener>> Start(ListenerOptions options, Handler handler,
                                                         ExecutorFactory* executors);
  // Waits for a running handler, and closes all connections.
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  [[nodiscard]] uint16_t port() const { return port_; }

 private:
  struct Connection;

  Listener(ListenerOptions options, Handler handler, int socket);
  void Run();
  void Accept();
  void TakeSpares();
  void Close(int fd);
  void CloseOldest();
  // Read, Handshake and Write return false if the caller must close the connection.
  bool Read(const std::shared_ptr<Connection>& connection);
  bool Handshake(Connection* connection);
  static bool Write(Connection* connection);
  void Dispatch(const std::shared_ptr<Connection>& connection);
  void Wake() const;

  const ListenerOptions options_;
  const Handler handler_;
  const int socket_;
  std::optional<platform::Wakeup> wakeup_;
  uint16_t port_ = 0;
  std::atomic<bool> stopping_{false};
  std::atomic<size_t> queued_{0};  // requests that the worker has yet to finish
  std::unique_ptr<Executor> worker_;
  Thread thread_;

  // Only `thread_` uses the members below.
  std::list<std::shared_ptr<Connection>> connections_;  // oldest first
  std::vector<int> spares_;
  Instant accept_again_;  // after accept() has failed, the listener accepts no connection until this time
  net::LogThrottle throttle_{absl::Seconds(10)};
};

}  // namespace quorate::http

#endif  // QUORATE_NET_HTTP_LISTENER_H_
