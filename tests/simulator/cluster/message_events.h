// Runs a plan of --messages: two Raft topics whose partitions send to each other (docs/internals/cluster-simulator.md).
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_MESSAGE_EVENTS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_MESSAGE_EVENTS_H_

#include "simulator/cluster/cluster.h"

namespace quorate::cluster_simulator {

void RunMessages(Cluster& cluster);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_MESSAGE_EVENTS_H_
