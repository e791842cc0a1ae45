// File: quorum/admin/recovery/new_quorum.h
//
// Makes the control batch with which one survivor of a lost majority forms a new quorum (quorate/quorum_recovery.h).
//
// Pure functions.
#ifndef QUORATE_QUORUM_ADMIN_RECOVERY_NEW_QUORUM_H_
#define QUORATE_QUORUM_ADMIN_RECOVERY_NEW_QUORUM_H_

#include "absl/status/statusor.h"
#include "quorate/batch.h"
#include "quorate/environment.h"
#include "quorate/raft/core.h"
#include "quorate/storage.h"

namespace quorate::quorum {

struct Survivor {
  StoreOwner owner = {};
  Epoch epoch = {};  // the newest that it knows
  Offset log_end = {};
  raft::RecoveredState::VotersAt voters = {};  // the newest set in its log or snapshot
};

Survivor SurvivorOf(const StoreOwner& owner, const raft::RecoveredState& state);
// The highest epoch in which empty replicas can join the survivor's quorum.
int64_t RecoveredEpochMax(const Survivor& survivor);
// The batch continues the survivor's log, in an epoch far ahead of the old quorum's.
absl::StatusOr<Batch> MakeNewQuorumBatch(const Survivor& survivor, Random& random);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_RECOVERY_NEW_QUORUM_H_
