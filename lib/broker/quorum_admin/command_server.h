// File: broker/quorum_admin/command_server.h
//
// Serves the requests of MemberAdminClient on the port of a member or a host.
#ifndef QUORATE_BROKER_QUORUM_ADMIN_COMMAND_SERVER_H_
#define QUORATE_BROKER_QUORUM_ADMIN_COMMAND_SERVER_H_

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "quorate/member_service.h"

namespace quorate::commands {

// Called from several threads.
using MayCall = std::function<bool(MemberAccess::Operation operation, const RpcRequest& call)>;

// The port's handlers refuse all calls once the result is destroyed.
absl::StatusOr<std::unique_ptr<MemberService>> ServeCommands(const MemberService::Parts& parts, MayCall may_call);

}  // namespace quorate::commands

#endif  // QUORATE_BROKER_QUORUM_ADMIN_COMMAND_SERVER_H_
