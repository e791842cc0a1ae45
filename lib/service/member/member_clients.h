// File: service/member/member_clients.h
//
// Turns QuorumMemberOptions::clients into a ProposalService on the member's port.
#ifndef QUORATE_SERVICE_MEMBER_MEMBER_CLIENTS_H_
#define QUORATE_SERVICE_MEMBER_MEMBER_CLIENTS_H_

#include <memory>

#include "absl/status/statusor.h"
#include "quorate/member_service.h"
#include "quorate/transport_adapters.h"
#include "service/client/socket_links.h"

namespace quorate::service {

// The service forwards over gRPC unless `grpc` is null.
absl::StatusOr<std::unique_ptr<MemberService>> ServeClients(const RemoteClients& clients, TcpListener* listener,
                                                            MakeGrpcLinks grpc, const MemberService::Parts& parts);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_MEMBER_CLIENTS_H_
