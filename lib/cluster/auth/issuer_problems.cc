#include "cluster/auth/issuer_problems.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "security/oauth_bearer.h"

namespace quorate::node {
namespace {

// Keys and tokens live only in memory, so a node that restarts during the outage has none.
HealthProblem IssuerOutage(const std::string& listener, absl::string_view failure) {
  return MakeProblem("issuer_unreachable", absl::StrCat("the listener ", listener, " gets ", failure));
}

HealthProblem MissingIssuerKeys(const std::string& listener, const security::TokenVerifier::KeyState& keys) {
  return MakeProblem(keys.had_keys ? "issuer_keys_missing" : "issuer_keys_missing/since_start",
                     absl::StrCat("the listener ", listener, " refuses all tokens, because it has ",
                                  keys.failure.empty() ? "no usable key from its issuer" : keys.failure));
}

// A wrong clock or setting refuses every token. But so it looks when a single client has a stale one, hence a notice.
HealthProblem RefusedClaims(const std::string& listener, absl::string_view refusal) {
  return MakeProblem("clients_refused", absl::StrCat("the listener ", listener,
                                                     " has refused the last token that its issuer signed: ", refusal));
}

}  // namespace

std::vector<HealthProblem> IssuerProblems(const NodeOptions& options) {
  std::vector<HealthProblem> problems;
  for (const auto& [name, listener] : options.security.listeners) {
    if (listener.sasl.has_value() && listener.sasl->oauth.verifier != nullptr) {
      const security::TokenVerifier::KeyState keys = listener.sasl->oauth.verifier->key_state();
      if (!keys.has_keys) {
        problems.push_back(MissingIssuerKeys(name, keys));
      } else if (!keys.failure.empty()) {
        problems.push_back(IssuerOutage(name, keys.failure));
      }
      if (!keys.refusal.empty()) problems.push_back(RefusedClaims(name, keys.refusal));
    }
    if (!listener.login.has_value() || listener.login->oauth.source == nullptr) continue;
    const absl::Status fetched = listener.login->oauth.source->last_fetch();
    if (!fetched.ok()) problems.push_back(IssuerOutage(name, fetched.message()));
  }
  return problems;
}

}  // namespace quorate::node
