// File: broker/coordinator/coordinators.h
//
// The interfaces of this broker's group coordinators, transaction coordinators and share groups.
#ifndef QUORATE_BROKER_COORDINATOR_COORDINATORS_H_
#define QUORATE_BROKER_COORDINATOR_COORDINATORS_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/groups/requests.h"
#include "broker/replicas/replicas.h"
#include "broker/transactions/requests.h"
#include "wire/coordinator_key.h"

namespace quorate::wire {
struct ShareFetchRequest;
struct ShareFetchResponse;
struct ShareAcknowledgeRequest;
struct ShareAcknowledgeResponse;
struct ShareGroupStateRequest;
struct ShareGroupStateResponse;
}  // namespace quorate::wire

namespace quorate::broker {

// ---- Group coordinators ---------------------------------------------------------------------------------------------
//
// The consumer groups that this broker coordinates. Each group belongs to a partition of __consumer_offsets, whose
// leader is the group's coordinator (K-M7). The caller computes the partition:
//
//   replicas->groups()->Handle(partition, caller, std::move(request), [](groups::Response response) { … });
//
// Each request gets exactly one response. A response may be delayed until the group's other members have joined. If
// this broker isn't the coordinator, or loses that role, the error is COORDINATOR_NOT_AVAILABLE or NOT_COORDINATOR.
// While the groups are loading, the error is COORDINATOR_LOAD_IN_PROGRESS. Which field of the response holds the error
// depends on the request's version.
//
// Thread-safe. `respond` runs exactly once, on any thread, possibly before the call returns. It must not block.

using wire::kGroupsTopic;

class GroupCoordinators {
 public:
  virtual ~GroupCoordinators() = default;
  virtual void Handle(int32_t partition, groups::Caller caller, groups::Request request,
                      ResponseCallback<groups::Response> respond) = 0;
  // Returns the partitions of __consumer_offsets that this broker leads, in ascending order.
  [[nodiscard]] virtual std::vector<int32_t> Led() const = 0;
};

// ---- Transaction coordinators ---------------------------------------------------------------------------------------
//
// This interface covers a broker's two roles in transactions (docs/internals/transactions.md):
// * The broker coordinates transactions. Each transactional id belongs to a partition of __transaction_state, and that
//   partition's leader is the id's coordinator.
// * The broker leads partitions that transactions write to. It appends the transactions' commit and abort markers to
//   those partitions. In __consumer_offsets, it also appends their offset commits.
//
// If this broker can't act as a transactional id's coordinator, the error is NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE
// or COORDINATOR_LOAD_IN_PROGRESS.
//
// Thread-safe. `respond` runs exactly once, on any thread, possibly before the call returns. It must not block.

using wire::kTransactionsTopic;

class TransactionCoordinators {
 public:
  virtual ~TransactionCoordinators() = default;
  // ListTransactions goes to all coordinators on this broker. Other requests go to their transactional id's
  // coordinator.
  virtual void Handle(transactions::Caller caller, transactions::Request request,
                      ResponseCallback<transactions::Response> respond) = 0;
  // Handles TxnOffsetCommit as the group's coordinator.
  virtual void CommitOffsets(groups::Caller caller, wire::TxnOffsetCommitRequest request,
                             ResponseCallback<wire::TxnOffsetCommitResponse> respond) = 0;
  // Handles WriteTxnMarkers as the partitions' leader.
  virtual void WriteMarkers(const wire::WriteTxnMarkersRequest& request,
                            ResponseCallback<wire::WriteTxnMarkersResponse> respond) = 0;
  // Handles DescribeProducers. Any replica of a partition can respond.
  virtual void DescribeProducers(const wire::DescribeProducersRequest& request,
                                 ResponseCallback<wire::DescribeProducersResponse> respond) = 0;
};

// ---- Share groups ---------------------------------------------------------------------------------------------------
//
// A broker delivers the records of the partitions that it leads to share groups, and stores the state of the groups
// whose partition of __share_group_state it leads (docs/internals/share-groups.md). GroupCoordinators has the groups'
// members and the requests for their offsets.
//
// Thread-safe. `respond` runs exactly once, on any thread, possibly before the call returns. It must not block.

using wire::kShareStateTopic;

class ShareGroups {
 public:
  virtual ~ShareGroups() = default;
  // `connection` is the number of the client's connection, or 0 if the network has none.
  virtual void Fetch(const CallContext& context, uint64_t connection, wire::ShareFetchRequest request,
                     ResponseCallback<wire::ShareFetchResponse> respond) = 0;
  virtual void Acknowledge(const CallContext& context, uint64_t connection, wire::ShareAcknowledgeRequest request,
                           ResponseCallback<wire::ShareAcknowledgeResponse> respond) = 0;
  // Returns the function to call when that connection has ended. It may outlive this object.
  virtual std::function<void()> OnDisconnect(uint64_t connection) = 0;
  virtual void HandleState(wire::ShareGroupStateRequest request,
                           ResponseCallback<wire::ShareGroupStateResponse> respond) = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATORS_H_
