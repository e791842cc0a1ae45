#include "security/principal.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace quorate::security {

std::string UserPrincipal(absl::string_view name) { return absl::StrCat("User:", name); }

absl::string_view NameOf(absl::string_view principal) {
  const size_t colon = principal.find(':');
  return colon == absl::string_view::npos ? principal : principal.substr(colon + 1);
}

absl::string_view HostOf(absl::string_view address) {
  if (!absl::ConsumePrefix(&address, "ipv4:")) absl::ConsumePrefix(&address, "ipv6:");
  if (absl::ConsumePrefix(&address, "[")) return address.substr(0, address.find(']'));
  const size_t colon = address.find(':');
  // Several colons without brackets are an IPv6 address without a port.
  return colon == address.rfind(':') ? address.substr(0, colon) : address;
}

}  // namespace quorate::security
