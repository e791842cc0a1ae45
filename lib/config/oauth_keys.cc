#include "config/oauth_keys.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "config/properties_reader.h"
#include "security/oauth_bearer.h"

namespace quorate::config {
namespace {

constexpr absl::string_view kOAuthPackage = "org.apache.kafka.common.security.oauthbearer.";

// The JAAS options that have an effect, apart from those of TLS and the extensions.
constexpr absl::string_view kOAuthOptions =
    "clientId clientSecret scope oauth.jwks.endpoint.uri oauth.jwks.refresh.seconds oauth.jwks.expiry.seconds "
    "oauth.valid.issuer.uri oauth.check.issuer oauth.check.audience oauth.check.access.token.type "
    "oauth.username.claim oauth.username.prefix oauth.fallback.username.claim oauth.fallback.username.prefix "
    "oauth.token.endpoint.uri oauth.client.id oauth.client.secret oauth.scope oauth.audience "
    "oauth.access.token.location oauth.connect.timeout.seconds oauth.read.timeout.seconds "
    "oauth.include.accept.header oauth.server.bearer.token oauth.server.bearer.token.location";
// These only tune Strimzi's plugin, or feed an authorizer that quorate refuses.
constexpr absl::string_view kIdleOAuthOptions =
    "oauth.config.id oauth.enable.metrics oauth.fail.fast oauth.http.retries "
    "oauth.http.retry.pause.millis oauth.jwks.refresh.min.pause.seconds oauth.groups.claim "
    "oauth.groups.claim.delimiter oauth.max.token.expiry.seconds oauth.access.token.is.jwt";

bool IsListedOption(absl::string_view list, absl::string_view name) {
  return !absl::StrContains(name, ' ') && absl::StrContains(absl::StrCat(" ", list, " "), absl::StrCat(" ", name, " "));
}

class OAuthReader {
 public:
  OAuthReader(const OAuthSettings& settings, std::vector<OptionProblem>* problems)
      : settings_(settings), problems_(*problems) {
    for (const security::LoginModule& module : settings.modules) {
      if (module.name == kOAuthModule) options_.insert(module.options.begin(), module.options.end());
    }
    for (const auto& [name, value] : options_) {
      // Strimzi's operator gives listeners an unsecuredLogin option, only so that Kafka's module starts.
      const auto begins = [&name = name](absl::string_view prefix) { return absl::StartsWith(name, prefix); };
      if (begins("ssl.") || begins("oauth.ssl.") || begins("extension_") || begins("unsecuredLogin")) continue;
      if (IsListedOption(kOAuthOptions, name) || IsListedOption(kIdleOAuthOptions, name)) continue;
      RefuseOption(name, "isn't supported");
    }
  }

  [[nodiscard]] const std::map<std::string, std::string>& options() const { return options_; }

  // A name that begins with "sasl." or "https." is a key, and any other a JAAS option. An empty value counts as unset.
  // Blanks around a value are dropped, since a secret that comes from a file usually ends with a line break.
  [[nodiscard]] std::optional<Property> Find(absl::string_view name) const {
    std::optional<Property> property;
    if (IsKey(name)) {
      property = settings_.find(name);
    } else if (const auto option = options_.find(std::string(name)); option != options_.end()) {
      property = Property{option->first, option->second};
    }
    if (property.has_value()) absl::StripAsciiWhitespace(&property->value);
    if (property.has_value() && property->value.empty()) property.reset();
    return property;
  }

  // These functions change `out` only if the name is set. So of several names for one field, the last one read wins.
  void Text(absl::string_view name, std::string* out) const {
    if (const std::optional<Property> property = Find(name)) *out = property->value;
  }
  void Flag(absl::string_view name, bool* out) {
    const std::optional<Property> property = Find(name);
    if (property.has_value() && !absl::SimpleAtob(property->value, out)) Refuse(name, "must be true or false");
  }
  void Time(absl::string_view name, int64_t min, absl::Duration* out) {
    const std::optional<Property> property = Find(name);
    if (!property.has_value()) return;
    int64_t number = 0;
    if (!absl::SimpleAtoi(property->value, &number) || number < min) {
      return Refuse(name, absl::StrCat("must be a whole number from ", min));
    }
    *out = absl::EndsWith(name, ".ms") ? absl::Milliseconds(number) : absl::Seconds(number);
  }
  void Class(absl::string_view key) {
    const std::optional<Property> property = Find(key);
    if (property.has_value() && !IsBuiltInOAuthClass(key, property->value)) {
      Refuse(key, "names a Java class, which can't be loaded");
    }
  }

