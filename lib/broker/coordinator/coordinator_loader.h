// File: broker/coordinator/coordinator_loader.h
//
// Loads a partition of an internal topic into a new coordinator: all records from the log start offset to a given end.
// A transaction's records are applied when it commits; a group coordinator also gets those of open transactions, as
// pending. Each chunk of the log is a separate task on the journal's reading thread, so that other readers get their
// turn.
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
#include "groups/coordinator.h"
#include "journal/journal.h"
#include "transactions/coordinator.h"

namespace quorate::broker {

template <typename Coordinator>
struct Loaded {
  std::unique_ptr<Coordinator> coordinator;  // before its Start
  int64_t records = 0;
  int64_t unreadable = 0;    // skipped, so that one bad record doesn't cost all clients their coordinator
  std::string first_reason;  // why the first one was unreadable
  std::vector<journal::OffsetRange> skipped;  // damaged
};

// `coordinator` is empty. `done` runs once, on a thread of the journal, with an error when the log can't be read or
// `cancelled` was set meanwhile. Damage is such an error, unless `skips_damage`.
// It exists for the two kinds of coordinators.
template <typename Coordinator>
void LoadCoordinator(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset end,
                     std::unique_ptr<Coordinator> coordinator, std::shared_ptr<const std::atomic<bool>> cancelled,
                     absl::AnyInvocable<void(absl::StatusOr<Loaded<Coordinator>>) &&> done, bool skips_damage = false);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATOR_LOADER_H_
