#include "cluster/partition/log_state.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::partition {

void WaitingWrites::Add(uint64_t token, Offset needed, Offset reported, Instant deadline) {
  QUORATE_INVARIANT(first_ <= writes_.size(), "spent=", first_, " of=", writes_.size());
  QUORATE_COSTLY_INVARIANT(std::none_of(writes_.begin() + static_cast<ptrdiff_t>(first_), writes_.end(),
                                        [token](const Write& write) { return write.token == token; }),
                           "token=", token);
  // A new write almost always goes at the end of writes_. Only a retried write waits for an older offset.
  const auto place = std::upper_bound(writes_.begin() + static_cast<ptrdiff_t>(first_), writes_.end(), needed,
                                      [](Offset offset, const Write& write) { return offset < write.needed; });
  writes_.insert(place, {token, needed, reported, deadline});
  next_deadline_ = std::min(next_deadline_, deadline);
}

void WaitingWrites::Reach(Offset reached, std::vector<Finished>* out) {
  for (; first_ < writes_.size() && writes_[first_].needed <= reached; ++first_) {
    out->push_back({writes_[first_].token, wire::kNone, writes_[first_].reported});
  }
  ForgetSpent();
}

void WaitingWrites::ForgetSpent() {
  if (first_ == writes_.size()) {
    writes_.clear();
    next_deadline_ = Instant::Infinite();
  } else if (first_ * 2 > writes_.size()) {
    writes_.erase(writes_.begin(), writes_.begin() + static_cast<ptrdiff_t>(first_));
  } else {
    return;
  }
  first_ = 0;
  QUORATE_COSTLY_INVARIANT(std::is_sorted(writes_.begin(), writes_.end(),
                                          [](const Write& a, const Write& b) { return a.needed < b.needed; }),
                           "waiting=", writes_.size());
}

void WaitingWrites::Expire(Instant now, std::vector<Finished>* out) {
  if (now < next_deadline_) return;
  next_deadline_ = Instant::Infinite();
  std::vector<Write> left;
  for (; first_ < writes_.size(); ++first_) {
    const Write& write = writes_[first_];
    if (write.deadline <= now) {
      out->push_back({write.token, wire::kRequestTimedOut, write.reported});
    } else {
      next_deadline_ = std::min(next_deadline_, write.deadline);
      left.push_back(write);
    }
  }
  writes_.swap(left);
  first_ = 0;
}

void WaitingWrites::FailAll(wire::ErrorCode error, std::vector<Finished>* out) {
  for (; first_ < writes_.size(); ++first_) out->push_back({writes_[first_].token, error, writes_[first_].reported});
  ForgetSpent();
}

void WaitingReaders::Add(uint64_t token, ReadLimit limit, Offset after) {
  QUORATE_COSTLY_INVARIANT(
      std::none_of(readers_.begin(), readers_.end(), [token](const Reader& reader) { return reader.token == token; }),
      "token=", token);
  readers_.push_back({token, limit, after});
}

void WaitingReaders::Remove(uint64_t token) {
  std::erase_if(readers_, [token](const Reader& reader) { return reader.token == token; });
}

void WaitingReaders::Reach(ReadLimit limit, Offset reached, std::vector<uint64_t>* out) {
  std::erase_if(readers_, [&](const Reader& reader) {
    if (reader.limit != limit || reader.after >= reached) return false;
    out->push_back(reader.token);
    return true;
  });
}

void WaitingReaders::WakeAll(std::vector<uint64_t>* out) {
  for (const Reader& reader : readers_) out->push_back(reader.token);
  readers_.clear();
}

void LogState::Open(StoredLog log, Effects* out) {
  QUORATE_INVARIANT(!open_, "end=", end_.value(), " read=", log.end.value());
  QUORATE_INVARIANT(log.start <= log.end, "start=", log.start.value(), " end=", log.end.value());
  QUORATE_INVARIANT(log.high_watermark <= log.end, "high_watermark=", log.high_watermark.value(),
                    " end=", log.end.value());
  start_ = log.start;
  durable_start_ = log.start;
  end_ = log.end;
  durable_ = log.end;
  epochs_ = std::move(log.epochs);
  producers_ = std::move(log.producers);
  // Open also runs after a truncation. high_watermark_ may then be ahead of the stored value, so keep the higher one.
  high_watermark_ = std::min(std::max({high_watermark_, log.high_watermark, start_}), end_);
  producers_.OnHighWatermark(high_watermark_);
  SetDamage(std::move(log.damaged));
  producers_partial_ = log.producers_partial;
  producers_outdated_ = producers_partial_ && damaged_.empty();
  open_ = true;
  readers_.WakeAll(&out->wake);
}

void LogState::Append(const BatchInfo& batch, int64_t wall_ms, bool is_backlog) {
  QUORATE_INVARIANT(batch.end() > end_, "base=", batch.base.value(), " last_delta=", batch.last_delta,
                    " end=", end_.value());
  if (batch.base > end_ || batch.is_placeholder) producers_.OnGap();
  producers_.Observe(batch, wall_ms, is_backlog);
  end_ = batch.end();
}

