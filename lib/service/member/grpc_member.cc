// Defines QuorumMember::Open, which opens a member whose port also serves gRPC. The function has its own file, so that
// programs that call only QuorumMember::OpenTcp don't link gRPC.
#include <utility>

#include "quorate/quorum_member.h"
#include "service/client/socket_links.h"
#include "service/member/member_impl.h"

namespace quorate {

absl::StatusOr<std::unique_ptr<QuorumMember>> QuorumMember::Open(QuorumMemberOptions options) {
  return service::OpenGrpcMember(std::move(options), nullptr);
}

absl::StatusOr<std::unique_ptr<QuorumMember>> service::OpenGrpcMember(QuorumMemberOptions options,
                                                                      const NetworkWrapper& wrap) {
  GrpcListener* listener = nullptr;
  service::MemberNetwork network;
  network.listen = [&listener](GrpcListenerOptions wanted) -> absl::StatusOr<std::unique_ptr<TcpListener>> {
    absl::StatusOr<std::unique_ptr<GrpcListener>> made = GrpcListener::Create(std::move(wanted));
    if (!made.ok()) return made.status();
    listener = made->get();
    return std::unique_ptr<TcpListener>(*std::move(made));
  };
  network.make_transport = &NewTcpTransport;
  if (options.use_grpc) {
    network.make_transport = [&listener](TcpTransportOptions wanted) {
      return NewGrpcTransport({.listener = listener,
                               .log_sink = std::move(wanted.log_sink),
                               .authorize_peer = std::move(wanted.authorize_peer)});
    };
    network.grpc = &GrpcLinks;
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
