// File: broker/journal/wal/recovery.h
//
// Recovers the journal after a clean shutdown or a crash (docs/internals/formats/journal.md). Recovery loads the newest
// intact catalog (a checkpoint of all partitions), and replays the frames (journal entries) that were written after
// that checkpoint. After a failed sync, the last frames may be readable from the page cache although they aren't on
// disk (F-D09). Recovery therefore copies the frames that may not be durable into a new segment, and syncs that
// segment.
//
// Recovery blocks, and must run before anything else uses the directory.
#ifndef QUORATE_BROKER_JOURNAL_WAL_RECOVERY_H_
#define QUORATE_BROKER_JOURNAL_WAL_RECOVERY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/catalog_file.h"
#include "broker/journal/journal.h"
#include "broker/journal/wal/journal_segments.h"

namespace quorate::journal {

struct RecoveredJournal {
  Catalog catalog;
  std::vector<WrittenCatalog> catalogs;  // the catalog files on disk, oldest first; at most two
  uint64_t durable_end = 0;              // the end of the last valid frame
  // The new segment into which recovery copied frames; nullopt if it copied none. Writing continues in this segment.
  std::optional<JournalSegment> active;
  // True if the last valid frame is in the newest segment file that recovery found. If `active` is nullopt, the first
  // write normally creates a new segment. If the disk is too full for a new file, this flag lets the writer append to
  // the existing file instead.
  bool ends_in_last_segment = false;
  // The journal stores the broker epoch, as proof to the controller that the directory has lost no acknowledged record.
  // If acknowledged records may be lost, recovery writes a frame that erases the epoch. This flag is set if the disk
  // was too full for that frame. The caller must then write the frame itself, before any other frame.
  bool must_revoke_epoch = false;
  uint64_t write_position = 0;  // the position of the next frame, or of the next segment if `active` is nullopt
};

// Recovers the journal. On a small volume, the function also lowers `journal_bytes` and `segment_bytes` in `options`.
absl::StatusOr<RecoveredJournal> RecoverJournal(JournalOptions* options, JournalSegments* segments);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_RECOVERY_H_
