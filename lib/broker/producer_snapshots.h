// File: broker/producer_snapshots.h
//
// Saves a partition's producer state beside its log (docs/internals/formats/producer-note.md), and restores it when the
// log is opened. To restore the state, the broker replays all batches that follow the newest snapshot. To keep that
// replay short, snapshots are saved periodically as the log grows, even if the partition has no producers.
//
// Use a ProducerSnapshots only on its partition's serial executor. ReadStoredLog is thread-safe.
#ifndef QUORATE_BROKER_PRODUCER_SNAPSHOTS_H_
#define QUORATE_BROKER_PRODUCER_SNAPSHOTS_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "journal/journal.h"
#include "partition/replica.h"

namespace quorate::broker {

// Before calling any method, the caller must have passed all of the replica's batches to the journal (the write-ahead
// log).
class ProducerSnapshots {
 public:
  ProducerSnapshots(journal::Journal* journal, journal::PartitionKey key) : journal_(journal), key_(key) {}

  void OnOpened(const partition::Replica& replica, uint64_t replayed_bytes);
  void OnAppended(const partition::Replica& replica, uint64_t bytes);
  // Saves an extra snapshot, but only if there are producers and the log has grown since the newest snapshot. Call
  // Flush before the log start offset advances, because the state can't be rebuilt from deleted batches. Also call it
  // before the replica closes, because retention still runs on a closed log.
  void Flush(const partition::Replica& replica);

 private:
  void Save(const partition::Replica& replica);

  journal::Journal* const journal_;
  const journal::PartitionKey key_;
  uint64_t unsaved_bytes_ = 0;  // bytes appended since the newest snapshot
  size_t snapshot_bytes_ = 0;   // the size of the newest snapshot
};

// Reads a log's offsets and leader epochs from the journal. Rebuilds its producer state from the newest snapshot and
// the batches that follow it. `done` runs once.
using StoredLogDone = absl::AnyInvocable<void(absl::StatusOr<partition::StoredLog>) &&>;
void ReadStoredLog(journal::Journal* journal, journal::PartitionKey key, int64_t now_ms, StoredLogDone done);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_PRODUCER_SNAPSHOTS_H_
