// Draws random values for configuration keys. The allowed ranges come from quorate's own table of keys.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SETTINGS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SETTINGS_H_

#include <cstdint>

#include "config/keys.h"
#include "quorate/environment.h"
#include "quorate/node_options.h"

namespace quorate::cluster_simulator {

// Draws a number in [min, max]. The result is often min or max. Other results are spread over all orders of magnitude.
int64_t DrawNumber(Random& random, int64_t min, int64_t max);

// Draws moderate settings. With them, a healthy cluster must make progress within the simulator's time limits.
config::Values DrawBrokerSettings(Random& random);
// Draws one to three settings from their whole allowed range, such as a session timeout of 1 ms. With such settings the
// cluster may stop making progress, but it must stay safe.
config::Values DrawExtremeSettings(Random& random);
// Draws settings that affect the layout of a topic's files, but not which records the topic keeps.
config::Values DrawTopicSettings(Random& random);

void ApplySettings(const config::Values& settings, NodeOptions* options);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SETTINGS_H_
