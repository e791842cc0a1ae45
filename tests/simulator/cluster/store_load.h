// The slow state machines, full disks and overloads of --raft.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_LOAD_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_LOAD_H_

#include "simulator/cluster/store.h"

namespace quorate::cluster_simulator {

// Begins one of these faults, or none. It lasts until Store::Heal.
void Strain(Cluster& cluster, Store& store, Xoshiro& random);
// A phase without faults, in which writes by key exceed what one partition can apply. No replica may close meanwhile.
void CheckOverload(Cluster& cluster, Store& store, StoreInstance& caller, int factor);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_LOAD_H_
