#include "multiraft/log/log_cleaner.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/simulation.h"
#include "quorate/status.h"

namespace quorate::multiraft {
namespace {

constexpr uint64_t kSliceBytes = 1u << 20;
constexpr int kSliceEntries = 2048;
// Copies cause a digest with its padding, which must not cause the next pass.
constexpr uint64_t kSlackBytes = 64u << 10;

}  // namespace

void LogCleaner::CheckSoon() {
  if (!is_check_due_.exchange(true)) executor_->Post([this] { Check(); });
}

// The upper limit keeps the sums from overflowing.
uint64_t LogCleaner::Base() const {
  return std::max<uint64_t>(std::min<uint64_t>(options_.log_bytes, UINT64_MAX / 4), log_.sizes().packed);
}

bool LogCleaner::is_behind() const {
  const uint64_t segment = options_.storage.segment_bytes;
  const uint64_t base = Base();
  // The last batch that is let in must fit too. Records never wait before a pass is due.
  const uint64_t lead = base / 4 - std::min<uint64_t>(log_.sizes().largest_entry, base / 4);
  return log_.sizes().files > base / 2 * 3 + lead + segment + std::max(segment, kSlackBytes) && !has_given_up_;
}

void LogCleaner::Check() {
  is_check_due_ = false;
  if (limit_ != kNoOffset) return;
  const uint64_t segment = options_.storage.segment_bytes;
  const uint64_t packed = log_.sizes().packed;
  // A sixteenth covers the headers of the blocks and the padding of the digests.
  const uint64_t dense = packed + packed / 16;
  const uint64_t usual = std::min(std::max(2 * log_.sizes().live, dense) + segment, Base() / 2 * 3);
  if (log_.sizes().files <= (parts_.disk->room().is_short() ? dense : usual) + segment + kSlackBytes) return;
  const uint64_t pass_bytes = std::min(Base() / 8, parts_.disk->RoomForCleaner() / 4);
  limit_ = SharedLog::Change(log_).blocks().EndOfOldest(pass_bytes);
  if (limit_ == kNoOffset) has_given_up_ = true;
  next_group_ = ClusterId();
  next_batch_ = Offset(0);
  if (limit_ != kNoOffset) CopySlice();
}

uint64_t LogCleaner::OldStateBytes(const GroupIndex& index) const {
  if (!IsOld(index.definition().block) && !IsOld(index.vote().block) && !IsOld(index.bounds_block())) return 0;
  return index.definition().body.size() + index.vote().body.size() + sizeof(Bounds) + 3 * kEntryHeaderBytes;
}

void LogCleaner::CopyState(SharedLog::Change& change, StoredGroup& group) const {
  const auto is_old = [this](Offset block) { return IsOld(block); };
  const GroupIndex& index = group.index;
  if (is_old(index.definition().block))
    change.Copy(group, EntryType::kDefinition, std::string(index.definition().body));
  if (is_old(index.vote().block)) change.Copy(group, EntryType::kVote, std::string(index.vote().body));
  if (is_old(index.bounds_block())) change.Copy(group, EntryType::kBounds, EncodeBounds(index.bounds()));
}

LogCleaner::Slice LogCleaner::Gather(SharedLog::Change& change, uint64_t room) {
  Slice slice;
  uint64_t bytes = 0;
  const auto fits = [&](uint64_t more) {
    bytes += more;
    slice.lacks_room = bytes > room / 2;  // a digest may repeat all of it
    return !slice.lacks_room;
  };
  int left = QUORATE_BUGGIFY("tiny-cleaner-slice") ? 4 : kSliceEntries;
  for (auto at = change.groups().lower_bound(next_group_); at != change.groups().end(); ++at, --left) {
    StoredGroup& group = at->second;
    if (std::exchange(next_group_, group.id) != group.id) next_batch_ = Offset(0);
    if (left <= 0 || !fits(OldStateBytes(group.index))) return slice;
    CopyState(change, group);
    const GroupIndex::Batches& batches = group.index.batches();
    for (auto batch = batches.lower_bound(next_batch_); batch != batches.end(); ++batch, --left) {
      if (left <= 0 || bytes >= kSliceBytes) return slice;
      if (IsOld(batch->second.place.block) && !fits(kEntryHeaderBytes + batch->second.place.bytes)) return slice;
      next_batch_ = batch->second.end;
      if (batch->second.place.block >= limit_) continue;
      if (batch->second.is_lost()) {
        const BatchFacts facts{batch->first, batch->second.end, batch->second.epoch, batch->second.crc};
        change.Copy(group, EntryType::kLostBatch, EncodeLostBatch(facts));
        batch = batches.find(facts.base);
        continue;
      }
      slice.groups.push_back(&group);
      slice.sources.push_back(change.SourceOf(batch->first, batch->second));
    }
  }
  slice.is_last = true;
  return slice;
}

void LogCleaner::GiveUp() {
  limit_ = kNoOffset;
  has_given_up_ = true;
}

void LogCleaner::CopySlice() {
  const uint64_t room = parts_.disk->RoomForCleaner();
  Slice slice;
  if (SharedLog::Change change(log_); change.status().ok()) slice = Gather(change, room);
  if (slice.lacks_room && slice.sources.empty()) return GiveUp();
  const std::vector<absl::StatusOr<Batch>> batches = ReadBatches(slice.sources);
  for (const absl::StatusOr<Batch>& batch : batches) {
    if (batch.ok() || ReasonOf(batch.status()) == Reason::kCorruption) continue;
    GiveUp();
    return failing_.Holds(options_.storage.clock->Now(), [&](absl::string_view lasts) {
      options_.log_sink->Write(LogLevel::kError, "multiraft",
                               absl::StrCat("event=cleaning_failed cause=\"", batch.status().message(),
                                            "\" next=\"tries again; the log grows meanwhile\"", lasts));
    });
  }
  SharedLog::Change change(log_);
  if (!change.status().ok()) return;
  for (size_t i = 0; i < batches.size(); ++i) {
    const BatchSource& source = slice.sources[i];
    StoredGroup& group = *slice.groups[i];
    const auto live = group.index.batches().find(source.base);
    if (live == group.index.batches().end() || live->second.place != source.indexed.place) continue;
    if (batches[i].ok()) {
      change.Copy(group, EntryType::kBatch, batches[i]->bytes().view());
      unsynced_bytes_ += batches[i]->size();
    } else {  // the group repairs it when it next reads or scrubs that far
      const BatchFacts facts{source.base, source.indexed.end, source.indexed.epoch, source.indexed.crc};
      change.Copy(group, EntryType::kLostBatch, EncodeLostBatch(facts));
    }
  }
  // The groups write many megabytes with one sync, so the cleaner must too.
  if (!slice.is_last && !slice.lacks_room && unsynced_bytes_ < options_.memory_bytes / 16) {
    return executor_->Post([this] { CopySlice(); });
  }
  unsynced_bytes_ = 0;
  // The last wait also covers the entries that have made the other old ones dead.
  change.WhenDurable([this, is_last = slice.is_last](const absl::Status& written) {
    if (written.ok()) executor_->Post([this, is_last] { is_last ? Free() : CopySlice(); });
  });
}

void LogCleaner::Free() {
  log_.Trim(limit_, [this](const absl::Status& trimmed) {
    if (!trimmed.ok()) return;
    QUORATE_MARK("shared-log-freed");
    executor_->Post([this] {
      limit_ = kNoOffset;
      has_given_up_ = false;
      parts_.on_freed();
    });
  });
}

}  // namespace quorate::multiraft
