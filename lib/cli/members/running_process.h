// File: cli/members/running_process.h
//
// Finds out what kind of process a command's servers are. Members and hosts serve MemberAdminClient. Instances and
// brokers serve AdminClient.
#ifndef QUORATE_CLI_MEMBERS_RUNNING_PROCESS_H_
#define QUORATE_CLI_MEMBERS_RUNNING_PROCESS_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "cli/common/connection.h"
#include "quorate/member_admin.h"

namespace quorate::cli {

struct RunningProcess {
  std::unique_ptr<MemberAdminClient> embedded;  // null for instances and brokers
  bool is_host = false;
  ClusterId group = {};  // as --group names it, or zero
};

// Fails if `group` is given, and the servers aren't hosts.
absl::StatusOr<RunningProcess> ReachProcess(const Context& context, const ConnectionArgs& connection,
                                            const std::string& group = {});

// The error of a command that works on one group at a time.
absl::Status NeedsGroup();

// The general remedies speak of controllers, which members and hosts don't have.
int FailOnProcess(const Context& context, const absl::Status& status);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MEMBERS_RUNNING_PROCESS_H_
