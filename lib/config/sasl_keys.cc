#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "config/listener_security.h"
#include "config/oauth_keys.h"
#include "config/providers.h"
#include "config/security_keys.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/text.h"
#include "security/jaas.h"
#include "security/sasl.h"

namespace quorate::config {
namespace {

constexpr absl::string_view kPlainModule = "org.apache.kafka.common.security.plain.PlainLoginModule";
constexpr absl::string_view kScramModule = "org.apache.kafka.common.security.scram.ScramLoginModule";
constexpr absl::string_view kMechanismsText = "quorate supports PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER";
constexpr char kInterBrokerMechanism[] = "sasl.mechanism.inter.broker.protocol";
constexpr char kControllerMechanism[] = "sasl.mechanism.controller.protocol";
constexpr const char* kSaslClassKeys[] = {"sasl.server.callback.handler.class", "sasl.client.callback.handler.class",
                                          "sasl.login.callback.handler.class", "sasl.login.class"};

bool IsBound(const NodeOptions& options, const std::string& listener) {
  return std::any_of(options.listeners.begin(), options.listeners.end(),
                     [&](const Endpoint& endpoint) { return endpoint.listener == listener; });
}

// Returns the configuration key that selects the SASL mechanism for this node's logins to `listener` on other nodes.
// Returns null if this node never connects to that listener.
const char* OutgoingMechanismKey(const NodeOptions& options, const std::string& listener) {
  if (options.is_broker && listener == InterBrokerListener(options)) return kInterBrokerMechanism;
  const std::vector<std::string>& controllers = options.controller_listener_names;
  return !controllers.empty() && listener == controllers.front() ? kControllerMechanism : nullptr;
}

std::string ListenerPrefix(absl::string_view listener) {
  return absl::StrCat("listener.name.", absl::AsciiStrToLower(listener), ".");
}

std::string MechanismPrefix(absl::string_view listener, SaslMechanism mechanism) {
  return absl::StrCat(ListenerPrefix(listener), absl::AsciiStrToLower(ToString(mechanism)), ".");
}

std::optional<SaslMechanism> MechanismOf(absl::string_view text) {
  return ParseSaslMechanism(absl::AsciiStrToUpper(absl::StripAsciiWhitespace(text)));
}

std::string UnsupportedMechanism(absl::string_view text) {
  return absl::StrCat("'", Shown(absl::StripAsciiWhitespace(text)), "' isn't supported: ", kMechanismsText);
}

absl::StatusOr<security::LoginModule> ParseKnownModule(absl::string_view text, SaslMechanism mechanism) {
  absl::StatusOr<security::LoginModule> module = security::ParseJaasValue(text);
  if (!module.ok()) return module;
  if (mechanism == SaslMechanism::kOAuthBearer) {
    if (module->name == kOAuthModule) return module;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("the login module must be ", kOAuthModule));
  }
  if (module->name == kPlainModule || module->name == kScramModule) return module;
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("the login module must be ", kPlainModule, " or ", kScramModule));
}

bool IsUsableClass(absl::string_view key, absl::string_view name, SaslMechanism mechanism) {
  name = absl::StripAsciiWhitespace(name);
  return name.empty() || (mechanism == SaslMechanism::kOAuthBearer && IsBuiltInOAuthClass(key, name));
}

// Fills in `login`'s user name and password from a JAAS login module. Two modules are supported: one for PLAIN and one
// for SCRAM. The module that matches `login`'s mechanism is preferred. If only the other module has credentials, those
// are used.
void FillLogin(const std::vector<security::LoginModule>& modules, SaslOptions* login) {
  const absl::string_view own = login->mechanism == SaslMechanism::kPlain ? kPlainModule : kScramModule;
  for (const security::LoginModule& module : modules) {
    const auto username = module.options.find("username");
    const auto password = module.options.find("password");
    if (username == module.options.end() || password == module.options.end()) continue;
    if (module.name != kPlainModule && module.name != kScramModule) continue;
    login->username = username->second;
    login->password = password->second;
    if (module.name == own) return;
  }
}

