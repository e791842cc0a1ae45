// The APIs of the data plane: Produce, Fetch and what belongs to them. The node's replicas do the work; here is what
// concerns the connection.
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

// Who sends with acks=0 reads no answer: a connection that closes is the only way to say that something is wrong, and
// makes the client look for the leader again (K-P1).
broker::Answer<ProduceResponse> WithoutAnswer(Reply<ProduceResponse> reply) {
  return [reply = std::move(reply)](const ProduceResponse& response) mutable {
    if (HasError(response)) {
      std::move(reply).Close("a record that was sent with acks=0 isn't taken");
    } else {
      std::move(reply).Nothing();
    }
  };
}

// An API whose requests and answers go to the replicas and back as they are.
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
  // A producer's next batch is taken while the one before waits for the disk and for followers.
  table->Serve<ProduceRequest, ProduceResponse>(
      {.pipelined = true},
      [replicas = backend.replicas](const Call& call, ProduceRequest request, Reply<ProduceResponse> reply) {
        const bool wants_answer = request.acks != 0;
        replicas->Produce(
            call.context, call.version(), std::move(request), call.frame,
            wants_answer ? broker::Answer<ProduceResponse>(std::move(reply)) : WithoutAnswer(std::move(reply)));
      });
  // A follower that has a further partition to name doesn't wait for its parked fetch: the new one ends it (K-F11).
  Pass<wire::FetchRequest, wire::FetchResponse>(backend, &Replicas::Fetch, table, {.pipelined_for_brokers = true});
  Pass<wire::ListOffsetsRequest, wire::ListOffsetsResponse>(backend, &Replicas::ListOffsets, table);
  Pass<wire::OffsetForLeaderEpochRequest, wire::OffsetForLeaderEpochResponse>(backend, &Replicas::OffsetForLeaderEpoch,
                                                                              table);
  Pass<wire::DeleteRecordsRequest, wire::DeleteRecordsResponse>(backend, &Replicas::DeleteRecords, table);
  Pass<wire::InitProducerIdRequest, wire::InitProducerIdResponse>(backend, &Replicas::InitProducerId, table);
}

}  // namespace quorate::kafka
