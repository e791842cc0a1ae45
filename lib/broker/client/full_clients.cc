// The factories of the clients that can fall back to gRPC, and fetch OAuth tokens.
#include <memory>
#include <utility>

#include "broker/oauth/token_fetcher.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "quorate/transport_adapters.h"

namespace quorate {
namespace {

std::unique_ptr<RpcClient> NewGrpcFallback(const client::Credentials& credentials) {
  GrpcRpcClientOptions options;
  if (credentials.tls != nullptr) options.tls = TlsOptions{.context = credentials.tls};
  return NewGrpcRpcClient(std::move(options));
}

}  // namespace

absl::StatusOr<std::unique_ptr<AdminClient>> AdminClient::Create(AdminClientOptions options) {
  if (absl::Status checked = client::ClusterClient::Check(options); !checked.ok()) return checked;
  if (client::LacksTokenSource(options.security)) {
    OAuthLoginOptions& login = options.security.sasl->oauth;
    login.source = oauth::StartTokenSource(login, NullLogSink());
  }
  return client::NewAdminClient(std::move(options), &NewGrpcFallback);
}

absl::StatusOr<std::unique_ptr<OwnerClient>> OwnerClient::Create(OwnerClientOptions options) {
  return client::NewOwnerClient(std::move(options), &AdminClient::Create);
}

}  // namespace quorate
