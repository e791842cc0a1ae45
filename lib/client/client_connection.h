// File: client/client_connection.h
//
// An outgoing connection to a Kafka listener. It connects at the first call, negotiates API versions, logs in, and then
// pipelines calls. Responses arrive in the order of the calls. The connection logs in again before its SASL session
// expires.
//
// A broken connection fails all its calls and reconnects at once. If the reconnect is refused, the broker is considered
// down, and `on_gone` runs. Later attempts use a growing backoff. A call waits for the next attempt, and fails if that
// attempt fails or the call's deadline passes. If a sent request times out, the connection closes, because the missing
// response blocks all later responses.
//
// Thread-safe. The calling thread writes the request. `done` runs exactly once, mostly on the I/O thread, never with a
// lock held.
#ifndef QUORATE_CLIENT_CLIENT_CONNECTION_H_
#define QUORATE_CLIENT_CLIENT_CONNECTION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/buffer_slice.h"
#include "net/frame_reader.h"
#include "net/io_threads.h"
#include "quorate/security.h"
#include "quorate/types.h"
#include "security/sasl.h"
#include "wire/frame.h"

namespace quorate::client {

// The TLS context and SASL login that are built from a ClientSecurity. All connections of a client share them.
struct Credentials {
  static Credentials Of(const ClientSecurity& security);

  std::shared_ptr<net::TlsContext> tls = {};              // null means no TLS
  std::shared_ptr<const security::SaslLogin> login = {};  // null means no SASL
};

struct ClientConnectionOptions {
  // Returns the broker's current endpoint, or nullopt if it is unknown. Thread-safe; called before each attempt.
  std::function<std::optional<Endpoint>()> locate;
  std::function<void()> on_gone;  // may be null
  std::string client_id;
  Credentials credentials = {};
  absl::Duration connect_timeout = absl::Seconds(2);
  absl::Duration backoff_min = absl::Milliseconds(10);
  absl::Duration backoff_max = absl::Milliseconds(500);
  // By default the response size is unlimited. That is safe, because each request sets a size limit for its own
  // response, and memory is allocated only as bytes arrive.
  size_t response_bytes_max = INT32_MAX;
};

struct ClientCall {
  const wire::Api* api = nullptr;
  int16_t oldest = 0;          // the peer must support this version or a newer one
  int16_t newest = INT16_MAX;  // the highest version to use; lower it if later versions change the request's meaning
  absl::Duration timeout;
  // Encodes the whole frame, in the version that the header names. Runs once, unless the call fails first.
  absl::AnyInvocable<std::vector<BufferSlice>(const wire::RequestHeader&) &&> encode;

  struct Response {
    int16_t version = 0;
    std::shared_ptr<const void> frame;  // owns `body`
    absl::string_view body;
  };
  absl::AnyInvocable<void(absl::StatusOr<Response>) &&> done;
};

// Whether a call failed in the handshake: the peer accepted the connection, but didn't respond like a Kafka server.
[[nodiscard]] bool IsHandshakeFailure(const absl::Status& status);
// Whether a call failed because either side refused the other's certificate or login. A retry won't help.
[[nodiscard]] bool IsSecurityFailure(const absl::Status& status);

class ClientConnection {
 public:
  static std::shared_ptr<ClientConnection> Make(net::IoThread* thread, ClientConnectionOptions options);
  virtual ~ClientConnection() = default;  // call Stop first
  virtual void Call(ClientCall call) = 0;
  // Connects after the delay, unless already connected. Even an idle connection is useful, because it detects the
  // broker's death. If `on_gone` has already run and the broker still refuses connections, `on_gone` runs again.
  virtual void Connect(absl::Duration after) = 0;
  // Checks whether the broker is up by connecting to it, unless already connected. `on_gone` runs if the broker refuses
  // the connection.
  virtual void CheckAlive() = 0;
  // Fails all current and later calls. Waits for running callbacks to finish. Don't call it on the I/O thread.
  virtual void Stop() = 0;
};

}  // namespace quorate::client

#endif  // QUORATE_CLIENT_CLIENT_CONNECTION_H_
