// Configures a node through environment variables, as the container images of Apache Kafka and of Bitnami do.
// KAFKA_NODE_ID and KAFKA_CFG_NODE_ID both set node.id; in a name, "__" stands for '_' and "___" for '-'.
//
// Pure functions.
#ifndef QUORATE_CLI_SERVER_VARIABLES_H_
#define QUORATE_CLI_SERVER_VARIABLES_H_

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/log_sink.h"

namespace quorate::cli {

using Environment = std::map<std::string, std::string>;
Environment ProcessEnvironment();

struct KafkaVariables {
  // The variables that set a key. Those for a JVM and those that Kubernetes injects for a service aren't among them.
  std::vector<std::string> names = {};
  std::map<std::string, std::string> properties = {};
  std::string cluster_id = {};           // empty: not given
  std::string initial_controllers = {};  // as for quorate storage format
  std::optional<LogLevel> log_level = {};
};
KafkaVariables ReadKafkaVariables(const Environment& environment);

// Adds the image's defaults for a node that has no file. Without process.roles, these describe a cluster of one node.
void AddImageDefaults(std::map<std::string, std::string>* properties);

// The id with which the image formats a directory if CLUSTER_ID isn't set.
inline constexpr char kImageClusterId[] = "5L6g3nShT-eMCtK--X86sw";

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_VARIABLES_H_
