#include "cli/server/remedy_commands.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

// The word after the space with which `text` begins, without the punctuation of the sentence. Empty if there is none.
absl::string_view NextWord(absl::string_view text) {
  if (!absl::ConsumePrefix(&text, " ")) return {};
  if (absl::StartsWith(text, "$(")) return text.substr(0, text.find(')') + 1);
  size_t end = 0;
  for (bool is_quoted = false; end < text.size() && (is_quoted || text[end] != ' '); ++end) {
    if (text[end] == '\'' && (is_quoted || end == 0 || text[end - 1] != '\\')) is_quoted = !is_quoted;
  }
  text = text.substr(0, end);
  return text.substr(0, text.find_last_not_of(",;.") + 1);
}

// An id, a list of members, or a placeholder such as FILE.
bool IsOperand(absl::string_view word) {
  const auto is_capital = [](unsigned char c) { return absl::ascii_isupper(c) || c == '_'; };
  return absl::ascii_isdigit(static_cast<unsigned char>(word.front())) || std::ranges::all_of(word, is_capital);
}

// A command's options include those of the commands above it.
const CLI::Option* FindOption(const std::vector<const CLI::App*>& commands, absl::string_view name) {
  for (const CLI::App* command : commands) {
    if (const CLI::Option* option = command->get_option_no_throw(std::string(name))) return option;
  }
  return nullptr;
}

// Takes the rest of a command line from `text`, and returns its command and subcommands.
std::vector<const CLI::App*> TakeCommandLine(const CLI::App& program, absl::string_view* text) {
  std::vector<const CLI::App*> commands;
  for (bool wants_value = false;;) {
    const absl::string_view word = NextWord(*text);
    if (word.empty()) return commands;
    const std::vector<const CLI::App*> below =
        (commands.empty() ? &program : commands.back())->get_subcommands([word](const CLI::App* each) {
          return each->get_name() == word;
        });
    const CLI::Option* const option = absl::StartsWith(word, "--") ? FindOption(commands, word) : nullptr;
    const bool is_value = wants_value || IsOperand(word);
    if (!is_value && option == nullptr && below.empty()) return commands;
    if (!is_value && option == nullptr) commands.push_back(below.front());
    wants_value = option != nullptr && option->get_items_expected_min() > 0;
    text->remove_prefix(1 + word.size());
  }
}

}  // namespace

std::string WithConnection(absl::string_view remedy, const CLI::App& program, const ConnectionArgs& connection) {
  constexpr absl::string_view kName = "quorate";
  const bool is_broker = !connection.bootstrap_server.empty();
  const char* const flag = is_broker ? "--bootstrap-server" : "--bootstrap-controller";
  const std::string& servers = is_broker ? connection.bootstrap_server : connection.bootstrap_controller;
  std::string completed;
  for (size_t at = remedy.find(kName); at != absl::string_view::npos && !servers.empty(); at = remedy.find(kName)) {
    absl::string_view rest = remedy.substr(at + kName.size());
    const CLI::Option* const option = FindOption(TakeCommandLine(program, &rest), flag);
    absl::StrAppend(&completed, remedy.substr(0, remedy.size() - rest.size()));
    remedy = rest;
    // `member recover` takes a connection only together with another option.
    if (option == nullptr || !option->get_needs().empty()) continue;
    absl::StrAppend(&completed, " ", flag, " ", ShellWord(servers));
    if (!connection.command_config.empty())
      absl::StrAppend(&completed, " --command-config ", ShellWord(connection.command_config));
  }
  return absl::StrCat(completed, remedy);
}

}  // namespace quorate::cli
