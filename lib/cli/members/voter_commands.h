// File: cli/members/voter_commands.h
//
// `quorate member list` and `set` show and change the voters of running processes: of members, of a host's group, or of
// a cluster's controllers.
#ifndef QUORATE_CLI_MEMBERS_VOTER_COMMANDS_H_
#define QUORATE_CLI_MEMBERS_VOTER_COMMANDS_H_

#include <string>

#include "cli/common/connection.h"
#include "cli/common/output.h"

namespace quorate::cli {

struct VoterArgs {
  ConnectionArgs connection;
  std::string group;
  OutputFormat format = OutputFormat::kHuman;  // list
  std::string members;                         // set
  bool dry_run = false;                        // set
};

int RunMemberList(const VoterArgs& args, const Context& context);
int RunMemberSet(const VoterArgs& args, const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MEMBERS_VOTER_COMMANDS_H_
