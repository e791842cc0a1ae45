// The factories of the clients that can speak gRPC, and fetch OAuth tokens.
#include <memory>
#include <utility>

#include "broker/oauth/token_fetcher.h"
#include "cluster/client/cluster_client.h"
#include "cluster/client/factories.h"
#include "quorate/transport_adapters.h"

namespace quorate {

absl::StatusOr<std::unique_ptr<AdminClient>> AdminClient::Create(AdminClientOptions options) {
  if (absl::Status checked = client::ClusterClient::Check(options); !checked.ok()) return checked;
  if (client::LacksTokenSource(options.security)) {
    OAuthLoginOptions& login = options.security.sasl->oauth;
    login.source = oauth::StartTokenSource(login, NullLogSink());
  }
  if (options.use_grpc) options.rpc = NewGrpcRpcClient({.tls = options.security.tls});
  return client::NewAdminClient(std::move(options));
}

absl::StatusOr<std::unique_ptr<OwnerClient>> OwnerClient::Create(OwnerClientOptions options) {
  return client::NewOwnerClient(std::move(options), &AdminClient::Create);
}

}  // namespace quorate
