// File: broker/coordinator/coordinators.h
//
// The interfaces of this broker's group coordinators and transaction coordinators.
#ifndef QUORATE_BROKER_COORDINATOR_COORDINATORS_H_
#define QUORATE_BROKER_COORDINATOR_COORDINATORS_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/replicas.h"
#include "groups/requests.h"
#include "transactions/requests.h"

namespace quorate::broker {

// ---- Group coordinators ---------------------------------------------------------------------------------------------
//
// The consumer groups that this broker coordinates. Each belongs to a partition of __consumer_offsets, whose leader is
// its coordinator (K-M7). The caller computes the partition:
//
//   replicas->groups()->Handle(partition, caller, std::move(request), [](groups::Response response) { … });
//
// A response may take as long as the other members need to join, and is given exactly once. If this broker isn't the
// coordinator or ceases to be it, the response is COORDINATOR_NOT_AVAILABLE or NOT_COORDINATOR, or
// COORDINATOR_LOAD_IN_PROGRESS while the groups are loading, wherever the request's version expects the error.
//
// Thread-safe, with `respond` as in broker/replicas.h.

inline constexpr absl::string_view kGroupsTopic = "__consumer_offsets";

class GroupCoordinators {
 public:
  virtual ~GroupCoordinators() = default;
  virtual void Handle(int32_t partition, groups::Caller caller, groups::Request request,
                      ResponseCallback<groups::Response> respond) = 0;
  // The partitions that this broker leads, ascending.
  [[nodiscard]] virtual std::vector<int32_t> Led() const = 0;
};

// ---- Transaction coordinators ---------------------------------------------------------------------------------------
//
// A broker's part in transactions (docs/internals/transactions.md). It coordinates the transactional ids of those
// partitions of __transaction_state that it leads, and takes markers and transactional offsets for its other ones.
//
// If this broker can't act as an id's coordinator, the response is NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE or
// COORDINATOR_LOAD_IN_PROGRESS. Below level 4 of quorate.version it is UNSUPPORTED_VERSION.
//
// Thread-safe, with `respond` as in broker/replicas.h.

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

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATORS_H_
