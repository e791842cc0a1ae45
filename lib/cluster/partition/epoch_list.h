// File: cluster/partition/epoch_list.h
//
// The start offset of each leader epoch in a log, like Kafka's leader epoch cache. If an epoch starts at the same
// offset in two logs, the logs are identical until that epoch ends in either log. A follower uses this rule to find
// where to truncate (KIP-101, KIP-279). Only one thread at a time may use each object.
#ifndef QUORATE_CLUSTER_PARTITION_EPOCH_LIST_H_
#define QUORATE_CLUSTER_PARTITION_EPOCH_LIST_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/invariant.h"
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

  // Epochs and start offsets must both increase from entry to entry.
  explicit EpochList(std::vector<EpochStart> entries) : entries_(std::move(entries)) {
    const auto disorder =
        std::adjacent_find(entries_.begin(), entries_.end(), [](const EpochStart& before, const EpochStart& after) {
          return before.epoch >= after.epoch || before.start >= after.start;
        });
    QUORATE_INVARIANT(disorder == entries_.end(), "epoch=", disorder->epoch, " at=", disorder->start.value(),
                      " of=", entries_.size());
  }

  // Begins `epoch` at offset `start`. The epoch must be higher than all known epochs. If an older epoch began at or
  // after `start`, that epoch has no records, and Begin drops it from the list (K-L27).
  void Begin(int32_t epoch, Offset start) {
    QUORATE_INVARIANT(epoch > last_epoch(), "epoch=", epoch, " at=", start.value(), " after=", last_epoch());
    while (!entries_.empty() && entries_.back().start >= start) entries_.pop_back();
    entries_.push_back({epoch, start});
  }

  // Advances the log start offset. The epoch that contains `start` now begins there.
  void AdvanceLogStart(Offset start) {
    size_t before = 0;
    while (before < entries_.size() && entries_[before].start <= start) ++before;
    if (before == 0) return;
    entries_.erase(entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(before - 1));
    entries_.front().start = start;
  }

  [[nodiscard]] int32_t last_epoch() const { return entries_.empty() ? -1 : entries_.back().epoch; }
  [[nodiscard]] Offset last_start() const { return entries_.empty() ? kNoOffset : entries_.back().start; }

  [[nodiscard]] std::optional<Offset> StartOf(int32_t epoch) const {
    for (const EpochStart& entry : entries_) {
      if (entry.epoch == epoch) return entry.start;
    }
    return std::nullopt;
  }

  // Returns the largest known epoch that is at most `epoch`, together with that epoch's end offset. Returns (-1, -1) if
  // `epoch` is newer than all known epochs (K-O5). If `epoch` is older than all known epochs, returns `epoch` and the
  // start offset of the first known epoch.
  [[nodiscard]] EpochEnd EndOf(int32_t epoch, Offset log_end) const {
    if (epoch < 0 || epoch > last_epoch()) return {};
    if (epoch == last_epoch()) return {epoch, log_end};
    const auto higher =
        std::upper_bound(entries_.begin(), entries_.end(), epoch,
                         [](int32_t requested, const EpochStart& entry) { return requested < entry.epoch; });
    if (higher == entries_.begin()) return {epoch, higher->start};
    return {std::prev(higher)->epoch, higher->start};
  }

  [[nodiscard]] const std::vector<EpochStart>& entries() const { return entries_; }

 private:
  std::vector<EpochStart> entries_;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_EPOCH_LIST_H_
