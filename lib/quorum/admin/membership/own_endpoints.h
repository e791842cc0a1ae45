// File: quorum/admin/membership/own_endpoints.h
//
// Chooses the endpoints that a controller advertises, once its stores are open. A node names a listener twice if it can
// use its listed address or its host name (node/advertised_names.h). The second endpoint counts if the voter set
// already has its host, because some brokers or tools may reach only that one.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_QUORUM_ADMIN_MEMBERSHIP_OWN_ENDPOINTS_H_
#define QUORATE_QUORUM_ADMIN_MEMBERSHIP_OWN_ENDPOINTS_H_

#include "base/problem_kinds.h"
#include "raft/engine_core.h"

namespace quorate::quorum {

// Leaves one of config->advertised_endpoints for each listener. An application's own quorum keeps all.
void ChooseOwnEndpoints(QuorumOwner owner, const raft::RecoveredState& stored, raft::EngineConfig* config);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_MEMBERSHIP_OWN_ENDPOINTS_H_
