// File: cli/common/client_properties.h
//
// The properties of a Kafka client, as Kafka's tools take them: from a file (--command-config) or singly
// (--command-property KEY=VALUE). Each records its origin, for error messages.
#ifndef QUORATE_CLI_COMMON_CLIENT_PROPERTIES_H_
#define QUORATE_CLI_COMMON_CLIENT_PROPERTIES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cli/common/context.h"

namespace quorate::cli {

struct ClientProperty {
  std::string key = {};
  std::string value = {};
  std::string where = {};  // "client.properties, line 3", or the option
};

// Java's format: comments, `=`, `:` or blanks after the key, escapes, lines that continue after a backslash.
std::vector<ClientProperty> ParseClientProperties(absl::string_view text, const std::string& file);
absl::StatusOr<std::vector<ClientProperty>> ReadClientProperties(FileSystem* files, const std::string& path);

// "acks=all", as it follows `option`.
absl::StatusOr<ClientProperty> ParseClientProperty(const std::string& pair, const std::string& option);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_CLIENT_PROPERTIES_H_
