// File: node/test_cluster/test_properties.h
//
// Applies TestClusterOptions::properties to a node's options. The function keeps no state.
#ifndef QUORATE_NODE_TEST_CLUSTER_TEST_PROPERTIES_H_
#define QUORATE_NODE_TEST_CLUSTER_TEST_PROPERTIES_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "quorate/node_options.h"

namespace quorate::node {

// Call it before the node's identity, listeners, directories and security are set: it resets those fields, and refuses
// their keys. `warnings` is as for ParseServerProperties.
absl::Status ApplyTestProperties(const std::vector<std::pair<std::string, std::string>>& properties,
                                 NodeOptions* options, std::vector<std::string>* warnings);

}  // namespace quorate::node

#endif  // QUORATE_NODE_TEST_CLUSTER_TEST_PROPERTIES_H_
