// File: cluster/client/client_connection.h
//
// An outgoing connection to a Kafka listener. It connects at the first call, negotiates API versions, logs in, and then
// pipelines calls. Responses arrive in the order of the calls. The connection logs in again before its SASL session
// expires.
//
// When the connection breaks, it fails its calls in flight and reconnects at once. If the broker refuses the new
// connection, the broker is considered down, and the callback `on_gone` runs. Later connection attempts use a growing
// backoff.
//
// A call that finds no open connection waits for the next connection attempt. The call fails if that attempt fails, or
// if the call's deadline passes first. If a request times out after it was sent, the whole connection closes, because
// the missing response would block all later responses.
//
// Thread-safe. The calling thread writes the request to the socket. A call's `done` callback runs exactly once, usually
// on the I/O thread, and never while the connection's lock is held.
#ifndef QUORATE_CLUSTER_CLIENT_CLIENT_CONNECTION_H_
#define QUORATE_CLUSTER_CLIENT_CLIENT_CONNECTION_H_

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
#include "base/cluster_identity.h"
#include "net/frame_reader.h"
#include "net/io_threads.h"
#include "quorate/security.h"
#include "quorate/types.h"
#include "security/sasl.h"
#include "wire/frame.h"

namespace quorate::client {

// The TLS context and SASL login that are built from a ClientSecurity. All connections of a client share them.
struct Credentials {
  // An OAUTHBEARER login must have its token source.
  static Credentials Of(const ClientSecurity& security);

  std::shared_ptr<net::TlsContext> tls = {};              // null means no TLS
  std::shared_ptr<const security::SaslLogin> login = {};  // null means no SASL
};

struct ClientConnectionOptions {
  // Returns the broker's current endpoint, or nullopt if it is unknown. Thread-safe; called before each attempt.
  std::function<std::optional<Endpoint>()> locate;
  std::function<void()> on_gone;  // runs when the broker is found to be down; may be null
  std::string client_id;
  Credentials credentials = {};
  absl::Duration connect_timeout = absl::Seconds(2);
  absl::Duration backoff_min = absl::Milliseconds(10);
  absl::Duration backoff_max = absl::Milliseconds(500);
  // By default the response size is unlimited. That is safe, because each request sets a size limit for its own
  // response, and memory is allocated only as bytes arrive.
  size_t response_bytes_max = INT32_MAX;
  // Unless `cluster` is zero, an attempt fails if the server isn't this node of this cluster. The server must then
  // support KIP-1242, as all of quorate's brokers do.
  ClusterId cluster = {};
  NodeId node = kNoNode;
};

struct ClientCall {
  const wire::Api* api = nullptr;
  int16_t oldest = 0;  // the peer must support this version or a newer one
  // The highest version to use. Set it if newer versions of the API give the request another meaning.
  int16_t newest = INT16_MAX;
  absl::Duration timeout;
  // Encodes the whole request frame, in the API version that the header specifies. It runs at most once.
  absl::AnyInvocable<std::vector<BufferSlice>(const wire::RequestHeader&) &&> encode;

  struct Response {
    int16_t version = 0;
    std::shared_ptr<const void> frame;  // owns `body`
    absl::string_view body;
  };
  absl::AnyInvocable<void(absl::StatusOr<Response>) &&> done;
  // If set, the request is sent only to a server that it admits. It outlives the connection.
  ClusterPin* pin = nullptr;
};

// Whether a call failed in the handshake: the peer accepted the connection, but didn't respond like a Kafka server.
[[nodiscard]] bool IsHandshakeFailure(const absl::Status& status);
// Whether a call failed because a certificate or the login was refused, by the client or by the server. A retry won't
// help.
[[nodiscard]] bool IsSecurityFailure(const absl::Status& status);

class ClientConnection {
 public:
  static std::shared_ptr<ClientConnection> Make(net::IoThread* thread, ClientConnectionOptions options);
  virtual ~ClientConnection() = default;  // call Stop first
  virtual void Call(ClientCall call) = 0;
  // Connects after the delay, unless already connected. A connection is useful even without calls, because it breaks
  // when the broker dies and so reveals the failure. If the broker refuses the connection, `on_gone` runs only if the
  // broker is already considered down. Any other broker may still be starting, so this method ignores its refusal.
  virtual void Connect(absl::Duration after) = 0;
  // Checks whether the broker is up by connecting to it, unless already connected. `on_gone` runs if the broker refuses
  // the connection.
  virtual void CheckAlive() = 0;
  // Fails all current and later calls. Waits for running callbacks to finish. Don't call it on the I/O thread.
  virtual void Stop() = 0;
};

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_CLIENT_CONNECTION_H_
