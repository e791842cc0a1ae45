// File: quorum/state/repair/covered_damage.h
//
// Lets a sole member start over damaged records that its database has applied (rule M-95).
//
// The member writes the small snapshot that it could have taken at the database's position, and the usual repair then
// drops the damage. The client sessions can't be rebuilt without the damaged records, so that snapshot has none. An
// observer still has them, and would apply a proposal that this member skips. The log therefore goes on with a batch
// that ends them everywhere. The snapshot has a note of that duty, so a crash can't skip it.
//
// Both functions run while the node starts, off the strand.
#ifndef QUORATE_QUORUM_STATE_REPAIR_COVERED_DAMAGE_H_
#define QUORATE_QUORUM_STATE_REPAIR_COVERED_DAMAGE_H_

#include <optional>

#include "quorum/recover.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

// Call it when StoreRecovery::Open needs a copy. Returns true if it has added a snapshot that covers all gaps.
absl::StatusOr<bool> CoverDamageByDatabase(StateContext& context, StoreRecovery& stores);

// Returns the batch that the log needs before the core starts, if any, and adds it to `state`.
std::optional<Batch> EndLostSessions(const QuorumOptions& options, raft::RecoveredState* state);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_REPAIR_COVERED_DAMAGE_H_
