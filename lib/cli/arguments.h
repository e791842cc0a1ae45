// Command lines as people type them for Kafka's tools: a long option may have one dash, as in `-topic mail`.
#ifndef QUORATE_CLI_ARGUMENTS_H_
#define QUORATE_CLI_ARGUMENTS_H_

#include <string>
#include <vector>

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

// Gives such options their second dash. `app` has all commands; `args` are the arguments after the program's name.
void CompleteDashes(const CLI::App& app, std::vector<std::string>* args);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ARGUMENTS_H_
