#include "broker/journal/catalog/partition_log.h"

#include <algorithm>

#include "absl/time/time.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/catalog/extent.h"

namespace quorate::journal {
namespace {

// Checks the invariants after each change. Skips a corrupt log, because its batch headers may hold arbitrary values.
void CheckInvariants(const PartitionLog& log) {
  if (!log.damage.empty()) return;
  QUORATE_INVARIANT(log.start <= log.high_watermark, "start=", log.start.value(),
                    " high_watermark=", log.high_watermark.value());
  QUORATE_INVARIANT(log.high_watermark <= log.end, "high_watermark=", log.high_watermark.value(),
                    " end=", log.end.value());
  QUORATE_INVARIANT(log.cleaned_to <= log.end, "cleaned_to=", log.cleaned_to.value(), " end=", log.end.value());
  QUORATE_INVARIANT(log.epochs.empty() || log.epochs.back().start <= log.end, "epoch=", log.epochs.back().epoch.value(),
                    " begins_at=", log.epochs.back().start.value(), " end=", log.end.value());
  QUORATE_INVARIANT(log.runs.empty() || log.runs.back().last < log.end, "last_run=", log.runs.back().last.value(),
                    " end=", log.end.value());
  // A run is a sequence of batches that are still in the journal. A record must not be listed both in a run and in a
  // segment, or it would be read twice.
  QUORATE_INVARIANT(log.runs.empty() || log.segments.empty() || log.segments.back().base <= log.runs.front().first,
                    "file=", log.segments.back().base.value(), " run=", log.runs.front().first.value());
  QUORATE_COSTLY_INVARIANT(std::is_sorted(log.segments.begin(), log.segments.end(),
                                          [](const LogSegment& a, const LogSegment& b) { return a.base < b.base; }),
                           "files=", log.segments.size());
  QUORATE_COSTLY_INVARIANT(
      std::is_sorted(log.runs.begin(), log.runs.end(), [](const Run& a, const Run& b) { return a.first < b.first; }),
      "runs=", log.runs.size());
  QUORATE_COSTLY_INVARIANT(std::is_sorted(log.epochs.begin(), log.epochs.end(),
                                          [](const EpochStart& a, const EpochStart& b) { return a.epoch < b.epoch; }),
                           "epochs=", log.epochs.size());
}

}  // namespace

void PartitionLog::Append(const BatchesSummary& batches, uint64_t position, Offset watermark) {
  // Corruption may have inflated the last offset of the previous batch. The new batch's first offset shows where the
  // previous batch really ends.
  if (batches.first < end && !damaged.empty() && !runs.empty() && runs.back().first < batches.first) {
    runs.back().last = batches.first - 1;
    RemoveRange({batches.first, end}, &damaged);
    high_watermark = std::min(high_watermark, batches.first);
  }
  QUORATE_INVARIANT(batches.first >= end || !damage.empty(), "first=", batches.first.value(), " end=", end.value());
  QUORATE_INVARIANT(batches.first <= batches.last, "first=", batches.first.value(), " last=", batches.last.value());
  QUORATE_INVARIANT(runs.empty() || position > runs.back().position, "position=", position,
                    " after=", runs.back().position);
  runs.push_back(Run{position, batches.bytes, batches.first, batches.last, batches.newest_ms});
  for (const EpochStart& epoch : batches.epochs) StartEpoch(epoch.epoch, epoch.start);
  end = batches.last + 1;
  RaiseWatermark(watermark);
  CheckInvariants(*this);
}

void PartitionLog::Extend(const Extent& extent, Offset watermark) {
  const BatchesSummary& batches = extent.batches;
  QUORATE_INVARIANT(batches.first >= end || !damage.empty(), "first=", batches.first.value(), " end=", end.value());
  if (batches.first < end) {  // a damaged batch overstated the log end; see Append
    RemoveRange({batches.first, end}, &damaged);
    high_watermark = std::min(high_watermark, batches.first);
  }
  if (extent.is_first) {
    runs.clear();
    segments.clear();
  } else if (QUORATE_INVARIANT(runs.empty() && !segments.empty() && segments.back().base == extent.segments[0].base,
                               "runs=", runs.size(), " file=", extent.segments[0].base.value())) {
    segments.pop_back();
  }
  segments.insert(segments.end(), extent.segments.begin(), extent.segments.end());
  roll = false;
  for (const EpochStart& epoch : batches.epochs) StartEpoch(epoch.epoch, epoch.start);
  end = batches.last + 1;
  RaiseWatermark(watermark);
  CheckInvariants(*this);
}

void PartitionLog::RaiseWatermark(Offset watermark) {
  high_watermark = std::max(high_watermark, std::min(watermark, end));
}

void PartitionLog::StartEpoch(Epoch epoch, Offset first) {
  // A leader that was replaced before its first batch leaves an empty epoch, which is dropped here.
  while (!epochs.empty() && epochs.back().epoch != epoch && epochs.back().start >= first) epochs.pop_back();
  if (!epochs.empty() && epochs.back().epoch == epoch) return;
  while (!epochs.empty() && epochs.back().epoch >= epoch) {
    epochs_fell = true;
    epochs.pop_back();
  }
  epochs.push_back(EpochStart{epoch, first});
}

void PartitionLog::AdvanceLogStart(Offset offset) {
  if (offset <= start) return;
  start = std::min(offset, end);
  high_watermark = std::max(high_watermark, start);
  size_t useless = 0;
  while (useless < segments.size() && SegmentEnd(useless) <= start) ++useless;
  if (useless > 0) {
    segments.erase(segments.begin(), segments.begin() + static_cast<ptrdiff_t>(useless));
    sweep = true;
    pass = 0;
    ++generation;
  }
  const auto first_run = std::find_if(runs.begin(), runs.end(), [&](const Run& run) { return run.last >= start; });
  if (first_run != runs.begin()) {
    runs.erase(runs.begin(), first_run);
    // A crash may have interrupted the copying of the dropped runs from the journal to a segment file. Request a sweep
    // to remove the partial copy. A sweep deletes every file that `segments` doesn't list.
    sweep = true;
    ++generation;
  }
  ClearDamage({Offset(0), start});
  // Keep the epoch that contains the log start offset, and move the epoch's start up to that offset.
  while (epochs.size() > 1 && epochs[1].start <= start) epochs.erase(epochs.begin());
  if (!epochs.empty()) epochs.front().start = std::max(epochs.front().start, start);
  DropUselessSnapshots();
  CheckInvariants(*this);
}

void PartitionLog::Truncate(const Change& change) {
  const Offset new_end = change.offset;
  // Drop epochs even if no batch is removed: a leader that wrote nothing may have left an epoch at the log end.
  while (!epochs.empty() && epochs.back().start >= std::min(new_end, end)) epochs.pop_back();
  if (new_end >= end) return;
  purged_to = std::min(purged_to, new_end);
  if (new_end <= start) return Reset(new_end);
  ++generation;
  pass = 0;
  cleaned_to = std::min(cleaned_to, new_end);
  changed_from = std::min(changed_from, new_end);
  const size_t segments_before = segments.size();
  std::erase_if(segments, [&](const LogSegment& segment) { return segment.base >= new_end; });
  if (segments.size() != segments_before) roll = true;
  if (!segments.empty() && segments.back().base == change.segment_base &&
      segments.back().bytes > change.segment_bytes) {
    segments.back().untruncated_bytes = std::max(segments.back().untruncated_bytes, segments.back().bytes);
    segments.back().bytes = change.segment_bytes;
    roll = truncate_later = true;
  }
  // Request a sweep, which deletes the files that `segments` doesn't list. Such a file may exist even if no segment was
  // dropped: a crash may have interrupted the copying of batches from the journal to a new segment file.
  sweep = true;
  ClearDamage({new_end, end});
  std::erase_if(runs, [&](const Run& run) { return run.first >= new_end; });
  if (!runs.empty()) runs.back().last = std::min(runs.back().last, new_end - 1);
  std::erase_if(snapshots, [&](const ProducerSnapshot& snapshot) { return snapshot.offset > new_end; });
  end = new_end;
  high_watermark = std::min(high_watermark, end);
  CheckInvariants(*this);
}

void PartitionLog::Reset(Offset offset) {
  ++generation;
  sweep = sweep || !segments.empty() || !runs.empty() || !snapshots.empty();
  roll = true;
  segments.clear();
  runs.clear();
  epochs.clear();
  snapshots.clear();
  damage.clear();
  damaged.clear();
  epochs_fell = false;
  changed_from = kNoOffset;
  pass = 0;
  start = high_watermark = end = cleaned_to = offset;
}

void PartitionLog::Replace(const Change& change) {
  cleaned_to = std::max(cleaned_to, change.cleaned_to);
  purged_to = std::max(purged_to, change.purged_to);
  const auto first = std::find_if(segments.begin(), segments.end(),
                                  [&](const LogSegment& segment) { return segment.base >= change.segment.base; });
  const auto last =
      std::find_if(first, segments.end(), [&](const LogSegment& segment) { return segment.base >= change.offset; });
  if (first == last) return;
  changed_from = std::min(changed_from, change.segment.base);
  LogSegment made = change.segment;
  made.appended = first->appended;
  for (auto old = first; old != last; ++old) made.appended = Later(made.appended, old->appended);
  const auto behind = segments.erase(first, last);
  if (made.bytes > 0) {
    made.complete_at = behind == segments.end() ? UINT64_MAX : 0;
    segments.insert(behind, made);
  }
  if (change.segment_base != kNoOffset) {
    ClearDamage({change.segment_base, change.segment_base + static_cast<int64_t>(change.segment_bytes)});
  }
  sweep = true;
  ++generation;
  CheckInvariants(*this);
}

void PartitionLog::Import(const Change& change) {
  if (!IsUnused()) return;
  Reset(change.start);
  segments = change.segments;
  for (LogSegment& segment : segments) segment.complete_at = 0;
  end = high_watermark = change.offset;
  if (end > start) epochs = {EpochStart{change.epoch, start}};
  if (!change.epochs.empty()) {
    epochs = change.epochs;
    high_watermark = change.segment_base;
  }
  roll = sweep = true;
  CheckInvariants(*this);
}

bool PartitionLog::MarkDamaged(OffsetRange range, absl::string_view description) {
  if (!AddRange({std::max(range.begin, start), std::min(range.end, end)}, &damaged)) return false;
  damage = std::string(description);
  return true;
}

bool PartitionLog::ClearDamage(OffsetRange range) {
  if (!RemoveRange(range, &damaged)) return false;
  if (damaged.empty()) damage.clear();
  // While the damage existed, compaction skipped the damaged segments and all earlier segments. They may still have
  // duplicate keys, so mark the whole log as not yet compacted.
  cleaned_to = std::min(cleaned_to, start);
  pass = 0;
  return true;
}

void PartitionLog::AddSnapshot(const ProducerSnapshot& snapshot) {
  std::erase_if(snapshots, [&](const ProducerSnapshot& other) { return other.offset >= snapshot.offset; });
  snapshots.push_back(snapshot);
  DropUselessSnapshots();
}

void PartitionLog::DropUselessSnapshots() {
  // After a truncation, producer state is rebuilt from the newest remaining snapshot and the batches that follow it.
  // Keep the last snapshot of each segment, so that the rebuild needn't read the whole log. Of the snapshots below the
  // log start offset, only the newest can be useful.
  constexpr size_t kNewest = 2;
  std::vector<ProducerSnapshot> kept;
  for (size_t i = 0; i < snapshots.size(); ++i) {
    const bool newest = i + kNewest >= snapshots.size();
    const bool below_start = i + 1 < snapshots.size() && snapshots[i + 1].offset <= start;
    const auto segment_of = [&](const ProducerSnapshot& snapshot) {
      return std::upper_bound(segments.begin(), segments.end(), snapshot.offset,
                              [](Offset offset, const LogSegment& segment) { return offset < segment.base; });
    };
    const bool last_of_segment = i + 1 == snapshots.size() || segment_of(snapshots[i]) != segment_of(snapshots[i + 1]);
    // A truncation normally cuts the log back no further than the high watermark. Keep the nearest snapshot on each
    // side of the high watermark, so that the rebuild after such a truncation is short.
    const bool at_watermark = (i == 0 || snapshots[i - 1].offset <= high_watermark) &&
                              (i + 1 == snapshots.size() || snapshots[i + 1].offset > high_watermark);
    if (!below_start && (newest || last_of_segment || at_watermark)) {
      kept.push_back(snapshots[i]);
    } else if (snapshots[i].position == 0) {
      sweep = true;
    }
  }
  snapshots = std::move(kept);
}

std::vector<LogPart> PartitionLog::Parts() const {
  constexpr uint64_t kRunBytes = 1u << 20;  // adjacent runs in the journal form one part up to this size
  std::vector<LogPart> parts;
  for (size_t i = 0; i < segments.size(); ++i) {
    // If no record has a timestamp, the segment's max_timestamp is only the time of its last write.
    const bool has_times = segments[i].max_timestamp_offset != kNoOffset;
    parts.push_back({segments[i].base, SegmentEnd(i), has_times ? segments[i].max_timestamp : -1});
  }
  uint64_t bytes = kRunBytes;
  for (const Run& run : runs) {
    if (bytes >= kRunBytes) {
      parts.push_back({run.first, run.last + 1, run.newest_ms});
      bytes = 0;
    }
    bytes += run.bytes;
    parts.back().end = run.last + 1;
    parts.back().newest_ms = std::max(parts.back().newest_ms, run.newest_ms);
  }
  return parts;
}

uint64_t PartitionLog::TotalBytes() const {
  uint64_t total = RunBytes();
  for (const LogSegment& segment : segments) total += segment.bytes;
  return total;
}

uint64_t PartitionLog::RunBytes() const {
  uint64_t total = 0;
  for (const Run& run : runs) total += run.bytes;
  return total;
}

Offset PartitionLog::SegmentEnd(size_t index) const {
  if (index + 1 < segments.size()) return segments[index + 1].base;
  return runs.empty() ? end : runs.front().first;
}

uint64_t PartitionLog::OldestPosition() const {
  uint64_t oldest = runs.empty() ? UINT64_MAX : runs.front().position;
  for (const ProducerSnapshot& snapshot : snapshots) {
    if (snapshot.position != 0) oldest = std::min(oldest, snapshot.position);
  }
  return oldest;
}

SegmentBounds PartitionLog::BoundsAt(Offset offset) const {
  auto segment = std::upper_bound(segments.begin(), segments.end(), offset,
                                  [](Offset value, const LogSegment& one) { return value < one.base; });
  if (segment != segments.begin()) --segment;
  return {*segment, SegmentEnd(static_cast<size_t>(segment - segments.begin())), start,
          epochs_fell ? std::vector<EpochStart>() : epochs};
}

Epoch PartitionLog::LastBatchEpoch() const {
  // Skip an epoch that begins at the log end, because its leader has written nothing yet.
  const auto last =
      std::find_if(epochs.rbegin(), epochs.rend(), [&](const EpochStart& one) { return one.start < end; });
  return last == epochs.rend() ? Epoch(-1) : last->epoch;
}

const ProducerSnapshot* PartitionLog::NewestSnapshot() const { return snapshots.empty() ? nullptr : &snapshots.back(); }

Offset StartAfterRetention(const PartitionLog& log, const RetentionLimits& limits, Offset high_watermark,
                           int64_t now_ms, Instant now) {
  now_ms = std::min(now_ms, limits.now_ms_max);
  uint64_t left = log.TotalBytes();
  Offset start = log.start;
  for (size_t i = 0; i < log.segments.size(); ++i) {
    const LogSegment& segment = log.segments[i];
    const bool too_old = segment.max_timestamp >= 0 && segment.Age(now_ms, now) > limits.age;
    const bool too_many = limits.bytes != UINT64_MAX && left - segment.bytes >= limits.bytes;
    if ((!too_old && !too_many) || log.SegmentEnd(i) > high_watermark) break;
    QUORATE_INVARIANT(left >= segment.bytes, "file=", segment.bytes, " of=", left);
    left -= segment.bytes;
    start = std::max(start, log.SegmentEnd(i));
  }
  // Uncommitted records are never deleted, however old they are.
  QUORATE_INVARIANT(start == log.start || start <= high_watermark, "start=", start.value(),
                    " high_watermark=", high_watermark.value());
  return start;
}

}  // namespace quorate::journal
