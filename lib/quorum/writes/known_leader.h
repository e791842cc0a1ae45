// File: quorum/writes/known_leader.h
//
// Tells who leads without the apply thread. Watchers run there, so they miss the hand-over that a slow query causes.
//
// Thread-safe, and doesn't block.
#ifndef QUORATE_QUORUM_WRITES_KNOWN_LEADER_H_
#define QUORATE_QUORUM_WRITES_KNOWN_LEADER_H_

#include <optional>

#include "absl/functional/any_invocable.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"

namespace quorate::quorum {

// Returns nullopt for an application's own subclass of QuorumNode.
std::optional<LeaderHint> LeaderKnownTo(const QuorumNode& node);

// It runs on the node's strand at each change, so it must be quick, and must not call the node.
using LeadershipListener = absl::AnyInvocable<void(const Leadership&)>;
// Call it before Start, for a node from QuorumNode::Create.
void HeedLeadership(QuorumNode& node, LeadershipListener listener);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_KNOWN_LEADER_H_
