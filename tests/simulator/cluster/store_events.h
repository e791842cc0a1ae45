// Runs a seed of --raft: its events, the operator's part, and the phases after them.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_EVENTS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_EVENTS_H_

#include "simulator/cluster/cluster.h"

namespace quorate::cluster_simulator {

void RunStore(Cluster& cluster);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_EVENTS_H_
