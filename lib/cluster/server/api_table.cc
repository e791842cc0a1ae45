#include "cluster/server/api_table.h"

#include <string>

namespace quorate::kafka {

void RespondWith(Exchange* exchange, wire::Value response, int32_t* throttle_time_ms, const absl::Status& outcome) {
  std::string status;
  if (!outcome.ok()) {
    if (KafkaErrorOf(outcome) == wire::kThrottlingQuotaExceeded) exchange->Throttle(DetailOf(outcome)->retry_after);
    if (exchange->call.context.client_id == wire::kAdminClientId) status = EncodeStatus(outcome);
  }
  for (const std::unique_ptr<Amendment>& amendment : exchange->amendments) amendment->Apply(response.address);
  if (throttle_time_ms != nullptr && exchange->throttle > absl::ZeroDuration()) {
    *throttle_time_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(exchange->throttle));
  }
  exchange->Respond(wire::EncodeResponseFrame(exchange->call.header, response, status));
}

AnyReply::~AnyReply() {
  if (exchange_ != nullptr) exchange_->Close("the handler sent no response");
}

void AnyReply::Nothing() && {
  const std::shared_ptr<Exchange> exchange = std::move(exchange_);
  exchange->amendments.empty() ? exchange->RespondWithNothing()
                               : exchange->Close("part of a request with acks=0 was refused");
}

void AnyReply::Close(absl::string_view why) && { std::exchange(exchange_, nullptr)->Close(why); }

void AnyReply::Send(wire::Value response, int32_t* throttle_time_ms, const absl::Status& outcome) {
  RespondWith(std::exchange(exchange_, nullptr).get(), response, throttle_time_ms, outcome);
}

void ApiTable::Add(wire::ApiKey key, RowOptions options, std::unique_ptr<const AnyHandler> handler) {
  Row row{&wire::ApiOf(key), options, nullptr};
  row.handle = [guard = guard_, handler = std::move(handler)](const std::shared_ptr<Exchange>& exchange) {
    const Guard::Stopwatch stopwatch(*guard, exchange->call);
    return handler->Run(*guard, exchange);
  };
  rows_.insert_or_assign(key, std::move(row));
}

}  // namespace quorate::kafka
