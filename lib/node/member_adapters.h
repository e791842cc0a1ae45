// File: node/member_adapters.h
//
// Puts a ClusterMember's own log store and transport in the place of its node's. For any other node, the functions
// change nothing.
//
// The thread that opens the node calls them.
#ifndef QUORATE_NODE_MEMBER_ADAPTERS_H_
#define QUORATE_NODE_MEMBER_ADAPTERS_H_

#include <memory>

#include "absl/status/statusor.h"
#include "node/node_ports.h"
#include "quorate/node.h"

namespace quorate::node {

// The two steps of service/member/own_log_store.h: one before the directory is formatted, and one after it has been
// opened.
absl::Status AnnounceMemberLog(const NodeOptions& options, const NodeDependencies& dependencies);
absl::Status AdoptMemberLog(const NodeOptions& options, NodeDependencies* dependencies);

// Returns the application's transport for the metadata quorum, or else that of `network`.
absl::StatusOr<std::unique_ptr<Transport>> MakeQuorumTransport(const NodeOptions& options,
                                                               const NodeDependencies& dependencies,
                                                               const NodePorts& ports, NodeNetwork* network,
                                                               const PeerAuthorizer& authorize_peer);

}  // namespace quorate::node

#endif  // QUORATE_NODE_MEMBER_ADAPTERS_H_
