#include "cli/server/container_environment.h"

#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/context.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

// These variables don't map to a configuration key. Some matter only to the JVM or to start scripts. The rest hold the
// cluster id, the initial controllers and the topics to create, which ReadKafkaVariables reads separately.
constexpr absl::string_view kNonConfigVariables[] = {
    "KAFKA_CLUSTER_ID",       "KAFKA_DEBUG",   "KAFKA_HOME",          "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_VERSION", "KAFKA_CREATE_TOPICS", "KAFKA_CREATE_TOPICS_SEPARATOR"};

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

// A file of variables may begin with a byte order mark, or be written for a shell. Not every tool that reads such a
// file removes the mark or the word "export" from the variable's name.
std::string MeantName(absl::string_view name) {
  std::string visible(name);
  std::erase_if(visible, [](unsigned char c) { return !absl::ascii_isgraph(c); });
  return visible == name ? visible : std::string(absl::StripPrefix(visible, "export"));
}

// Drops trailing line ends, as the startup scripts of Kafka's container images do.
absl::StatusOr<std::string> ReadValueFile(FileSystem* files, const std::string& path) {
  absl::StatusOr<std::string> text = ReadFile(files, path);
  if (!text.ok()) return text;
  if (const std::string problem = DescribeEncodingProblem(*text); !problem.empty()) {
    return Bad(absl::StrCat(path, ", ", problem));
  }
  text->erase(text->find_last_not_of("\r\n") + 1);
  return text;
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

// Returns the address at which a single node reaches its own listener CONTROLLER.
std::string OwnControllerAddress(const std::string& listeners) {
  for (absl::string_view listener : absl::StrSplit(listeners, ',')) {
    listener = absl::StripAsciiWhitespace(listener);
    if (!absl::ConsumePrefix(&listener, "CONTROLLER://")) continue;
    absl::ConsumePrefix(&listener, "0.0.0.0");
    return absl::StrCat(absl::StartsWith(listener, ":") ? "localhost" : "", listener);
  }
  return "localhost:9093";
}

// Splits a list of listeners, or of their protocols, into each name and what follows its colon. All is in upper case.
std::map<std::string, std::string> ByListenerName(absl::string_view list) {
  std::map<std::string, std::string> entries;
  for (const absl::string_view entry : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    const std::pair<absl::string_view, absl::string_view> halves = absl::StrSplit(entry, absl::MaxSplits(':', 1));
    entries.emplace(absl::AsciiStrToUpper(absl::StripAsciiWhitespace(halves.first)),
                    absl::AsciiStrToUpper(absl::StripAsciiWhitespace(halves.second)));
  }
  return entries;
}

// The image has made the node a controller, so it also supplies that role's listener.
absl::Status AddOwnControllerListener(std::map<std::string, std::string>& set) {
  const std::map<std::string, std::string> listeners = ByListenerName(set["listeners"]);
  if (listeners.contains("CONTROLLER")) return absl::OkStatus();
  const auto map = set.find("listener.security.protocol.map");
  const std::map<std::string, std::string> protocols = ByListenerName(map == set.end() ? "" : map->second);
  const auto is_secured = [&](const auto& listener) {
    const std::string& protocol = protocols.contains(listener.first) ? protocols.at(listener.first) : listener.first;
    return protocol == "SSL" || absl::StartsWith(protocol, "SASL_");
  };
  // A node whose listeners are all secured gets no open one behind its user's back.
  if (!protocols.contains("CONTROLLER") && !listeners.empty() && std::ranges::all_of(listeners, is_secured)) {
    return Bad(
        "without KAFKA_PROCESS_ROLES this node is its own controller, and gets the listener CONTROLLER on "
        "localhost. Its other listeners are secured, so choose that one's protocol in "
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, such as CONTROLLER:PLAINTEXT");
  }
  int port = 9093;
  while (absl::StrContains(set["listeners"], absl::StrCat(":", port))) ++port;
  absl::StrAppend(&set["listeners"], listeners.empty() ? "" : ",", "CONTROLLER://localhost:", port);
  if (!protocols.empty() && !protocols.contains("CONTROLLER")) map->second += ",CONTROLLER:PLAINTEXT";
  return absl::OkStatus();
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

absl::Status ReadFileVariables(FileSystem* files, Environment* environment) {
  // Other variables that end in _FILE, such as KAFKA_TLS_TRUSTSTORE_FILE, stand for the path itself.
  constexpr absl::string_view kEndings[] = {
      "_USER",        "_USERS",    "_PASSWORD",           "_PASSWORDS",  "_JAAS_CONFIG",
      "_CLIENT_AUTH", "_TLS_TYPE", "_ENABLED_MECHANISMS", "_CLUSTER_ID", "_INITIAL_CONTROLLERS"};
  for (const auto& [written, path] : Environment(*environment)) {
    const std::string meant = MeantName(written);
    absl::string_view name = meant;
    if (!absl::StartsWith(name, "KAFKA_") || !absl::ConsumeSuffix(&name, "_FILE")) continue;
    if (std::ranges::none_of(kEndings, [&](absl::string_view ending) { return absl::EndsWith(name, ending); }))
      continue;
    environment->erase(written);
    if (path.empty()) continue;
    absl::StatusOr<std::string> value = ReadValueFile(files, path);
    if (!value.ok()) return Bad(absl::StrCat(meant, ": ", value.status().message()));
    (*environment)[std::string(name)] = *std::move(value);
  }
  return absl::OkStatus();
}

KafkaVariables ReadKafkaVariables(const Environment& written) {
  Environment environment = written;
  for (const auto& [name, value] : written) environment.emplace(MeantName(name), value);
  KafkaVariables variables;
  for (const auto& [name, value] : environment) {
    absl::string_view rest = name;
    if (absl::StartsWithIgnoreCase(name, "KAFKA_") && !absl::StartsWith(name, "KAFKA_") && name == MeantName(name)) {
      variables.warnings.push_back(absl::StrCat("the variable ", name, " is ignored: write it in upper case"));
    }
    if (!absl::ConsumePrefix(&rest, "KAFKA_") || IsForScripts(name) || IsFromKubernetes(name, value)) continue;
    if (name != MeantName(name)) continue;
    variables.names.push_back(name);
    variables.is_for_bitnami |= name == "KAFKA_CFG_LISTENERS" || name == "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP";
    if (absl::ConsumePrefix(&rest, "CFG_")) {
      if (const auto plain = environment.find(absl::StrCat("KAFKA_", rest));
          plain != environment.end() && plain->second != value) {
        variables.warnings.push_back(
            absl::StrCat("the variable ", plain->first, " is ignored, because ", name, " is set"));
      }
      variables.properties[KeyOfVariable(rest)] = value;  // Bitnami's KAFKA_CFG_X overrides KAFKA_X
    } else {
      variables.properties.emplace(KeyOfVariable(rest), value);
    }
  }
  variables.cluster_id = FirstSet(environment, {"CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"});
  variables.initial_controllers = FirstSet(environment, {"KAFKA_INITIAL_CONTROLLERS"});
  variables.topics = FirstSet(environment, {"KAFKA_CREATE_TOPICS"});
  if (const auto set = environment.find("KAFKA_CREATE_TOPICS_SEPARATOR");
      set != environment.end() && !set->second.empty()) {
    // Compose files name a line end as a shell does.
    variables.topics_separator = set->second == R"($'\n')" ? "\n" : set->second;
  }
  variables.log_level = Log4jLevel(FirstSet(environment, {"KAFKA_LOG4J_ROOT_LOGLEVEL"}));
  return variables;
}

absl::Status AddImageDefaults(std::map<std::string, std::string>* properties, bool is_in_image) {
  std::map<std::string, std::string>& set = *properties;
  // quorate doesn't support ZooKeeper. Add no defaults to a mounted file that has it, so that the configuration parser
  // refuses it and tells the user what to change.
  if (set.contains("zookeeper.connect") && !set.contains("process.roles")) return absl::OkStatus();
  // Kafka accepts a sole voter at 0.0.0.0, where a connection reaches this machine.
  if (const auto voters = set.find("controller.quorum.voters");
      voters != set.end() && !absl::StrContains(voters->second, ',')) {
    absl::StrReplaceAll({{"@0.0.0.0:", "@localhost:"}}, &voters->second);
  }
  const auto advertised = set.find("advertised.listeners");
  const std::string outside = advertised == set.end() ? "PLAINTEXT://localhost:9092" : advertised->second;
  if (set.contains("process.roles")) {
    if (!is_in_image) set.emplace("listeners", outside);
    if (advertised != set.end()) set.emplace("listeners", ListenersFor(advertised->second));
    return absl::OkStatus();
  }
  set.emplace("node.id", set.contains("broker.id") ? set["broker.id"] : "1");
  const auto is_set = [&](const char* key) { return set.contains(key) && !set[key].empty(); };
  if (set.contains("listeners") && !ByListenerName(set["listeners"]).contains("CONTROLLER") &&
      !set.contains("controller.listener.names") &&
      (is_set("controller.quorum.voters") || is_set("controller.quorum.bootstrap.servers"))) {
    return Bad(
        "the configuration names controllers, but not this node's roles: set KAFKA_PROCESS_ROLES and "
        "KAFKA_CONTROLLER_LISTENER_NAMES");
  }
  set.emplace("process.roles", "broker,controller");
  // A sole advertised listener PLAINTEXT may name the port to which the container's 9092 is published.
  const std::map<std::string, std::string> names = ByListenerName(outside);
  const bool has_own_names = names.size() != 1 || !names.contains("PLAINTEXT");
  const std::string in_image = has_own_names ? ListenersFor(outside) : "PLAINTEXT://:9092";
  const bool has_default_listener = set.emplace("listeners", is_in_image ? in_image : outside).second;
  if (set.emplace("controller.listener.names", "CONTROLLER").second || has_default_listener) {
    if (absl::Status added = AddOwnControllerListener(set); !added.ok()) return added;
  }
  if (ByListenerName(set["listeners"]).contains("PLAINTEXT"))
    set.emplace("advertised.listeners", "PLAINTEXT://localhost:9092");
  set.emplace("controller.quorum.voters", absl::StrCat(set["node.id"], "@", OwnControllerAddress(set["listeners"])));
  return absl::OkStatus();
}

absl::Status RefuseZooKeeperVariables(const KafkaVariables& variables, std::map<std::string, std::string> properties,
                                      bool is_in_image) {
  if (!variables.properties.contains("zookeeper.connect") || properties.contains("process.roles"))
    return absl::OkStatus();
  const char* const prefix =
      std::ranges::count(variables.names, "KAFKA_CFG_ZOOKEEPER_CONNECT") > 0 ? "KAFKA_CFG_" : "KAFKA_";
  properties.erase("zookeeper.connect");
  // With ZooKeeper, -1 asks for a generated id.
  if (properties.contains("broker.id") && properties["broker.id"] == "-1") properties["broker.id"] = "1";
  // Such a file's image has derived the listeners from the advertised ones.
  if (const auto advertised = properties.find("advertised.listeners"); advertised != properties.end())
    properties.emplace("listeners", is_in_image ? ListenersFor(advertised->second) : advertised->second);
  if (absl::Status added = AddImageDefaults(&properties, is_in_image); !added.ok()) return added;
  std::string text = absl::StrCat(
      prefix, "ZOOKEEPER_CONNECT is set, and quorate needs no ZooKeeper. Replace that variable with these:");
  for (const std::string key : {"process.roles", "node.id", "broker.id", "listeners", "controller.listener.names",
                                "listener.security.protocol.map", "controller.quorum.voters"}) {
    const auto found = properties.find(key);
    if (found == properties.end()) continue;
    absl::StrAppend(&text, "\n  ", prefix, absl::StrReplaceAll(absl::AsciiStrToUpper(key), {{".", "_"}}), "=",
                    ReadableText(found->second));
  }
  absl::StrAppend(&text,
                  "\nFor several nodes, give all the same CLUSTER_ID, let CONTROLLER listen at 0.0.0.0, and list each "
                  "node as ID@HOST:PORT in the last line. Start on empty volumes.");
  absl::Status status = Bad(text);
  status.SetPayload("quorate.dev/problem-list", absl::Cord());  // keeps the line breaks
  return status;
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

// Sets `key` to the file's content, unless `key` is already set.
absl::Status SetFromFile(FileSystem* files, const std::string& key, const std::string& path,
                         ImageProperties* properties) {
  if (properties->contains(key)) return absl::OkStatus();
  const absl::StatusOr<std::string> text = ReadValueFile(files, path);
  if (text.ok()) (*properties)[key] = *text;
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

// In Bitnami's image, its own variable wins over the Kafka key. Here it does so only if it demands certificates.
void SetClientAuth(const std::string& key, const std::string& value, ImageProperties* properties) {
  if (value.empty() || (properties->contains(key) && !absl::EqualsIgnoreCase(value, "required"))) return;
  (*properties)[key] = value;
}

// KAFKA_TLS_NAME_CLIENT_AUTH sets ssl.client.auth for the listener NAME.
void TranslateListenersClientAuth(ImageProperties* properties) {
  for (const auto& [key, value] : ImageProperties(*properties)) {
    absl::string_view name = key;
    if (!absl::ConsumePrefix(&name, "tls.") || !absl::ConsumeSuffix(&name, ".client.auth")) continue;
    properties->erase(key);
    SetClientAuth(absl::StrCat("listener.name.", absl::StrReplaceAll(name, {{".", "_"}}), ".ssl.client.auth"), value,
                  properties);
  }
}

absl::Status TranslateBitnamiTls(FileSystem* files, ImageProperties* properties) {
  const std::string type = TakeProperty("tls.type", properties);
  const std::string password = TakeProperty("certificate.password", properties);
  SetClientAuth("ssl.client.auth", TakeProperty("tls.client.auth", properties), properties);
  const std::string trust_store = TakeProperty("tls.truststore.file", properties);
  if (!trust_store.empty() && !properties->contains("ssl.truststore.certificates")) {
    properties->emplace("ssl.truststore.location", trust_store);
  }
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
    if (absl::StartsWith(file, "trust") && properties->contains("ssl.truststore.location")) continue;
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
    return absl::StrSplit(text, absl::ByAnyChar(absl::EndsWith(key, "s") ? ",; \r\n" : "\r\n"), absl::SkipEmpty());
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

// Returns the passwords of the users that may log in with SCRAM, by name. A SCRAM credential is valid on every
// listener, and a node's keeps its password when the variable changes. So a node's user gets one only if it needs one.
std::map<std::string, std::string> ScramPasswordsOf(const ImageUsers& users, const NodeOptions& options) {
  std::map<std::string, std::string> passwords;
  for (const std::vector<SaslOptions>* kind : {&users.controller, &users.broker}) {
    for (const SaslOptions& user : *kind) {
      const auto uses_scram = [&](const auto& listener) {
        const std::optional<SaslOptions>& login = listener.second.login;
        return login.has_value() && login->mechanism != SaslMechanism::kPlain && login->username == user.username &&
               (kind == &users.controller) == options.IsControllerListener(listener.first);
      };
      bool needs_scram = std::ranges::any_of(options.security.listeners, uses_scram);
      if (kind == &users.broker && !options.is_broker) {
        // A dedicated controller knows the brokers' mechanism only if it has their key.
        const auto named = options.properties.find("sasl.mechanism.inter.broker.protocol");
        needs_scram = named == options.properties.end() ||
                      absl::StartsWithIgnoreCase(absl::StripAsciiWhitespace(named->second), "SCRAM");
      }
      if (needs_scram) passwords.emplace(user.username, user.password);
    }
  }
  for (const SaslOptions& user : users.clients) passwords.emplace(user.username, user.password);
  return passwords;
}

// Release 0.3 formatted directories with SCRAM credentials for all users, and those remain in the metadata.
void ExcludeFromScram(const ImageUsers& users, NodeOptions* options) {
  const std::map<std::string, std::string> allowed = ScramPasswordsOf(users, *options);
  std::set<std::string> excluded;
  for (const std::vector<SaslOptions>* kind : {&users.controller, &users.broker}) {
    for (const SaslOptions& user : *kind) {
      if (!allowed.contains(user.username)) excluded.insert(user.username);
    }
  }
  if (!excluded.empty()) options->properties.emplace("quorate.sasl.scram.excluded.users", absl::StrJoin(excluded, ","));
}

// The nodes' own SCRAM users come first and without a password, which keeps their credentials as they are.
void ListClientUsers(const ImageUsers& users, NodeOptions* options) {
  std::vector<std::string> entries;
  for (const auto& [name, password] : ScramPasswordsOf({{}, users.broker, users.controller}, *options))
    entries.push_back(name);
  for (const SaslOptions& user : users.clients) entries.push_back(absl::StrCat(user.username, " ", user.password));
  options->properties.emplace("quorate.sasl.scram.listed.users", absl::StrJoin(entries, ","));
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

void AddBitnamiDefaults(FileSystem* files, ImageProperties* properties) {
  const absl::StatusOr<NodeOptions> options =
      ParseServerProperties("", "", {properties->begin(), properties->end()}, nullptr);
  const auto is_ssl = [](const auto& listener) { return listener.second.protocol() == SecurityProtocol::kSsl; };
  if (!options.ok() || std::ranges::none_of(options->security.listeners, is_ssl)) return;
  properties->emplace("ssl.client.auth", "required");
  // Without a trust store, any certificate of a public authority would be accepted.
  const std::string trust_store = absl::StrCat(kBitnamiStores, "truststore.jks");
  if (!properties->contains("ssl.truststore.certificates") && files->Exists(trust_store).value_or(false)) {
    properties->emplace("ssl.truststore.location", trust_store);
  }
}

void AddImageUsers(const ImageUsers& users, NodeOptions* options) {
  for (auto& [name, listener] : options->security.listeners) {
    if (!listener.sasl.has_value()) continue;
    const bool is_controller = options->IsControllerListener(name);
    const std::vector<SaslOptions>& own = is_controller ? users.controller : users.broker;
    if (listener.login.has_value() && listener.login->mechanism != SaslMechanism::kOAuthBearer &&
        listener.login->username.empty() && !own.empty()) {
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
  ExcludeFromScram(users, options);
  ListClientUsers(users, options);
}

absl::StatusOr<std::vector<ScramUser>> ScramUsersOf(const ImageUsers& users, const NodeOptions& options,
                                                    Random* random) {
  std::vector<ScramUser> all;
  for (const auto& [name, password] : ScramPasswordsOf(users, options)) {
    for (const ScramMechanism mechanism : {ScramMechanism::kSha256, ScramMechanism::kSha512}) {
      absl::StatusOr<ScramUser> user = MakeScramUser(name, mechanism, password, random);
      if (!user.ok()) return user.status();
      all.push_back(*std::move(user));
    }
  }
  return all;
}

}  // namespace quorate::cli
