// File: journal/wal/recovery.h
//
// Recovers the journal after a clean shutdown or a crash (docs/internals/formats/journal.md). Recovery loads the newest
// intact catalog (a checkpoint of all partitions), and replays the frames (journal entries) that were written after
// that checkpoint. After a failed sync, the last frames may be readable from the page cache although they aren't on
// disk (F-D09). Recovery therefore copies the frames that may not be durable into a new segment, and syncs that
// segment.
//
// Recovery blocks, and must run before anything else uses the directory.
#ifndef QUORATE_JOURNAL_WAL_RECOVERY_H_
#define QUORATE_JOURNAL_WAL_RECOVERY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "journal/catalog/catalog.h"
#include "journal/catalog/catalog_file.h"
#include "journal/journal.h"
#include "journal/wal/journal_segments.h"

namespace quorate::journal {

struct RecoveredJournal {
  Catalog catalog;
  std::vector<WrittenCatalog> catalogs;  // the catalog files on disk, oldest first; at most two
  uint64_t durable_end = 0;              // the end of the last valid frame
  // The new segment into which recovery copied frames; nullopt if it copied none. Writing continues in this segment.
  std::optional<JournalSegment> active;
  bool ends_in_last_segment = false;  // `durable_end` lies in the newest segment file, so writing may continue there
  // Recovery erases the stored broker epoch when acknowledged records may be lost. This flag is set if the disk was too
  // full to make the erasure durable. The caller must then write the erasure to the journal.
  bool must_revoke_epoch = false;
  uint64_t write_position = 0;  // the position of the next frame, or of the next segment if `active` is nullopt
};

// Recovers the journal. It also lowers `journal_bytes` and `segment_bytes` in `options` to fit the volume.
absl::StatusOr<RecoveredJournal> RecoverJournal(JournalOptions* options, JournalSegments* segments);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_RECOVERY_H_
