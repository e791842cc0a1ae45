#include "node/instance_security.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "config/listener_security.h"
#include "net/member_check.h"
#include "net/tls_context.h"
#include "quorate/status.h"
#include "security/principal.h"

namespace quorate::node {
namespace {

bool IsProtocolNamed(const NodeOptions& node, const std::string& listener) {
  return std::ranges::any_of(node.security_protocols, [&](const auto& entry) { return entry.first == listener; });
}

// Each port serves clients' calls and admin requests, so an open one would make the other's logins useless.
absl::Status CloseWaysAroundLogins(NodeOptions* node) {
  const auto has_logins = [node](const Endpoint& port) { return node->security.Of(port.listener).sasl.has_value(); };
  const auto secured = std::ranges::find_if(node->listeners, has_logins);
  if (secured == node->listeners.end()) return absl::OkStatus();
  for (const Endpoint& port : node->listeners) {
    if (has_logins(port) || IsProtocolNamed(*node, port.listener)) continue;
    if (node->security.Of(port.listener).tls.has_value()) {
      TlsOptions& tls = *node->security.listeners[port.listener].tls;
      if (tls.client_auth == TlsClientAuth::kUnset && net::NamesTrustStore(tls))
        tls.client_auth = TlsClientAuth::kRequired;
      if (tls.client_auth == TlsClientAuth::kRequired) continue;
    }
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("the listener ", secured->listener, " demands a login, but ", port.listener,
                                  " would let anybody in: give it `sasl` and a `login` too, or name its protocol in "
                                  "security_protocols to leave it open"));
  }
  return absl::OkStatus();
}

// By default a listener's name is its protocol, and a map that names one listener must name all.
void MapSaslListeners(NodeOptions* node) {
  const std::vector<std::string> names = config::UsedListeners(*node);
  const auto has_logins = [node](const std::string& name) { return node->security.Of(name).sasl.has_value(); };
  if (std::ranges::none_of(names, has_logins)) return;
  for (const std::string& name : names) {
    if (!IsProtocolNamed(*node, name)) node->security_protocols.emplace_back(name, node->security.Of(name).protocol());
  }
}

absl::Status CompleteClientAuth(NodeOptions* node) {
  const AuthorizerOptions& authorizer = node->security.authorizer;
  // Such instances are anonymous on purpose, and would lose their rights with the principals of their certificates.
  const bool trusts_anonymous =
      authorizer.enabled && std::ranges::count(authorizer.super_users, std::string(security::kAnonymous)) > 0;
  const bool has_peers = !node->is_controller || node->static_voters.size() > 1;
  for (auto& [name, listener] : node->security.listeners) {
    if (!listener.tls.has_value()) continue;
    const bool has_logins = listener.sasl.has_value() || listener.login.has_value();
    if (listener.tls->client_auth == TlsClientAuth::kUnset && (has_logins || trusts_anonymous))
      listener.tls->client_auth = TlsClientAuth::kNone;
    if (has_logins) continue;
    const bool is_for_peers = node->IsControllerListener(name) || name == node->inter_broker_listener;
    if (absl::Status bad = net::CheckTrustOfMembers(*listener.tls, has_peers && is_for_peers, authorizer.enabled);
        !bad.ok())
      return bad;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status SecureInstance(NodeOptions* node) {
  if (absl::Status bad = CompleteClientAuth(node); !bad.ok()) return bad;
  if (absl::Status bad = CloseWaysAroundLogins(node); !bad.ok()) return bad;
  MapSaslListeners(node);
  return absl::OkStatus();
}

}  // namespace quorate::node
