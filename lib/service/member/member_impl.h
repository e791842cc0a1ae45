// File: service/member/member_impl.h
//
// The implementation behind both QuorumMember::Open and QuorumMember::OpenTcp. The caller supplies the functions that
// create the listener and the transport, so this code doesn't depend on gRPC.
#ifndef QUORATE_SERVICE_MEMBER_MEMBER_IMPL_H_
#define QUORATE_SERVICE_MEMBER_MEMBER_IMPL_H_

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "quorate/quorum_member.h"
#include "service/client/socket_links.h"

namespace quorate::service {

struct MemberNetwork {
  std::function<absl::StatusOr<std::unique_ptr<TcpListener>>(TcpListenerOptions)> listen = {};
  std::function<std::unique_ptr<Transport>(TcpTransportOptions)> make_transport = {};
  MakeGrpcLinks grpc = nullptr;  // null unless the member has `use_grpc`
};

// Opens the member. `options.attach` is ignored.
absl::StatusOr<std::unique_ptr<QuorumMember>> OpenMember(QuorumMemberOptions options, const MemberNetwork& network);

// Lets a TestQuorum put its faults between a member and its network.
using NetworkWrapper = std::function<MemberNetwork(MemberNetwork)>;
// QuorumMember::Open, in quorate::service. `wrap` may be null.
absl::StatusOr<std::unique_ptr<QuorumMember>> OpenGrpcMember(QuorumMemberOptions options, const NetworkWrapper& wrap);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_MEMBER_IMPL_H_
