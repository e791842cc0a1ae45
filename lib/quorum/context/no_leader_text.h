// File: quorum/context/no_leader_text.h
//
// Explains why no leader can serve a request, for errors, the log and the list of problems.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_CONTEXT_NO_LEADER_TEXT_H_
#define QUORATE_QUORUM_CONTEXT_NO_LEADER_TEXT_H_

#include <string>

#include "quorum/context/engine_context.h"
#include "quorum/context/peer_links.h"

namespace quorate::quorum {

// Begins with "no leader is known: ", or on the leader with "the leader isn't ready: ".
std::string NoLeaderText(const EngineContext& context, const PeerLinks& peers);
// That text, with the remedy for its cause.
HealthProblem NoLeaderProblem(const EngineContext& context, const PeerLinks& peers);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_NO_LEADER_TEXT_H_
