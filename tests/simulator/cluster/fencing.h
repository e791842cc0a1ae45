// Checks of the controller's decisions to fence brokers.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_FENCING_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_FENCING_H_

#include "simulator/cluster/cluster.h"

namespace quorate::cluster_simulator {

// Checks that a single broker (the witness) can't get other brokers fenced or removed from an ISR. The check rejects
// the witness's connections to the other brokers, so the witness reports them to the controller as unreachable. Call
// this function only while the cluster is healthy and idle.
void CheckOneWitness(Cluster& cluster);

// Checks that no fenced broker is still marked as being in controlled shutdown.
void CheckShutdownsHaveEnded(Cluster& cluster);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_FENCING_H_
