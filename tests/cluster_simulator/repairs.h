// The check that a damaged replica doesn't stay damaged.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_REPAIRS_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_REPAIRS_H_

#include "cluster_simulator/workload.h"

namespace quorate::cluster_simulator {

// Reads each partition with exactly one damaged replica from that replica. It must come to serve the whole log, or all
// the intact ranges if it is the sole replica. The cluster must be free of other faults, and quiet.
void CheckRepairs(Cluster& cluster, Workload& workload, absl::Duration limit);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_REPAIRS_H_
