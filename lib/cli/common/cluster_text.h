// Finds the cluster id as the operator typed it, given the 128-bit id that messages carry.
#ifndef QUORATE_CLI_COMMON_CLUSTER_TEXT_H_
#define QUORATE_CLI_COMMON_CLUSTER_TEXT_H_

#include <string>
#include <vector>

#include "quorate/types.h"

namespace quorate::cli {

// Queries these nodes, but only for an id that was derived from a text. Returns the id as text if none responds.
std::string ClusterText(const std::vector<Endpoint>& servers, const ClusterId& id);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_CLUSTER_TEXT_H_
