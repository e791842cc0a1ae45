// File: quorum/state/database_note.h
//
// The note that a DiskStateMachine stores with each commit (docs/internals/formats/note.md).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_STATE_DATABASE_NOTE_H_
#define QUORATE_QUORUM_STATE_DATABASE_NOTE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/history.h"
#include "quorate/types.h"

namespace quorate::quorum {

// A verdict as the state itself carries it (soundness.h).
struct StateMarks {
  bool differs = false;
  bool is_damaged = false;
  friend bool operator==(const StateMarks&, const StateMarks&) = default;
};

// What a state demands of the program that runs it, and what it has refused and changed (state_versions.h).
struct StateVersions {
  int32_t host_version = 0;      // the highest that a proposal has named
  int32_t migrations = 0;        // those that have succeeded
  uint64_t migrations_hash = 0;  // of their texts
  uint64_t refusals_hash = 0;    // of the offsets of refused migrations, and of refused records since migration 1
  uint64_t failed_hash = 0;      // what migrations_hash would be if the last migration hadn't failed; else 0
  std::string failure = {};
  bool has_key = false;       // DiskStateMachine::ApplyLoggedKey has run
  uint64_t changes_hash = 0;  // the sum of DiskStateMachine::HashOfChanges since then
  // What the members compare (M-243).
  [[nodiscard]] uint64_t effects_hash() const { return refusals_hash + changes_hash; }
  friend bool operator==(const StateVersions&, const StateVersions&) = default;
};

struct DatabaseNote {
  ClusterId cluster = {};
  HistoryId history = {};
  LogPosition position = {};  // the database reflects the log below it
  // False while the state machine has seen no record. The member may then still join another history, whose log has
  // other records at the same offsets.
  bool has_records = false;
  bool precedes_log = false;  // the quorum began with data that no record of its log contains
  // Of the batch that ends at `position`. A log that was restored from a backup can repeat an epoch, but not this time.
  int64_t append_time_ms = 0;
  bool has_sole_voter = false;  // as of `position`; release 0.4 never sets it
  StateMarks marks = {};
  StateVersions versions = {};
  bool is_unwritten = false;  // despite `has_records`, the quorum is new (VersionsReport::is_new)
  std::string messages = {};  // MessageState::Encode
  friend bool operator==(const DatabaseNote&, const DatabaseNote&) = default;
};

// The results of proposals in client sessions, by the offset of each proposal's first record.
using SessionResults = std::map<Offset, std::vector<std::string>>;

class NoteEncoder {
 public:
  explicit NoteEncoder(const DatabaseNote& note);
  void AddResults(Offset offset, const std::vector<std::string>& results);
  std::string Finish() &&;

 private:
  std::string bytes_;
};

absl::StatusOr<DatabaseNote> DecodeNote(absl::string_view bytes, SessionResults* results);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_DATABASE_NOTE_H_