// Replaces ${name} in a JAAS file with the value of -Dname, as Java does. Otherwise a password of "${name}" would be
// taken literally.
absl::Status ExpandJavaProperties(const std::map<std::string, std::string>& properties,
                                  security::JaasSections* sections) {
  for (auto& [section, modules] : *sections) {
    for (security::LoginModule& module : modules) {
      for (auto& [option, value] : module.options) {
        for (size_t at = 0; (at = value.find("${", at)) != std::string::npos;) {
          const size_t end = value.find('}', at);
          if (end == std::string::npos) break;
          const auto property = properties.find(value.substr(at + 2, end - at - 2));
          if (property == properties.end()) {
            return absl::InvalidArgumentError(
                absl::StrCat(Shown(option), " has a ${...} that no -D option in KAFKA_OPTS defines"));
          }
          value.replace(at, end + 1 - at, property->second);
          at += property->second.size();
        }
      }
    }
  }
  return absl::OkStatus();
}

// Reads the JAAS file that -Djava.security.auth.login.config names in KAFKA_OPTS. Returns no sections if that option is
// absent. If the file doesn't exist, sets `is_missing` and fails.
absl::StatusOr<security::JaasSections> ReadJaasFile(bool* is_missing = nullptr) {
  const char* const variable = std::getenv("KAFKA_OPTS");
  std::string path;
  std::map<std::string, std::string> properties;
  for (absl::string_view word : absl::StrSplit(variable == nullptr ? "" : variable, absl::ByAnyChar(" \t\r\n"))) {
    if (!absl::ConsumePrefix(&word, "-D")) continue;
    const std::pair<std::string, std::string> property = absl::StrSplit(word, absl::MaxSplits('=', 1));
    properties[property.first] = property.second;
    if (!absl::ConsumePrefix(&word, "java.security.auth.login.config=")) continue;
    // Like Java, accept "config==PATH" and "config=file:PATH" as well as "config=PATH".
    path = std::string(absl::StripPrefix(absl::StripPrefix(word, "="), "file:"));
  }
  if (path.empty()) return security::JaasSections();
  if (is_missing != nullptr) *is_missing = !PosixFileSystem()->Exists(path).value_or(true);
  const absl::StatusOr<std::string> text = ReadTextFile(PosixFileSystem(), path);
  absl::StatusOr<security::JaasSections> sections = text.ok() ? security::ParseJaasFile(*text) : text.status();
  if (sections.ok()) {
    absl::Status expanded = ExpandJavaProperties(properties, &*sections);
    if (expanded.ok()) return sections;
    sections = std::move(expanded);
  }
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("KAFKA_OPTS names the JAAS file ", path,
                                text.ok() ? ": " : ", which can't be read: ", sections.status().message()));
}

class SaslReader {
 public:
  SaslReader(PropertiesReader& reader, const NodeOptions& options) : reader_(reader), options_(options) {}

  void Read(const std::string& listener, ListenerSecurity* security) {
    SaslServerOptions& sasl = security->sasl.emplace();
    if (IsBound(options_, listener)) sasl.mechanisms = EnabledMechanisms(listener);
    for (const SaslMechanism mechanism : sasl.mechanisms) {
      const std::vector<security::LoginModule> modules = ModulesOf(listener, mechanism);
      if (mechanism == SaslMechanism::kPlain) ReadAccounts(modules, &sasl);
      if (mechanism == SaslMechanism::kOAuthBearer) sasl.oauth = ReadOAuth(&ReadOAuthServer, listener);
      ReadLifetime(listener, mechanism, &sasl);
    }
    const char* const needed = OutgoingMechanismKey(options_, listener);
    // Read this node's outgoing login for every controller listener, not just for the first. While the cluster migrates
    // from one controller listener to another, this node may connect through either listener.
    const char* const key =
        needed == nullptr && options_.IsControllerListener(listener) ? kControllerMechanism : needed;
    const Property* const property = key == nullptr ? nullptr : Find({ListenerPrefix(listener), ""}, key);
    if (property == nullptr) return;
    const std::optional<SaslMechanism> mechanism = MechanismOf(property->value);
    if (!mechanism.has_value()) return Refuse(*property, UnsupportedMechanism(property->value));
    security->login = SaslOptions{.mechanism = *mechanism};
    if (*mechanism == SaslMechanism::kOAuthBearer) {
      security->login->oauth = ReadOAuth(&ReadOAuthLogin, listener);
    } else {
      FillLogin(ModulesOf(listener, *mechanism), &*security->login);
    }
    if (needed == nullptr && !security::CheckSaslOptions(*security->login).ok()) security->login.reset();
  }

