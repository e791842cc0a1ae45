#include "broker/transactions/requests.h"

#include "base/overloaded.h"

namespace quorate::transactions {
namespace {

constexpr int16_t kInitVersionWithProducerFenced = 4;
constexpr int16_t kVersionWithProducerFenced = 2;

}  // namespace

const std::string& IdOf(const Request& request) {
  static const auto* const kNoId = new std::string;
  return *std::visit(Overloaded{[](const wire::InitProducerIdRequest& init) {
                                  return init.transactional_id.has_value() ? &*init.transactional_id : kNoId;
                                },
                                [](const wire::ListTransactionsRequest&) { return kNoId; },
                                [](const auto& other) { return &other.transactional_id; }},
                     request);
}

Response Refuse(const Request& request, int16_t version, wire::ErrorCode error) {
  const bool is_init = std::holds_alternative<wire::InitProducerIdRequest>(request);
  if (error == wire::kProducerFenced &&
      version < (is_init ? kInitVersionWithProducerFenced : kVersionWithProducerFenced)) {
    error = wire::kInvalidProducerEpoch;
  }
  return std::visit(
      Overloaded{[&](const wire::InitProducerIdRequest&) -> Response {
                   return wire::InitProducerIdResponse{.error_code = error, .producer_epoch = -1};
                 },
                 [&](const AddRequest& add) -> Response {
                   AddResponse response{add.transactional_id, {}};
                   for (const auto& topic : add.topics) {
                     auto& result = response.topic_results.emplace_back();
                     result.name = topic.name;
                     for (const int32_t index : topic.partitions) {
                       result.results_by_partition.push_back({index, error});
                     }
                   }
                   return response;
                 },
                 [&](const wire::EndTxnRequest&) -> Response { return wire::EndTxnResponse{.error_code = error}; },
                 [&](const DescribeRequest& describe) -> Response {
                   DescribeResponse response;
                   response.error_code = error;
                   response.transactional_id = describe.transactional_id;
                   return response;
                 },
                 [&](const wire::ListTransactionsRequest&) -> Response {
                   wire::ListTransactionsResponse response;
                   response.error_code = error;
                   return response;
                 }},
      request);
}

wire::ErrorCode ErrorOf(const Response& response) {
  return std::visit(Overloaded{[](const AddResponse& added) {
                                 for (const auto& topic : added.topic_results) {
                                   for (const auto& partition : topic.results_by_partition) {
                                     if (partition.partition_error_code != wire::kNone) {
                                       return partition.partition_error_code;
                                     }
                                   }
                                 }
                                 return wire::kNone;
                               },
                               [](const auto& other) { return other.error_code; }},
                    response);
}

}  // namespace quorate::transactions
