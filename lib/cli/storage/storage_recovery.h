// File: cli/storage/storage_recovery.h
//
// quorate storage recover-quorum: shows what the survivors of a lost majority hold, and forms a new quorum from the
// best of them (quorate/quorum_recovery.h).
#ifndef QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_
#define QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/common/context.h"

namespace quorate::cli {

struct RecoveryArgs {
  std::vector<std::string> configs = {};
  std::vector<int32_t> other_brokers = {};  // survivors on other machines
  bool execute = false;
  int32_t rejoin_epoch = 0;  // 0: not given
};

int RunStorageRecovery(const RecoveryArgs& args, const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_STORAGE_STORAGE_RECOVERY_H_
