// File: cli/server/remedy_commands.h
//
// A node writes its remedies without knowing how their reader reaches the cluster. `quorate health` adds its own
// connection to each command in them, so that the command works as printed.
#ifndef QUORATE_CLI_SERVER_REMEDY_COMMANDS_H_
#define QUORATE_CLI_SERVER_REMEDY_COMMANDS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "cli/common/connection.h"

namespace quorate::cli {

// `program` has all commands, and so says where each ends in the text, and which take a connection.
std::string WithConnection(absl::string_view remedy, const CLI::App& program, const ConnectionArgs& connection);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_REMEDY_COMMANDS_H_
