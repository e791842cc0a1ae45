// Checks of the controller's decisions to fence brokers.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_FENCING_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_FENCING_H_

#include "cluster_simulator/cluster.h"

namespace quorate::cluster_simulator {

// A firewall rejects one broker's calls to the other brokers, but not to the controller. Its reports alone must not get
// them fenced or removed from an ISR. The cluster must be healthy and quiet.
void CheckOneWitness(Cluster& cluster);

// A controlled shutdown is over once its broker is fenced.
void CheckShutdownsHaveEnded(Cluster& cluster);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_FENCING_H_
