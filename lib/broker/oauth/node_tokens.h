// File: broker/oauth/node_tokens.h
//
// Starts and stops a node's background work for OAUTHBEARER: the keys of each listener that offers the mechanism, and
// the token of each login that uses it. Both live in the node's copy of the options, where all connections find them.
#ifndef QUORATE_BROKER_OAUTH_NODE_TOKENS_H_
#define QUORATE_BROKER_OAUTH_NODE_TOKENS_H_

#include "absl/status/status.h"
#include "quorate/node.h"
#include "quorate/node_options.h"

namespace quorate::node {

// Doesn't wait for an issuer. Fails if a file of keys or a trust store is unusable. Also warns of risky settings.
absl::Status StartTokens(NodeOptions* options, const NodeDependencies& dependencies);
void StopTokens(const NodeOptions& options);

}  // namespace quorate::node

#endif  // QUORATE_BROKER_OAUTH_NODE_TOKENS_H_
