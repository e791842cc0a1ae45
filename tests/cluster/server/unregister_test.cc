// UnregisterBroker removes a broker's registration, and fails for a broker that isn't registered.
#include "cluster/requests/admin_codec.h"
#include "cluster/server/small_cluster.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/quorum.h"

namespace quorate::kafka {
namespace {

TEST_CASE("UnregisterBroker removes a broker that won't come back", "[kafka]") {
  testing::SmallCluster cluster({1, 2});
  cluster.requests.On<controller::UnregisterBrokerRequest>([&](const controller::UnregisterBrokerRequest& request,
                                                               const CallContext&) {
    auto answer = cluster.cluster.Take(cluster.cluster.controller().UnregisterBroker(request, cluster.cluster.ctx()));
    cluster.requests.image = cluster.cluster.image();
    return answer;
  });
  cluster.Fence(2);
  wire::UnregisterBrokerRequest request;
  request.broker_id = 2;
  const auto response = cluster.Ask<wire::UnregisterBrokerResponse>(request, 0);
  CHECK(response.error_code == wire::kNone);
  CHECK_FALSE(response.error_message.has_value());
  CHECK(cluster.cluster.image()->FindBroker(NodeId(2)) == nullptr);
  CHECK(cluster.cluster.image()->FindBroker(NodeId(1)) != nullptr);
  const auto again = cluster.Ask<wire::UnregisterBrokerResponse>(request, 0);
  CHECK(again.error_code == wire::kBrokerIdNotRegistered);
  CHECK(again.error_message.has_value());
}

}  // namespace
}  // namespace quorate::kafka
