#include "cli/common/arguments.h"

#include <CLI/CLI.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/common/context.h"

namespace quorate::cli {
namespace {

// Returns the option that `arg` names, or null if there is none. `arg` may end in "=VALUE". The search covers `command`
// and its parent commands.
const CLI::Option* OptionNamedBy(const CLI::App* command, const std::string& arg) {
  if (!absl::StartsWith(arg, "-")) return nullptr;
  for (; command != nullptr; command = command->get_parent()) {
    if (const CLI::Option* option = command->get_option_no_throw(arg.substr(0, arg.find('=')))) return option;
  }
  return nullptr;
}

// Returns the subcommand that `arg` names, or else `command` itself.
const CLI::App* CommandAfter(const CLI::App* command, const std::string& arg) {
  const auto named = command->get_subcommands([&arg](const CLI::App* below) { return below->get_name() == arg; });
  return named.empty() ? command : named.front();
}

// Whether CLI11 would split `value` into a list without items, such as "," or "[]".
bool IsEmptyList(const CLI::Option& option, const std::string& value) {
  std::string separators = option.get_allow_extra_args() ? "[,]" : "";
  if (option.get_delimiter() != '\0') separators += option.get_delimiter();
  return value.find_first_not_of(separators) == std::string::npos;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> NormalizeArguments(const CLI::App& app, const std::vector<std::string>& args) {
  std::vector<std::string> normalized;
  const CLI::App* command = &app;
  auto next = args.begin();
  while (next != args.end() && *next != "--") {
    std::string arg = *next++;
    command = CommandAfter(command, arg);
    // A long option with one dash, such as -topic, gets a second dash. Short options (-t, -tvalue) stay as they are.
    const bool has_one_dash = arg.size() > 2 && arg[0] == '-' && arg[1] != '-';
    if (has_one_dash && OptionNamedBy(command, "-" + arg) != nullptr) arg.insert(0, 1, '-');
    if (arg == "--version") return std::vector<std::string>{arg};  // as in Kafka's tools, it overrides all others
    const CLI::Option* const option = OptionNamedBy(command, arg);
    const size_t equals = arg.find('=');
    const bool has_value = equals == std::string::npos ? next != args.end() : absl::StartsWith(arg, "--");
    if (option == nullptr || option->get_items_expected_min() == 0 || !has_value) {
      normalized.push_back(std::move(arg));
      continue;
    }
    const std::string value = equals == std::string::npos ? *next++ : arg.substr(equals + 1);
    if (equals == std::string::npos && absl::StartsWith(value, "--") && OptionNamedBy(command, value) != nullptr) {
      // The message omits the text after '=', which may be a password.
      const std::string other = value.substr(0, value.find('='));
      return Bad(absl::StrCat(arg, " needs a value, but the option ", other,
                              " follows it; if that is the value, write ", option->get_name(), "=", other));
    }
    normalized.push_back(arg.substr(0, equals));
    normalized.push_back(IsEmptyList(*option, value) ? "" : value);
  }
  normalized.insert(normalized.end(), next, args.end());
  return normalized;
}

}  // namespace quorate::cli
