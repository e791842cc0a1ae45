// File: cli/common/client_properties.h
//
// Reads a Kafka client's properties in the two forms that Kafka's tools accept: a file (--command-config), or single
// pairs (--command-property KEY=VALUE). Each property remembers where it was given, so that error messages can point to
// that place.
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
  std::string where = {};  // the origin: "client.properties, line 3", or the name of a command-line option
};

// Parses the text as a node parses its own file. Blanks at the end of a value are dropped, unless they are escaped.
absl::StatusOr<std::vector<ClientProperty>> ParseClientProperties(absl::string_view text, const std::string& file);
absl::StatusOr<std::vector<ClientProperty>> ReadClientProperties(FileSystem* files, const std::string& path);

// Parses one pair, such as "acks=all". `option` is the name of the command-line option that supplied the pair.
absl::StatusOr<ClientProperty> ParseClientProperty(const std::string& pair, const std::string& option);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_CLIENT_PROPERTIES_H_
