// The operator's part after a partition has lost all its records. The controller elects no empty directory, so the
// operator runs an unclean election. So it does if the best log is an unfinished copy, on a new disk or of a
// reassignment. That election excuses nothing.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_EMPTY_PARTITIONS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_EMPTY_PARTITIONS_H_

#include <map>

#include "simulator/cluster/cluster.h"
#include "simulator/cluster/ledger.h"

namespace quorate::cluster_simulator {

class EmptyPartitions {
 public:
  EmptyPartitions(Cluster* cluster, Ledger* ledger) : cluster_(cluster), ledger_(ledger) {}

  // Call it often while the cluster recovers. It doesn't wait.
  void GiveUpLostRecords();

 private:
  bool AwaitsOperator(const PartitionId& id, const PartitionInfo& info);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Instant next_look_;
  std::map<PartitionId, Instant> waiting_since_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_EMPTY_PARTITIONS_H_
