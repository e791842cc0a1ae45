// The clients of the simulated cluster. Each partition has a producer and a consumer. There is also one consumer group
// with two members. Some simulations run transactional producers (TransactionLoops) or a share group too.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_WORKLOAD_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_WORKLOAD_H_

#include <deque>

#include "simulator/cluster/consumer.h"
#include "simulator/cluster/group_member.h"
#include "simulator/cluster/producer.h"
#include "simulator/cluster/share_workers.h"
#include "simulator/cluster/transaction_loops.h"

namespace quorate::cluster_simulator {

class Workload {
 public:
  struct Clients {
    PartitionHistory* partition;
    ProducerClient producer;
    ConsumerClient consumer;
  };

  Workload(Cluster* cluster, Ledger* ledger);

  // While traffic is off, clients start no new requests. Producers still retry the batches that they have already sent.
  void set_traffic(bool on) { traffic_ = on; }
  std::deque<Clients>& clients() { return clients_; }
  std::deque<GroupMember>& members() { return members_; }
  TransactionLoops& transactions() { return transactions_; }
  ShareWorkers& shares() { return shares_; }
  // One round of the applications' work, which is part of the traffic too.
  void WorkOnShards();

 private:
  void Tick();

  Cluster* const cluster_;
  Ledger* const ledger_;
  std::deque<Clients> clients_;
  std::deque<GroupMember> members_;
  UnmarkedBatches batches_;
  TransactionLoops transactions_;
  ShareWorkers shares_;
  int ticks_ = 0;
  bool traffic_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_WORKLOAD_H_
