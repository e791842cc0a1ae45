// Loads a node's configuration from its file, and with --env also from a container's variables and mounts. Every
// command that works on a node's directories uses it, and so finds the same directories as `quorate server`.
//
// The functions keep no state, and write no file.
#ifndef QUORATE_CLI_SERVER_NODE_CONFIG_H_
#define QUORATE_CLI_SERVER_NODE_CONFIG_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cli/common/context.h"
#include "cli/server/container_environment.h"
#include "quorate/node_options.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

struct ConfigArgs {
  std::string config = {};  // the file; optional with `env`
  bool env = false;
  std::vector<std::string> overrides = {};  // KEY=VALUE

  [[nodiscard]] std::string source() const { return config.empty() ? "the environment" : config; }
};

void AddEnvFlag(CLI::App* command, bool* env);
// Adds --config and --env.
void AddConfigOptions(CLI::App* command, ConfigArgs* args);

struct NodeConfig {
  NodeOptions options = {};
  std::string path = {};  // of the named or the mounted file; empty if there is none
  KafkaVariables variables = {};
  ImageUsers users = {};
};

// Warnings go to the error stream.
absl::StatusOr<NodeConfig> LoadNodeConfig(const Context& context, const ConfigArgs& args);
absl::StatusOr<NodeOptions> ReadNodeOptions(const Context& context, const ConfigArgs& args);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_NODE_CONFIG_H_
