// What a cluster of --workers owes its applications once its links and machines have healed.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_FLEET_CHECKS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_FLEET_CHECKS_H_

#include "simulator/cluster/fleet.h"

namespace quorate::cluster_simulator {

// Waits until each partition without a flaw has an owner.
void AwaitOwners(Cluster& cluster, Fleet& fleet);
// Checks that the owners settle while the applications keep their flaws, and again once they are mended. Then checks
// two orderly departures, and the cluster's health.
void CheckFleet(Cluster& cluster, Fleet& fleet);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_FLEET_CHECKS_H_
