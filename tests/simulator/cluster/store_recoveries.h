// The operator of --recoveries, who follows docs/manual/recover.md and the remedies of health.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_RECOVERIES_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_RECOVERIES_H_

#include "simulator/cluster/store.h"

namespace quorate::cluster_simulator {

// A plan of --raft whose only losses are those of RecoverFromCopies.
Plan DrawRecoveriesPlan(uint64_t seed);

// Copies volumes while the service runs, and then stops all instances. Each returns intact, on its copy, empty or
// never. The recovery must keep every write that one of them has, and end in health.
void RecoverFromCopies(Cluster& cluster, Store& store, Xoshiro& random);

// The remedy for a deleted topic whose name stays taken: it unregisters the lost instances that had its replicas.
void FreeTopicName(Cluster& cluster, Store& store);

// Two steps of any recovery of the controllers.
void UnregisterLostInstances(Cluster& cluster, Store& store);
void ChooseAmongNamesakes(Cluster& cluster, Store& store);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_RECOVERIES_H_
