// File: cli/storage/storage_recovery.h
//
// `quorate member inspect` and `recover` for members, instances and nodes that have lost a majority of their voters.
// They show the survivors' logs, and form a new quorum from the most complete one (quorate/quorum_recovery.h).
// `quorate storage recover-quorum` is the same recovery.
#ifndef QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_
#define QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/common/context.h"

namespace CLI {
class App;
}  // namespace CLI

namespace quorate::cli {

struct RecoveryArgs {
  std::vector<std::string> configs = {};
  std::vector<int32_t> other_brokers = {};  // ids of the surviving brokers on other machines
  bool env = false;
  bool execute = false;
  int32_t rejoin_epoch = 0;  // the value of --rejoin; 0 if not given
};

// Adds --config and --env, and the options of the recovery itself.
void AddSurvivorConfigs(CLI::App* command, RecoveryArgs* args);
void AddRecoveryOptions(CLI::App* command, RecoveryArgs* args);

// The survivors are `paths`, or else the nodes that `args` configures.
int RunRecovery(const std::vector<std::string>& paths, const RecoveryArgs& args, const Context& context);
int RunInspection(const std::vector<std::string>& paths, const RecoveryArgs& args, const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_