void LogState::SetWatermark(Offset offset, Effects* out) {
  // Consumers have seen the records below the high watermark, so it falls only when the log is truncated.
  QUORATE_INVARIANT(offset > high_watermark_, "from=", high_watermark_.value(), " to=", offset.value());
  QUORATE_INVARIANT(offset <= end_, "to=", offset.value(), " end=", end_.value());
  high_watermark_ = offset;
  readers_.Reach(ReadLimit::kHighWatermark, high_watermark_, &out->wake);
  readers_.Reach(ReadLimit::kLastStable, last_stable(), &out->wake);
  producers_.OnHighWatermark(high_watermark_);
}

void LogState::AdvanceLogStart(Offset offset, Effects* out) {
  if (!open_ || offset <= start_ || offset > high_watermark_) return;
  start_ = offset;
  producers_.AdvanceLogStart(offset);
  SetDamage(std::exchange(damaged_, {}));
  if (damaged_.empty() && !producers_outdated_) producers_partial_ = false;
  out->log.push_back({.kind = LogChange::Kind::kAdvanceLogStart, .offset = offset});
}

void LogState::OnStartDurable(Offset start) {
  // The log may have been reset to a lower offset while `start` was being written. Cap `start` at start_ for that case.
  durable_start_ = std::max(durable_start_, std::min(start, start_));
  // Followers learn of a new log start offset only once it is durable. Until then they keep the records below it, and
  // the leader needs the epochs of those records to detect a diverging follower. That is why the old epochs are dropped
  // here, and not in AdvanceLogStart.
  epochs_.AdvanceLogStart(durable_start_);
}

void LogState::Truncate(Offset offset, Effects* out, bool sets_aside) {
  QUORATE_INVARIANT(open_, "offset=", offset.value());
  QUORATE_INVARIANT(offset >= start_ && offset <= end_, "offset=", offset.value(), " start=", start_.value(),
                    " end=", end_.value());
  open_ = false;
  // Lower the high watermark now; Open lowers it further if the log's new end is below `offset`.
  high_watermark_ = std::min(high_watermark_, offset);
  out->log.push_back({.kind = LogChange::Kind::kTruncate, .offset = offset, .sets_aside = sets_aside});
}

void LogState::Reset(Offset offset, Effects* out) {
  QUORATE_INVARIANT(open_, "offset=", offset.value());
  QUORATE_INVARIANT(offset >= Offset(0), "offset=", offset.value());
  start_ = high_watermark_ = end_ = durable_start_ = offset;
  durable_ = kNoOffset;  // until the reset is on disk, a crash might bring the old log back
  epochs_ = EpochList();
  producers_ = Producers();
  damaged_.clear();
  producers_partial_ = producers_outdated_ = false;
  out->log.push_back({.kind = LogChange::Kind::kReset, .offset = offset});
  readers_.WakeAll(&out->wake);
}

void LogState::SetDamage(std::vector<OffsetRange> damaged) {
  for (OffsetRange& range : damaged) range = {std::max(range.begin, start_), std::min(range.end, end_)};
  std::erase_if(damaged, [](const OffsetRange& range) { return range.begin >= range.end; });
  for (const OffsetRange& before : std::exchange(damaged_, std::move(damaged))) {
    if (producers_partial_ && SkipDamage(before.begin) < before.end) producers_outdated_ = true;
  }
}

Offset LogState::SkipDamage(Offset offset) const {
  for (const OffsetRange& range : damaged_) {
    if (range.begin <= offset) offset = std::max(offset, range.end);
  }
  return offset;
}

std::optional<ReadPlan> LogState::CheckHistory(Offset from, int32_t last_epoch) const {
  if (last_epoch >= 0) {
    const EpochEnd ours = epochs_.EndOf(last_epoch, end_);
    if (ours.epoch < 0) return ReadPlan{.error = wire::kOffsetOutOfRange};
    if (from >= start_ && (ours.epoch < last_epoch || ours.end < from)) {
      return ReadPlan{.diverging = ours,
                      .limit = from,
                      .high_watermark = high_watermark_,
                      .last_stable = last_stable(),
                      .start = start_};
    }
  }
  if (from < start_ || from > end_) return ReadPlan{.error = wire::kOffsetOutOfRange};
  return std::nullopt;
}

// A failed check stops the broker. That is safer than going on: inconsistent offsets could lose records or give two
// records the same offset, perhaps unnoticed for days.
void LogState::CheckInvariants() const {
  QUORATE_INVARIANT(start_ <= high_watermark_, "start=", start_.value(), " high_watermark=", high_watermark_.value());
  QUORATE_INVARIANT(high_watermark_ <= end_, "high_watermark=", high_watermark_.value(), " end=", end_.value());
  QUORATE_INVARIANT(durable_ <= end_, "durable=", durable_.value(), " end=", end_.value());
  QUORATE_INVARIANT(durable_start_ <= start_, "durable_start=", durable_start_.value(), " start=", start_.value());
  QUORATE_INVARIANT(epochs_.last_start() <= end_ || !open_, "epoch=", epochs_.last_epoch(),
                    " begins_at=", epochs_.last_start().value(), " end=", end_.value());
}

}  // namespace quorate::partition
