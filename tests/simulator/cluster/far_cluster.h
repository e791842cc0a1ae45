// Runs a seed of --far: three nodes on long and narrow links, either under large writes or with one slow part.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_FAR_CLUSTER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_FAR_CLUSTER_H_

#include "simulator/cluster/cluster.h"

namespace quorate::cluster_simulator {

// The cluster's plan has a `distance`. The cluster has stopped when this returns.
void RunFarCluster(Cluster& cluster);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_FAR_CLUSTER_H_
