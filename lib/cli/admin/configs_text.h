// Parses and prints the text of `quorate configs`, in the formats of Kafka's kafka-configs.sh.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLI_ADMIN_CONFIGS_TEXT_H_
#define QUORATE_CLI_ADMIN_CONFIGS_TEXT_H_

#include <ostream>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cli/common/output.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

// Parses the value of --add-config, such as "retention.ms=1000,cleanup.policy=[compact,delete]". A value that contains
// commas must be enclosed in square brackets.
absl::StatusOr<std::vector<ConfigChange>> ParseAddedConfigs(absl::string_view text);
// Parses one KEY=VALUE into a change that sets the key. An error message begins with `where`.
absl::StatusOr<ConfigChange> ParseConfig(absl::string_view pair, absl::string_view where);
// Parses the file of --add-config-file, which has Java's properties format.
absl::StatusOr<std::vector<ConfigChange>> ParseConfigFile(absl::string_view text, absl::string_view path);
// Parses the value of --delete-config, a comma-separated list of keys.
std::vector<ConfigChange> ParseDeletedConfigs(absl::string_view text);

// Returns "topic orders" or "broker 1". Returns an empty string if the resource is the cluster-wide broker default.
std::string ShownResource(const ConfigResource& resource);

// Prints the values that are set on each resource itself. If `all` is true, also prints the inherited values.
void PrintConfigs(std::ostream& out, OutputFormat format, const std::vector<ResourceDescription>& resources, bool all);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_CONFIGS_TEXT_H_
