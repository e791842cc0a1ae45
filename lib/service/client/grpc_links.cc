// Defines the functions that add gRPC to clients and services. They have their own file, so that programs that call
// only CreateTcp and OpenTcp don't link gRPC.
#include <utility>

#include "service/client/socket_links.h"
#include "transport/grpc_start.h"

namespace quorate {

const service::GrpcLinks* service::WithGrpc() {
  static constexpr GrpcLinks kLinks{&transport::NewGrpcByteStreamClient, &transport::NewGrpcFallback};
  return &kLinks;
}

absl::StatusOr<std::unique_ptr<ProposalClient>> ProposalClient::Create(ProposalClientOptions options) {
  return service::CreateClient(std::move(options), service::WithGrpc());
}

absl::StatusOr<std::unique_ptr<ProposalService>> ProposalService::Create(ProposalServiceOptions options) {
  GrpcListener* const listener = options.listener;
  return service::CreateService(std::move(options), listener, service::WithGrpc());
}

}  // namespace quorate
