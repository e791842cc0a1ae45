// Checks that a damaged replica gets repaired.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_REPAIRS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_REPAIRS_H_

#include "simulator/cluster/workload.h"

namespace quorate::cluster_simulator {

// For each partition with exactly one damaged replica, reads from that replica. The replica must eventually serve the
// whole log. A partition's only replica can't be repaired, so it needs to serve only the undamaged records. Call this
// function only while the cluster is idle and has no other faults.
void CheckRepairs(Cluster& cluster, Workload& workload, absl::Duration limit);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_REPAIRS_H_
