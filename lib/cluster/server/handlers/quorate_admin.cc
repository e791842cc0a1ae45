// QuorateAdmin: quorate's own API, for the admin methods that no Kafka API fully covers. This file only forwards the
// call. cluster/requests/request_table.h maps each method to the code that executes it.
#include <algorithm>
#include <utility>

#include "cluster/requests/methods.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "quorate/status.h"
#include "wire/messages/quorate.h"

namespace quorate::kafka {
namespace {

// The admin methods that clients may call through QuorateAdmin. All other methods use Kafka's own APIs. Kafka has
// APIs for AlterConfigs and UnregisterBroker too, but those APIs have no timeout field. Without a timeout, the node
// would keep working on a request after the client has given up, so both methods are in this list.
constexpr absl::string_view kCarriedMethods[] = {
    requests::kListTopics,     requests::kDescribeTopics,  requests::kDescribeCluster,  requests::kDescribeConfigs,
    requests::kDescribeQuorum, requests::kAddController,   requests::kRemoveController, requests::kTransferLeadership,
    requests::kAlterConfigs,   requests::kUnregisterBroker};

}  // namespace

void ServeQuorateAdmin(const Backend& backend, ApiTable* table) {
  using wire::QuorateAdminRequest;
  using wire::QuorateAdminResponse;
  table->Serve<QuorateAdminRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const QuorateAdminRequest& request, Reply<QuorateAdminResponse> reply) {
        auto respond = [reply = std::move(reply)](absl::StatusOr<std::string> payload) mutable {
          const absl::Status status = payload.status();
          std::move(reply)({ErrorCodeOf(status), std::move(payload).value_or("")}, status);
        };
        if (std::count(std::begin(kCarriedMethods), std::end(kCarriedMethods), request.method) == 0) {
          return respond(MakeKafkaError(wire::kInvalidRequest, "QuorateAdmin doesn't support this method"));
        }
        CallContext context = WithTimeout(backend, call, request.timeout_ms);
        context.on_controller_listener = call.listener == kControllerListeners;
        backend.requests->CallEncoded(request.method, request.payload, context, std::move(respond));
      });
}

}  // namespace quorate::kafka
