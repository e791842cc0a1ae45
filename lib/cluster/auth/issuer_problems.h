// File: cluster/auth/issuer_problems.h
//
// Says what an outage of a token issuer means for this node. Any thread may call the function, which doesn't block.
#ifndef QUORATE_CLUSTER_AUTH_ISSUER_PROBLEMS_H_
#define QUORATE_CLUSTER_AUTH_ISSUER_PROBLEMS_H_

#include <vector>

#include "quorate/health.h"
#include "quorate/node_options.h"

namespace quorate::node {

// `options` are the node's own, with what StartTokens (node_tokens.h) has added.
std::vector<HealthProblem> IssuerProblems(const NodeOptions& options);

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_AUTH_ISSUER_PROBLEMS_H_
