#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "config/key_rows.h"
#include "config/listener_security.h"
#include "config/properties_reader.h"
#include "config/security_keys.h"
#include "quorate/node_options.h"
#include "quorate/status.h"

namespace quorate::config {
namespace {

constexpr char kClientAuthKey[] = "ssl.client.auth";
constexpr char kMappingRulesKey[] = "ssl.principal.mapping.rules";

using TextField = std::pair<absl::string_view, std::string TlsOptions::*>;
constexpr TextField kTlsTexts[] = {
    {kKeyStoreLocationKey, &TlsOptions::key_store_file},
    {"ssl.keystore.password", &TlsOptions::key_store_password},
    {"ssl.keystore.key", &TlsOptions::key_pem},
    {"ssl.keystore.certificate.chain", &TlsOptions::certificate_pem},
    {"ssl.key.password", &TlsOptions::key_password},
    // These two are librdkafka's. Kafka has no keys for the separate files of a Kubernetes secret.
    {"ssl.key.location", &TlsOptions::key_file},
    {"ssl.certificate.location", &TlsOptions::certificate_file},
    {kTrustStoreLocationKey, &TlsOptions::trust_store_file},
    {"ssl.truststore.password", &TlsOptions::trust_store_password},
    {"ssl.truststore.certificates", &TlsOptions::trust_pem},
};
constexpr TextField kLibrdkafkaTexts[] = {
    {"ssl.key.pem", &TlsOptions::key_pem},
    {"ssl.certificate.pem", &TlsOptions::certificate_pem},
    {"ssl.ca.location", &TlsOptions::trust_store_file},
    {"ssl.ca.pem", &TlsOptions::trust_pem},
};

// Both clients and listeners accept these keys, in addition to kTlsTexts. SetTlsKey interprets their values.
constexpr absl::string_view kTlsSettings[] = {"ssl.keystore.type",
                                              "ssl.truststore.type",
                                              "ssl.enabled.protocols",
                                              "ssl.cipher.suites",
                                              "ssl.endpoint.identification.algorithm",
                                              "ssl.allow.dn.changes",
                                              "ssl.allow.san.changes",
                                              "ssl.engine.factory.class",
                                              "ssl.trustmanager.algorithm",
                                              "ssl.keymanager.algorithm",
                                              "ssl.protocol"};
// A client ignores these keys. Some select a TLS provider or a system certificate store. The rest are for listeners.
constexpr absl::string_view kIdleClientKeys[] = {"ssl.provider",  "ssl.secure.random.implementation",
                                                 "ssl.providers", "ssl.ca.certificate.stores",
                                                 kClientAuthKey,  kMappingRulesKey};

bool IsOneOf(absl::string_view value, std::initializer_list<absl::string_view> allowed) {
  return std::any_of(allowed.begin(), allowed.end(), [&](auto each) { return absl::EqualsIgnoreCase(each, value); });
}

std::vector<std::string> TlsListOf(absl::string_view value) {
  return absl::StrSplit(value, absl::ByAnyChar(",: \t"), absl::SkipWhitespace());
}

// Applies one key to `options`. Returns an empty string if the value is valid. Otherwise returns an error message,
// which the caller prints after the key's name.
absl::string_view SetTlsKey(absl::string_view key, absl::string_view value, TlsOptions* options) {
  value = absl::StripAsciiWhitespace(value);
  if (std::string* const text = TlsTextField(options, key)) {
    *text = std::string(value);
  } else if (absl::EndsWith(key, "store.type")) {
    if (!IsOneOf(value, {"", "JKS", "PKCS12", "PEM"})) return "must be JKS, PKCS12 or PEM";
  } else if (key == "ssl.enabled.protocols") {
    options->protocols = TlsListOf(value);
  } else if (key == "ssl.cipher.suites") {
    options->cipher_suites = TlsListOf(value);
  } else if (key == "ssl.endpoint.identification.algorithm") {
    if (!IsOneOf(value, {"", "none", "https"})) return "must be https, or empty to skip the host name check";
    options->verify_host_name = absl::EqualsIgnoreCase(value, "https");
  } else if (absl::StartsWith(key, "ssl.allow.")) {
    if (!IsOneOf(value, {"true", "false"})) return "must be true or false";
    (key == "ssl.allow.dn.changes" ? options->allow_subject_changes : options->allow_name_changes) =
        absl::EqualsIgnoreCase(value, "true");
  } else if (key == "ssl.engine.factory.class") {
    if (!IsOneOf(value, {"", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"})) {
      return "names a Java class, which can't be loaded";
    }
  } else if (absl::EndsWith(key, "manager.algorithm")) {
    if (!IsOneOf(value, {"", "PKIX", "SunPKIX", "SunX509", "NewSunX509"})) return "must be PKIX or SunX509";
  } else if (key == kClientAuthKey) {
    if (!IsOneOf(value, {"none", "requested", "required"})) return "must be none, requested or required";
    if (absl::EqualsIgnoreCase(value, "requested")) options->client_auth = TlsClientAuth::kRequested;
    if (absl::EqualsIgnoreCase(value, "required")) options->client_auth = TlsClientAuth::kRequired;
  } else if (key == kMappingRulesKey) {
    options->principal_mapping_rules = std::string(value);
  }
  return "";
}

// Reads one listener's TLS options. `gives_principal` is true if the client's certificate determines the principal.
// That is the case for the protocol SSL, but not for SASL_SSL or HTTPS.
//
// Every listener reads listener.name.NAME.ssl.client.auth. If that key isn't set, only a listener with the protocol SSL
// falls back to the unprefixed key ssl.client.auth.
TlsOptions ReadListenerTls(PropertiesReader& reader, const std::string& listener, bool gives_principal) {
  TlsOptions options{.client_auth = TlsClientAuth::kNone};
  const auto read = [&](absl::string_view key, bool inherits) {
    const Property* const plain = inherits ? reader.Use(std::string(key)) : nullptr;
    const Property* const own = reader.Use(ListenerKey(listener, key));
    const Property* const property = own != nullptr ? own : plain;
    if (property == nullptr) return;
    const absl::string_view problem = SetTlsKey(key, property->value, &options);
    if (!problem.empty() && !reader.IsRefused(property->key)) reader.Refuse(*property, problem);
  };
  for (const TextField& field : kTlsTexts) read(field.first, true);
  for (const absl::string_view key : kTlsSettings) read(key, true);
  read(kClientAuthKey, gives_principal);
  if (gives_principal) read(kMappingRulesKey, true);
  return options;
}

// Refuses listener.name.NAME.ssl.client.auth if no listener is called NAME. Otherwise a typo in NAME would silently
// admit clients that have no certificate.
void RefuseStrayClientAuth(PropertiesReader& reader, const NodeOptions& options) {
  std::set<std::string> known = {ListenerKey(kHttpListenerName, kClientAuthKey)};
  for (const std::string& name : UsedListeners(options)) known.insert(ListenerKey(name, kClientAuthKey));
  for (const auto& [name, protocol] : options.security_protocols) known.insert(ListenerKey(name, kClientAuthKey));
  for (const char* const name : {"SSL", "SASL_SSL"}) {
    if (options.security_protocols.empty()) known.insert(ListenerKey(name, kClientAuthKey));
  }
  for (const auto& [key, property] : reader.all()) {
    if (!absl::StartsWith(key, "listener.name.") || !absl::EndsWith(key, kClientAuthKey) || known.contains(key))
      continue;
    if (reader.IsRefused(key) || IsOneOf(absl::StripAsciiWhitespace(property.value), {"none"})) continue;
    reader.Refuse(property, "names no listener in listener.security.protocol.map; write the name in lower case");
  }
}

absl::string_view SetClientKey(absl::string_view key, absl::string_view value, TlsOptions* options) {
  if (key == "enable.ssl.certificate.verification") {
    if (IsOneOf(value, {"true", "t", "1"})) return "";
    return "can't be switched off: trust the server's certificate with ssl.ca.location";
  }
  for (const auto& [name, field] : kLibrdkafkaTexts) {
    if (name != key) continue;
    // In librdkafka, "probe" selects the system's certificate authorities, which are the default here.
    if (value != "probe" && !value.empty()) options->*field = std::string(value);
    return "";
  }
  if (std::find(std::begin(kIdleClientKeys), std::end(kIdleClientKeys), key) != std::end(kIdleClientKeys)) return "";
  if (TlsTextField(options, key) != nullptr) return value.empty() ? "" : SetTlsKey(key, value, options);
  if (std::find(std::begin(kTlsSettings), std::end(kTlsSettings), key) == std::end(kTlsSettings)) {
    return "is not known, or not supported: correct it or remove it";
  }
  const absl::string_view problem = SetTlsKey(key, value, options);
  // A cipher list that doesn't contain "TLS_" is in librdkafka's format, with OpenSSL's names. In librdkafka such a
  // list doesn't restrict TLS 1.3, so the TLS 1.3 suites are added here.
  if (key == "ssl.cipher.suites" && !value.empty() && !absl::StrContains(value, "TLS_")) {
    options->cipher_suites.insert(options->cipher_suites.end(),
                                  {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"});
  }
  return problem;
}

}  // namespace

void ReadTls(PropertiesReader& reader, NodeOptions& options) {
  bool has_tls = false;
  for (const std::string& listener : UsedListeners(options)) {
    SecurityProtocol protocol = SecurityProtocol::kPlaintext;
    FindSecurityProtocol(options, listener, &protocol);
    if (protocol != SecurityProtocol::kSsl && protocol != SecurityProtocol::kSaslSsl) continue;
    options.security.listeners[listener].tls = ReadListenerTls(reader, listener, protocol == SecurityProtocol::kSsl);
    has_tls = true;
  }
  constexpr absl::string_view kHttp = "http://";
  if (absl::StartsWithIgnoreCase(options.http_listener, kHttp) && options.http_listener.size() > kHttp.size()) {
    options.http_listener.erase(0, kHttp.size());
  }
  constexpr absl::string_view kHttps = "https://";
  if (absl::StartsWithIgnoreCase(options.http_listener, kHttps) && options.http_listener.size() > kHttps.size()) {
    options.http_listener.erase(0, kHttps.size());
    options.security.http_tls = ReadListenerTls(reader, kHttpListenerName, false);
    has_tls = true;
  } else if (const Property* const auth = reader.Find(ListenerKey(kHttpListenerName, kClientAuthKey));
             auth != nullptr && !options.http_listener.empty() &&
             !options.security.Of(kHttpListenerName).tls.has_value() &&
             !IsOneOf(absl::StripAsciiWhitespace(auth->value), {"none"})) {
    reader.Refuse(*auth, "needs TLS: write https:// in front of the value of quorate.http.listener");
  }
  if (has_tls) RefuseStrayClientAuth(reader, options);
}

std::string ListenerKey(absl::string_view listener, absl::string_view key) {
  return absl::StrCat("listener.name.", absl::AsciiStrToLower(listener), ".", key);
}

std::optional<ListenerKeyParts> SplitListenerKey(absl::string_view name) {
  if (!absl::ConsumePrefix(&name, "listener.name.")) return std::nullopt;
  const std::pair<std::string, std::string> parts = absl::StrSplit(name, absl::MaxSplits('.', 1));
  if (parts.first.empty() || parts.first != absl::AsciiStrToLower(parts.first)) return std::nullopt;
  return ListenerKeyParts{absl::AsciiStrToUpper(parts.first), parts.second};
}

const Key* FindStoreLocationKey(absl::string_view name) {
  static constexpr Key kLocations[] = {
      PerBroker(Text(kKeyStoreLocationKey, kNone, kAnything, "The file with a listener's key and certificate.")).key,
      PerBroker(Text(kTrustStoreLocationKey, kNone, kAnything, "The file with the authorities that a listener trusts."))
          .key};
  const std::optional<ListenerKeyParts> parts = SplitListenerKey(name);
  for (const Key& key : kLocations) {
    if (parts.has_value() && parts->key == key.name) return &key;
  }
  return nullptr;
}

std::string* TlsTextField(TlsOptions* options, absl::string_view key) {
  for (const auto& [name, field] : kTlsTexts) {
    if (name == key) return &(options->*field);
  }
  return nullptr;
}

}  // namespace quorate::config

namespace quorate {

absl::StatusOr<TlsOptions> TlsOptionsFromClientProperties(const std::map<std::string, std::string>& properties) {
  TlsOptions options;
  for (const auto& [key, value] : properties) {
    if (!absl::StartsWith(key, "ssl.") && key != "enable.ssl.certificate.verification") continue;
    const absl::string_view problem = config::SetClientKey(key, absl::StripAsciiWhitespace(value), &options);
    if (problem.empty()) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat(config::Shown(key), ": ", problem));
  }
  return options;
}

}  // namespace quorate