 private:
  // Looks `key` up under each prefix, and returns the first match. Also marks the later matches as used. They may
  // apply to other listeners, so they must not cause a warning about an unused key.
  const Property* Find(const std::vector<std::string>& prefixes, absl::string_view key) {
    const Property* first = nullptr;
    for (const std::string& prefix : prefixes) {
      const Property* const property = reader_.Use(absl::StrCat(prefix, key));
      if (first == nullptr) first = property;
    }
    return first;
  }

  // Reports an invalid key. Several listeners may read the same key, but the key is reported only once.
  void Refuse(const Property& property, absl::string_view what) {
    if (!reader_.IsRefused(property.key)) reader_.Refuse(property, what);
  }

  template <typename Options>
  Options ReadOAuth(Options (*read)(const OAuthSettings&, std::vector<OptionProblem>*), const std::string& listener) {
    const std::string prefix = MechanismPrefix(listener, SaslMechanism::kOAuthBearer);
    const auto find = [&](absl::string_view key) -> std::optional<Property> {
      const Property* const property = Find({prefix, ListenerPrefix(listener), ""}, key);
      if (property == nullptr) return std::nullopt;
      return *property;
    };
    std::vector<OptionProblem> problems;
    Options options =
        read({find, ModulesOf(listener, SaslMechanism::kOAuthBearer), prefix + "sasl.jaas.config"}, &problems);
    for (const OptionProblem& problem : problems) {
      const Property* const property = reader_.Find(problem.key);
      property == nullptr ? reader_.Refuse(problem) : Refuse(*property, problem.message);
    }
    return options;
  }

  std::vector<SaslMechanism> EnabledMechanisms(const std::string& listener) {
    std::vector<SaslMechanism> mechanisms;
    const Property* const property = Find({ListenerPrefix(listener), ""}, "sasl.enabled.mechanisms");
    if (property == nullptr) return mechanisms;
    for (const absl::string_view name : absl::StrSplit(property->value, ',', absl::SkipWhitespace())) {
      const std::optional<SaslMechanism> mechanism = MechanismOf(name);
      if (!mechanism.has_value()) {
        Refuse(*property, UnsupportedMechanism(name));
      } else if (std::find(mechanisms.begin(), mechanisms.end(), *mechanism) == mechanisms.end()) {
        mechanisms.push_back(*mechanism);
      }
    }
    return mechanisms;
  }

  std::vector<security::LoginModule> ModulesOf(const std::string& listener, SaslMechanism mechanism) {
    const std::string prefix = MechanismPrefix(listener, mechanism);
    for (const char* const key : kSaslClassKeys) {
      const Property* const property = Find({prefix, ListenerPrefix(listener), ""}, key);
      if (property == nullptr || IsUsableClass(key, property->value, mechanism)) continue;
      Refuse(*property, "names a Java class, which can't be loaded: use JAAS accounts, SCRAM or signed tokens");
    }
    if (const Property* const property = Find({prefix}, "sasl.jaas.config"); property != nullptr) {
      absl::StatusOr<security::LoginModule> module = ParseKnownModule(property->value, mechanism);
      if (module.ok()) return {*std::move(module)};
      Refuse(*property, module.status().message());
      return {};
    }
    if (!file_.has_value()) {
      bool is_missing = false;
      const absl::StatusOr<security::JaasSections> sections = ReadJaasFile(&is_missing);
      const std::string key = prefix + "sasl.jaas.config";
      // Apache's image demands the option even of nodes that need no file. CheckLogins notices if this node needs it.
      if (is_missing) {
        reader_.Warn(OptionProblem{key, absl::StrCat("isn't set, and ", sections.status().message()), {}});
      } else if (!sections.ok()) {
        reader_.Refuse(OptionProblem{key, std::string(sections.status().message()), {}});
      }
      file_ = sections.value_or(security::JaasSections());
    }
    auto section = file_->find(absl::StrCat(absl::AsciiStrToLower(listener), ".KafkaServer"));
    if (section == file_->end()) section = file_->find("KafkaServer");
    return section == file_->end() ? std::vector<security::LoginModule>() : section->second;
  }

