// File: node/instance_security.h
//
// Completes and checks the security of a ClusterMember's listeners, once `configure` has run. The member has chosen
// their names, so a name such as PLAINTEXT doesn't show what the application wants.
//
// The function keeps no state.
#ifndef QUORATE_NODE_INSTANCE_SECURITY_H_
#define QUORATE_NODE_INSTANCE_SECURITY_H_

#include "absl/status/status.h"
#include "quorate/node_options.h"

namespace quorate::node {

// Fails with kInvalidArgument for settings that look closed and aren't.
absl::Status SecureInstance(NodeOptions* node);

}  // namespace quorate::node

#endif  // QUORATE_NODE_INSTANCE_SECURITY_H_
