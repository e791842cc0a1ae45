// File: quorum/state/database/note_budget.h
//
// Decides when a snapshot should take over the results in a database's note (docs/internals/state-on-disk.md).
//
// Each commit stores the whole note. A client that goes on writing soon settles its results, so a snapshot would save
// nothing there. A client that has left never does, and its results would be stored again with every commit.
//
// Only the apply thread uses this class.
#ifndef QUORATE_QUORUM_STATE_DATABASE_NOTE_BUDGET_H_
#define QUORATE_QUORUM_STATE_DATABASE_NOTE_BUDGET_H_

#include <cstddef>
#include <cstdint>

#include "quorate/environment.h"
#include "quorate/types.h"
#include "quorum/state/session_table.h"

namespace quorate::quorum {

class NoteBudget {
 public:
  // Counts a commit whose note has the results from `begin` to `end`. Returns whether a snapshot is due.
  bool Spend(size_t note_bytes, Offset begin, Offset end, const SessionTable& sessions, Instant now);
  // A snapshot that copies the whole state costs more than repeated results do.
  void set_snapshots_are_whole(bool are_whole) { snapshots_are_whole_ = are_whole; }

 private:
  Offset begin_;
  Offset round_start_;  // the database's position before the present round of commits
  uint64_t commits_ = 0;
  uint64_t repeated_bytes_ = 0;  // since the last snapshot
  bool snapshots_are_whole_ = false;
  Instant paused_until_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_DATABASE_NOTE_BUDGET_H_
