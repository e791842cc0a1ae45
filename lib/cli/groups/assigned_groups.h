// Describes groups on the consumer protocol (KIP-848). librdkafka 2.0 reports them as dead, so quorate's own client
// queries them.
#ifndef QUORATE_CLI_GROUPS_ASSIGNED_GROUPS_H_
#define QUORATE_CLI_GROUPS_ASSIGNED_GROUPS_H_

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "cli/groups/group_client.h"

namespace quorate::cli {

// Fills in those of `groups` that use the consumer protocol. Without a plaintext listener, all stay unchanged.
void FillInAssignedGroups(const std::string& bootstrap_server, absl::Duration timeout,
                          std::vector<GroupDescription>* groups);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_GROUPS_ASSIGNED_GROUPS_H_
