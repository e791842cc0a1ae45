// Checks the nodes' own verdicts on their health against what the replicas hold and serve.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_HEALTH_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_HEALTH_H_

#include "simulator/cluster/workload.h"

namespace quorate::cluster_simulator {

// Whether /health/ready succeeds on the machine.
bool IsReady(Machine& machine);
// Whether a leader of the quorum finds no problem. Only a leader knows how the voters are doing.
bool IsCalledHealthy(Cluster& cluster);

// While the cluster is called healthy, every node must reach the newest metadata, and all replicas of a partition must
// serve the same records. Call this function only while the cluster is idle and has no faults.
void CheckHealthyCluster(Cluster& cluster, Ledger& ledger, Workload& workload, absl::Duration limit);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_HEALTH_H_
