#include "cli/server/node_config.h"

#include <CLI/CLI.hpp>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/common/client_properties.h"
#include "cli/server/container_mounts.h"

namespace quorate::cli {
namespace {

constexpr char kImageHttpListener[] = ":9404";

absl::StatusOr<std::vector<std::pair<std::string, std::string>>> ParseOverrides(const std::vector<std::string>& texts) {
  std::vector<std::pair<std::string, std::string>> overrides;
  for (const std::string& text : texts) {
    const size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       absl::StrCat("--override: '", text, "' isn't KEY=VALUE, such as node.id=1"));
    }
    overrides.emplace_back(text.substr(0, equals), text.substr(equals + 1));
  }
  return overrides;
}

absl::StatusOr<NodeOptions> ReadOptionsFile(const Context& context, const std::string& path,
                                            const std::vector<std::pair<std::string, std::string>>& overrides) {
  absl::StatusOr<std::string> text = ReadFile(context.files, path);
  if (!text.ok()) return text.status();
  std::vector<std::string> warnings;
  absl::StatusOr<NodeOptions> options = ParseServerProperties(*text, path, overrides, &warnings);
  for (const std::string& warning : warnings) Warn(context, warning);
  return options;
}

// The configuration file: the one on the command line, or else the one that is mounted into the container.
struct ServerFile {
  std::string path = {};                         // empty: there is none
  std::map<std::string, std::string> keys = {};  // only with --env
};

absl::StatusOr<ServerFile> FindServerFile(const ConfigArgs& args, const std::optional<ContainerMounts>& mounts,
                                          const Context& context) {
  const absl::StatusOr<std::string> path =
      args.config.empty() && mounts.has_value() ? mounts->FindConfig() : args.config;
  if (!path.ok()) return path.status();
  if (args.config.empty() && mounts.has_value()) {
    const absl::StatusOr<std::vector<std::string>> warnings = mounts->CheckUnreadConfigs(*path);
    if (!warnings.ok()) return warnings.status();
    for (const std::string& warning : *warnings) Warn(context, warning);
  }
  ServerFile file{.path = *path};
  if (file.path.empty() || !args.env) return file;
  const absl::StatusOr<std::vector<ClientProperty>> properties = ReadClientProperties(context.files, file.path);
  if (!properties.ok()) return properties.status();
  for (const ClientProperty& property : *properties) file.keys[property.key] = property.value;
  return file;
}

// The order of precedence is --override, the variables, the file, the image's defaults.
absl::StatusOr<NodeOptions> ReadServerOptions(const ConfigArgs& args, const KafkaVariables& variables,
                                              const ServerFile& file, const std::optional<ContainerMounts>& mounts,
                                              const Context& context) {
  const auto overrides = ParseOverrides(args.overrides);
  if (!overrides.ok()) return overrides.status();
  std::map<std::string, std::string> properties;
  if (args.env) {
    properties = variables.properties;
    for (const std::string& warning : variables.warnings) Warn(context, warning);
  }
  for (const auto& [key, value] : *overrides) properties[key] = value;
  if (mounts.has_value()) {
    const absl::StatusOr<std::vector<std::string>> warnings = mounts->ChooseDataDirectory(file.keys, &properties);
    if (!warnings.ok()) return warnings.status();
    for (const std::string& warning : *warnings) Warn(context, warning);
    if (!file.keys.contains("quorate.http.listener")) properties.emplace("quorate.http.listener", kImageHttpListener);
  }
  if (args.config.empty()) {
    properties.insert(file.keys.begin(), file.keys.end());
    if (absl::Status old = RefuseZooKeeperVariables(variables, properties, mounts.has_value()); !old.ok()) return old;
    if (absl::Status added = AddImageDefaults(&properties, mounts.has_value()); !added.ok()) return added;
    if (variables.is_for_bitnami) AddBitnamiDefaults(context.files, &properties);
    // The parser reads the file's keys itself, so that its messages name their lines.
    std::erase_if(properties, [&](const auto& property) {
      const auto in_file = file.keys.find(property.first);
      return in_file != file.keys.end() && in_file->second == property.second;
    });
  }
  if (!file.path.empty()) return ReadOptionsFile(context, file.path, {properties.begin(), properties.end()});
  std::vector<std::string> warnings;
  auto options = ParseServerProperties("", args.source(), {properties.begin(), properties.end()}, &warnings);
  for (const std::string& warning : warnings) Warn(context, warning);
  return options;
}

}  // namespace

void AddEnvFlag(CLI::App* command, bool* env) {
  command->add_flag("--env", *env, "Find the node's configuration as quorate server --env does");
}

void AddConfigOptions(CLI::App* command, ConfigArgs* args) {
  command->add_option("-c,--config", args->config, "The node's properties file")->type_name("FILE");
  AddEnvFlag(command, &args->env);
}

absl::StatusOr<NodeConfig> LoadNodeConfig(const Context& context, const ConfigArgs& args) {
  if (args.config.empty() && !args.env) return Bad("--config is required, or --env in a container");
  Environment environment = ProcessEnvironment();
  if (args.env) {
    if (absl::Status bad = ReadFileVariables(context.files, &environment); !bad.ok()) return bad;
  }
  std::optional<ContainerMounts> mounts;
  if (const auto root = environment.find(kImageRootVariable); args.env && root != environment.end()) {
    mounts.emplace(context.files, root->second);
  }
  const absl::StatusOr<ServerFile> file = FindServerFile(args, mounts, context);
  if (!file.ok()) return file.status();
  KafkaVariables variables = ReadKafkaVariables(environment);
  // Bitnami's users bring a default for this key, which must not widen the file's choice.
  if (const auto chosen = file->keys.find("sasl.enabled.mechanisms"); chosen != file->keys.end()) {
    variables.properties.insert(*chosen);
  }
  const absl::StatusOr<ImageUsers> users =
      args.env ? TranslateImageSecurity(context.files, &variables.properties) : ImageUsers();
  if (!users.ok()) return users.status();
  absl::StatusOr<NodeOptions> options = ReadServerOptions(args, variables, *file, mounts, context);
  if (!options.ok()) return options.status();
  if (args.env) AddImageUsers(*users, &*options);
  return NodeConfig{*std::move(options), file->path, std::move(variables), *users};
}

absl::StatusOr<NodeOptions> ReadNodeOptions(const Context& context, const ConfigArgs& args) {
  absl::StatusOr<NodeConfig> config = LoadNodeConfig(context, args);
  if (!config.ok()) return config.status();
  return std::move(config->options);
}

}  // namespace quorate::cli
