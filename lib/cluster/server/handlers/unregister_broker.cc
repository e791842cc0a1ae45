// UnregisterBroker: removes a broker's registration (KIP-631). The active controller does the work, in
// controller/registry.cc.
#include <utility>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "wire/messages/quorum.h"

namespace quorate::kafka {

void ServeUnregisterBroker(const Backend& backend, ApiTable* table) {
  using wire::UnregisterBrokerRequest;
  using wire::UnregisterBrokerResponse;
  table->Serve<UnregisterBrokerRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const UnregisterBrokerRequest& request, Reply<UnregisterBrokerResponse> reply) {
        backend.requests->Call(
            controller::UnregisterBrokerRequest{NodeId(request.broker_id)}, call.context,
            [reply = std::move(reply)](const absl::StatusOr<controller::UnregisterBrokerResponse>& result) mutable {
              UnregisterBrokerResponse response;
              response.error_code = ErrorCodeOf(result.status());
              response.error_message = ErrorMessageOf(result.status());
              std::move(reply)(std::move(response));
            });
      });
}

}  // namespace quorate::kafka
