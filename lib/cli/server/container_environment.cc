#include "cli/server/container_environment.h"

#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/context.h"

namespace quorate::cli {
namespace {

// These variables don't map to a configuration key. Some matter only to the JVM or to start scripts. The rest hold the
// cluster id and the initial controllers, which ReadKafkaVariables reads separately.
constexpr absl::string_view kNonConfigVariables[] = {
    "KAFKA_CLUSTER_ID",       "KAFKA_DEBUG",  "KAFKA_HOME", "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_VERSION"};

bool IsForScripts(absl::string_view name) {
  return absl::EndsWith(name, "_OPTS") || absl::StrContains(name, "_LOG4J_") || absl::StartsWith(name, "KAFKA_JMX_") ||
         std::find(std::begin(kNonConfigVariables), std::end(kNonConfigVariables), name) !=
             std::end(kNonConfigVariables);
}

// Whether Kubernetes, rather than the user, has set the variable. If a Kubernetes service is named kafka-x, every pod
// gets variables such as KAFKA_X_SERVICE_HOST, KAFKA_X_PORT=tcp://… and KAFKA_X_PORT_9092_TCP.
bool IsFromKubernetes(absl::string_view name, absl::string_view value) {
  if (absl::EndsWith(name, "_SERVICE_HOST") || absl::StrContains(name, "_SERVICE_PORT")) return true;
  if (absl::EndsWith(name, "_PORT") && absl::StrContains(value, "://")) return true;
  const size_t port = name.rfind("_PORT_");
  if (port == absl::string_view::npos) return false;
  name.remove_prefix(port + absl::string_view("_PORT_").size());
  return !name.empty() && absl::ascii_isdigit(static_cast<unsigned char>(name.front()));
}

std::string KeyOfVariable(absl::string_view name) {
  return absl::StrReplaceAll(absl::AsciiStrToLower(name), {{"___", "-"}, {"__", "_"}, {"_", "."}});
}

std::string FirstSet(const Environment& environment, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    const auto found = environment.find(name);
    const absl::string_view value = found == environment.end() ? "" : absl::StripAsciiWhitespace(found->second);
    if (!value.empty()) return std::string(value);
  }
  return "";
}

std::optional<LogLevel> Log4jLevel(const std::string& text) {
  const std::string level = absl::AsciiStrToUpper(text);
  if (level == "TRACE" || level == "DEBUG") return LogLevel::kDebug;
  if (level == "WARN") return LogLevel::kWarning;
  if (level == "ERROR" || level == "FATAL" || level == "OFF") return LogLevel::kError;
  return std::nullopt;
}

// Derives `listeners` from the advertised listeners: the same names and ports, bound to all interfaces.
std::string ListenersFor(const std::string& advertised) {
  std::vector<std::string> listeners = absl::StrSplit(advertised, ',');
  for (std::string& listener : listeners) {
    const size_t name_end = listener.find("://");
    const size_t port = listener.rfind(':');
    if (name_end == std::string::npos || port == name_end) continue;  // the config parser reports a bad listener
    listener = absl::StrCat(listener.substr(0, name_end), "://0.0.0.0", listener.substr(port));
  }
  return absl::StrJoin(listeners, ",");
}

}  // namespace

Environment ProcessEnvironment() {
  Environment environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::pair<std::string, std::string> variable = absl::StrSplit(*entry, absl::MaxSplits('=', 1));
    environment.insert(variable);
  }
  return environment;
}

KafkaVariables ReadKafkaVariables(const Environment& environment) {
  KafkaVariables variables;
  for (const auto& [name, value] : environment) {
    absl::string_view rest = name;
    if (!absl::ConsumePrefix(&rest, "KAFKA_") || IsForScripts(name) || IsFromKubernetes(name, value)) continue;
    variables.names.push_back(name);
    if (absl::ConsumePrefix(&rest, "CFG_")) {
      variables.properties[KeyOfVariable(rest)] = value;  // Bitnami's KAFKA_CFG_X overrides KAFKA_X
    } else {
      variables.properties.emplace(KeyOfVariable(rest), value);
    }
  }
  variables.cluster_id = FirstSet(environment, {"CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"});
  variables.initial_controllers = FirstSet(environment, {"KAFKA_INITIAL_CONTROLLERS"});
  variables.log_level = Log4jLevel(FirstSet(environment, {"KAFKA_LOG4J_ROOT_LOGLEVEL"}));
  return variables;
}

