// Damages the files of --raft's replicas, and checks that they heal without an operator.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_DAMAGE_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_DAMAGE_H_

#include "simulator/cluster/store.h"

namespace quorate::cluster_simulator {

// Heals the other faults first. `kind` is kFlipBit for the shared log, kFlipSnapshot, kRemoveSnapshot, or kRemoveFile
// for the databases. Each record keeps an intact copy on some voter.
void DamageReplicas(Cluster& cluster, Store& store, Xoshiro& random, EventKind kind);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_DAMAGE_H_
