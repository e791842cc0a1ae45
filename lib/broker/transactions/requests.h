// File: broker/transactions/requests.h
//
// The requests and responses of a transaction coordinator. They are Kafka's own messages, but each covers only one
// transactional id. If a client's request names several ids, the broker splits it and merges the responses. The broker
// also converts AddOffsetsToTxn to an AddRequest for a partition of __consumer_offsets.
//
// These types only hold data, and do no locking.
#ifndef QUORATE_BROKER_TRANSACTIONS_REQUESTS_H_
#define QUORATE_BROKER_TRANSACTIONS_REQUESTS_H_

#include <cstdint>
#include <string>
#include <variant>

#include "wire/errors.h"
#include "wire/messages/transactions.h"
#include "wire/producer_epochs.h"

namespace quorate::transactions {

using wire::kBumpsEpochs;
// From this version on, only brokers send AddPartitionsToTxn, on a client's behalf. Clients send earlier versions.
inline constexpr int16_t kAddVersionOfBrokers = 4;

using AddRequest = wire::AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction;
using AddResponse = wire::AddPartitionsToTxnResponse::AddPartitionsToTxnResult;
struct DescribeRequest {
  std::string transactional_id;
};
using DescribeResponse = wire::DescribeTransactionsResponse::TransactionState;

// Request and Response list their types in the same order.
using Request = std::variant<wire::InitProducerIdRequest, AddRequest, wire::EndTxnRequest, DescribeRequest,
                             wire::ListTransactionsRequest>;
using Response = std::variant<wire::InitProducerIdResponse, AddResponse, wire::EndTxnResponse, DescribeResponse,
                              wire::ListTransactionsResponse>;

// The client that sent a request.
struct Caller {
  int16_t version = 0;  // the request's API version
};

// The transactional id that a request is about. It is empty for ListTransactions, which goes to every coordinator.
const std::string& IdOf(const Request& request);

// Returns a response that carries only `error`. For old versions, PRODUCER_FENCED becomes INVALID_PRODUCER_EPOCH.
Response Refuse(const Request& request, int16_t version, wire::ErrorCode error);

// Returns the response's error code. For an AddResponse, returns the first error among its partitions.
wire::ErrorCode ErrorOf(const Response& response);

}  // namespace quorate::transactions

#endif  // QUORATE_BROKER_TRANSACTIONS_REQUESTS_H_
