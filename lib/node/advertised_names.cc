#include "node/advertised_names.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/voter_check.h"
#include "net/listen_check.h"
#include "net/local_address.h"
#include "net/member_check.h"
#include "net/resolver.h"
#include "quorate/metadata_directory.h"

namespace quorate {
namespace {

constexpr absl::Duration kCanonicalNameWait = absl::Milliseconds(500);
constexpr absl::Duration kListedNameWait = absl::Seconds(2);

bool IsOnThisMachine(const Endpoint& address) { return net::IsLocalHost(address.host, kListedNameWait); }

bool AdvertisesNoHost(const NodeOptions& options, const Endpoint& listener) {
  const auto given = std::ranges::find(options.advertised_listeners, listener.listener, &Endpoint::listener);
  const std::string& host = given == options.advertised_listeners.end() ? listener.host : given->host;
  return host.empty() || IsAnyAddress(host);
}

// A controller may list itself as localhost while other machines' files have its real address. They dial whatever it
// advertises, so loopback counts only in a quorum of several voters on one machine.
const Endpoint* AddressListedForOthers(const std::vector<Voter>& voters, NodeId id) {
  const auto own = std::ranges::find_if(voters, [&](const Voter& voter) { return voter.key.id == id; });
  if (own == voters.end() || own->endpoints.empty() || IsAnyAddress(own->endpoints.front().host)) return nullptr;
  const auto is_local = [](const Voter& voter) {
    return voter.endpoints.empty() || IsOwnMachine(voter.endpoints.front().host);
  };
  const bool share_machine = voters.size() > 1 && std::ranges::all_of(voters, is_local);
  return !is_local(*own) || share_machine ? &own->endpoints.front() : nullptr;
}

// A name, or the only server, may stand for all controllers and lead to this one just now.
const Endpoint* OwnBootstrapServer(const NodeOptions& options) {
  if (options.bootstrap_servers.size() < 2) return nullptr;
  for (const Endpoint& server : options.bootstrap_servers) {
    if (std::ranges::count(options.listeners, server.port, &Endpoint::port) == 0) continue;
    if (net::Names::IsAddress(server.host) && !IsOwnMachine(server.host) && IsOnThisMachine(server)) return &server;
  }
  return nullptr;
}

const Endpoint* ListedControllerAddress(const NodeOptions& options, const DirectoryIdentity& identity) {
  if (!options.static_voters.empty()) return AddressListedForOthers(options.static_voters, options.id);
  if (!identity.initial_voters.has_value()) return OwnBootstrapServer(options);
  const std::vector<Voter>& founders = *identity.initial_voters;
  const Endpoint* const formatted = AddressListedForOthers(founders, options.id);
  if (formatted == nullptr) return OwnBootstrapServer(options);
  // Nobody can edit the formatted list when a node moves. A standalone founder's address may itself be a guess.
  if (founders.size() > 1 && IsOnThisMachine(*formatted)) return formatted;
  if (const Endpoint* const own = OwnBootstrapServer(options)) return own;
  const auto confirms = [&](const Endpoint& server) { return SameAddress(server, *formatted); };
  return std::ranges::any_of(options.bootstrap_servers, confirms) ? formatted : nullptr;
}

// Release 0.5 advertised the host name, so a working cluster's certificates may have only that.
bool CertificateLacksHost(const ListenerSecurity& security, const std::string& host) {
  return security.tls.has_value() && !net::JudgeAsPeers(*security.tls, /*dials=*/false, host).accepted.ok() &&
         net::CheckMemberCertificate(*security.tls, /*dials=*/false).ok();
}

}  // namespace

std::vector<Endpoint> AdvertisedListeners(const NodeOptions& options, const DirectoryIdentity& identity) {
  std::vector<Endpoint> advertised = options.advertised_listeners;
  const auto needs_host = [&](const Endpoint& listener) {
    return options.IsControllerListener(listener.listener) && AdvertisesNoHost(options, listener);
  };
  if (std::ranges::none_of(options.listeners, needs_host)) return advertised;
  const Endpoint* const listed = ListedControllerAddress(options, identity);
  if (listed == nullptr) return advertised;
  // Another machine's port is forwarded to this node, as by a container runtime. On this machine, it is outdated.
  const bool is_forwarded =
      std::ranges::count(options.listeners, listed->port, &Endpoint::port) == 0 && !IsOnThisMachine(*listed);
  for (const Endpoint& listener : options.listeners) {
    if (!needs_host(listener) || CertificateLacksHost(options.security.Of(listener.listener), listed->host)) continue;
    auto entry = std::ranges::find(advertised, listener.listener, &Endpoint::listener);
    if (entry == advertised.end()) {
      entry = advertised.insert(entry, listener);
      if (is_forwarded && listener.port != 0 && listener.listener == listed->listener) entry->port = listed->port;
    }
    entry->host = listed->host;
  }
  return advertised;
}

std::vector<Endpoint> node::EndpointChoices(const NodeOptions& options, const NodePorts& ports, NodeNetwork& network) {
  std::vector<Endpoint> choices = ports.ControllerEndpoints(options);
  for (size_t i = 0; i < ports.listeners.size(); ++i) {
    Endpoint named = ports.listeners[i].bound;
    if (!options.IsControllerListener(named.listener) || !AdvertisesNoHost(options, named)) continue;
    named.host = network.HostName();
    if (std::ranges::count(options.advertised_listeners, named.listener, &Endpoint::listener) > 0)
      named.port = ports.advertised[i].port;
    if (named != ports.advertised[i]) choices.push_back(named);
  }
  return choices;
}

void node::WarnOfCanonicalName(const NodeOptions& options, const NodePorts& ports, LogSink& sink) {
  for (size_t i = 0; i < ports.listeners.size(); ++i) {
    const BoundListener& port = ports.listeners[i];
    if (options.IsControllerListener(port.bound.listener) || !AdvertisesNoHost(options, port.bound)) continue;
    if (!port.listener->SupportsKafka()) continue;
    const std::string& name = ports.advertised[i].host;
    const std::string canonical = net::CanonicalName(name, kCanonicalNameWait);
    if (canonical.empty() || IsOwnMachine(canonical) || absl::EqualsIgnoreCase(canonical, name)) return;
    return sink.Write(LogLevel::kWarning, "node",
                      absl::StrCat("event=canonical_name_differs listener=", port.bound.listener, " advertised=", name,
                                   " canonical=", canonical,
                                   " remedy=\"Kafka would advertise the canonical name: put the one that clients "
                                   "resolve into advertised.listeners\""));
  }
}

void node::ReportListenProblems(const NodeOptions& options, const QuorumOptions& quorum, const NodePorts& ports,
                                ProblemList* problems) {
  std::vector<std::string> peers;
  for (const Endpoint& server : quorum.bootstrap_servers) peers.push_back(server.host);
  for (const Voter& voter : quorum.initial_voters) {
    if (voter.key.id != options.id && !voter.endpoints.empty()) peers.push_back(voter.endpoints.front().host);
  }
  for (size_t i = 0; i < ports.listeners.size(); ++i) {
    const auto& [bound, listener] = ports.listeners[i];
    // A node's "::" includes IPv4, unless another listener has that part (config/dual_stack.h).
    if (!listener->SupportsKafka() || (IsAnyAddress(bound.host) && absl::StrContains(bound.host, ':'))) continue;
    if (const std::optional<HealthProblem> problem = net::CheckListenAddress({bound, ports.advertised[i].host, peers}))
      problems->Raise(*problem, bound.listener);
  }
}

}  // namespace quorate
