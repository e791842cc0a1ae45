#include "partition/epoch_list.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"

namespace quorate::partition {

EpochList::EpochList(std::vector<EpochStart> entries) : entries_(std::move(entries)) {
  const auto disorder =
      std::adjacent_find(entries_.begin(), entries_.end(), [](const EpochStart& before, const EpochStart& after) {
        return before.epoch >= after.epoch || before.start >= after.start;
      });
  QUORATE_INVARIANT(disorder == entries_.end(), "epoch=", disorder->epoch, " at=", disorder->start.value(),
                    " of=", entries_.size());
}

void EpochList::Begin(int32_t epoch, Offset start) {
  QUORATE_INVARIANT(epoch > last_epoch(), "epoch=", epoch, " at=", start.value(), " after=", last_epoch());
  while (!entries_.empty() && entries_.back().start >= start) entries_.pop_back();
  entries_.push_back({epoch, start});
}

void EpochList::RaiseStart(Offset start) {
  size_t before = 0;
  while (before < entries_.size() && entries_[before].start <= start) ++before;
  if (before == 0) return;
  entries_.erase(entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(before - 1));
  entries_.front().start = start;
}

std::optional<Offset> EpochList::StartOf(int32_t epoch) const {
  for (const EpochStart& entry : entries_) {
    if (entry.epoch == epoch) return entry.start;
  }
  return std::nullopt;
}

EpochEnd EpochList::EndOf(int32_t epoch, Offset log_end) const {
  if (epoch < 0 || epoch > last_epoch()) return {};
  if (epoch == last_epoch()) return {epoch, log_end};
  const auto higher =
      std::upper_bound(entries_.begin(), entries_.end(), epoch,
                       [](int32_t requested, const EpochStart& entry) { return requested < entry.epoch; });
  if (higher == entries_.begin()) return {epoch, higher->start};
  return {std::prev(higher)->epoch, higher->start};
}

}  // namespace quorate::partition
