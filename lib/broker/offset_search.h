// File: broker/offset_search.h
//
// Finds a record by its timestamp. The journal knows each segment's newest timestamp and where in it to begin, and each
// batch header has the batch's newest timestamp. So a search reads a few headers and one batch, however long the log
// is.
//
// Thread-safe.
#ifndef QUORATE_BROKER_OFFSET_SEARCH_H_
#define QUORATE_BROKER_OFFSET_SEARCH_H_

#include <cstdint>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "journal/journal.h"

namespace quorate::broker {

// All -1: there is none.
struct FoundOffset {
  Offset offset = kNoOffset;
  int64_t timestamp = -1;
  int32_t leader_epoch = -1;
};

// The first record from `start` on, and below `limit`, whose time is `time` or later (K-O2); without a time, the first
// of those that have the largest one (K-O3). `done` runs once, on a thread of the journal. Damage is an error,
// unless `skips_damage`.
void SearchOffset(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset limit,
                  std::optional<int64_t> time, bool skips_damage,
                  absl::AnyInvocable<void(absl::StatusOr<FoundOffset>) &&> done);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_OFFSET_SEARCH_H_
