#include "cli/arguments.h"

#include <CLI/CLI.hpp>

#include "absl/strings/str_cat.h"

namespace quorate::cli {
namespace {

bool Knows(const CLI::App* command, const std::string& option) {
  for (; command != nullptr; command = command->get_parent()) {
    if (command->get_option_no_throw(option) != nullptr) return true;
  }
  return false;
}

}  // namespace

void CompleteDashes(const CLI::App& app, std::vector<std::string>* args) {
  const CLI::App* command = &app;
  for (std::string& arg : *args) {
    if (arg == "--") return;
    for (const CLI::App* below : command->get_subcommands([](const CLI::App*) { return true; })) {
      if (below->get_name() == arg) {
        command = below;
        break;
      }
    }
    // Short options, -t and -tvalue, stay as they are.
    if (arg.size() < 3 || arg[0] != '-' || arg[1] == '-') continue;
    if (Knows(command, absl::StrCat("-", arg.substr(0, arg.find('='))))) arg.insert(0, 1, '-');
  }
}

}  // namespace quorate::cli
