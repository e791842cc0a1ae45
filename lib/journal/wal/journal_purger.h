// File: journal/wal/journal_purger.h
//
// Periodically makes the journal delete its files instead of recycling them. Otherwise deleted records could stay on
// disk indefinitely. A batch remains in the journal's file even after it is copied to its partition's segment, and a
// recycled file may never be overwritten. A purge also frees the space of an idle journal.
//
// A purge marks the present files as retired. The writer then begins a new file. The Settler copies the retired files'
// batches to the partitions' segments, and then deletes those files. The purger works on `executor`, which it shares
// with the Settler.
#ifndef QUORATE_JOURNAL_WAL_JOURNAL_PURGER_H_
#define QUORATE_JOURNAL_WAL_JOURNAL_PURGER_H_

#include <atomic>
#include <cstdint>

#include "journal/catalog/catalog.h"
#include "journal/free_space.h"
#include "journal/journal.h"
#include "journal/wal/journal_segments.h"
#include "journal/wal/write_queue.h"

namespace quorate::journal {

class JournalPurger {
 public:
  // The journal owns these objects, and they outlive the purger's last task.
  struct Parts {
    JournalSegments* segments;
    const SharedCatalog* catalog;
    FreeSpace* space;
    WriteQueue* queue;
    Executor* executor;
  };
  JournalPurger(const JournalOptions& options, const Parts& parts) : options_(options), parts_(parts) {}

  void Start();
  void Stop() { stopping_ = true; }  // from any thread

 private:
  void Schedule(Instant now);
  void Check(Instant previous);

  const JournalOptions& options_;
  const Parts parts_;
  std::atomic<bool> stopping_{false};

  // Only the executor's thread uses the members below.
  uint64_t appends_ = 0;  // Catalog::appends at the last check
  Instant purge_at_ = Instant::Infinite();
  Instant idle_at_ = Instant::Infinite();
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_JOURNAL_PURGER_H_
