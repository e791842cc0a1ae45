// File: partition/epoch_list.h
//
// The start offset of each leader epoch in a log. Two logs agree up to the end of the last epoch that both know with
// the same start, which tells a follower where to truncate (KIP-101, KIP-279).
//
// A value; one thread at a time.
#ifndef QUORATE_PARTITION_EPOCH_LIST_H_
#define QUORATE_PARTITION_EPOCH_LIST_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "quorate/types.h"

namespace quorate::partition {

struct EpochStart {
  int32_t epoch = -1;
  Offset start;
  friend bool operator==(const EpochStart&, const EpochStart&) = default;
};

struct EpochEnd {
  int32_t epoch = -1;
  Offset end = kNoOffset;
  friend bool operator==(const EpochEnd&, const EpochEnd&) = default;
};

class EpochList {
 public:
  EpochList() = default;
  // Both numbers rise from entry to entry, as a log store gives them.
  explicit EpochList(std::vector<EpochStart> entries);

  // The records from `start` on belong to `epoch`, which is later than all others. An epoch that began at or after
  // `start` is dropped, because it has no record (K-L27).
  void Begin(int32_t epoch, Offset start);
  // Advances the log start offset. The epoch that contains `start` now begins there.
  void RaiseStart(Offset start);

  [[nodiscard]] int32_t last_epoch() const { return entries_.empty() ? -1 : entries_.back().epoch; }
  [[nodiscard]] Offset last_start() const { return entries_.empty() ? kNoOffset : entries_.back().start; }
  [[nodiscard]] std::optional<Offset> StartOf(int32_t epoch) const;
  // The largest known epoch up to `epoch`, and where it ends. (-1, -1) when `epoch` is newer than all (K-O5); an epoch
  // older than all ends where the first known one begins.
  [[nodiscard]] EpochEnd EndOf(int32_t epoch, Offset log_end) const;
  [[nodiscard]] const std::vector<EpochStart>& entries() const { return entries_; }

 private:
  std::vector<EpochStart> entries_;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_EPOCH_LIST_H_
