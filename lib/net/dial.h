// File: net/dial.h
//
// Connects to a name or an address by a deadline. It tries each address of a name in turn, with an equal share of the
// remaining time, starting with the one that worked last. Names resolves the name, so a lookup that outlasts one
// attempt is ready for the next.
//
// Thread-safe.
#ifndef QUORATE_NET_DIAL_H_
#define QUORATE_NET_DIAL_H_

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "net/connection.h"
#include "net/io_threads.h"
#include "net/names.h"
#include "quorate/types.h"

namespace quorate::net {

class TlsContext;

struct Dialled {
  absl::Status status;    // kUnreachable, with the last address's reason
  Connection connection;  // if the status is OK; the receiver owns it
  bool refused = false;   // every address refused the connection: the listening process is gone
  // A server was there, and TLS failed for a cause that a retry doesn't cure, such as a certificate. With TLS 1.3 a
  // server refuses the client's certificate later: the stream then closes with Unauthenticated.
  bool tls_failed = false;
};

struct DialOptions {
  absl::Duration timeout = {};           // includes the handshake
  std::shared_ptr<TlsContext> tls = {};  // null: plain
  std::string server_name = {};          // the name that the certificate must have; empty: the one that is dialled
  bool http2 = false;                    // the handshake offers "h2"
  Names* names = Names::System();        // outlives the dial
};

class Dial {
 public:
  virtual ~Dial() = default;
  // `done` runs exactly once, on `thread`.
  static std::shared_ptr<Dial> Start(IoThread* thread, const Endpoint& to, DialOptions options,
                                     absl::AnyInvocable<void(Dialled) &&> done);
  // A plain connection. `names` outlives it.
  static std::shared_ptr<Dial> Start(IoThread* thread, const Endpoint& to, absl::Duration timeout,
                                     absl::AnyInvocable<void(Dialled) &&> done, Names* names = Names::System());
  // Ends it soon, if it hasn't ended yet.
  virtual void Cancel() = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_DIAL_H_
