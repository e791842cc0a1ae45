#include "net/listen_check.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/voter_check.h"
#include "net/local_address.h"
#include "net/monotonic.h"
#include "net/resolver.h"

namespace quorate::net {
namespace {

using AddressesOfHost = absl::FunctionRef<std::vector<std::string>(const std::string&)>;

bool IsOfIpv6(const std::string& address) { return absl::StrContains(address, ':'); }
bool IsOfLoopback(const std::string& address) { return IsOwnMachine(address); }
bool AreAllOfLoopback(const std::vector<std::string>& addresses) {
  return !addresses.empty() && std::ranges::all_of(addresses, IsOfLoopback);
}

// Whoever types an address or "localhost" means it, perhaps for a proxy in front.
std::string FindLoopbackBehindName(const ListeningPort& port, AddressesOfHost addresses_of) {
  const std::string& name = port.bind.host;
  if (port.peers.empty() || IsOwnMachine(name) || Names::IsAddress(name)) return "";
  const std::vector<std::string> own = addresses_of(name);
  if (own.empty()) return "";
  const auto first_ipv4 = std::ranges::find_if_not(own, IsOfIpv6);
  const std::string& bound = first_ipv4 == own.end() ? own.front() : *first_ipv4;
  if (!IsOfLoopback(bound)) return "";
  for (const std::string& peer : port.peers) {
    // A peer's name may not exist before that peer runs, but this machine's own names do.
    if (peer == name || IsOwnMachine(peer) || AreAllOfLoopback(addresses_of(peer))) continue;
    return absl::StrCat("it listens only at ", Endpoint{"", bound, port.bind.port}.Address(),
                        ", because this machine resolves ", name, " to that loopback address, so ", peer,
                        " can't reach it");
  }
  return "";
}

std::string FindMissingFamily(const ListeningPort& port, AddressesOfHost addresses_of) {
  if (port.dialled.empty() || IsAnyAddress(port.dialled)) return "";
  std::string witness = port.dialled;
  std::vector<std::string> addresses = addresses_of(witness);
  // Other machines resolve such a name differently. The addresses of one of them show which protocol the network has.
  for (const std::string& peer : port.peers) {
    if (IsOwnMachine(port.dialled) || !AreAllOfLoopback(addresses)) break;
    addresses = addresses_of(witness = peer);
  }
  if (!AreAllOfLoopback(addresses)) std::erase_if(addresses, IsOfLoopback);
  const bool has_ipv6 = IsOfIpv6(port.bind.host);
  const auto is_served = [has_ipv6](const std::string& address) { return IsOfIpv6(address) == has_ipv6; };
  if (addresses.empty() || std::ranges::any_of(addresses, is_served)) return "";
  return absl::StrCat("it listens at ", port.bind.Address(), ", which is only ", has_ipv6 ? "IPv6" : "IPv4", ", but ",
                      witness, " has only ", has_ipv6 ? "IPv4" : "IPv6");
}

}  // namespace

std::optional<HealthProblem> CheckListenAddress(const ListeningPort& port, AddressesOfHost addresses_of) {
  if (port.bind.host.empty()) return std::nullopt;
  std::string fault =
      IsAnyAddress(port.bind.host) ? FindMissingFamily(port, addresses_of) : FindLoopbackBehindName(port, addresses_of);
  if (fault.empty()) return std::nullopt;
  return MakeProblem("listens_elsewhere", std::move(fault));
}

std::optional<HealthProblem> CheckListenAddress(const ListeningPort& port) {
  const Instant deadline = MonotonicNow() + absl::Seconds(1);
  return CheckListenAddress(
      port, [deadline](const std::string& host) { return AddressesWithin(host, deadline - MonotonicNow()); });
}

}  // namespace quorate::net
