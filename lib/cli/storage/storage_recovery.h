// File: cli/storage/storage_recovery.h
//
// `quorate storage recover-quorum` is for a cluster that has lost a majority of its voters. It shows the surviving
// nodes' metadata logs, and forms a new quorum from the most complete log (quorate/quorum_recovery.h).
#ifndef QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_
#define QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/common/context.h"

namespace quorate::cli {

struct RecoveryArgs {
  std::vector<std::string> configs = {};
  std::vector<int32_t> other_brokers = {};  // ids of the surviving brokers on other machines
  bool env = false;
  bool execute = false;
  int32_t rejoin_epoch = 0;  // the value of --rejoin; 0 if not given
};

int RunStorageRecovery(const RecoveryArgs& args, const Context& context);

// The same for the directories of an embedded quorum, which have no properties files.
int RunMemberRecovery(const std::vector<std::string>& paths, const RecoveryArgs& args, const Context& context);
int RunMemberInspection(const std::vector<std::string>& paths, const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_
