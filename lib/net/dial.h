// File: net/dial.h
//
// Connects to a host name or an address, within a timeout. A Dial tries the name's addresses one after another,
// starting with the address that worked most recently. Each address gets an equal share of the remaining time.
// net/resolver.h caches DNS lookups, so a lookup that finishes too late for one dial still helps the next dial.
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
#include "net/resolver.h"
#include "quorate/types.h"

namespace quorate::net {

class TlsContext;

struct Dialled {
  absl::Status status;    // OK, or kUnreachable with the error of the last address tried
  Connection connection;  // valid only if `status` is OK; the callback owns the descriptor
  bool refused = false;   // true if every address refused the connection, so no process listens there
  // The server responded, but TLS failed for a reason that a retry can't fix, such as a bad certificate. With TLS 1.3,
  // the server checks the client's certificate only after the dial has succeeded. A rejected client certificate
  // therefore doesn't set this flag. Instead, the connection later closes with Unauthenticated.
  bool tls_failed = false;
};

struct DialOptions {
  absl::Duration timeout = {};           // covers the whole dial, including the TLS handshake
  std::shared_ptr<TlsContext> tls = {};  // null without TLS
  std::string server_name = {};          // the name that the certificate must have; empty means the dialled host
  bool http2 = false;                    // if true, the TLS handshake offers HTTP/2 ("h2") through ALPN
  Names* names = Names::System();        // the DNS resolver; it must outlive the dial
};

class Dial {
 public:
  virtual ~Dial() = default;
  // `done` runs exactly once, on `thread`.
  static std::shared_ptr<Dial> Start(IoThread* thread, const Endpoint& to, DialOptions options,
                                     absl::AnyInvocable<void(Dialled) &&> done);
  // Dials without TLS. `names` must outlive the dial.
  static std::shared_ptr<Dial> Start(IoThread* thread, const Endpoint& to, absl::Duration timeout,
                                     absl::AnyInvocable<void(Dialled) &&> done, Names* names = Names::System());
  // Ends the dial soon, unless it has already ended.
  virtual void Cancel() = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_DIAL_H_
