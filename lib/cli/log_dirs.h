// `quorate log-dirs`: kafka-log-dirs.sh.
#ifndef QUORATE_CLI_LOG_DIRS_H_
#define QUORATE_CLI_LOG_DIRS_H_

#include "cli/common/context.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

void AddLogDirsCommand(CLI::App* app, Context* context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_LOG_DIRS_H_
