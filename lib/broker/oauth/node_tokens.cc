#include "broker/oauth/node_tokens.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/endpoint_text.h"
#include "broker/oauth/issuer_client.h"
#include "broker/oauth/key_ring.h"
#include "broker/oauth/token_fetcher.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

bool IsOpenToTheNetwork(const OAuthEndpoint& endpoint) {
  if (!absl::StartsWithIgnoreCase(endpoint.url, "http:")) return false;
  const std::string host = oauth::HostOfUrl(endpoint.url).value_or("");
  return host != "localhost" && host != "[::1]" && !(absl::StartsWith(host, "127.") && IsIpv4Literal(host));
}

void WarnOfOAuthRisk(LogSink& sink, const std::string& listener, absl::string_view effect) {
  sink.Write(LogLevel::kWarning, "oauth",
             absl::StrCat("event=oauth_risk listener=", listener, " effect=\"", effect, "\""));
}

absl::Status StartVerifier(const NodeOptions& node, const std::string& listener, const NodeDependencies& dependencies,
                           OAuthServerOptions* tokens) {
  const auto warn = [&](absl::string_view effect) { WarnOfOAuthRisk(*dependencies.log_sink, listener, effect); };
  if (tokens->issuer.empty()) warn("tokens of any issuer that shares these keys are accepted");
  if (tokens->audiences.empty()) warn("tokens that were issued for other services are accepted");
  if (IsOpenToTheNetwork(tokens->key_set)) warn("the keys come without TLS, so the network can add its own");
  if (node.IsControllerListener(listener) && !node.security.authorizer.enabled) {
    warn("every holder of a token can join the quorum; set authorizer.class.name");
  }
  auto verifier = oauth::StartKeyRing(*tokens, dependencies.clock, dependencies.log_sink);
  if (!verifier.ok()) return verifier.status();
  tokens->verifier = *std::move(verifier);
  return absl::OkStatus();
}

absl::Status StartSource(const std::string& listener, const NodeDependencies& dependencies, OAuthLoginOptions* login) {
  if (IsOpenToTheNetwork(login->token_endpoint)) {
    WarnOfOAuthRisk(*dependencies.log_sink, listener, "the client secret goes to the issuer without TLS");
  }
  if (absl::Status bad = oauth::IssuerClient(login->token_endpoint).status(); !bad.ok()) return bad;
  login->source = oauth::StartTokenSource(*login, dependencies.log_sink);
  return absl::OkStatus();
}

}  // namespace

absl::Status StartTokens(NodeOptions* options, const NodeDependencies& dependencies) {
  for (auto& [name, listener] : options->security.listeners) {
    absl::Status status;
    if (listener.sasl.has_value() && std::ranges::count(listener.sasl->mechanisms, SaslMechanism::kOAuthBearer) > 0 &&
        std::ranges::count(options->listeners, name, &Endpoint::listener) > 0) {
      status = StartVerifier(*options, name, dependencies, &listener.sasl->oauth);
    }
    if (status.ok() && listener.login.has_value() && listener.login->mechanism == SaslMechanism::kOAuthBearer) {
      status = StartSource(name, dependencies, &listener.login->oauth);
    }
    if (status.ok()) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("OAUTHBEARER of the listener ", name, ": ", status.message()));
  }
  return absl::OkStatus();
}

void StopTokens(const NodeOptions& options) {
  for (const auto& [name, listener] : options.security.listeners) {
    if (listener.sasl.has_value() && listener.sasl->oauth.verifier != nullptr) listener.sasl->oauth.verifier->Stop();
    if (listener.login.has_value() && listener.login->oauth.source != nullptr) listener.login->oauth.source->Stop();
  }
}

}  // namespace quorate::node