  static void ReadAccounts(const std::vector<security::LoginModule>& modules, SaslServerOptions* sasl) {
    for (const security::LoginModule& module : modules) {
      for (const auto& [option, password] : module.options) {
        absl::string_view user = option;
        if (module.name == kPlainModule && absl::ConsumePrefix(&user, "user_")) {
          sasl->plain_accounts.emplace(user, password);
        }
      }
    }
  }

  void ReadLifetime(const std::string& listener, SaslMechanism mechanism, SaslServerOptions* sasl) {
    const Key& key = *FindKey(Resource::kBroker, "connections.max.reauth.ms");
    const Property* const property =
        Find({MechanismPrefix(listener, mechanism), ListenerPrefix(listener), ""}, key.name);
    if (property == nullptr) return;
    const absl::StatusOr<int64_t> millis = ParseNumber(key, property->value);
    if (!millis.ok()) return Refuse(*property, absl::StrCat("must be ", RightValues(key)));
    if (*millis > 0) sasl->session_lifetimes[mechanism] = absl::Milliseconds(*millis);
  }

  PropertiesReader& reader_;
  const NodeOptions& options_;
  std::optional<security::JaasSections> file_;  // the parsed JAAS file; loaded when first needed
};

absl::Status BadClientKey(absl::string_view key, absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat(key, ": ", why));
}

// Refuses a key of OAUTHBEARER whose prefix no listener reads. The listener that was meant would otherwise fall back to
// the key without a prefix, which may admit more tokens.
void RefuseStrayOAuthKeys(PropertiesReader& reader, const NodeOptions& options) {
  const auto offers_tokens = [](const auto& entry) {
    const std::optional<SaslServerOptions>& sasl = entry.second.sasl;
    return sasl.has_value() && std::ranges::count(sasl->mechanisms, SaslMechanism::kOAuthBearer) > 0;
  };
  if (std::ranges::none_of(options.security.listeners, offers_tokens)) return;
  std::vector<std::string> listeners = UsedListeners(options);
  for (const auto& [name, protocol] : options.security_protocols) listeners.push_back(name);
  for (const auto& [key, property] : reader.all()) {
    // The search begins within the listener's name, which may itself be SASL.
    constexpr absl::string_view kPrefix = "listener.name.";
    const size_t dot = key.find(".sasl.oauthbearer.", kPrefix.size());
    if (dot == std::string::npos || !absl::StartsWith(key, kPrefix) || reader.IsRefused(key)) continue;
    const auto reads_it = [prefix = key.substr(0, dot + 1)](const std::string& listener) {
      return prefix == ListenerPrefix(listener) || prefix == MechanismPrefix(listener, SaslMechanism::kOAuthBearer);
    };
    if (std::ranges::any_of(listeners, reads_it)) continue;
    reader.Refuse(property, "must begin with listener.name.NAME.oauthbearer., with a listener's name in lower case");
  }
}

absl::StatusOr<SaslOptions> ReadClientTokenLogin(const std::map<std::string, std::string>& properties) {
  OAuthSettings settings{.jaas_key = "sasl.jaas.config"};
  settings.find = [&properties](absl::string_view key) -> std::optional<Property> {
    const auto found = properties.find(std::string(key));
    if (found == properties.end()) return std::nullopt;
    return Property{found->first, found->second};
  };
  if (const std::optional<Property> jaas = settings.find(settings.jaas_key); jaas.has_value() && !jaas->value.empty()) {
    absl::StatusOr<security::LoginModule> module = ParseKnownModule(jaas->value, SaslMechanism::kOAuthBearer);
    if (!module.ok()) return BadClientKey(settings.jaas_key, module.status().message());
    settings.modules = {*std::move(module)};
  } else {
    absl::StatusOr<security::JaasSections> sections = ReadJaasFile();
    if (!sections.ok()) return sections.status();
    settings.modules = (*sections)["KafkaClient"];
  }
  std::vector<OptionProblem> problems;
  SaslOptions login{.mechanism = SaslMechanism::kOAuthBearer, .oauth = ReadOAuthLogin(settings, &problems)};
  if (!problems.empty()) return BadClientKey(problems.front().key, problems.front().message);
  if (absl::Status bad = security::CheckSaslOptions(login); !bad.ok()) return bad;
  return login;
}