void AddImageDefaults(std::map<std::string, std::string>* properties) {
  std::map<std::string, std::string>& set = *properties;
  // quorate doesn't support ZooKeeper. Add no defaults to a ZooKeeper configuration, so that the configuration parser
  // refuses it and tells the user what to change.
  if (set.contains("zookeeper.connect") && !set.contains("process.roles")) return;
  if (!set.contains("log.dir") && !set.contains("metadata.log.dir")) set.emplace("log.dirs", "/tmp/kafka-logs");
  if (set.contains("process.roles")) {
    const auto advertised = set.find("advertised.listeners");
    if (advertised != set.end()) set.emplace("listeners", ListenersFor(advertised->second));
    return;
  }
  set.emplace("node.id", set.contains("broker.id") ? set["broker.id"] : "1");
  set.insert({{"process.roles", "broker,controller"},
              {"listeners", "PLAINTEXT://:9092,CONTROLLER://localhost:9093"},
              {"advertised.listeners", "PLAINTEXT://localhost:9092"},
              {"controller.listener.names", "CONTROLLER"},
              {"controller.quorum.voters", absl::StrCat(set["node.id"], "@localhost:9093")}});
}

// ---- Image security -------------------------------------------------------------------------------------------------

namespace {

using ImageProperties = std::map<std::string, std::string>;

constexpr absl::string_view kSecretsDirectory = "/etc/kafka/secrets/";
constexpr absl::string_view kBitnamiStores = "/opt/bitnami/kafka/config/certs/kafka.";

std::string TakeProperty(const std::string& key, ImageProperties* properties) {
  const auto node = properties->extract(key);
  return node.empty() ? "" : node.mapped();
}

std::string VariableOf(const std::string& key) {
  return absl::StrCat("KAFKA_", absl::StrReplaceAll(absl::AsciiStrToUpper(key), {{".", "_"}}));
}

// Sets `key` to the file's content, unless `key` is already set. Trailing line ends are dropped, as the startup scripts
// of Kafka's container images do.
absl::Status SetFromFile(FileSystem* files, const std::string& key, const std::string& path,
                         ImageProperties* properties) {
  if (properties->contains(key)) return absl::OkStatus();
  const absl::StatusOr<std::string> text = ReadFile(files, path);
  if (text.ok()) (*properties)[key] = text->substr(0, text->find_last_not_of("\r\n") + 1);
  return text.status();
}

absl::Status TranslateSecretFiles(FileSystem* files, ImageProperties* properties) {
  absl::Status status;
  for (const std::string store : {"ssl.keystore.", "ssl.truststore.", "ssl.key."}) {
    const std::string file = TakeProperty(store + "filename", properties);
    const std::string credentials = TakeProperty(store + "credentials", properties);
    if (!file.empty()) properties->emplace(store + "location", absl::StrCat(kSecretsDirectory, file));
    if (credentials.empty()) continue;
    status.Update(SetFromFile(files, store + "password", absl::StrCat(kSecretsDirectory, credentials), properties));
  }
  return status;
}

// KAFKA_TLS_NAME_CLIENT_AUTH sets ssl.client.auth for the listener NAME.
void TranslateListenersClientAuth(ImageProperties* properties) {
  for (const auto& [key, value] : ImageProperties(*properties)) {
    absl::string_view name = key;
    if (!absl::ConsumePrefix(&name, "tls.") || !absl::ConsumeSuffix(&name, ".client.auth")) continue;
    properties->erase(key);
    properties->emplace(absl::StrCat("listener.name.", absl::StrReplaceAll(name, {{".", "_"}}), ".ssl.client.auth"),
                        value);
  }
}

absl::Status TranslateBitnamiTls(FileSystem* files, ImageProperties* properties) {
  const std::string type = TakeProperty("tls.type", properties);
  const std::string password = TakeProperty("certificate.password", properties);
  const std::string client_auth = TakeProperty("tls.client.auth", properties);
  if (!client_auth.empty()) properties->emplace("ssl.client.auth", client_auth);
  if (type.empty() && password.empty()) return absl::OkStatus();
  properties->emplace("ssl.client.auth", "required");
  if (!password.empty()) properties->emplace("ssl.key.password", password);
  if (!absl::EqualsIgnoreCase(type, "PEM")) {
    for (const std::string store : {"keystore", "truststore"}) {
      properties->emplace("ssl." + store + ".location", absl::StrCat(kBitnamiStores, store, ".jks"));
      if (!password.empty()) properties->emplace("ssl." + store + ".password", password);
    }
    return absl::OkStatus();
  }
  properties->insert({{"ssl.keystore.type", "PEM"}, {"ssl.truststore.type", "PEM"}});
  absl::Status status;
  for (const auto& [key, file] :
       {std::pair{"ssl.keystore.key", "keystore.key"}, std::pair{"ssl.keystore.certificate.chain", "keystore.pem"},
        std::pair{"ssl.truststore.certificates", "truststore.pem"}}) {
    status.Update(SetFromFile(files, key, absl::StrCat(kBitnamiStores, file), properties));
  }
  return status;
}

// Removes a list of user names and a list of passwords from `properties`, and pairs them up in `users`. Every user must
// have a password. Unlike Bitnami's image, quorate has no default passwords.
absl::Status TakeUsers(const std::string& names_key, const std::string& passwords_key, ImageProperties* properties,
                       std::vector<SaslOptions>* users) {
  const auto take_list = [&](const std::string& key) -> std::vector<std::string> {
    const std::string text = TakeProperty(key, properties);
    return absl::StrSplit(text, absl::ByAnyChar(absl::EndsWith(key, "s") ? ",; " : "\n"), absl::SkipEmpty());
  };
  const std::vector<std::string> names = take_list(names_key);
  const std::vector<std::string> passwords = take_list(passwords_key);
  if (names.size() != passwords.size()) {
    return Bad(
        absl::StrCat(VariableOf(passwords_key), " must have one password for each user of ", VariableOf(names_key)));
  }
  for (size_t i = 0; i < names.size(); ++i) users->push_back({SaslMechanism::kPlain, names[i], passwords[i]});
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ImageUsers> TranslateImageSecurity(FileSystem* files, ImageProperties* properties) {
  ImageUsers users;
  absl::Status status = TranslateSecretFiles(files, properties);
  TranslateListenersClientAuth(properties);
  status.Update(TranslateBitnamiTls(files, properties));
  status.Update(TakeUsers("client.users", "client.passwords", properties, &users.clients));
  status.Update(TakeUsers("inter.broker.user", "inter.broker.password", properties, &users.broker));
  status.Update(TakeUsers("controller.user", "controller.password", properties, &users.controller));
  if (!status.ok()) return status;
  if (users.clients.size() + users.broker.size() + users.controller.size() > 0) {
    // Ignore Bitnami's KAFKA_CLIENT_LISTENER_NAME, because quorate accepts the client users on every broker listener.
    TakeProperty("client.listener.name", properties);
    properties->emplace("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
  }
  return users;
}

void AddImageUsers(const ImageUsers& users, NodeOptions* options) {
  for (auto& [name, listener] : options->security.listeners) {
    if (!listener.sasl.has_value()) continue;
    const bool is_controller = options->IsControllerListener(name);
    const std::vector<SaslOptions>& own = is_controller ? users.controller : users.broker;
    if (listener.login.has_value() && listener.login->username.empty() && !own.empty()) {
      listener.login = SaslOptions{listener.login->mechanism, own.front().username, own.front().password};
    }
    // SCRAM credentials are valid on every listener, so a client could log in on a controller listener that enables
    // SCRAM. Enable only the controllers' own login mechanism there, as Bitnami's image does. If that mechanism is
    // PLAIN, clients can't log in, because each listener has its own PLAIN accounts.
    if (is_controller && listener.login.has_value() && !users.clients.empty()) {
      listener.sasl->mechanisms = {listener.login->mechanism};
    }
    if (!listener.sasl->plain_accounts.empty()) continue;
    std::vector<SaslOptions> accounts = is_controller ? std::vector<SaslOptions>() : users.clients;
    if (is_controller || listener.login.has_value()) accounts.insert(accounts.end(), own.begin(), own.end());
    for (const SaslOptions& account : accounts) listener.sasl->plain_accounts[account.username] = account.password;
  }
}

absl::StatusOr<std::vector<ScramUser>> ScramUsersOf(const ImageUsers& users, Random* random) {
  std::map<std::string, std::string> passwords;
  for (const std::vector<SaslOptions>* kind : {&users.controller, &users.broker, &users.clients}) {
    for (const SaslOptions& user : *kind) passwords.emplace(user.username, user.password);
  }
  std::vector<ScramUser> all;
  for (const auto& [name, password] : passwords) {
    for (const ScramMechanism mechanism : {ScramMechanism::kSha256, ScramMechanism::kSha512}) {
      absl::StatusOr<ScramUser> user = MakeScramUser(name, mechanism, password, random);
      if (!user.ok()) return user.status();
      all.push_back(*std::move(user));
    }
  }
  return all;
}

}  // namespace quorate::cli
