// File: broker/replicas/producer_snapshots.h
//
// A partition's producer state tracks its idempotent and transactional producers. A producer snapshot is a copy of that
// state at one offset (docs/internals/formats/producer-note.md). The journal, which is the broker's storage layer,
// stores the snapshots beside the partition's log.
//
// When the broker opens a log, ReadStoredLog loads the newest snapshot and replays all later batches. ProducerSnapshots
// saves snapshots periodically as the log grows, so that this replay stays short. It does so even if the partition has
// no producers.
//
// Use a ProducerSnapshots only on its partition's serial executor. ReadStoredLog is thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_PRODUCER_SNAPSHOTS_H_
#define QUORATE_BROKER_REPLICAS_PRODUCER_SNAPSHOTS_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "broker/journal/journal.h"
#include "broker/replicas/producer_budget.h"
#include "cluster/partition/replica.h"

namespace quorate::broker {

// Saves one partition's snapshots. Any method may save a snapshot at the replica's log end offset. So before calling a
// method, pass all batches below that offset to the journal.
class ProducerSnapshots {
 public:
  ProducerSnapshots(journal::Journal* journal, const ProducerBudget* budget, journal::PartitionKey key)
      : journal_(journal), budget_(budget), key_(key) {}

  void OnOpened(const partition::Replica& replica, uint64_t replayed_bytes);
  void OnAppended(const partition::Replica& replica, uint64_t bytes);
  // Saves an extra snapshot if the partition has producers and the log has grown since the newest snapshot.
  //
  // The broker can't rebuild the producer state from deleted batches. So call Flush before the replica closes, because
  // retention may delete batches while the log is closed.
  void Flush(const partition::Replica& replica);
  // Call it before the log start offset advances to `start`. Flushes, unless the newest snapshot covers the deleted
  // batches.
  void Cover(const partition::Replica& replica, Offset start);
  void OnReset() { saved_at_ = kNoOffset; }

 private:
  void Save(const partition::Replica& replica);

  journal::Journal* const journal_;
  const ProducerBudget* const budget_;
  const journal::PartitionKey key_;
  Offset saved_at_ = kNoOffset;  // the offset of the newest snapshot since the log was opened
  uint64_t unsaved_bytes_ = 0;   // bytes appended since the newest snapshot
  size_t snapshot_bytes_ = 0;    // the size of the newest snapshot
};

// ReadStoredLog reads a log's offsets and leader epochs from the journal, and rebuilds the producer state. It calls
// `done` once, with the result. `capacity` is for Producers::SetCapacity.
using StoredLogDone = absl::AnyInvocable<void(absl::StatusOr<partition::StoredLog>) &&>;
void ReadStoredLog(journal::Journal* journal, journal::PartitionKey key, int64_t now_ms, size_t capacity,
                   StoredLogDone done);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_PRODUCER_SNAPSHOTS_H_
