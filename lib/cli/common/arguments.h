// File: cli/common/arguments.h
//
// Rewrites a command line, so that CLI11 reads it as Kafka's tools do:
// * A long option may have one dash, as in `-topic mail`.
// * An option takes exactly the value that was typed for it. CLI11 would skip an empty value, as in `--group=`,
//   and take the next option instead.
// * Every command accepts --version.
#ifndef QUORATE_CLI_COMMON_ARGUMENTS_H_
#define QUORATE_CLI_COMMON_ARGUMENTS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

// `args` excludes the program's name. Fails if an option needs a value but is followed by another long option. For
// example, the shell expands `--group $UNSET --dry-run` to `--group --dry-run`.
absl::StatusOr<std::vector<std::string>> NormalizeArguments(const CLI::App& app, const std::vector<std::string>& args);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_ARGUMENTS_H_
