// Produce. This file just turns on pipelining, and suppresses the response if acks=0. broker/serve/produce_handler.cc
// does the work: it validates each batch, and passes the batch to its partition.
#include "wire/messages/produce.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

using wire::ProduceRequest;
using wire::ProduceResponse;

constexpr size_t kUsualOverheadBytes = 256;  // of a request's header, topic names and other fields

// Returns the owner of the request's batches. The broker's cache counts only a batch's size, but keeps its owner alive.
// So the batches move to a buffer of their own if most of the frame is something else, such as unknown tagged fields.
std::shared_ptr<const void> CopyIfPadded(const Call& call, ProduceRequest* request) {
  size_t bytes = 0;
  for (const auto& topic : request->topic_data) {
    for (const auto& partition : topic.partition_data) bytes += partition.records.value_or("").size();
  }
  if (call.frame_bytes <= 2 * bytes + kUsualOverheadBytes) return call.frame;
  auto buffer = std::make_shared<std::string>(bytes, '\0');
  char* next = buffer->data();
  for (auto& topic : request->topic_data) {
    for (auto& partition : topic.partition_data) {
      if (!partition.records.has_value()) continue;
      const size_t size = partition.records->copy(next, partition.records->size());
      partition.records = absl::string_view(next, size);
      next += size;
    }
  }
  return buffer;
}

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

void Authorize(Ruling<wire::ProduceRequest>& r) {
  if (r.request.transactional_id.has_value()) r.Need(kWrite, Resource::TransactionalId(*r.request.transactional_id));
  r.EachTopic(kWrite, &wire::ProduceRequest::topic_data, &wire::ProduceResponse::responses);
}

absl::Status CheckBatches(const wire::ProduceRequest& request) {
  uint64_t batches = 0;
  for (const auto& topic : request.topic_data) batches += topic.partition_data.size();
  return CheckBatchCount(batches, [&request] {
    std::vector<BatchTarget> targets;
    for (const auto& topic : request.topic_data) {
      for (const auto& each : topic.partition_data) targets.emplace_back(topic.topic_id, topic.name, each.index, -1);
    }
    return targets;
  });
}

}  // namespace

void ServeProduce(const Backend& backend, ApiTable* table) {
  if (backend.replicas == nullptr) return;
  // Produce is pipelined, so that the broker can accept a producer's next batch while the previous batch is still being
  // written and replicated.
  table->Serve<ProduceRequest>(
      {.needs = Authorize, .pipelined = true, .check = CheckBatches},
      [replicas = backend.replicas](const Call& call, ProduceRequest request, Reply<ProduceResponse> reply) {
        const bool wants_response = request.acks != 0;
        std::shared_ptr<const void> owner = CopyIfPadded(call, &request);
        replicas->Produce(call.context, call.version(), std::move(request), std::move(owner),
                          wants_response ? broker::ResponseCallback<ProduceResponse>(std::move(reply))
                                         : WithoutResponse(std::move(reply)));
      });
}

}  // namespace quorate::kafka
