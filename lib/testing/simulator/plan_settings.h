// File: testing/simulator/plan_settings.h
//
// Converts a SimulationConfig into settings for the simulated machines, network and nodes.
// The functions keep no state and have no side effects.
#ifndef QUORATE_TESTING_SIMULATOR_PLAN_SETTINGS_H_
#define QUORATE_TESTING_SIMULATOR_PLAN_SETTINGS_H_

#include <cstdint>

#include "quorate/quorum_node.h"
#include "testing/simulator/machine.h"
#include "testing/simulator/network.h"
#include "testing/simulator/plan.h"

namespace quorate::testing::simulator {

Latencies LatenciesOf(const SimulationConfig& config);
NetworkConditions ConditionsOf(const SimulationConfig& config);
QuorumTimeouts TimeoutsOf(const SimulationConfig& config, int64_t factor);
// The options that are the same for all nodes.
QuorumOptions CommonOptionsOf(const SimulationConfig& config);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_PLAN_SETTINGS_H_
