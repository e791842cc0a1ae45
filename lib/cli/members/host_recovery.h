// File: cli/members/host_recovery.h
//
// `quorate member inspect` and `recover` for the directories of stopped hosts. A recovery takes one group at a time,
// because a directory can't tell which of its groups have lost their majority.
#ifndef QUORATE_CLI_MEMBERS_HOST_RECOVERY_H_
#define QUORATE_CLI_MEMBERS_HOST_RECOVERY_H_

#include <string>
#include <vector>

#include "cli/common/context.h"
#include "cli/storage/storage_recovery.h"

namespace quorate::cli {

// Without `group`, it shows all groups.
int RunHostInspection(const std::vector<std::string>& paths, const std::string& group, const Context& context);
int RunHostRecovery(const std::vector<std::string>& paths, const std::string& group, const RecoveryArgs& args,
                    const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MEMBERS_HOST_RECOVERY_H_
