// File: service/member/member_security.h
//
// Turns QuorumMemberOptions::tls and authorize into the settings of the port and of the transport.
#ifndef QUORATE_SERVICE_MEMBER_MEMBER_SECURITY_H_
#define QUORATE_SERVICE_MEMBER_MEMBER_SECURITY_H_

#include "absl/status/status.h"
#include "quorate/quorum_member.h"

namespace quorate::service {

// Refuses settings that look closed and aren't. Afterwards `listener.tls` has the TLS options, `authorize` throws
// nothing and includes the port's rule for anonymous callers, and `authorize_peer` includes `authorize`.
absl::Status PrepareSecurity(QuorumMemberOptions* options);

// Checks and loads `port->tls`, if it is set. All parts with a copy of it then share the keys, and renew them together.
// `has_authorizer` is true if the application judges the principals of peers itself.
absl::Status SecurePort(TcpListenerOptions* port, bool has_peers, bool has_authorizer);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_MEMBER_SECURITY_H_
