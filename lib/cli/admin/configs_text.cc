#include "cli/admin/configs_text.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/common/client_properties.h"
#include "cli/common/context.h"
#include "cli/common/json_output.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

// Returns Kafka's name for the source.
absl::string_view NameOf(ConfigSource source) {
  switch (source) {
    case ConfigSource::kTopic:
      return "DYNAMIC_TOPIC_CONFIG";
    case ConfigSource::kBroker:
      return "DYNAMIC_BROKER_CONFIG";
    case ConfigSource::kAllBrokers:
      return "DYNAMIC_DEFAULT_BROKER_CONFIG";
    case ConfigSource::kFile:
      return "STATIC_BROKER_CONFIG";
    case ConfigSource::kDefault:
      return "DEFAULT_CONFIG";
    case ConfigSource::kGroup:
      return "DYNAMIC_GROUP_CONFIG";
    case ConfigSource::kBrokerLogger:
      return "DYNAMIC_BROKER_LOGGER_CONFIG";
  }
  return "UNKNOWN";
}

absl::string_view TypeNameOf(const ConfigResource& resource) {
  if (resource.type == ConfigResource::Type::kBrokerLogger) return "broker-logger";
  if (resource.type == ConfigResource::Type::kGroup) return "group";
  return resource.type == ConfigResource::Type::kTopic ? "topic" : "broker";
}

// Splits at the commas that are outside of brackets.
std::vector<absl::string_view> SplitOutsideBrackets(absl::string_view text) {
  std::vector<absl::string_view> parts;
  size_t begin = 0;
  bool inside = false;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '[') inside = true;
    if (text[i] == ']') inside = false;
    if (text[i] != ',' || inside) continue;
    parts.push_back(text.substr(begin, i - begin));
    begin = i + 1;
  }
  parts.push_back(text.substr(begin));
  return parts;
}

// As in Java's Properties, a later value of a key replaces an earlier one.
void PutConfig(ConfigChange change, std::vector<ConfigChange>* changes) {
  std::erase_if(*changes, [&](const ConfigChange& earlier) { return earlier.key == change.key; });
  changes->push_back(std::move(change));
}

// Whether the value was set on the resource itself, rather than inherited from a default.
bool IsOwn(const ConfigResource& resource, const ConfigDescription& config) {
  if (resource.type == ConfigResource::Type::kTopic) return config.source == ConfigSource::kTopic;
  if (resource.type == ConfigResource::Type::kGroup) return config.source == ConfigSource::kGroup;
  if (resource.type == ConfigResource::Type::kBrokerLogger) return true;
  return config.source == (resource.name.empty() ? ConfigSource::kAllBrokers : ConfigSource::kBroker);
}

Json AsJson(const ConfigDescription& config) {
  Json synonyms = Json::array();
  for (const ConfigDescription::Synonym& synonym : config.synonyms) {
    synonyms.push_back(Json{{"name", synonym.key},
                            {"value", synonym.value ? Json(*synonym.value) : Json(nullptr)},
                            {"source", NameOf(synonym.source)}});
  }
  return Json{{"name", config.key},
              {"value", config.value ? Json(*config.value) : Json(nullptr)},
              {"source", NameOf(config.source)},
              {"sensitive", config.sensitive},
              {"readOnly", config.read_only},
              {"synonyms", std::move(synonyms)}};
}

void PrintConfig(std::ostream& out, const ConfigDescription& config) {
  const std::string synonyms =
      absl::StrJoin(config.synonyms, ", ", [](std::string* text, const ConfigDescription::Synonym& synonym) {
        absl::StrAppend(text, NameOf(synonym.source), ":", synonym.key, "=", synonym.value.value_or("null"));
      });
  out << "  " << ReadableText(config.key) << '=' << ReadableText(config.value.value_or("null"))
      << " sensitive=" << (config.sensitive ? "true" : "false") << " synonyms={" << ReadableText(synonyms) << "}\n";
}

}  // namespace

absl::StatusOr<ConfigChange> ParseConfig(absl::string_view pair, absl::string_view where) {
  const size_t equals = pair.find('=');
  const absl::string_view key = absl::StripAsciiWhitespace(pair.substr(0, equals));
  if (equals == absl::string_view::npos || key.empty()) {
    // Mention the [a,b] syntax only for --add-config, because no other option splits its value at commas.
    return Bad(absl::StrCat(where, ": '", pair, "' isn't KEY=VALUE",
                            where == "--add-config" ? "; a value with commas is written [a,b]" : ""));
  }
  ConfigChange change;
  change.key = std::string(key);
  change.value = std::string(absl::StripAsciiWhitespace(pair.substr(equals + 1)));
  return change;
}

absl::StatusOr<std::vector<ConfigChange>> ParseAddedConfigs(absl::string_view text) {
  std::vector<ConfigChange> changes;
  for (const absl::string_view pair : SplitOutsideBrackets(WithoutTrailingCommas(text))) {
    absl::StatusOr<ConfigChange> change = ParseConfig(pair, "--add-config");
    if (!change.ok()) return change.status();
    std::string& value = change->value;
    value.erase(std::remove_if(value.begin(), value.end(), [](char c) { return c == '[' || c == ']'; }), value.end());
    PutConfig(*std::move(change), &changes);
  }
  return changes;
}

absl::StatusOr<std::vector<ConfigChange>> ParseConfigFile(absl::string_view text, absl::string_view path) {
  const absl::StatusOr<std::vector<ClientProperty>> properties = ParseClientProperties(text, std::string(path));
  if (!properties.ok()) return properties.status();
  std::vector<ConfigChange> changes;
  for (const auto& [key, value, where] : *properties) {
    PutConfig({key, ConfigChange::Operation::kSet, value}, &changes);
  }
  return changes;
}

std::vector<ConfigChange> ParseDeletedConfigs(absl::string_view text) {
  std::vector<ConfigChange> changes;
  for (const absl::string_view key : absl::StrSplit(text, ',')) {
    if (const absl::string_view name = absl::StripAsciiWhitespace(key); !name.empty()) {
      changes.push_back({std::string(name), ConfigChange::Operation::kDelete, ""});
    }
  }
  return changes;
}

std::string ShownResource(const ConfigResource& resource) {
  if (resource.name.empty()) return "";
  return absl::StrCat(TypeNameOf(resource), " ", ReadableText(resource.name));
}

void PrintConfigs(std::ostream& out, OutputFormat format, const std::vector<ResourceDescription>& resources, bool all) {
  Json list = Json::array();
  for (const ResourceDescription& resource : resources) {
    const std::string shown = ShownResource(resource.resource);
    const bool as_json = format == OutputFormat::kJson;
    if (!as_json && shown.empty()) {
      out << "Default configs for brokers in the cluster are:\n";
    } else if (!as_json) {
      out << (all ? "All" : "Dynamic") << " configs for " << shown << " are:\n";
    }
    Json configs = Json::array();
    for (const ConfigDescription& config : resource.configs) {
      if (!all && !IsOwn(resource.resource, config)) continue;
      if (as_json) {
        configs.push_back(AsJson(config));
      } else {
        PrintConfig(out, config);
      }
    }
    list.push_back(Json{{"type", std::string(TypeNameOf(resource.resource))},
                        {"name", resource.resource.name.empty() ? Json(nullptr) : Json(resource.resource.name)},
                        {"configs", std::move(configs)}});
  }
  if (format == OutputFormat::kJson) WriteJson(out, Json{{"resources", std::move(list)}});
}

}  // namespace quorate::cli
