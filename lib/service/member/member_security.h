// File: service/member/member_security.h
//
// Turns QuorumMemberOptions::tls and authorize into the settings of the port and of the transport.
#ifndef QUORATE_SERVICE_MEMBER_MEMBER_SECURITY_H_
#define QUORATE_SERVICE_MEMBER_MEMBER_SECURITY_H_

#include "absl/status/status.h"
#include "quorate/quorum_member.h"

namespace quorate::service {

// Refuses settings that look closed and aren't. Afterwards `listener.tls` has the TLS options, `authorize` throws
// nothing, and `authorize_peer` includes it.
absl::Status PrepareSecurity(QuorumMemberOptions* options);

// Loads the keys of `port->tls`, if it is set. All parts with a copy of it then share the keys, and renew them
// together.
void ShareKeys(TcpListenerOptions* port);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_MEMBER_SECURITY_H_