// Accepts librdkafka's keys as well as Java's.
absl::StatusOr<SaslOptions> ReadClientLogin(std::map<std::string, std::string> properties) {
  properties.emplace("sasl.mechanism", properties["sasl.mechanisms"]);
  const std::string& name = properties["sasl.mechanism"];
  const std::optional<SaslMechanism> mechanism = MechanismOf(name);
  if (!mechanism.has_value()) {
    return BadClientKey("sasl.mechanism",
                        name.empty() ? absl::StrCat("must be set: ", kMechanismsText) : UnsupportedMechanism(name));
  }
  for (const char* const key : kSaslClassKeys) {
    if (IsUsableClass(key, properties[key], *mechanism)) continue;
    return BadClientKey(key, "names a Java class, which can't be loaded");
  }
  if (*mechanism == SaslMechanism::kOAuthBearer) return ReadClientTokenLogin(properties);
  SaslOptions login{*mechanism, properties["sasl.username"], properties["sasl.password"]};
  if (const std::string& text = properties["sasl.jaas.config"]; !text.empty()) {
    const absl::StatusOr<security::LoginModule> module = ParseKnownModule(text, *mechanism);
    if (!module.ok()) return BadClientKey("sasl.jaas.config", module.status().message());
    FillLogin({*module}, &login);
  } else if (login.username.empty()) {
    absl::StatusOr<security::JaasSections> sections = ReadJaasFile();
    if (!sections.ok()) return sections.status();
    FillLogin((*sections)["KafkaClient"], &login);
  }
  if (const absl::Status bad = security::CheckSaslOptions(login); !bad.ok()) {
    return BadClientKey("sasl.jaas.config", bad.message());
  }
  return login;
}

}  // namespace

void ReadSasl(PropertiesReader& reader, NodeOptions& options) {
  SaslReader sasl(reader, options);
  for (const std::string& listener : UsedListeners(options)) {
    SecurityProtocol protocol = SecurityProtocol::kPlaintext;
    FindSecurityProtocol(options, listener, &protocol);
    if (protocol == SecurityProtocol::kSaslPlaintext || protocol == SecurityProtocol::kSaslSsl) {
      sasl.Read(listener, &options.security.listeners[listener]);
    }
  }
  RefuseStrayOAuthKeys(reader, options);
}

std::vector<OptionProblem> CheckListenerSecurity(const NodeOptions& options) {
  std::vector<OptionProblem> problems;
  const std::vector<std::string> used = UsedListeners(options);
  for (const auto& [listener, security] : options.security.listeners) {
    if (std::find(used.begin(), used.end(), listener) != used.end()) continue;
    problems.push_back({"security", absl::StrCat("names ", Shown(listener), ", which isn't among the listeners"), {}});
  }
  for (const std::string& listener : used) {
    const ListenerSecurity& security = options.security.Of(listener);
    SecurityProtocol protocol = SecurityProtocol::kPlaintext;
    if (FindSecurityProtocol(options, listener, &protocol) && protocol != security.protocol()) {
      problems.push_back(
          {"listener.security.protocol.map",
           absl::StrCat("gives ", listener, " the protocol ", ToString(protocol),
                        ", but its entry in NodeOptions::security is for ", ToString(security.protocol())),
           {"listeners", "controller.listener.names"}});
    }
    if (!security.sasl.has_value()) {
      if (security.login.has_value())
        problems.push_back({"security", absl::StrCat("has a login for ", listener, ", which has no SASL"), {}});
      continue;
    }
    if (!options.peer_tcp && options.IsControllerListener(listener)) {
      problems.push_back(
          {"quorate.peer.tcp.enable",
           absl::StrCat("is false, so nodes talk over gRPC. But gRPC can't log in to ", listener, ", which has SASL"),
           {}});
    }
    const std::string prefix = ListenerPrefix(listener);
    const std::vector<SaslMechanism>& enabled = security.sasl->mechanisms;
    if (IsBound(options, listener) && enabled.empty()) {
      problems.push_back({"sasl.enabled.mechanisms",
                          absl::StrCat("must name the mechanisms of ", listener, ": ", kMechanismsText,
                                       ", but not Kafka's default, GSSAPI"),
                          {prefix + "sasl.enabled.mechanisms"}});
    }
    const char* const key = OutgoingMechanismKey(options, listener);
    if (key == nullptr) continue;
    if (!security.login.has_value()) {
      problems.push_back({key,
                          absl::StrCat("must name this node's mechanism for ", listener, ": ", kMechanismsText,
                                       ", but not Kafka's default, GSSAPI"),
                          {prefix + key}});
    } else if (!enabled.empty() && std::count(enabled.begin(), enabled.end(), security.login->mechanism) == 0) {
      problems.push_back({key, absl::StrCat("must be among the sasl.enabled.mechanisms of ", listener), {}});
    }
  }
  return problems;
}

