// File: broker/coordinator/transaction_verifier.h
//
// Checks with the transaction coordinator before a partition appends a transaction's first batch (KIP-890). A delayed
// batch may arrive after its transaction has ended. Without this check, that batch would open a new transaction on the
// partition. The coordinator wouldn't know of the new transaction, so no commit or abort marker would ever end it.
//
// Below transaction.version 2, the coordinator confirms that the producer has added the partition to the transaction
// (K-T10). With transaction.version 2, the coordinator adds the partition to the transaction during this check (K-T11).
//
// The producer's later batches wait behind the first batch, so they keep their order. The number of waiting batches is
// bounded, because each connection can have only a limited number of requests in flight.
//
// Thread-safe.
#ifndef QUORATE_BROKER_COORDINATOR_TRANSACTION_VERIFIER_H_
#define QUORATE_BROKER_COORDINATOR_TRANSACTION_VERIFIER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "broker/coordinator/coordinator_shards.h"
#include "cluster/replication/replica_channel.h"

namespace quorate::broker {

// A producer's claim that a batch belongs to a transaction.
struct TransactionClaim {
  std::string transactional_id;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  bool adds_partition = false;   // the check adds the partition to the transaction (transaction.version 2)
  bool knows_abortable = false;  // the client understands TRANSACTION_ABORTABLE
};

class TransactionVerifier : public std::enable_shared_from_this<TransactionVerifier> {
 public:
  // The error code can go straight into a Produce response. Every retriable error becomes NOT_ENOUGH_REPLICAS.
  using Done = absl::AnyInvocable<void(wire::ErrorCode, partition::Verification) &&>;

  // `channel` may be null, and must live until the partitions are closed.
  TransactionVerifier(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                      std::shared_ptr<CoordinatorShards<OfTransactions>> coordinators, ReplicaChannel* channel)
      : context_(std::move(context)),
        table_(std::move(table)),
        coordinators_(std::move(coordinators)),
        channel_(channel) {}

  // Collects the checks for one Produce request, so that they reach the coordinator together. The coordinator logs all
  // of a transaction's partitions at each addition, so single additions would cost the square of their number.
  struct Round;
  // Call BeginRound, then Append for each batch, then EndRound.
  static std::shared_ptr<Round> BeginRound();
  void EndRound(Round* round);
  // Appends a transactional batch with Partition::Append. A transaction's first batch waits for the coordinator.
  void Append(std::shared_ptr<Round> round, std::shared_ptr<Partition> partition, TransactionClaim claim,
              NewBatch batch, partition::Write write, Partition::Finish finish);
  // Asks the coordinator to confirm `claim`. Call it on the leader, from a function passed to Partition::Do. `done`
  // runs once, on any thread.
  void Verify(const Partition& partition, const partition::Replica& replica, const TransactionClaim& claim, Done done);

 private:
  struct Waiting {
    TransactionClaim claim;
    NewBatch batch;
    partition::Write write;
    Partition::Finish finish;
  };
  using Queue = std::deque<Waiting>;  // accessed only on the partition's serial executor

  struct Check {
    TransactionClaim claim;
    std::string topic;
    int32_t index = 0;
    partition::Verification verification;
    Done done;
  };

  static Check CheckOf(const Partition& partition, const partition::Replica& replica, const TransactionClaim& claim,
                       Done done);
  // Sends one request. All checks must have the same claim.
  void Ask(std::vector<Check> checks);
  // Without a `round`, a check is sent at once.
  void Drain(Round* round, const std::shared_ptr<Partition>& partition, Queue* queue, partition::Replica& replica,
             partition::Effects* out);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<CoordinatorShards<OfTransactions>> coordinators_;
  ReplicaChannel* const channel_;

  Mutex mutex_;
  // The batches that wait for verification, keyed by partition and producer id.
  std::map<std::pair<const Partition*, int64_t>, Queue> queues_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_TRANSACTION_VERIFIER_H_
