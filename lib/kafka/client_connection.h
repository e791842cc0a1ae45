// File: kafka/client_connection.h
//
// A connection of ours to another broker: it dials when somebody first calls, asks which versions the other side knows,
// and then carries calls, several at a time. Answers come in the order of the calls.
//
// What a caller can count on: a connection that breaks ends all its calls at once, and the next one is tried at once;
// if that is refused, nobody listens there any more, and `on_gone` says so. Later attempts are spread by a backoff that
// grows; calls wait for them up to their own deadlines. A call that isn't answered in time ends the connection, because
// all later answers are behind it.
//
// Thread-safe. Whoever calls writes the request; `done` runs exactly once, mostly on the I/O thread, never with a lock
// held.
#ifndef QUORATE_KAFKA_CLIENT_CONNECTION_H_
#define QUORATE_KAFKA_CLIENT_CONNECTION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/piece.h"
#include "net/frame_reader.h"
#include "net/io_threads.h"
#include "quorate/types.h"
#include "wire/frame.h"

namespace quorate::kafka {

struct ClientConnectionOptions {
  // Where the broker listens now; nullopt: it isn't known. Thread-safe; asked before each attempt.
  std::function<std::optional<Endpoint>()> locate;
  std::function<void()> on_gone;  // null: nobody wants to know
  std::string client_id;
  absl::Duration connect_timeout = absl::Seconds(2);
  absl::Duration backoff_min = absl::Milliseconds(10);
  absl::Duration backoff_max = absl::Milliseconds(500);
  // The request bounds its response, and memory is taken only as the bytes arrive.
  size_t answer_bytes_max = INT32_MAX;
};

struct ClientCall {
  const wire::Api* api = nullptr;
  int16_t oldest = 0;  // the other side must know this version or a newer one
  absl::Duration timeout;
  // The whole frame, in the version that the header names. Runs once, unless the call ends before.
  absl::AnyInvocable<std::vector<Piece>(const wire::RequestHeader&) &&> encode;

  struct Answer {
    int16_t version = 0;
    std::shared_ptr<const void> frame;  // owns `body`
    absl::string_view body;
  };
  absl::AnyInvocable<void(absl::StatusOr<Answer>) &&> done;
};

class ClientConnection {
 public:
  static std::shared_ptr<ClientConnection> Make(net::IoThread* thread, ClientConnectionOptions options);
  virtual ~ClientConnection() = default;  // after Stop
  virtual void Call(ClientCall call) = 0;
  // Connects after a while, unless it is connected then: also a connection that nobody uses tells when the broker is
  // gone. If that is known already and nobody listens yet, `on_gone` says so again.
  virtual void Connect(absl::Duration after) = 0;
  // The same at once, and as if it had been connected before: `on_gone` runs if nobody listens.
  virtual void Look() = 0;
  // Ends all calls, and those that come later. Returns when nothing happens here any more. Not on the I/O thread.
  virtual void Stop() = 0;
};

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_CLIENT_CONNECTION_H_
