// Produce. This file just turns on pipelining, and suppresses the response if acks=0. broker/serve/produce_handler.cc
// does the work: it validates each batch, and passes the batch to its partition.
#include "wire/messages/produce.h"

#include <algorithm>
#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

using wire::ProduceRequest;
using wire::ProduceResponse;

bool HasError(const ProduceResponse& response) {
  return std::any_of(response.responses.begin(), response.responses.end(), [](const auto& topic) {
    return std::any_of(topic.partition_responses.begin(), topic.partition_responses.end(),
                       [](const auto& partition) { return partition.error_code != wire::kNone; });
  });
}

// A producer with acks=0 reads no response. The broker can signal an error only by closing the connection. The client
// then looks up the leader again (K-P1).
broker::ResponseCallback<ProduceResponse> WithoutResponse(Reply<ProduceResponse> reply) {
  return [reply = std::move(reply)](const ProduceResponse& response) mutable {
    if (HasError(response)) {
      std::move(reply).Close("the broker refused a batch that was sent with acks=0");
    } else {
      std::move(reply).Nothing();
    }
  };
}

}  // namespace

void ServeProduce(const Backend& backend, ApiTable* table) {
  // Produce is pipelined, so that the broker can accept a producer's next batch while the previous batch is still being
  // written and replicated.
  table->Serve<ProduceRequest, ProduceResponse>(
      {.pipelined = true},
      [replicas = backend.replicas](const Call& call, ProduceRequest request, Reply<ProduceResponse> reply) {
        const bool wants_response = request.acks != 0;
        replicas->Produce(call.context, call.version(), std::move(request), call.frame,
                          wants_response ? broker::ResponseCallback<ProduceResponse>(std::move(reply))
                                         : WithoutResponse(std::move(reply)));
      });
}

}  // namespace quorate::kafka
