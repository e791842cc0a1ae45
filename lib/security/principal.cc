#include "security/principal.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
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
  if (absl::ConsumePrefix(&address, "%5B")) return address.substr(0, address.find("%5D"));
  return address.substr(0, address.rfind(':'));
}

std::optional<IpAddress> ParseIpAddress(absl::string_view host) {
  host = host.substr(0, host.find('%'));  // drop an IPv6 zone suffix, such as "%eth0"
  char text[INET6_ADDRSTRLEN] = {};
  if (host.size() >= sizeof(text) || absl::StrContains(host, '\0')) return std::nullopt;
  std::copy(host.begin(), host.end(), text);
  IpAddress address = {};
  if (::inet_pton(AF_INET, text, &address[12]) == 1) {
    address[10] = address[11] = 0xff;
    return address;
  }
  if (::inet_pton(AF_INET6, text, address.data()) == 1) return address;
  return std::nullopt;
}

std::optional<IpRange> IpRange::Parse(absl::string_view text) {
  const size_t slash = text.find('/');
  const std::optional<IpAddress> first = ParseIpAddress(text.substr(0, slash));
  if (!first.has_value()) return std::nullopt;
  if (slash == absl::string_view::npos) return IpRange{*first};
  const int width = absl::StrContains(text, ':') ? 128 : 32;
  int bits = 0;
  if (!absl::SimpleAtoi(text.substr(slash + 1), &bits) || bits < 0 || bits > width) return std::nullopt;
  return IpRange{*first, bits + 128 - width};
}

bool IpRange::Contains(const IpAddress& address) const {
  const int whole = bits / 8;
  if (!std::equal(first.begin(), first.begin() + whole, address.begin())) return false;
  const auto last = static_cast<size_t>(whole);
  return bits % 8 == 0 || ((first[last] ^ address[last]) >> (8 - bits % 8)) == 0;
}

}  // namespace quorate::security
