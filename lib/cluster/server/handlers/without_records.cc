// The requests that reach a broker although it has no replicas and no coordinators, because their senders choose any
// broker, or all of them.
#include <utility>

#include "cluster/registration/producer_id_pool.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/producer_rule.h"
#include "wire/messages/groups.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {
namespace {

// Only the failure detector's probes get a response.
void ServeProbes(const Backend& backend, ApiTable* table) {
  table->Serve<wire::ListOffsetsRequest>(
      {.needs = kAnyone},
      [hangs = backend.redirects_clients](const Call& /*call*/, const wire::ListOffsetsRequest& request,
                                          Reply<wire::ListOffsetsResponse> reply) {
        if (!request.topics.empty()) return std::move(reply).Close("this broker stores no records");
        hangs() ? std::move(reply).Close(kRedirected) : std::move(reply)({});
      });
}

template <typename Request, typename Response>
void ServeEmptyList(ApiTable* table) {
  table->Serve<Request>({.needs = kAnyone}, [](const Call& /*call*/, const Request& /*request*/,
                                               Reply<Response> reply) { std::move(reply)({}); });
}

// An idempotent producer asks any broker for its id, often the one at which it bootstraps. Java's producer fails for
// good if that broker lacks the API.
void ServeProducerIds(const Backend& backend, ApiTable* table) {
  table->Serve<wire::InitProducerIdRequest>(
      {.needs = AuthorizeProducer},
      [ids = backend.producer_ids](const Call& /*call*/, const wire::InitProducerIdRequest& request,
                                   Reply<wire::InitProducerIdResponse> reply) {
        if (!request.transactional_id.has_value()) return ids->InitProducer(std::move(reply));
        wire::InitProducerIdResponse refusal;
        refusal.error_code = wire::kNotCoordinator;
        std::move(reply)(std::move(refusal));
      });
}

}  // namespace

void ServeWithoutRecords(const Backend& backend, ApiTable* table) {
  if (backend.producer_ids == nullptr) return;
  ServeProbes(backend, table);
  ServeEmptyList<wire::ListGroupsRequest, wire::ListGroupsResponse>(table);
  ServeEmptyList<wire::ListTransactionsRequest, wire::ListTransactionsResponse>(table);
  ServeProducerIds(backend, table);
}

}  // namespace quorate::kafka
