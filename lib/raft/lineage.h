// File: raft/lineage.h
//
// Remembers where the latest epochs began, also after the log is trimmed (rule M-93).
//
// Voters that start from older copies begin an epoch at an offset where a newer replica has committed other records.
// While the leader's log has that offset, the replica learns of the conflict and halts (committed_prefix.h). Without
// the lineage, it would later just get a snapshot, which replaces the last copy of those records.
//
// Snapshots carry the lineage as notes (quorum_notes.h), so it survives restarts and reaches new replicas.
#ifndef QUORATE_RAFT_LINEAGE_H_
#define QUORATE_RAFT_LINEAGE_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "quorate/raft/core.h"

namespace quorate::raft {

class Lineage {
 public:
  // Takes the lineage out of a snapshot's voter set, and returns the rest.
  RecoveredState::VotersAt TakeFrom(RecoveredState::VotersAt voters);
  // Returns the voter set for a snapshot that ends at `end`.
  [[nodiscard]] RecoveredState::VotersAt AddTo(RecoveredState::VotersAt voters, Offset end) const;

  // `level` is the quorum's level just before the epoch.
  void Append(const RecoveredState::EpochStart& epoch, int16_t level);
  void TruncateTo(Offset end);
  void TrimTo(Offset start);

  // Returns FetchResponse::diverging if a log that ends at `end` provably isn't a prefix of this one. `fingerprint` is
  // that of its last epoch.
  [[nodiscard]] std::optional<LogPosition> FindDivergence(LogPosition end, uint32_t fingerprint) const;

 private:
  std::vector<RecoveredState::EpochStart> epochs_;  // ascending, and none is missing after the first
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LINEAGE_H_
