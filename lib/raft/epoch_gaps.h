// File: raft/epoch_gaps.h
//
// Epochs advance by one with each election. So a large gap between a replica's epoch and a message's epoch means
// corruption or a quorum recovery. In a quorum recovery, an operator forms a new quorum after the old quorum has lost
// its majority.
#ifndef QUORATE_RAFT_EPOCH_GAPS_H_
#define QUORATE_RAFT_EPOCH_GAPS_H_

#include <cstdint>

namespace quorate::raft {

// A message counts as corrupt if its epoch is more than this far ahead of the replica's epoch. Adopting such an
// epoch could leave too few epoch numbers for future elections (rule F-N17 in docs/internals/rules.md).
inline constexpr int64_t kEpochJumpMax = 1 << 24;
// A quorum recovery with FormNewQuorum skips up to this many epochs (quorate/quorum_recovery.h).
inline constexpr int64_t kRecoveryEpochGap = 1 << 19;
// A replica that is this many epochs behind has missed a quorum recovery. Following the new leader could truncate
// records that exist only in this replica's log, so the replica halts instead.
inline constexpr int64_t kLeftBehindEpochGap = kRecoveryEpochGap / 2;
// A founding with state skips this many epochs, and up to as many again. That stays below kLeftBehindEpochGap, so a
// mistaken restore can't halt a living quorum, and it leaves room for 16,000 restores.
inline constexpr int64_t kRestoreEpochGap = 1 << 16;
// An empty replica accepts any epoch up to this one.
inline constexpr int64_t kJoinableEpochMax = INT32_MAX - kEpochJumpMax;

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_EPOCH_GAPS_H_
