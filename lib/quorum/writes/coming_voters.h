// File: quorum/writes/coming_voters.h
//
// A leader appends no record that a future voter can't read, and no migration that one lacks.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_COMING_VOTERS_H_
#define QUORATE_QUORUM_WRITES_COMING_VOTERS_H_

#include <set>

#include "quorum/context/engine_context.h"

namespace quorate::quorum {

// On a leader: the nodes that are about to get a seat, such as one whose disk was replaced in the middle of a roll.
std::set<NodeId> ComingVoters(const EngineContext& context);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_COMING_VOTERS_H_
