// File: net/connection.h
//
// An established incoming or outgoing connection that hasn't yet been passed to a FrameStream or a Relay. If the
// connection uses TLS, the handshake is complete.
//
// The struct doesn't close `fd`. The code that holds the struct must either close `fd` or pass the struct on.
#ifndef QUORATE_NET_CONNECTION_H_
#define QUORATE_NET_CONNECTION_H_

#include <memory>
#include <string>

namespace quorate::net {

class OverflowSlot;  // lib/net/connection_registry.h
class TlsSession;    // lib/net/tls_session.h

inline constexpr char kAnonymousPrincipal[] = "User:ANONYMOUS";

struct Connection {
  int fd = -1;                   // connected and non-blocking
  std::string first_bytes = {};  // bytes already read from `fd`, decrypted
  std::string peer = {};         // "127.0.0.1:54321" or "[::1]:54321"
  // Without TLS this is null. Otherwise every byte must pass through the session, so never read or write `fd`.
  std::shared_ptr<TlsSession> tls = {};
  // The peer's principal. If the peer presented a verified certificate, this is "User:" followed by a user name. The
  // principal mapping rules derive that name from the certificate's subject.
  std::string principal = kAnonymousPrincipal;
  // Set if an incoming connection is beyond the clients' limits. Its handler serves nothing without a claim to stay.
  std::shared_ptr<OverflowSlot> overflow = {};
  bool is_restricted = false;  // the client is anonymous, and TlsContext::restricts_anonymous
};

}  // namespace quorate::net

#endif  // QUORATE_NET_CONNECTION_H_
