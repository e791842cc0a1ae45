#include "base/voter_check.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/limits.h"

namespace quorate {
namespace {

bool ConsistsOf(absl::string_view text, absl::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == absl::string_view::npos;
}

// Strips the prefix of an IPv4-mapped IPv6 address.
absl::string_view WithoutMapping(absl::string_view host) {
  constexpr absl::string_view kMapped = "::ffff:";
  return absl::StartsWithIgnoreCase(host, kMapped) ? host.substr(kMapped.size()) : host;
}

// Whether `c` can't occur in a host name, because resolvers reject it or because it separates addresses in a list.
bool IsStrange(char c) {
  return !absl::ascii_isgraph(static_cast<unsigned char>(c)) || c == '/' || c == '@' || c == ',';
}

std::string FindBesideRemote(absl::Span<const Voter> voters, NodeId reader, bool (*is_sought)(absl::string_view host)) {
  const Voter* local = nullptr;
  const Voter* elsewhere = nullptr;
  for (const Voter& voter : voters) {
    if (voter.endpoints.empty()) continue;
    if (!IsOwnMachine(voter.endpoints.front().host)) {
      elsewhere = &voter;
    } else if (voter.key.id != reader && is_sought(voter.endpoints.front().host)) {
      local = &voter;
    }
  }
  if (local == nullptr || elsewhere == nullptr) return "";
  return absl::StrCat("has voter ", local->key.id.value(), " at ", local->endpoints.front().host,
                      ", which leads everybody to his own machine, and voter ", elsewhere->key.id.value(), " at ",
                      elsewhere->endpoints.front().host, "; give each the address at which the others find it");
}

}  // namespace

bool IsAnyAddress(absl::string_view host) {
  host = WithoutMapping(host);
  if (absl::StrContains(host, ':')) return ConsistsOf(host, "0:");
  return ConsistsOf(host, "0.") && absl::StrContains(host, '0');
}

bool IsOwnMachine(absl::string_view host) {
  if (IsAnyAddress(host)) return true;
  host = WithoutMapping(host);
  if (absl::StrContains(host, ':')) {
    // Match every spelling of "::1": all digits are zero except the last.
    return host.back() == '1' && ConsistsOf(host.substr(0, host.size() - 1), "0:");
  }
  if (absl::StartsWith(host, "127.")) return ConsistsOf(host, "0123456789.");
  while (absl::EndsWith(host, ".")) host.remove_suffix(1);
  return absl::EqualsIgnoreCase(host, "localhost") || absl::EndsWithIgnoreCase(host, ".localhost");
}

std::string FindAddressFault(const Endpoint& endpoint) {
  const std::string& host = endpoint.host;
  if (host.empty()) return "has an endpoint without a host";
  if (host.size() > limits::kHostNameBytesMax) {
    return absl::StrCat("has a host name of ", host.size(), " bytes; at most ", limits::kHostNameBytesMax,
                        " are allowed");
  }
  if (endpoint.listener.size() > limits::kListenerNameBytesMax) {
    return absl::StrCat("has a listener name of ", endpoint.listener.size(), " bytes; at most ",
                        limits::kListenerNameBytesMax, " are allowed");
  }
  if (host.front() == '[' || host.back() == ']') {
    return absl::StrCat("has the host ", host, ": an IPv6 address stands there without brackets");
  }
  if (std::any_of(host.begin(), host.end(), IsStrange)) return "has a host name with a character that no host name has";
  if (endpoint.port == 0) return absl::StrCat("has the endpoint ", endpoint.Address(), ", whose port must not be 0");
  return "";
}

std::string FindVoterFault(const Voter& voter) {
  if (voter.key.id.value() < 0) return "has a negative id; ids start at 0";
  if (voter.endpoints.size() > limits::kEndpointsMax) {
    return absl::StrCat("has ", voter.endpoints.size(), " endpoints; at most ", limits::kEndpointsMax, " are allowed");
  }
  for (const Endpoint& endpoint : voter.endpoints) {
    if (std::string fault = FindAddressFault(endpoint); !fault.empty()) return fault;
  }
  return "";
}

std::vector<std::string> FindVoterFaults(absl::Span<const Voter> voters) {
  std::vector<std::string> faults;
  if (voters.size() > limits::kVotersMax) {
    faults.push_back(absl::StrCat("has ", voters.size(), " voters; at most ", limits::kVotersMax, " are allowed"));
  }
  std::set<NodeId> ids;
  for (const Voter& voter : voters) {
    if (!ids.insert(voter.key.id).second) {
      faults.push_back(absl::StrCat("names node ", voter.key.id.value(), " twice"));
    }
    if (const std::string fault = FindVoterFault(voter); !fault.empty()) {
      faults.push_back(absl::StrCat("has voter ", voter.key.id.value(), ", which ", fault));
    }
  }
  return faults;
}

std::string FindLocalAddress(absl::Span<const Voter> voters, NodeId reader) {
  return FindBesideRemote(voters, reader, IsOwnMachine);
}

std::string FindAnyAddress(absl::Span<const Voter> voters, NodeId reader) {
  return FindBesideRemote(voters, reader, IsAnyAddress);
}

}  // namespace quorate
