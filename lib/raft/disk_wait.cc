#include "raft/disk_wait.h"

#include <algorithm>

#include "base/invariant.h"

namespace quorate::raft {

void DiskWait::Appended(Instant now, Offset end) {
  QUORATE_INVARIANT(appends_.empty() || end >= appends_.back().end, "end=", end.value(),
                    " after=", appends_.back().end.value());
  if (!appends_.empty() && appends_.back().since == now) {
    appends_.back().end = end;
  } else {
    appends_.push_back({end, now});
  }
}

void DiskWait::Durable(Offset end) {
  while (!appends_.empty() && appends_.front().end <= end) appends_.pop_front();
}

void DiskWait::Truncated(Offset new_end, Offset durable) {
  for (Append& append : appends_) append.end = std::min(append.end, new_end);
  Durable(durable);
  // Several may end there now: the oldest of them says since when.
  while (appends_.size() > 1 && appends_[appends_.size() - 2].end == new_end) appends_.pop_back();
}

void DiskWait::Reset(Instant now, Offset start) {
  appends_.clear();
  Appended(now, start);
}

void DiskWait::Storing(Instant now, uint64_t sequence) {
  QUORATE_INVARIANT(stores_.empty() || sequence > stores_.back().sequence, "sequence=", sequence,
                    " after=", stores_.back().sequence);
  stores_.push_back({sequence, now});
}

void DiskWait::Stored(uint64_t sequence) {
  while (!stores_.empty() && stores_.front().sequence <= sequence) stores_.pop_front();
}

std::optional<Instant> DiskWait::since() const {
  std::optional<Instant> oldest;
  if (!appends_.empty()) oldest = appends_.front().since;
  if (!stores_.empty()) oldest = std::min(oldest.value_or(Instant::Infinite()), stores_.front().since);
  return oldest;
}

void DisksElsewhere::Appended(Instant now, Offset end) {
  if (appends_.size() < kMeasuredMax) appends_.push_back({end, now});
}

void DisksElsewhere::Stored(Instant now, Offset end, Instant since) {
  while (!appends_.empty() && appends_.front().end <= end) {
    const absl::Duration took = now - std::max(appends_.front().since, since);
    // One bad moment of theirs is forgotten after some hundred good ones.
    took_ = std::max(took, took_ - (took_ - took) / 64);
    appends_.pop_front();
  }
}

void DisksElsewhere::Committed(const DiskWait& own, Instant now, Offset from, Offset to) {
  const DiskWait::Append* const oldest = own.oldest_append();
  if (oldest != nullptr && from < oldest->end && oldest->end <= to) took_ = std::max(took_, now - oldest->since);
}

bool DisksElsewhere::AreAheadOf(const DiskWait& own, Instant now, absl::Duration stall) const {
  const DiskWait::Append* const oldest = own.oldest_append();
  if (oldest == nullptr || now - oldest->since < std::max(stall, kFaster * took_)) return false;
  return appends_.empty() || appends_.front().end > oldest->end;
}

}  // namespace quorate::raft