  // Kafka has one timeout for connecting and one for reading. A fetch gets their sum.
  void Timeout(absl::string_view connect_name, absl::string_view read_name, absl::Duration* out) {
    absl::Duration connect = *out / 2;
    absl::Duration read = connect;
    Time(connect_name, 1, &connect);
    Time(read_name, 1, &read);
    *out = connect + read;
  }

  // The listener's own ssl.* keys don't apply, as in Kafka.
  void Connection(OAuthEndpoint* endpoint) {
    Timeout("oauth.connect.timeout.seconds", "oauth.read.timeout.seconds", &endpoint->timeout);
    Flag("oauth.include.accept.header", &endpoint->sends_accept_header);
    std::map<std::string, std::string> keys;
    if (const std::optional<Property> trusted = Find("https.ca.location")) keys["ssl.ca.location"] = trusted->value;
    for (const auto& [name, value] : options_) {
      const absl::string_view key = absl::StripPrefix(name, "oauth.");
      if (absl::StartsWith(key, "ssl.")) keys[std::string(key)] = value;
    }
    absl::StatusOr<TlsOptions> tls = TlsOptionsFromClientProperties(keys);
    if (!tls.ok()) return problems_.push_back({settings_.jaas_key, std::string(tls.status().message()), {}});
    endpoint->tls = *std::move(tls);
  }

  // `name` must be set.
  void Refuse(absl::string_view name, absl::string_view why) {
    if (!IsKey(name)) return RefuseOption(name, why);
    problems_.push_back({Find(name)->key, std::string(why), {}});
  }
  void RefuseOption(absl::string_view name, absl::string_view why) {
    problems_.push_back({settings_.jaas_key, absl::StrCat("the option ", Shown(name), " ", why), {}});
  }

 private:
  static bool IsKey(absl::string_view name) {
    return absl::StartsWith(name, "sasl.") || absl::StartsWith(name, "https.");
  }

