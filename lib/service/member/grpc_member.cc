// Defines QuorumMember::Open, which opens a member whose port also serves gRPC. The function has its own file, so that
// programs that call only QuorumMember::OpenTcp don't link gRPC.
#include <utility>

#include "quorate/proposal_service.h"
#include "quorate/quorum_member.h"
#include "service/member/member_impl.h"

namespace quorate {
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

absl::StatusOr<std::unique_ptr<MemberService>> ServeClients(const RemoteClients& clients, GrpcListener* listener,
                                                            const MemberService::Parts& parts) {
  ProposalServiceOptions options{.node = parts.node,
                                 .listener = listener,
                                 .query = clients.query,
                                 .leader_endpoint = clients.leader_endpoint,
                                 .executors = parts.executors,
                                 .log_sink = parts.log_sink,
                                 .deferrable_query = clients.deferrable_query};
  if (parts.authorize != nullptr) {
    options.authorize = [authorize = parts.authorize](const ProposalAccess& access) {
      return authorize({MemberOperationOf(access.operation), access.principal});
    };
  }
  absl::StatusOr<std::unique_ptr<ProposalService>> service = ProposalService::Create(std::move(options));
  if (!service.ok()) return service.status();
  return std::make_unique<MemberClients>(*std::move(service));
}

}  // namespace

absl::StatusOr<std::unique_ptr<QuorumMember>> QuorumMember::Open(QuorumMemberOptions options) {
  return service::OpenGrpcMember(std::move(options), nullptr);
}

absl::StatusOr<std::unique_ptr<QuorumMember>> service::OpenGrpcMember(QuorumMemberOptions options,
                                                                      const NetworkWrapper& wrap) {
  GrpcListener* listener = nullptr;
  const bool use_tcp = options.listener.serve_tcp;
  service::MemberNetwork network;
  network.listen = [&listener](GrpcListenerOptions wanted) -> absl::StatusOr<std::unique_ptr<TcpListener>> {
    absl::StatusOr<std::unique_ptr<GrpcListener>> made = GrpcListener::Create(std::move(wanted));
    if (!made.ok()) return made.status();
    listener = made->get();
    return std::unique_ptr<TcpListener>(*std::move(made));
  };
  network.make_transport = [&listener, use_tcp](TcpTransportOptions wanted) {
    GrpcTransportOptions transport;
    transport.listener = listener;
    transport.log_sink = std::move(wanted.log_sink);
    transport.authorize_peer = std::move(wanted.authorize_peer);
    transport.prefer_tcp = use_tcp;
    return NewGrpcTransport(std::move(transport));
  };
  if (options.clients.has_value()) {
    network.clients = [&listener, clients = *options.clients](const MemberService::Parts& parts) {
      return ServeClients(clients, listener, parts);
    };
  }
  if (options.attach != nullptr) {
    options.attach_rpc = [&listener, attach = std::move(options.attach), attach_rpc = std::move(options.attach_rpc)](
                             QuorumNode* node, RpcServer* server) {
      const absl::Status attached = attach(node, listener);
      return !attached.ok() || attach_rpc == nullptr ? attached : attach_rpc(node, server);
    };
  }
  return service::OpenMember(std::move(options), wrap == nullptr ? network : wrap(network));
}

}  // namespace quorate
