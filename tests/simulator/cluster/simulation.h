// Runs one simulation from start to end. First it applies the plan's events while clients send traffic. Then it checks
// that the cluster makes progress, and that an idle cluster does little work. Finally it reads every replica
// completely.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SIMULATION_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SIMULATION_H_

#include "simulator/cluster/plan.h"
#include "simulator/cluster/report.h"

namespace quorate::cluster_simulator {

Verdict Simulate(const Plan& plan, const RunOptions& options);

// Returns a smaller plan that still violates `property`. Tries removing each event, and keeps only the necessary
// events.
Plan Shrink(Plan plan, const RunOptions& options, const std::string& property);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SIMULATION_H_
