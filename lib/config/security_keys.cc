#include "config/security_keys.h"

#include <re2/re2.h>

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "config/kafka_keys.h"
#include "config/key_spelling.h"
#include "config/keys.h"

namespace quorate::config {
namespace {

struct Restriction {
  absl::string_view key;
  absl::string_view harmless;  // Kafka's default value, which is accepted because it restricts nothing
  absl::string_view effect;
};

constexpr Restriction kUnenforced[] = {
    {"create.topic.policy.class.name", "", "Java classes can't be loaded, so every topic could be created"},
    {"alter.config.policy.class.name", "", "Java classes can't be loaded, so every change would be allowed"},
    {"principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
     "Java classes can't be loaded, so clients wouldn't get the principals that the class assigns"},
    {"client.quota.callback.class", "", "Java classes can't be loaded, so only the quotas in the metadata would apply"},
    {"max.connections.per.ip.overrides", "", "max.connections.per.ip would apply to every address"},
};

// This class gives every client the same principal as Kafka's default, and only adds the token for Java authorizers.
constexpr absl::string_view kStrimziPrincipalBuilder = "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder";

// The keys of the access restrictions that quorate enforces. A misspelling of one of these keys is an error, because
// the real key would silently keep its default.
constexpr absl::string_view kEnforced =
    "authorizer.class.name max.connection.creation.rate "
    "listeners listener.security.protocol.map security.inter.broker.protocol max.connections max.connections.per.ip "
    "delete.topic.enable connections.max.reauth.ms";

// Kafka's string-valued TLS and SASL keys; kafka_keys.cc has the numeric and boolean keys. Client keys are included,
// because command-line tools may also read a node's configuration file. The last two keys are librdkafka's.
constexpr absl::string_view kTlsAndSaslKeys =
    "sasl.client.callback.handler.class sasl.enabled.mechanisms sasl.jaas.config sasl.kerberos.kinit.cmd "
    "sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name sasl.login.callback.handler.class "
    "sasl.login.class sasl.mechanism sasl.mechanism.controller.protocol sasl.mechanism.inter.broker.protocol "
    "sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.iss "
    "sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file "
    "sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.assertion.template.file "
    "sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret "
    "sasl.oauthbearer.expected.audience sasl.oauthbearer.expected.issuer sasl.oauthbearer.header.urlencode "
    "sasl.oauthbearer.jwks.endpoint.url sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class "
    "sasl.oauthbearer.scope sasl.oauthbearer.scope.claim.name sasl.oauthbearer.sub.claim.name "
    "sasl.oauthbearer.token.endpoint.url sasl.server.callback.handler.class ssl.cipher.suites ssl.client.auth "
    "ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.engine.factory.class ssl.key.password "
    "ssl.keymanager.algorithm ssl.keystore.certificate.chain ssl.keystore.key ssl.keystore.location "
    "ssl.keystore.password ssl.keystore.type ssl.principal.mapping.rules ssl.protocol ssl.provider "
    "ssl.secure.random.implementation ssl.trustmanager.algorithm ssl.truststore.certificates ssl.truststore.location "
    "ssl.truststore.password ssl.truststore.type ssl.key.location ssl.certificate.location";

// Removes the prefix "listener.name.NAME.". From a SASL key, it also removes the mechanism name after that prefix.
absl::string_view WithoutListener(absl::string_view key) {
  absl::string_view rest = key;
  if (!absl::ConsumePrefix(&rest, "listener.name.") || !absl::StrContains(rest, '.')) return key;
  rest.remove_prefix(rest.find('.') + 1);
  const size_t dot = rest.find('.');
  if (dot != absl::string_view::npos && absl::StartsWith(rest.substr(dot), ".sasl.")) rest.remove_prefix(dot + 1);
  return rest;
}

std::string ObjectionTo(const Restriction& restriction, absl::string_view value) {
  if (value.empty() || value == restriction.harmless) return "";
  return absl::StrCat("restricts access, and this version of quorate can't enforce it: ", restriction.effect,
                      ". To run without the restriction, remove the key");
}

// Whether `text` names an OAuth option of Kafka's or Strimzi's that narrows which tokens count, or whose they are.
bool NamesTokenCheck(absl::string_view text) {
  static const RE2* const kCheck =
      new RE2(R"((?i)\boauth(bearer)?\.[a-z.]*(audience|check|claim|expected|issuer|jwks|valid))");
  return RE2::PartialMatch(std::string(text), *kCheck);
}

std::vector<absl::string_view> GuardedKeys() {
  std::vector<absl::string_view> guarded = absl::StrSplit(kTlsAndSaslKeys, ' ');
  for (const absl::string_view enforced : absl::StrSplit(kEnforced, ' ')) guarded.push_back(enforced);
  for (const Restriction& restriction : kUnenforced) guarded.push_back(restriction.key);
  return guarded;
}

}  // namespace

std::string SecurityObjection(absl::string_view key, absl::string_view value) {
  value = absl::StripAsciiWhitespace(value);
  const absl::string_view name = WithoutListener(key);
  constexpr absl::string_view kForAllListeners[] = {"authorizer.class.name", "max.connection.creation.rate",
                                                    "max.connections.per.ip"};
  if (name != key && std::ranges::count(kForAllListeners, name) > 0) {
    return ObjectionTo(
        {name, name == "authorizer.class.name" ? "" : "2147483647", "the key can't be set for a single listener"},
        value);
  }
  if (name == "principal.builder.class" && value == kStrimziPrincipalBuilder) return "";
  for (const Restriction& restriction : kUnenforced) {
    if (name == restriction.key) return ObjectionTo(restriction, value);
  }
  if (name == "sasl.jaas.config" && !absl::EndsWith(key, ".oauthbearer.sasl.jaas.config") && NamesTokenCheck(value)) {
    return "restricts OAuth logins, but a node reads such options only from "
           "listener.name.NAME.oauthbearer.sasl.jaas.config: move them there";
  }
  const std::vector<absl::string_view> guarded = GuardedKeys();
  const bool is_known = FindKey(Resource::kBroker, name) != nullptr || FindIdleKey(name) != nullptr;
  if (is_known || std::find(guarded.begin(), guarded.end(), name) != guarded.end()) return "";

  const std::string lower = absl::AsciiStrToLower(name);
  if (const absl::string_view nearest = NearestName(guarded, lower); !nearest.empty()) {
    return absl::StrCat("is not known; did you mean '", nearest,
                        "'? That key restricts access, so correct the spelling or remove the line");
  }
  const bool has_wrong_listener_prefix =
      absl::StartsWith(lower, "listener") && (absl::StrContains(lower, ".ssl.") || absl::StrContains(lower, ".sasl."));
  if (!has_wrong_listener_prefix && !absl::StartsWith(lower, "ssl.") && !absl::StartsWith(lower, "sasl.") &&
      !absl::StartsWith(lower, "authorizer.class") && !NamesTokenCheck(name)) {
    return "";
  }
  return "is not known, and may be meant to restrict access: correct it or remove it";
}

// ---- Spelling -------------------------------------------------------------------------------------------------------

namespace {

bool IsGuarded(absl::string_view name) { return std::ranges::count(GuardedKeys(), name) > 0; }

// Returns the first word of a line, or the second if a shell or YAML needs the first. Each invisible byte counts as
// `filler`.
std::string MeantKey(absl::string_view line, absl::string_view filler) {
  std::string visible;
  for (const char c : line) {
    const bool is_visible = absl::ascii_isprint(static_cast<unsigned char>(c));
    absl::StrAppend(&visible, is_visible ? absl::string_view(&c, 1) : filler);
  }
  for (const absl::string_view word : absl::StrSplit(visible, absl::ByAnyChar(" =:\"'"), absl::SkipEmpty())) {
    if (word != "export" && word != "set" && word != "-") return std::string(word);
  }
  return "";
}

// Whether `rest` may follow "listener.name.NAME.".
bool IsKeyOfListener(absl::string_view rest) {
  if (absl::ConsumePrefix(&rest, "oauthbearer."))
    return absl::StartsWith(rest, "sasl.") || rest == "connections.max.reauth.ms";
  if (absl::ConsumePrefix(&rest, "plain.") || absl::ConsumePrefix(&rest, "scram-sha-256.") ||
      absl::ConsumePrefix(&rest, "scram-sha-512.")) {
    return rest == "sasl.jaas.config" || rest == "connections.max.reauth.ms" || absl::EndsWith(rest, ".class");
  }
  return IsGuarded(rest) || FindKey(Resource::kBroker, rest) != nullptr || FindIdleKey(rest) != nullptr;
}

}  // namespace

std::string HiddenRestriction(absl::string_view key, absl::string_view value) {
  for (const absl::string_view filler : {"", " "}) {
    std::string meant = MeantKey(absl::StrCat(key, " ", value), filler);
    if (absl::string_view variable = meant; absl::ConsumePrefix(&variable, "KAFKA_")) {
      meant = absl::StrReplaceAll(absl::AsciiStrToLower(absl::StripPrefix(variable, "CFG_")), {{"_", "."}});
    }
    const absl::string_view name = WithoutListener(meant);
    if (meant != key && IsGuarded(name)) return std::string(name);
  }
  return "";
}

std::string WithListenerName(const std::string& key, const std::set<std::string>& listeners) {
  constexpr absl::string_view kPrefix = "listener.name.";
  if (!absl::StartsWith(key, kPrefix)) return key;
  const std::string tail =
      absl::StrReplaceAll(absl::string_view(key).substr(kPrefix.size()),
                          {{".scram.sha.256.", ".scram-sha-256."}, {".scram.sha.512.", ".scram-sha-512."}});
  // The literal reading wins, because the listeners A and A_PLAIN may both exist.
  for (const bool is_literal : {true, false}) {
    for (const std::string& listener : listeners) {
      const std::string spelt = is_literal ? listener : absl::StrReplaceAll(listener, {{"_", "."}, {"-", "."}});
      absl::string_view rest = tail;
      if (absl::ConsumePrefix(&rest, spelt + ".") && IsKeyOfListener(rest)) return ListenerKey(listener, rest);
    }
  }
  return key;
}

}  // namespace quorate::config
