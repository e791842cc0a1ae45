// The transaction APIs, including the admin APIs that the kafka-transactions tool uses
// (broker/coordinator/coordinators.h). A request that names several transactional ids is split, and the responses are
// merged in request order.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "broker/coordinator/coordinators.h"
#include "kafka/handlers/backend.h"
#include "kafka/handlers/group_routing.h"
#include "wire/coordinator_key.h"

namespace quorate::kafka {
namespace {

// `done` is called with the coordinator's `Response`.
template <typename Response, typename Done>
void RouteToTransaction(const Backend& backend, int16_t version, transactions::Request request, Done done) {
  backend.transactions->Handle({version}, std::move(request),
                               [done = std::move(done)](transactions::Response response) mutable {
                                 std::move(done)(std::get<Response>(std::move(response)));
                               });
}

template <typename Request, typename Response>
void ServeByCoordinator(const Backend& backend, ApiTable* table) {
  table->Serve<Request, Response>({}, [backend](const Call& call, Request request, Reply<Response> reply) {
    RouteToTransaction<Response>(backend, call.version(), std::move(request), std::move(reply));
  });
}

template <typename Response, typename Result, typename Request>
void RouteToTransactions(const Backend& backend, int16_t version, std::vector<Request> requests,
                         std::vector<Result> Response::*results, Reply<Response> reply) {
  const auto pending = broker::PendingResponse<Response>::Make(std::move(reply));
  (pending->response.*results).resize(requests.size());
  for (size_t i = 0; i < requests.size(); ++i) {
    pending->Expect();
    RouteToTransaction<Result>(backend, version, std::move(requests[i]),
                               [pending, slot = &(pending->response.*results)[i]](Result result) {
                                 *slot = std::move(result);
                                 pending->Done();
                               });
  }
  pending->Done();
}

void AddPartitionsToTxn(const Backend& backend, int16_t version, wire::AddPartitionsToTxnRequest request,
                        Reply<wire::AddPartitionsToTxnResponse> reply) {
  if (version >= transactions::kAddVersionOfBrokers) {
    return RouteToTransactions(backend, version, std::move(request.transactions),
                               &wire::AddPartitionsToTxnResponse::results_by_transaction, std::move(reply));
  }
  transactions::AddRequest add{std::move(request.v3_and_below_transactional_id), request.v3_and_below_producer_id,
                               request.v3_and_below_producer_epoch, false, std::move(request.v3_and_below_topics)};
  RouteToTransaction<transactions::AddResponse>(
      backend, version, std::move(add), [reply = std::move(reply)](transactions::AddResponse added) mutable {
        wire::AddPartitionsToTxnResponse response;
        response.results_by_topic_v3_and_below = std::move(added.topic_results);
        std::move(reply)(std::move(response));
      });
}

// Adds the group's partition of __consumer_offsets to the transaction, as if the client had sent an AddPartitionsToTxn
// request with the same version number.
void AddOffsetsToTxn(const Backend& backend, const MetadataImage& image, int16_t version,
                     const wire::AddOffsetsToTxnRequest& request, Reply<wire::AddOffsetsToTxnResponse> reply) {
  const std::optional<TopicInfo> topic = image.FindTopic(broker::kGroupsTopic);
  if (!topic.has_value()) return std::move(reply)({.error_code = wire::kCoordinatorNotAvailable});
  const int32_t index = wire::CoordinatorPartition(request.group_id, topic->partition_count);
  transactions::AddRequest add{request.transactional_id,
                               request.producer_id,
                               request.producer_epoch,
                               false,
                               {{std::string(broker::kGroupsTopic), {index}}}};
  backend.transactions->Handle(
      {std::min<int16_t>(version, transactions::kAddVersionOfBrokers - 1)}, std::move(add),
      [reply = std::move(reply)](const transactions::Response& response) mutable {
        const wire::ErrorCode error = transactions::ErrorOf(response);
        std::move(reply)(
            {.error_code = error == wire::kUnknownTopicOrPartition ? wire::kCoordinatorLoadInProgress : error});
      });
}

void ServeAddOffsetsToTxn(const Backend& backend, ApiTable* table) {
  using wire::AddOffsetsToTxnRequest;
  using wire::AddOffsetsToTxnResponse;
  table->Serve<AddOffsetsToTxnRequest, AddOffsetsToTxnResponse>(
      {}, [backend](const Call& call, AddOffsetsToTxnRequest request, Reply<AddOffsetsToTxnResponse> reply) {
        const MetadataImagePtr image = backend.requests->Image();
        if (image->FindTopic(broker::kGroupsTopic).has_value()) {
          return AddOffsetsToTxn(backend, *image, call.version(), request, std::move(reply));
        }
        // Create __consumer_offsets here, because clients send FindCoordinator for the group only after this request.
        CreateTopicsAndThen(backend, call, GroupsTopic(PropertiesOf(backend), *image),
                            [backend, version = call.version(), request = std::move(request),
                             reply = std::move(reply)](const MetadataImage& now) mutable {
                              AddOffsetsToTxn(backend, now, version, request, std::move(reply));
                            });
      });
}

void ServeTransactionTools(const Backend& backend, ApiTable* table) {
  ServeByCoordinator<wire::ListTransactionsRequest, wire::ListTransactionsResponse>(backend, table);
  table->Serve<wire::DescribeTransactionsRequest, wire::DescribeTransactionsResponse>(
      {}, [backend](const Call& call, wire::DescribeTransactionsRequest request,
                    Reply<wire::DescribeTransactionsResponse> reply) {
        std::vector<transactions::DescribeRequest> parts;
        for (std::string& id : request.transactional_ids) parts.push_back({std::move(id)});
        RouteToTransactions(backend, call.version(), std::move(parts),
                            &wire::DescribeTransactionsResponse::transaction_states, std::move(reply));
      });
  table->Serve<wire::DescribeProducersRequest, wire::DescribeProducersResponse>(
      {}, [backend](const Call&, const wire::DescribeProducersRequest& request,
                    Reply<wire::DescribeProducersResponse> reply) {
        backend.transactions->DescribeProducers(request, std::move(reply));
      });
}

}  // namespace

void ServeTransactions(const Backend& backend, ApiTable* table) {
  // AddPartitionsToTxn and WriteTxnMarkers are pipelined between brokers. A broker sends these requests for all its
  // producers over one connection, so one slow request would otherwise delay every producer.
  table->Serve<wire::AddPartitionsToTxnRequest, wire::AddPartitionsToTxnResponse>(
      {.pipelined_for_brokers = true}, [backend](const Call& call, wire::AddPartitionsToTxnRequest request,
                                                 Reply<wire::AddPartitionsToTxnResponse> reply) {
        AddPartitionsToTxn(backend, call.version(), std::move(request), std::move(reply));
      });
  table->Serve<wire::WriteTxnMarkersRequest, wire::WriteTxnMarkersResponse>(
      {.pipelined_for_brokers = true},
      [backend](const Call&, const wire::WriteTxnMarkersRequest& request, Reply<wire::WriteTxnMarkersResponse> reply) {
        backend.transactions->WriteMarkers(request, std::move(reply));
      });
  table->Serve<wire::TxnOffsetCommitRequest, wire::TxnOffsetCommitResponse>(
      {},
      [backend](const Call& call, wire::TxnOffsetCommitRequest request, Reply<wire::TxnOffsetCommitResponse> reply) {
        backend.transactions->CommitOffsets(CallerOf(call), std::move(request), std::move(reply));
      });
  ServeByCoordinator<wire::EndTxnRequest, wire::EndTxnResponse>(backend, table);
  ServeAddOffsetsToTxn(backend, table);
  ServeTransactionTools(backend, table);
}

}  // namespace quorate::kafka
