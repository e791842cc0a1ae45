// File: net/relay.h
//
// Copies bytes both ways between a connection, which may have TLS, and one end of a local socket pair. The pair's other
// end goes to a library that reads and writes its socket directly, such as gRPC. The library then sees plain bytes,
// while quorate handles TLS and the connection limits.
//
// After each read from one side, the relay waits until the other side has accepted those bytes. So each direction
// buffers the data of at most one read. The relay closes both sockets when either side closes, or when either side
// accepts no bytes for 30 s.
//
// Thread-safe. Close every relay before its IoThread is destroyed.
#ifndef QUORATE_NET_RELAY_H_
#define QUORATE_NET_RELAY_H_

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "net/connection.h"
#include "net/io_threads.h"

namespace quorate::net {

// Both callbacks run on the I/O thread, and may be null.
struct RelayCallbacks {
  // Gets the bytes from the connection before they go to the local socket. Returning an error closes the relay.
  absl::AnyInvocable<absl::Status(absl::string_view bytes)> inspect = {};
  // Runs once, before the local socket is closed. `why` is OK if either side closed normally.
  absl::AnyInvocable<void(const absl::Status& why)&&> on_closed = {};
};

class Relay {
 public:
  // The relay takes ownership of both sockets. They must be non-blocking.
  static std::shared_ptr<Relay> Start(IoThread* thread, Connection connection, int local, RelayCallbacks callbacks);
  virtual ~Relay() = default;
  // Closes both sockets soon. Pending bytes from the local socket are still forwarded, as far as the connection accepts
  // them without blocking.
  virtual void Close() = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_RELAY_H_