std::vector<OptionProblem> CheckLogins(const NodeOptions& options) {
  constexpr absl::string_view kOrFile = ", here or in the JAAS file that KAFKA_OPTS names";
  std::vector<OptionProblem> problems;
  for (const auto& [listener, security] : options.security.listeners) {
    const std::string oauth_prefix = MechanismPrefix(listener, SaslMechanism::kOAuthBearer);
    if (security.sasl.has_value() && std::ranges::count(security.sasl->mechanisms, SaslMechanism::kOAuthBearer) > 0) {
      for (OptionProblem& problem : CheckOAuthServer(security.sasl->oauth, oauth_prefix)) {
        problems.push_back(std::move(problem));
      }
    }
    const absl::Status login =
        security.login.has_value() ? security::CheckSaslOptions(*security.login) : absl::OkStatus();
    if (!login.ok() && security.login->mechanism == SaslMechanism::kOAuthBearer) {
      problems.push_back(
          {oauth_prefix + "sasl.jaas.config", absl::StrCat("this node can't log in: ", login.message()), {}});
    } else if (!login.ok()) {
      problems.push_back({MechanismPrefix(listener, security.login->mechanism) + "sasl.jaas.config",
                          absl::StrCat("must have this node's username=\"…\" and password=\"…\"", kOrFile),
                          {}});
    }
    if (security.sasl.has_value() && security.sasl->plain_accounts.empty() &&
        security.sasl->mechanisms == std::vector<SaslMechanism>{SaslMechanism::kPlain}) {
      problems.push_back({MechanismPrefix(listener, SaslMechanism::kPlain) + "sasl.jaas.config",
                          absl::StrCat("must define at least one account as user_NAME=\"PASSWORD\"", kOrFile),
                          {}});
    }
  }
  return problems;
}

}  // namespace quorate::config

namespace quorate {

absl::StatusOr<ClientSecurity> ParseClientSecurity(const std::map<std::string, std::string>& properties) {
  std::map<std::string, std::string> resolved;
  for (const auto& [key, value] : properties) {
    if (key != "security.protocol" && !absl::StrContains(key, "ssl.") && !absl::StartsWith(key, "sasl.") &&
        key != "https.ca.location")
      continue;
    absl::StatusOr<std::string> text = config::ResolveReferences(properties, key);
    if (!text.ok()) return config::BadClientKey(key, text.status().message());
    resolved[key] = *std::move(text);
  }
  const std::string name = absl::AsciiStrToUpper(
      absl::StripAsciiWhitespace(resolved.emplace("security.protocol", "PLAINTEXT").first->second));
  SecurityProtocol protocol = SecurityProtocol::kPlaintext;
  if (!config::ParseProtocol(name, &protocol)) {
    return config::BadClientKey("security.protocol", "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
  }
  ClientSecurity security;
  if (protocol == SecurityProtocol::kSsl || protocol == SecurityProtocol::kSaslSsl) {
    absl::StatusOr<TlsOptions> tls = TlsOptionsFromClientProperties(resolved);
    if (!tls.ok()) return tls.status();
    security.tls = *std::move(tls);
  }
  if (protocol == SecurityProtocol::kSaslPlaintext || protocol == SecurityProtocol::kSaslSsl) {
    absl::StatusOr<SaslOptions> login = config::ReadClientLogin(std::move(resolved));
    if (!login.ok()) return login.status();
    security.sasl = *std::move(login);
  }
  return security;
}

}  // namespace quorate
