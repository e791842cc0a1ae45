#include "cluster/server/handlers/controller_requests.h"

#include <memory>
#include <optional>
#include <utility>

#include "cluster/requests/kafka_codec.h"
#include "cluster/server/handlers/errors.h"

namespace quorate::kafka {
namespace {

void PassToController(const Backend& backend, const requests::Row& row, const std::shared_ptr<Exchange>& exchange,
                      const requests::AnyRequest& request) {
  const requests::KafkaCodec& codec = *row.kafka;
  const std::optional<int32_t> timeout_ms = codec.TimeoutMs(request.get());
  const Call& call = exchange->call;
  CallContext context = timeout_ms.has_value() ? WithTimeout(backend, call, *timeout_ms) : call.context;
  context.on_controller_listener = call.listener == kControllerListeners;
  backend.requests->Send(
      row.tag, request, context, [&codec, exchange, request](absl::StatusOr<requests::AnyResponse> result) {
        const absl::Status& outcome = result.status();
        const requests::AnyResponse response =
            result.ok() ? *result : codec.Refuse(request.get(), {ErrorCodeOf(outcome), ErrorMessageOf(outcome)});
        RespondWith(exchange.get(), codec.ResponseValue(response.get()), codec.ThrottleTimeMs(response.get()), outcome);
      });
}

}  // namespace

void ServeControllerRequests(const Backend& backend, const requests::RequestTable& requests, ApiTable* table) {
  for (const std::unique_ptr<const requests::Row>& row : requests.rows()) {
    if (row->kafka == nullptr) continue;
    ApiTable::Row served{
        &wire::ApiOf(row->kafka->key()), {.listeners = kAllListeners, .newest = row->kafka->version()}, nullptr};
    served.handle = [backend, &row = *row, guard = table->guard()](const std::shared_ptr<Exchange>& exchange) {
      const Guard::Stopwatch stopwatch(*guard, exchange->call);
      const std::shared_ptr<void> request = row.kafka->NewRequest();
      if (absl::Status bad = DecodeWithinBounds(exchange.get(), row.kafka->RequestValue(request.get()), {}); !bad.ok())
        return bad;
      if (guard->Admit(AccessRule(kByRow), exchange, request.get())) PassToController(backend, row, exchange, request);
      return absl::OkStatus();
    };
    table->mutable_rows().insert_or_assign(row->kafka->key(), std::move(served));
  }
}

void ServeControllerRequests(const Backend& backend, ApiTable* table) {
  ServeControllerRequests(backend, requests::RequestTable::OfNode(), table);
}

}  // namespace quorate::kafka
