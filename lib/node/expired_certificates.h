// File: node/expired_certificates.h
//
// No new connection reaches a listener whose certificate has expired. So the quorums behind it let other nodes lead.
#ifndef QUORATE_NODE_EXPIRED_CERTIFICATES_H_
#define QUORATE_NODE_EXPIRED_CERTIFICATES_H_

#include <string>

#include "quorate/node.h"
#include "quorum/engine.h"

namespace quorate::node {

// Tells the controllers' quorum or the host of the Raft partitions, if `listener` is theirs. Any thread may call it
// while the node runs.
void YieldIfExpired(const NodeOptions& options, const NodeDependencies& dependencies, quorum::Engine& controllers,
                    const std::string& listener, bool expired);

}  // namespace quorate::node

#endif  // QUORATE_NODE_EXPIRED_CERTIFICATES_H_
