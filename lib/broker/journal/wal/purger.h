// File: broker/journal/wal/purger.h
//
// Purges the journal periodically, so that deleted records don't stay on disk indefinitely. A settled batch remains in
// the journal's file until the writer overwrites it, and the writer might never reuse that file. A purge also frees the
// space of an idle journal.
//
// A purge first *retires* the present files, which marks them for deletion. The writer then begins a new file. The
// settler settles the batches of the retired files, and then deletes those files. The purger runs on the settler's
// executor.
//
// The files found at a start are purged a little later. The file `quorate-purge` keeps that time until they are gone,
// so that another restart doesn't postpone it.
#ifndef QUORATE_BROKER_JOURNAL_WAL_PURGER_H_
#define QUORATE_BROKER_JOURNAL_WAL_PURGER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "broker/journal/catalog/catalog.h"
#include "broker/journal/free_space.h"
#include "broker/journal/journal.h"
#include "broker/journal/wal/journal_segments.h"
#include "broker/journal/wal/write_queue.h"

namespace quorate::journal {

class Purger {
 public:
  // The journal owns these objects, and they outlive the purger's last task.
  struct Parts {
    JournalSegments* segments;
    const SharedCatalog* catalog;
    FreeSpace* space;
    WriteQueue* queue;
    Executor* executor;
    std::function<void()> on_check;  // runs every few seconds, so that an idle journal needs no further timer
  };
  Purger(const JournalOptions& options, Parts parts) : options_(options), parts_(std::move(parts)) {}

  void Start();
  void Stop() { stopping_ = true; }  // from any thread

 private:
  void Schedule(Instant now);
  void Check(Instant previous);
  absl::Duration TimeLeftAtStart(absl::Duration first);

  const JournalOptions& options_;
  const Parts parts_;
  std::atomic<bool> stopping_{false};

  // Only the executor's thread uses the members below.
  uint64_t appends_ = 0;  // Catalog::appends at the last check
  Instant purge_at_ = Instant::Infinite();
  Instant idle_at_ = Instant::Infinite();
  bool owes_first_purge_ = false;  // the files found at the start aren't all deleted yet
  bool has_retired_ = false;
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_WAL_PURGER_H_
