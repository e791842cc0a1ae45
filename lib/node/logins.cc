#include "node/logins.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/utf8.h"
#include "config/endpoint_text.h"

namespace quorate::node {
namespace {

bool IsLoopbackHost(const std::string& host) {
  return absl::EqualsIgnoreCase(host, "localhost") || host == "::1" ||
         (absl::StartsWith(host, "127.") && config::IsIpv4Literal(host));
}

// SCRAM's users belong to the cluster and not to a listener, so only ACLs tell clients from nodes, as in Kafka.
void WarnOfScramPeers(const NodeOptions& options, LogSink& sink) {
  if (options.security.authorizer.enabled) return;
  const auto is_scram = [](SaslMechanism mechanism) { return mechanism != SaslMechanism::kPlain; };
  for (const std::string& name : options.controller_listener_names) {
    const std::optional<SaslServerOptions>& sasl = options.security.Of(name).sasl;
    if (!options.is_controller || !sasl.has_value() || std::ranges::none_of(sasl->mechanisms, is_scram)) continue;
    sink.Write(LogLevel::kWarning, "node",
               absl::StrCat("event=scram_without_authorizer listener=", name,
                            " effect=\"every SCRAM user can join the quorum, and read the metadata log with its "
                            "credentials; set authorizer.class.name\""));
  }
}

}  // namespace

AccountsByListener MakeAccounts(const NodeOptions& options, const ClusterId& cluster,
                                const security::ScramLookup& lookup) {
  AccountsByListener accounts;
  for (const auto& [name, listener] : options.security.listeners) {
    if (!listener.sasl.has_value()) continue;
    // The cluster id is the salt key: all nodes know it, and a SASL listener doesn't reveal it before the login.
    accounts[name] = std::make_shared<security::SaslAccounts>(*listener.sasl, lookup, cluster.ToString());
  }
  return accounts;
}

void WarnOfOpenListeners(const NodeOptions& options, LogSink& sink) {
  WarnOfScramPeers(options, sink);
  std::vector<std::string> open;
  for (const Endpoint& endpoint : options.listeners) {
    const ListenerSecurity& listener = options.security.Of(endpoint.listener);
    const bool needs_certificate = listener.tls.has_value() && listener.tls->client_auth == TlsClientAuth::kRequired;
    if (!listener.sasl.has_value() && !needs_certificate && !IsLoopbackHost(endpoint.host)) {
      open.push_back(endpoint.ToString());
    }
  }
  const std::optional<TlsOptions>& http_tls = options.security.http_tls;
  if (!options.http_listener.empty() && !(http_tls.has_value() && http_tls->client_auth == TlsClientAuth::kRequired)) {
    const absl::StatusOr<Endpoint> http = config::ParseAddress(options.http_listener, true);
    if (http.ok() && !IsLoopbackHost(http->host)) open.push_back(absl::StrCat("HTTP://", http->Address()));
  }
  if (open.empty()) return;
  sink.Write(LogLevel::kWarning, "node",
             absl::StrCat("event=unauthenticated_listeners listeners=", QuotedText(absl::StrJoin(open, ",")),
                          " effect=\"other machines can connect without a login; see docs/manual/security.md\""));
}

}  // namespace quorate::node
