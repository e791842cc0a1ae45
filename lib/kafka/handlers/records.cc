// The data plane's APIs: Produce, Fetch and related ones. The node's replicas do the work; this file handles the
// connection's side.
#include <algorithm>
#include <utility>

#include "broker/replicas.h"
#include "kafka/handlers/backend.h"
#include "wire/errors.h"
#include "wire/messages/delete_records.h"
#include "wire/messages/fetch.h"
#include "wire/messages/init_producer_id.h"
#include "wire/messages/list_offsets.h"
#include "wire/messages/offset_for_leader_epoch.h"
#include "wire/messages/produce.h"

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

// A producer with acks=0 reads no response. Closing the connection is the only way to signal an error, and makes the
// client look up the leader again (K-P1).
broker::ResponseCallback<ProduceResponse> WithoutResponse(Reply<ProduceResponse> reply) {
  return [reply = std::move(reply)](const ProduceResponse& response) mutable {
    if (HasError(response)) {
      std::move(reply).Close("a record that was sent with acks=0 isn't taken");
    } else {
      std::move(reply).Nothing();
    }
  };
}

// Registers an API whose requests and responses pass to and from the replicas unchanged.
template <typename Request, typename Response, typename Method>
void Pass(const Backend& backend, Method method, ApiTable* table, ServeOptions options = {}) {
  table->Serve<Request, Response>(
      options, [replicas = backend.replicas, method](const Call& call, Request request, Reply<Response> reply) {
        (replicas->*method)(call.context, call.version(), std::move(request), std::move(reply));
      });
}

}  // namespace

void ServeRecords(const Backend& backend, ApiTable* table) {
  using broker::Replicas;
  // Accept a producer's next batch while the previous one waits for the disk and the followers.
  table->Serve<ProduceRequest, ProduceResponse>(
      {.pipelined = true},
      [replicas = backend.replicas](const Call& call, ProduceRequest request, Reply<ProduceResponse> reply) {
        const bool wants_response = request.acks != 0;
        replicas->Produce(call.context, call.version(), std::move(request), call.frame,
                          wants_response ? broker::ResponseCallback<ProduceResponse>(std::move(reply))
                                         : WithoutResponse(std::move(reply)));
      });
  // A follower that adds a partition doesn't wait for its parked fetch: the new fetch completes the old one (K-F11).
  Pass<wire::FetchRequest, wire::FetchResponse>(backend, &Replicas::Fetch, table, {.pipelined_for_brokers = true});
  Pass<wire::ListOffsetsRequest, wire::ListOffsetsResponse>(backend, &Replicas::ListOffsets, table);
  Pass<wire::OffsetForLeaderEpochRequest, wire::OffsetForLeaderEpochResponse>(backend, &Replicas::OffsetForLeaderEpoch,
                                                                              table);
  Pass<wire::DeleteRecordsRequest, wire::DeleteRecordsResponse>(backend, &Replicas::DeleteRecords, table);
  Pass<wire::InitProducerIdRequest, wire::InitProducerIdResponse>(backend, &Replicas::InitProducerId, table);
}

}  // namespace quorate::kafka
