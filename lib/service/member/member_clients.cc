#include "service/member/member_clients.h"

#include <utility>

namespace quorate::service {
namespace {

struct MemberClients final : MemberService {
  explicit MemberClients(std::unique_ptr<ProposalService> running) : service(std::move(running)) {}
  void Drain(absl::Duration grace) override { service->Stop(grace); }
  std::unique_ptr<ProposalService> service;
};

MemberAccess::Operation MemberOperationOf(ProposalAccess::Operation operation) {
  if (operation == ProposalAccess::Operation::kPropose) return MemberAccess::Operation::kWrite;
  return operation == ProposalAccess::Operation::kRead ? MemberAccess::Operation::kRead
                                                       : MemberAccess::Operation::kJoin;
}

}  // namespace

absl::StatusOr<std::unique_ptr<MemberService>> ServeClients(const RemoteClients& clients, TcpListener* listener,
                                                            MakeGrpcLinks grpc, const MemberService::Parts& parts) {
  ProposalServiceOptions options{.node = parts.node,
                                 .query = clients.query,
                                 .leader_endpoint = clients.leader_endpoint,
                                 .executors = parts.executors,
                                 .log_sink = parts.log_sink,
                                 .deferrable_query = clients.deferrable_query,
                                 .use_grpc = grpc != nullptr};
  if (parts.authorize != nullptr) {
    options.authorize = [authorize = parts.authorize](const ProposalAccess& access) {
      return authorize({MemberOperationOf(access.operation), access.principal});
    };
  }
  absl::StatusOr<std::unique_ptr<ProposalService>> service = CreateService(std::move(options), listener, grpc);
  if (!service.ok()) return service.status();
  return std::make_unique<MemberClients>(*std::move(service));
}

}  // namespace quorate::service
