// File: broker/coordinator/transaction_coordinators.h
//
// A broker's part in transactions (docs/internals/transactions.md). It coordinates the transactional ids of those
// partitions of __transaction_state that it leads, and takes markers and transactional offsets for its other ones.
//
// If this broker can't act as an id's coordinator, the response is NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE or
// COORDINATOR_LOAD_IN_PROGRESS. Below level 4 of quorate.version it is UNSUPPORTED_VERSION.
//
// Thread-safe, with `respond` as in broker/replicas.h.
#ifndef QUORATE_BROKER_COORDINATOR_TRANSACTION_COORDINATORS_H_
#define QUORATE_BROKER_COORDINATOR_TRANSACTION_COORDINATORS_H_

#include "absl/strings/string_view.h"
#include "broker/replicas.h"
#include "groups/requests.h"
#include "transactions/requests.h"

namespace quorate::broker {

inline constexpr absl::string_view kTransactionsTopic = "__transaction_state";

class TransactionCoordinators {
 public:
  virtual ~TransactionCoordinators() = default;
  // ListTransactions goes to all coordinators of this broker, and any other request to that of its id.
  virtual void Handle(transactions::Caller caller, transactions::Request request,
                      ResponseCallback<transactions::Response> respond) = 0;
  // As the group's coordinator.
  virtual void CommitOffsets(groups::Caller caller, wire::TxnOffsetCommitRequest request,
                             ResponseCallback<wire::TxnOffsetCommitResponse> respond) = 0;
  // As the partitions' leader.
  virtual void WriteMarkers(const wire::WriteTxnMarkersRequest& request,
                            ResponseCallback<wire::WriteTxnMarkersResponse> respond) = 0;
  // As any replica of the partitions.
  virtual void DescribeProducers(const wire::DescribeProducersRequest& request,
                                 ResponseCallback<wire::DescribeProducersResponse> respond) = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_TRANSACTION_COORDINATORS_H_
