// File: raft/quorum_notes.h
//
// Facts that a quorum has agreed on besides its voters: its history id, its versions, and which disks were replaced.
//
// The notes are reserved entries in a voters record's list of removed replicas (docs/internals/formats/records.md).
// They are thus replicated, truncated and put into snapshots with the voter set. Releases before 0.4 copy that list
// from record to record, so they keep the notes without knowing them. A new record type would need a version gate, and
// would leave a quorum unprotected while the gate is closed, as it is when a founder can't reach every voter.
//
// Only stored forms have that packed list: VotersRecord and RecoveredState::VotersAt. VoterSet translates.
#ifndef QUORATE_RAFT_QUORUM_NOTES_H_
#define QUORATE_RAFT_QUORUM_NOTES_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "quorate/environment.h"
#include "quorate/history.h"
#include "quorate/raft/core.h"
#include "quorate/types.h"

namespace quorate::raft {

// How a history got its id. The id itself says so.
enum class HistoryOrigin : uint8_t {
  kNone = 0,       // the zero id
  kFounded = 1,    // in the log's first batch, so every log of this history has the id
  kAdopted = 2,    // after an upgrade, so a replica that lags may have data and no id
  kRecovered = 3,  // from FormNewQuorum, so the log begins with its parent's records
};

HistoryId DrawHistoryId(HistoryOrigin origin, Random* random);
HistoryOrigin OriginOf(const HistoryId& id);

// A replica that is prepared from a backup sends this as Standing::founding. It is no history's id.
inline HistoryId MarkOfBackup(uint64_t backup) { return HistoryId(Uuid(backup, 0)); }
// The id of a history that begins with a backup shares its first 32 bits with the backup's checksum.
HistoryId RestoredFrom(uint64_t backup, const HistoryId& drawn);

struct QuorumNotes {
  HistoryId history = {};
  HistoryId parent = {};
  int32_t host_version = 0;
  // A leader of release 0.4 drops the following notes when it removes a voter or changes a note.
  int16_t level = 0;                      // quorate/quorum_level.h; 0: it has never risen
  std::vector<ReplicaKey> replaced = {};  // the removed replicas that gave way to another disk of their node
  bool is_closed = false;                 // SetVoters has chosen the members, so no other node joins by itself (M-113)
  bool state_precedes_log = false;        // M-90: the quorum began with data that no record contains
  bool awaits_majority = false;           // M-94: too few of the listed members have the restored state
  bool may_grow = false;                  // M-48: half of these voters may commit with one that isn't listed
  Epoch sessions_end = {};                // M-95: the epoch that begins by ending all client sessions; 0: none
  friend bool operator==(const QuorumNotes&, const QuorumNotes&) = default;
};

QuorumNotes NotesIn(const std::vector<ReplicaKey>& removed);
std::vector<ReplicaKey> WithoutNotes(std::vector<ReplicaKey> removed);
// Replaces the notes in `removed`, and drops the oldest replicas that exceed limits::kRemovedVotersMax.
std::vector<ReplicaKey> WithNotes(std::vector<ReplicaKey> removed, const QuorumNotes& notes);

// An entry of a snapshot's lineage (lineage.h). It has room for half of the fingerprint.
inline constexpr uint32_t kNotedFingerprintMask = 0xFFFF;
ReplicaKey EpochNote(const RecoveredState::EpochStart& epoch);
std::optional<RecoveredState::EpochStart> EpochNotedIn(const ReplicaKey& key);

// An entry for a LeaderChange record's granting voters, which no release reads. It makes the record unique.
ReplicaKey ProcessNote(const IncarnationId& process);

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_QUORUM_NOTES_H_
