// One seed from start to end: the planned events under traffic, then the checks of liveness and bounded work, and a
// complete read from every replica.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_SIMULATION_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_SIMULATION_H_

#include "cluster_simulator/plan.h"
#include "cluster_simulator/report.h"

namespace quorate::cluster_simulator {

Verdict Simulate(const Plan& plan, const RunOptions& options);

// Removes events for as long as the plan still violates `property`.
Plan Shrink(Plan plan, const RunOptions& options, const std::string& property);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_SIMULATION_H_
