// File: broker/coordinator/coordinator_loader.h
//
// Loads a partition of an internal topic, such as __consumer_offsets, into a new coordinator. The loader replays all
// records from the log start offset to a given end offset. It holds back a transaction's records until it reaches the
// commit marker. If a transaction is still open at the end, a group coordinator gets its records as pending offset
// commits.
//
// The loader reads the log from the journal, the broker's storage layer. It reads one chunk at a time, so that other
// reads can run between the chunks of a long load.
//
// Thread-safe.
#ifndef QUORATE_BROKER_COORDINATOR_COORDINATOR_LOADER_H_
#define QUORATE_BROKER_COORDINATOR_COORDINATOR_LOADER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "broker/groups/coordinator.h"
#include "broker/journal/journal.h"
#include "broker/shares/coordinator.h"
#include "broker/transactions/coordinator.h"

namespace quorate::broker {

template <typename Coordinator>
struct Loaded {
  std::unique_ptr<Coordinator> coordinator;  // not started yet
  int64_t records = 0;
  int64_t unreadable = 0;                     // records that couldn't be replayed; the load skips them and goes on
  std::string first_reason;                   // the error of the first unreadable record
  std::vector<journal::OffsetRange> skipped;  // the damaged ranges that the load skipped
};

// Replays the offsets from `start` to `end` into `coordinator`, which must be empty. `done` runs once, on one of the
// journal's threads. `done` gets an error if the log can't be read, or if `cancelled` was set during the load. A
// damaged range (offsets whose records are corrupt or lost) also fails the load, unless `skips_damage` is set. The
// template is instantiated for the group, transaction and share coordinators.
template <typename Coordinator>
void LoadCoordinator(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset end,
                     std::unique_ptr<Coordinator> coordinator, std::shared_ptr<const std::atomic<bool>> cancelled,
                     absl::AnyInvocable<void(absl::StatusOr<Loaded<Coordinator>>) &&> done, bool skips_damage = false);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATOR_LOADER_H_
