// File: broker/coordinator/node_transactions.h
//
// A node's implementation of TransactionCoordinators. It owns the transaction coordinators, the MarkerWriter and the
// TransactionVerifier, and routes each request to one of them.
//
// Thread-safe.
#ifndef QUORATE_BROKER_COORDINATOR_NODE_TRANSACTIONS_H_
#define QUORATE_BROKER_COORDINATOR_NODE_TRANSACTIONS_H_

#include <memory>

#include "broker/coordinator/coordinator_shards.h"
#include "broker/coordinator/coordinators.h"
#include "broker/coordinator/marker_writer.h"
#include "broker/coordinator/transaction_verifier.h"
#include "cluster/registration/producer_id_pool.h"
#include "cluster/replication/replica_channel.h"

namespace quorate::broker {

class NodeTransactions final : public TransactionCoordinators {
 public:
  // `groups` and `channel` may be null.
  NodeTransactions(const std::shared_ptr<BrokerContext>& context, std::shared_ptr<PartitionTable> table,
                   std::shared_ptr<CoordinatorShards<OfGroups>> groups,
                   const std::shared_ptr<ProducerIdPool>& producer_ids, ReplicaChannel* channel);

  void Handle(transactions::Caller caller, transactions::Request request,
              ResponseCallback<transactions::Response> respond) override;
  void CommitOffsets(groups::Caller caller, wire::TxnOffsetCommitRequest request,
                     ResponseCallback<wire::TxnOffsetCommitResponse> respond) override;
  void WriteMarkers(const wire::WriteTxnMarkersRequest& request,
                    ResponseCallback<wire::WriteTxnMarkersResponse> respond) override;
  void DescribeProducers(const wire::DescribeProducersRequest& request,
                         ResponseCallback<wire::DescribeProducersResponse> respond) override;

  // Exposes the shards, so that the node can pass metadata changes to them and stop them.
  [[nodiscard]] CoordinatorShards<OfTransactions>& shards() const { return *shards_; }
  [[nodiscard]] const std::shared_ptr<TransactionVerifier>& verifier() const { return verifier_; }

 private:
  void List(const wire::ListTransactionsRequest& request, ResponseCallback<transactions::Response> respond);

  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<CoordinatorShards<OfGroups>> groups_;
  const std::shared_ptr<MarkerWriter> markers_;
  const std::shared_ptr<CoordinatorShards<OfTransactions>> shards_;
  const std::shared_ptr<TransactionVerifier> verifier_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_NODE_TRANSACTIONS_H_