  const OAuthSettings& settings_;
  std::vector<OptionProblem>& problems_;
  std::map<std::string, std::string> options_;
};

// Strimzi's plugin also takes its options from variables and Java properties, where they would go unnoticed. These
// options can narrow who logs in, or as whom.
void RefuseStrimziVariables(OAuthReader& reader) {
  for (const std::string name :
       {"oauth.custom.claim.check", "oauth.check.audience", "oauth.check.access.token.type", "oauth.check.issuer",
        "oauth.valid.issuer.uri", "oauth.username.claim", "oauth.username.prefix", "oauth.fallback.username.prefix",
        "oauth.jwks.expiry.seconds"}) {
    const auto refuse = [&](absl::string_view source) {
      reader.RefuseOption(name, absl::StrCat("is set by ", source, ", which isn't read: move it into the JAAS entry"));
    };
    for (const std::string& variable : {name, absl::AsciiStrToUpper(absl::StrReplaceAll(name, {{".", "_"}}))}) {
      if (std::getenv(variable.c_str()) != nullptr) refuse(absl::StrCat("the variable ", variable));
    }
    for (const char* variable : {"KAFKA_OPTS", "EXTRA_ARGS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS"}) {
      if (absl::StrContains(absl::NullSafeStringView(std::getenv(variable)), absl::StrCat("-D", name, "=")))
        refuse(absl::StrCat("a -D option in ", variable));
    }
  }
}

// A listener that is configured in Strimzi's way gets Strimzi's defaults.
void ApplyStrimziDefaults(OAuthServerOptions* options) {
  options->refresh_interval = absl::Seconds(300);
  options->keys_age_max = absl::Seconds(360);
  options->allow_any_audience = true;
  options->requires_bearer_type = true;
}

void ReadStrimziServer(OAuthReader& reader, OAuthServerOptions* options) {
  reader.Text("oauth.jwks.endpoint.uri", &options->key_set.url);
  reader.Text("oauth.server.bearer.token", &options->key_set.bearer_token);
  reader.Text("oauth.server.bearer.token.location", &options->key_set.bearer_token_file);
  reader.Time("oauth.jwks.refresh.seconds", 1, &options->refresh_interval);
  reader.Time("oauth.jwks.expiry.seconds", 1, &options->keys_age_max);
  reader.Text("oauth.valid.issuer.uri", &options->issuer);
  bool checks_issuer = !options->allow_any_issuer;
  reader.Flag("oauth.check.issuer", &checks_issuer);
  options->allow_any_issuer = !checks_issuer;
  bool checks_audience = false;
  reader.Flag("oauth.check.audience", &checks_audience);
  if (const std::optional<Property> id = reader.Find("oauth.client.id"); checks_audience && id.has_value()) {
    options->audiences = {id->value};
  } else if (checks_audience) {
    reader.RefuseOption("oauth.check.audience", "needs oauth.client.id, which is the audience");
  }
  reader.Flag("oauth.check.access.token.type", &options->requires_bearer_type);
  reader.Text("oauth.username.claim", &options->subject_claim);
  reader.Text("oauth.username.prefix", &options->subject_prefix);
  reader.Text("oauth.fallback.username.claim", &options->fallback_claim);
  reader.Text("oauth.fallback.username.prefix", &options->fallback_prefix);
  for (const absl::string_view name : {"oauth.username.claim", "oauth.fallback.username.claim"}) {
    const std::optional<Property> claim = reader.Find(name);
    if (claim.has_value() && claim->value.front() == '[') reader.Refuse(name, "must name a claim, not a path");
  }
}

}  // namespace

OAuthServerOptions ReadOAuthServer(const OAuthSettings& settings, std::vector<OptionProblem>* problems) {
  OAuthReader reader(settings, problems);
  OAuthServerOptions options;
  if (reader.Find("oauth.jwks.endpoint.uri").has_value()) {
    ApplyStrimziDefaults(&options);
    RefuseStrimziVariables(reader);
  }
  reader.Class("sasl.oauthbearer.jwt.validator.class");
  reader.Text("sasl.oauthbearer.jwks.endpoint.url", &options.key_set.url);
  reader.Time("sasl.oauthbearer.jwks.endpoint.refresh.ms", 1, &options.refresh_interval);
  reader.Time("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 1, &options.key_set.backoff_min);
  reader.Time("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 1, &options.key_set.backoff_max);
  reader.Text("sasl.oauthbearer.expected.issuer", &options.issuer);
  std::string audiences;
  reader.Text("sasl.oauthbearer.expected.audience", &audiences);
  for (const absl::string_view audience : absl::StrSplit(audiences, ',', absl::SkipWhitespace())) {
    options.audiences.emplace_back(absl::StripAsciiWhitespace(audience));
  }
  reader.Flag("sasl.oauthbearer.allow.unverified.issuer", &options.allow_any_issuer);
  reader.Flag("sasl.oauthbearer.allow.unverified.audience", &options.allow_any_audience);
  reader.Time("sasl.oauthbearer.clock.skew.seconds", 0, &options.clock_skew);
  reader.Text("sasl.oauthbearer.sub.claim.name", &options.subject_claim);
  ReadStrimziServer(reader, &options);
  reader.Connection(&options.key_set);
  return options;
}

OAuthLoginOptions ReadOAuthLogin(const OAuthSettings& settings, std::vector<OptionProblem>* problems) {
  OAuthReader reader(settings, problems);
  OAuthLoginOptions options;
  reader.Class("sasl.oauthbearer.jwt.retriever.class");
  for (const absl::string_view key :
       {"sasl.oauthbearer.assertion.file", "sasl.oauthbearer.assertion.private.key.file"}) {
    if (reader.Find(key).has_value())
      reader.Refuse(key, "isn't supported: use a client secret, or a file with the token");
  }
  reader.Text("sasl.oauthbearer.token.endpoint.url", &options.token_endpoint.url);
  reader.Text("oauth.token.endpoint.uri", &options.token_endpoint.url);
  if (const std::optional<Property> file = reader.Find("oauth.access.token.location")) {
    options.token_endpoint.url = absl::StrCat("file:", absl::StrReplaceAll(file->value, {{"%", "%25"}}));
  }
  // The four spellings are librdkafka's, that of Kafka before 4.1, Kafka's, and Strimzi's.
  for (const absl::string_view name :
       {"sasl.oauthbearer.client.id", "clientId", "sasl.oauthbearer.client.credentials.client.id", "oauth.client.id"}) {
    reader.Text(name, &options.client_id);
  }
  for (const absl::string_view name : {"sasl.oauthbearer.client.secret", "clientSecret",
                                       "sasl.oauthbearer.client.credentials.client.secret", "oauth.client.secret"}) {
    reader.Text(name, &options.client_secret);
  }
  for (const absl::string_view name : {"scope", "sasl.oauthbearer.scope", "oauth.scope"})
    reader.Text(name, &options.scope);
  reader.Text("oauth.audience", &options.audience);
  reader.Flag("sasl.oauthbearer.header.urlencode", &options.url_encodes_credentials);
  std::string extensions;
  reader.Text("sasl.oauthbearer.extensions", &extensions);
  for (const absl::string_view item : absl::StrSplit(extensions, ',', absl::SkipWhitespace())) {
    const std::pair<std::string, std::string> extension =
        absl::StrSplit(absl::StripAsciiWhitespace(item), absl::MaxSplits('=', 1));
    options.extensions.insert(extension);
  }
  for (const auto& [name, value] : reader.options()) {
    if (absl::string_view key = name; absl::ConsumePrefix(&key, "extension_"))
      options.extensions[std::string(key)] = value;
  }
  reader.Timeout("sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms", &options.token_endpoint.timeout);
  reader.Time("sasl.login.retry.backoff.ms", 1, &options.token_endpoint.backoff_min);
  reader.Time("sasl.login.retry.backoff.max.ms", 1, &options.token_endpoint.backoff_max);
  reader.Connection(&options.token_endpoint);
  return options;
}

std::vector<OptionProblem> CheckOAuthServer(const OAuthServerOptions& options, const std::string& prefix) {
  std::vector<OptionProblem> problems;
  const auto add = [&](absl::string_view key, absl::string_view message) {
    problems.push_back({absl::StrCat(prefix, "sasl.oauthbearer.", key), std::string(message), {}});
  };
  if (const absl::Status bad = security::CheckOAuthEndpoint(options.key_set); !bad.ok()) {
    add("jwks.endpoint.url", bad.message());
  }
  if (options.issuer.empty() && !options.allow_any_issuer) {
    add("expected.issuer", "must be set, unless sasl.oauthbearer.allow.unverified.issuer is true");
  }
  if (options.audiences.empty() && !options.allow_any_audience) {
    add("expected.audience", "must be set, unless sasl.oauthbearer.allow.unverified.audience is true");
  }
  if (options.refresh_interval <= absl::ZeroDuration()) add("jwks.endpoint.refresh.ms", "must be positive");
  if (options.keys_age_max != absl::InfiniteDuration() && options.refresh_interval >= options.keys_age_max) {
    add("jwks.endpoint.refresh.ms", "must be below oauth.jwks.expiry.seconds, or the keys would expire in between");
  }
  if (options.clock_skew < absl::ZeroDuration() || options.clock_skew > absl::Seconds(INT32_MAX)) {
    add("clock.skew.seconds", "must be from 0 to 2147483647");
  }
  if (options.subject_claim.empty()) add("sub.claim.name", "must not be empty");
  return problems;
}

bool IsBuiltInOAuthClass(absl::string_view key, absl::string_view name) {
  // Kafka 3.1 to 3.3 have their classes in the package "secured".
  const bool is_kafkas = absl::ConsumePrefix(&name, kOAuthPackage);
  if (is_kafkas) absl::ConsumePrefix(&name, "secured.");
  if (key == "sasl.server.callback.handler.class") {
    return name == (is_kafkas ? "OAuthBearerValidatorCallbackHandler"
                              : "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler");
  }
  if (key == "sasl.login.callback.handler.class") {
    return name == (is_kafkas ? "OAuthBearerLoginCallbackHandler"
                              : "io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler");
  }
  if (key == "sasl.oauthbearer.jwt.validator.class") {
    return is_kafkas && IsListedOption("DefaultJwtValidator BrokerJwtValidator", name);
  }
  return is_kafkas && key == "sasl.oauthbearer.jwt.retriever.class" &&
         IsListedOption("DefaultJwtRetriever ClientCredentialsJwtRetriever FileJwtRetriever", name);
}

}  // namespace quorate::config
