#include "cli/server/variables.h"

#include <unistd.h>

#include <algorithm>
#include <iterator>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace quorate::cli {
namespace {

// Variables of the JVM and of start scripts, and those that are read by name below.
constexpr absl::string_view kNoKeys[] = {
    "KAFKA_CLUSTER_ID",       "KAFKA_DEBUG",  "KAFKA_HOME", "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_VERSION"};

bool IsForScripts(absl::string_view name) {
  return absl::EndsWith(name, "_OPTS") || absl::StrContains(name, "_LOG4J_") || absl::StartsWith(name, "KAFKA_JMX_") ||
         std::find(std::begin(kNoKeys), std::end(kNoKeys), name) != std::end(kNoKeys);
}

// A service named kafka or kafka-x gives every pod KAFKA_X_SERVICE_HOST, KAFKA_X_PORT=tcp://…, KAFKA_X_PORT_9092_TCP
// and more.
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

// The advertised listeners, each on all interfaces.
std::string ListenersFor(const std::string& advertised) {
  std::vector<std::string> listeners = absl::StrSplit(advertised, ',');
  for (std::string& listener : listeners) {
    const size_t name_end = listener.find("://");
    const size_t port = listener.rfind(':');
    if (name_end == std::string::npos || port == name_end) continue;  // the parser reports it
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
      variables.properties[KeyOfVariable(rest)] = value;  // Bitnami's form wins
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
  if (set.contains("zookeeper.connect") && !set.contains("process.roles")) return;  // the parser explains the change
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

}  // namespace quorate::cli
