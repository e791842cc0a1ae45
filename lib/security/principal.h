// File: security/principal.h
//
// Principals and client addresses as text. A principal is "TYPE:NAME", as in "User:alice".
//
// Pure functions; any thread.
#ifndef QUORATE_SECURITY_PRINCIPAL_H_
#define QUORATE_SECURITY_PRINCIPAL_H_

#include <string>

#include "absl/strings/string_view.h"

namespace quorate::security {

// The principal of a connection without a login.
inline constexpr absl::string_view kAnonymous = "User:ANONYMOUS";

// "User:alice" for "alice".
std::string UserPrincipal(absl::string_view name);
// "alice" for "User:alice".
absl::string_view NameOf(absl::string_view principal);

// The host of an address in any form that a transport reports: "10.0.0.1:9092", "[::1]:9092", "::1", or gRPC's
// "ipv4:10.0.0.1:9092" and "ipv6:[::1]:9092".
absl::string_view HostOf(absl::string_view address);

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_PRINCIPAL_H_
