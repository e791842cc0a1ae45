// AdminCommands: the commands of members and hosts, and for a member a QuorumAdmin and the comparison of replicas. All
// are under their process's security settings.
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/quorum_admin/command_server.h"
#include "cluster/requests/methods.h"
#include "quorate/kafka_errors.h"
#include "quorate/member_service.h"
#include "quorate/quorum_admin.h"
#include "security/principal.h"

namespace quorate {
namespace {

struct MemberAdmin final : MemberService {
  std::unique_ptr<MemberService> commands;
  std::unique_ptr<QuorumAdmin> admin;
};

absl::string_view CallerOf(const RpcRequest& call) {
  return call.principal.empty() ? security::kAnonymous : absl::string_view(call.principal);
}

bool MayCommand(const MemberAuthorizer& authorize, const RpcRequest& call) {
  using Operation = MemberAccess::Operation;
  if (authorize == nullptr) return true;
  const Operation operation = call.method == requests::kDescribeQuorum ? Operation::kDescribe : Operation::kAdminister;
  // A forwarded command has the principal of the member that has judged it.
  return authorize({operation, CallerOf(call)}) || authorize({Operation::kJoin, CallerOf(call)});
}

// A member closes its port before it destroys its node, so the handler may keep the pointer.
void ServeComparison(const MemberService::Parts& parts) {
  auto compare = [node = parts.node, authorize = parts.authorize](const RpcRequest& call, RpcReply reply) {
    if (!MayCommand(authorize, call)) {
      return std::move(reply)(
          MakeKafkaError(kafka_errors::kClusterAuthorizationFailed, "the caller may not compare the replicas"));
    }
    // The comparison ends first, so that the caller learns which member is silent.
    node->CompareReplicas(
        call.timeout * 0.8, [reply = std::move(reply)](const absl::StatusOr<ReplicaComparison>& result) mutable {
          if (!result.ok()) return std::move(reply)(result.status());
          std::move(reply)(absl::StrCat(result->AllAgree() ? requests::kReplicasAgree : "", result->ToString()));
        });
  };
  parts.port->Handle(requests::kCompareReplicas, std::move(compare));
}

}  // namespace

MemberService::Factory AdminCommands() {
  return [](const MemberService::Parts& parts) -> absl::StatusOr<std::unique_ptr<MemberService>> {
    if (parts.port == nullptr || parts.files == nullptr) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       "AdminCommands serves only a QuorumMember or a QuorumHost, as its option admin");
    }
    absl::StatusOr<std::unique_ptr<MemberService>> served = commands::ServeCommands(
        parts, [authorize = parts.authorize](MemberAccess::Operation operation, const RpcRequest& call) {
          return authorize == nullptr || authorize({operation, CallerOf(call)});
        });
    if (!served.ok() || parts.host != nullptr) return served;
    absl::StatusOr<std::unique_ptr<RpcClient>> rpc = parts.make_rpc_client();
    if (!rpc.ok()) return rpc.status();
    absl::StatusOr<std::unique_ptr<QuorumAdmin>> admin = QuorumAdmin::Create(
        {.node = parts.node,
         .listener = parts.port,
         .leader_endpoint = parts.leader_endpoint,
         .rpc = *std::move(rpc),
         .authorize = [authorize = parts.authorize](const RpcRequest& call) { return MayCommand(authorize, call); }});
    if (!admin.ok()) return admin.status();
    ServeComparison(parts);
    auto service = std::make_unique<MemberAdmin>();
    service->commands = *std::move(served);
    service->admin = *std::move(admin);
    return service;
  };
}

}  // namespace quorate
