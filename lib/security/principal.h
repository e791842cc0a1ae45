// File: security/principal.h
//
// Principals and client addresses as text. A principal is "TYPE:NAME", as in "User:alice".
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_SECURITY_PRINCIPAL_H_
#define QUORATE_SECURITY_PRINCIPAL_H_

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate::security {

// The principal of a connection without a login.
inline constexpr absl::string_view kAnonymous = "User:ANONYMOUS";
// Transports leave the principal of such a caller empty, or name it.
inline bool IsAnonymous(absl::string_view principal) { return principal.empty() || principal == kAnonymous; }

// Turns "alice" into "User:alice".
std::string UserPrincipal(absl::string_view name);
// Turns "User:alice" into "alice".
absl::string_view NameOf(absl::string_view principal);

// Returns the host part of `address`. It accepts every form that the transports use: "10.0.0.1:9092", "[::1]:9092",
// "::1:9092", or gRPC's "ipv4:10.0.0.1:9092" and "ipv6:[::1]:9092".
absl::string_view HostOf(absl::string_view address);

// An IPv4 address is held as its IPv4-mapped IPv6 address, which is how a dual-stack port reports it.
using IpAddress = std::array<uint8_t, 16>;
// Returns nullopt unless `host` is a numeric IP address. Host names aren't resolved.
std::optional<IpAddress> ParseIpAddress(absl::string_view host);

// One address, or a range such as 10.0.0.0/8.
struct IpRange {
  IpAddress first = {};
  int bits = 128;

  static std::optional<IpRange> Parse(absl::string_view text);
  [[nodiscard]] bool Contains(const IpAddress& address) const;
};

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_PRINCIPAL_H_
