// File: broker/coordinator/node_transactions.h
//
// A node's implementation of TransactionCoordinators. It owns the transaction coordinators, the MarkerWriter and the
// TransactionVerifier, and routes each request to one of them.
//
// Thread-safe.
#ifndef QUORATE_BROKER_COORDINATOR_NODE_TRANSACTIONS_H_
#define QUORATE_BROKER_COORDINATOR_NODE_TRANSACTIONS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/coordinator/coordinator_shards.h"
#include "broker/coordinator/coordinators.h"
#include "broker/coordinator/transaction_verifier.h"
#include "broker/replication/replica_channel.h"
#include "broker/serve/producer_id_pool.h"

namespace quorate::broker {

// ---- Marker writer --------------------------------------------------------------------------------------------------
//
// This class implements both ends of WriteTxnMarkers. On the transaction coordinator's broker, the class sends a
// transaction's commit or abort markers to the leaders of the transaction's partitions. On a leader's broker, the class
// appends the markers to the log.
//
// A marker for __consumer_offsets isn't appended directly. The class passes it to the partition's group coordinator,
// which appends it. This way, the group coordinator applies markers and offset commits in the order of the log.
//
// Thread-safe.

class MarkerWriter : public std::enable_shared_from_this<MarkerWriter> {
 public:
  // `groups` and `channel` may be null. `channel` must stay valid until every Send call has finished or is cancelled.
  MarkerWriter(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
               std::shared_ptr<CoordinatorShards<OfGroups>> groups, ReplicaChannel* channel)
      : context_(std::move(context)), table_(std::move(table)), groups_(std::move(groups)), channel_(channel) {}

  // Sends the markers to the partitions' leaders. Retries until each partition has committed its marker or is deleted
  // (K-T7). Then `done` runs, on any thread. After `cancelled` is set, `done` might not run at all.
  void Send(transactions::Markers markers, int32_t coordinator_epoch,
            std::shared_ptr<const std::atomic<bool>> cancelled, Task done);
  // Appends the request's markers to the partitions that this broker leads (K-T24).
  void Write(const wire::WriteTxnMarkersRequest& request, ResponseCallback<wire::WriteTxnMarkersResponse> respond);

 private:
  struct Job;
  using Done = absl::AnyInvocable<void(wire::ErrorCode) &&>;

  void SendRound(const std::shared_ptr<Job>& job);
  void SendTo(NodeId leader, wire::WriteTxnMarkersRequest request, const std::shared_ptr<Job>& job);
  void EndCall(const std::shared_ptr<Job>& job, const wire::WriteTxnMarkersResponse* response);
  void WriteOne(const std::string& topic, int32_t index, const groups::MarkerRequest& marker, Done done);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<CoordinatorShards<OfGroups>> groups_;
  ReplicaChannel* const channel_;
};

// ---- Node transactions ----------------------------------------------------------------------------------------------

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
