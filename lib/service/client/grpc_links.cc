// Defines the functions that add gRPC to clients and services. They have their own file, so that programs that call
// only CreateTcp and OpenTcp don't link gRPC.
#include <utility>

#include "service/client/socket_links.h"

namespace quorate {

service::ClientLinks service::GrpcLinks(const GrpcRpcClientOptions& options) {
  return {[tls = options.tls](Executor* executor) { return transport::NewGrpcByteStreamClient(executor, tls); },
          [options] { return NewGrpcRpcClient(options); }};
}

absl::StatusOr<std::unique_ptr<ProposalClient>> ProposalClient::Create(ProposalClientOptions options) {
  return service::CreateClient(std::move(options), &service::GrpcLinks);
}

absl::StatusOr<std::unique_ptr<ProposalService>> ProposalService::Create(ProposalServiceOptions options) {
  GrpcListener* const listener = options.listener;
  return service::CreateService(std::move(options), listener, &service::GrpcLinks);
}

}  // namespace quorate
