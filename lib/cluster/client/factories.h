// File: cluster/client/factories.h
//
// What the clients' two factories share. CreateTcp belongs to the cluster layer. Create adds gRPC and OAuth to it
// (full_clients.cc).
#ifndef QUORATE_CLUSTER_CLIENT_FACTORIES_H_
#define QUORATE_CLUSTER_CLIENT_FACTORIES_H_

#include <memory>

#include "absl/status/statusor.h"
#include "cluster/client/server_connections.h"
#include "quorate/admin_client.h"
#include "quorate/owner_client.h"

namespace quorate::client {

class ClusterClient;

// Whether `security` logs in with OAUTHBEARER, and nothing fetches its tokens yet.
inline bool LacksTokenSource(const ClientSecurity& security) {
  return security.sasl.has_value() && security.sasl->mechanism == SaslMechanism::kOAuthBearer &&
         security.sasl->oauth.source == nullptr;
}

// `options` must have passed ClusterClient::Check.
std::unique_ptr<AdminClient> NewAdminClient(AdminClientOptions options);
// For requests that AdminClient doesn't offer. Null if `admin` is an application's own implementation.
ClusterClient* ClusterClientOf(AdminClient& admin);

using AdminFactory = absl::StatusOr<std::unique_ptr<AdminClient>> (*)(AdminClientOptions options);
absl::StatusOr<std::unique_ptr<OwnerClient>> NewOwnerClient(OwnerClientOptions options, AdminFactory create_admin);

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_FACTORIES_H_
