#include "broker/journal/catalog/catalog.h"

#include <algorithm>
#include <utility>

#include "base/little_endian.h"
#include "base/simulation.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/append_times.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/catalog/extent.h"

namespace quorate::journal {

PartitionLog* Catalog::Find(const PartitionKey& key) {
  const auto found = partitions.find(key);
  return found == partitions.end() ? nullptr : &found->second;
}

const PartitionLog* Catalog::Find(const PartitionKey& key) const {
  const auto found = partitions.find(key);
  return found == partitions.end() ? nullptr : &found->second;
}

PartitionLog* Catalog::FindFor(const FrameHeader& frame) {
  PartitionLog* log = Find(frame.key);
  // Return null if the caller must skip the frame (a journal entry). That happens during replay, in two cases. Either
  // the partition's state already includes this frame, or the catalog lacks the partition because a later frame removed
  // it.
  const bool known = log != nullptr && frame.position < log->as_of;
  return known ? nullptr : log;
}

void Catalog::ApplyBatches(const FrameHeader& frame, const BatchesSummary& batches) {
  ++appends;
  PartitionLog* log = FindFor(frame);
  if (log == nullptr) return;
  log->Append(batches, frame.position + FrameHeader::kBytes, frame.high_watermark);
  unsettled_bytes += batches.bytes;
  Queue(frame.key, log, frame.position);
}

// Some batches bypass the journal, and are written straight to their partition's segment. An extent is the journal
// entry that says where those batches are.
void Catalog::ApplyExtent(const FrameHeader& frame, const Extent& extent) {
  ++appends;
  PartitionLog* log = FindFor(frame);
  if (log == nullptr) return;
  unsettled_bytes -= log->RunBytes();
  log->Extend(extent, frame.high_watermark);
  // If a segment has rolled, queue the partition for the settler, the background writer that maintains the segments.
  // The settler then marks the old segment as closed, by setting its `complete_at`.
  if (extent.segments.size() > 1) Queue(frame.key, log, frame.position);
}

void Catalog::ReplayExtent(const FrameHeader& frame, const Extent& extent) {
  ApplyExtent(frame, extent);
  PartitionLog* log = FindFor(frame);
  if (log == nullptr) return;
  log->sweep = true;  // after a crash, the segment may hold batches that no extent lists
  if (!extent.is_first) return;
  // A deleted topic may have used the same directory name as this partition. That topic's directory was deleted before
  // this partition's first extent was written, but `removals` may still list it. Drop such entries, because repeating
  // the removal would delete this partition's records.
  std::erase_if(removals, [&](const Removal& removal) {
    return removal.key.partition == frame.key.partition && removal.topic == log->topic;
  });
}

void Catalog::ApplyChange(const FrameHeader& frame, const Change& change) {
  if (change.type == Change::Type::kBrokerEpoch) {
    broker_epoch = change.offset.value();
    return;
  }
  if (change.type == Change::Type::kRemove) {
    const PartitionLog* log = Find(frame.key);
    if (log != nullptr && frame.position >= log->as_of) {
      unsettled_bytes -= log->RunBytes();
      partitions.erase(frame.key);
    }
    removals.push_back(Removal{frame.key, change.topic});
    return;
  }
  if (change.type == Change::Type::kCreate) {
    const auto [created, is_new] = partitions.try_emplace(frame.key);
    if (!is_new) return;
    created->second.topic = change.topic;
    created->second.generation = ++generations_;
    return;
  }
  PartitionLog* log = FindFor(frame);
  if (log == nullptr) return;
  const uint64_t generation = log->generation;
  const uint64_t bytes_before = log->RunBytes();
  if (change.type == Change::Type::kTruncate) log->truncating = false;
  switch (change.type) {
    case Change::Type::kStartEpoch:
      log->StartEpoch(change.epoch, change.offset);
      break;
    case Change::Type::kAdvanceLogStart: {
      const uint64_t segment_bytes = log->TotalBytes() - bytes_before;
      log->AdvanceLogStart(change.offset);
      expired_bytes += segment_bytes - std::min(segment_bytes, log->TotalBytes() - log->RunBytes());
      break;
    }
    case Change::Type::kTruncate:
      log->Truncate(change);
      break;
    case Change::Type::kReset:
      log->Reset(change.offset);
      break;
    case Change::Type::kReplace:
      log->Replace(change);
      break;
    case Change::Type::kPurge:
      log->purged_to = std::max(log->purged_to, change.offset);
      break;
    case Change::Type::kImport:
      log->Import(change);
      break;
    default:
      break;
  }
  if (log->generation != generation) log->generation = ++generations_;
  // A truncation, a reset or an import leaves obsolete segment files, which the settler must delete. While this frame
  // was waiting to be written, the partition may have begun to write straight to its segments (`direct`). Clearing
  // settled_before stops those direct writes, and makes the settler clean up the directory.
  const bool cuts = change.type == Change::Type::kTruncate || change.type == Change::Type::kReset ||
                    change.type == Change::Type::kImport;
  if (cuts && log->direct) log->settled_before = false;
  unsettled_bytes -= bytes_before - log->RunBytes();
  if (log->sweep) Queue(frame.key, log, frame.position);
}

void Catalog::ApplySnapshot(const FrameHeader& frame, Offset offset, uint32_t snapshot_bytes) {
  PartitionLog* log = FindFor(frame);
  if (log == nullptr) return;
  log->AddSnapshot(ProducerSnapshot{offset, frame.position + FrameHeader::kBytes + kSnapshotHeadBytes, snapshot_bytes});
  Queue(frame.key, log, frame.position);
}

void Catalog::ApplyWatermark(uint64_t position, const Watermark& watermark) {
  PartitionLog* log = Find(watermark.key);
  if (log != nullptr && position >= log->as_of) log->RaiseWatermark(watermark.offset);
}

void Catalog::ReplayDamage(const FrameHeader& frame, absl::string_view text) {
  PartitionLog* log = FindFor(frame);
  if (log == nullptr) return;
  std::vector<OffsetRange> ranges;
  const std::string description = DecodeDamage(text, &ranges);
  for (const OffsetRange& range : ranges) log->MarkDamaged(range, description);
}

bool Catalog::Replay(const FrameHeader& frame, absl::string_view body) {
  switch (frame.kind) {
    case FrameKind::kBatches: {
      const std::optional<BatchesSummary> batches = Summarize({body});
      if (!batches.has_value()) return false;
      ApplyBatches(frame, *batches);
      return true;
    }
    case FrameKind::kExtent: {
      std::optional<Extent> extent = DecodeExtent(body);
      if (!extent.has_value()) return false;
      if (const PartitionLog* log = FindFor(frame)) ReplayAppendTimes(log->segments, absl::MakeSpan(extent->segments));
      ReplayExtent(frame, *extent);
      return true;
    }
    case FrameKind::kChange: {
      std::optional<Change> change = DecodeChange(body);
      if (!change.has_value()) return false;
      ReplayAppendTimes({}, absl::MakeSpan(change->segments));  // an import's
      ApplyChange(frame, *change);
      if (change->type == Change::Type::kDamage) ReplayDamage(frame, change->damage);
      // The partition's earlier log in this directory is gone. Repeating its removal would delete the imported files.
      if (change->type == Change::Type::kImport)
        std::erase_if(removals, [&](const Removal& removal) { return removal.key == frame.key; });
      return true;
    }
    case FrameKind::kProducerSnapshot: {
      if (body.size() < kSnapshotHeadBytes || body.size() > kSnapshotHeadBytes + kProducerSnapshotBytesMax)
        return false;
      ApplySnapshot(frame, Offset(ReadLittleEndian<int64_t>(body.data())),
                    static_cast<uint32_t>(body.size() - kSnapshotHeadBytes));
      return true;
    }
    case FrameKind::kWatermarks: {
      ByteReader reader(body);
      while (reader.ok() && !reader.AtEnd()) {
        const auto high = reader.Take<uint64_t>();
        const auto low = reader.Take<uint64_t>();
        const auto partition = reader.Take<int32_t>();
        const auto offset = reader.Take<int64_t>();
        if (reader.ok()) ApplyWatermark(frame.position, {PartitionKey{Uuid(high, low), partition}, Offset(offset)});
      }
      return reader.ok();
    }
  }
  return false;
}

void Catalog::QueueAll() {
  unsettled.clear();
  unsettled_bytes = 0;
  for (auto& [key, log] : partitions) {
    log.roll = log.truncate_later = false;
    for (size_t i = 0; i + 1 < log.segments.size(); ++i) log.segments[i].complete_at = 0;
    log.generation = ++generations_;
    unsettled_bytes += log.RunBytes();
    const uint64_t oldest = log.OldestPosition();
    log.queued = oldest != UINT64_MAX || log.sweep;
    // Queue() would be slow here: the keys aren't in position order, so each would be inserted in the middle.
    if (log.queued) unsettled.push_back({key, std::min(oldest, applied)});
  }
  std::stable_sort(unsettled.begin(), unsettled.end(),
                   [](const Unsettled& a, const Unsettled& b) { return a.position < b.position; });
}

void Catalog::Queue(const PartitionKey& key, PartitionLog* log, uint64_t position) {
  if (std::exchange(log->queued, true)) return;
  // The journal keeps all data at or after a queued partition's position. That position doesn't change while the
  // partition is queued, so it must not be higher than the position of a batch that the partition appends later. If the
  // partition has no data in the journal yet (UINT64_MAX), use the journal's current end.
  if (position == UINT64_MAX) position = applied;
  const auto next = std::upper_bound(unsettled.begin(), unsettled.end(), position,
                                     [](uint64_t value, const Unsettled& other) { return value < other.position; });
  unsettled.insert(next, Unsettled{key, position});  // nearly always inserts at the end
}

void Catalog::Requeue(const PartitionKey& key, PartitionLog* log) {
  if (std::exchange(log->queued, false)) std::erase_if(unsettled, [&](const Unsettled& one) { return one.key == key; });
  Queue(key, log, log->OldestPosition());
}

std::string EncodeWatermarks(const std::vector<Watermark>& watermarks) {
  std::string out;
  for (const Watermark& watermark : watermarks) {
    AppendLittleEndian(watermark.key.topic.high(), &out);
    AppendLittleEndian(watermark.key.topic.low(), &out);
    AppendLittleEndian(watermark.key.partition, &out);
    AppendLittleEndian(watermark.offset.value(), &out);
  }
  return out;
}

uint64_t Catalog::OldestNeeded() const {
  return unsettled.empty() ? applied : std::min(applied, unsettled.front().position);
}

std::optional<BatchesSummary> Summarize(absl::Span<const absl::string_view> parts) {
  BatchesSummary summary;
  summary.last = Offset(-1);
  for (absl::string_view part : parts) {
    summary.bytes += part.size();
    while (!part.empty()) {
      const std::optional<wire::Batch> batch = wire::TakeBatch(&part);
      if (!batch.has_value() || batch->header.last_offset_delta < 0) return std::nullopt;
      const wire::BatchHeader& header = batch->header;
      constexpr int64_t kOffsetMax = INT64_MAX - INT32_MAX - 1;  // so that the next offset doesn't overflow
      if (header.base_offset <= summary.last.value() || header.base_offset > kOffsetMax) return std::nullopt;
      const Offset base(header.base_offset);
      if (summary.last.value() < 0) summary.first = base;
      const Epoch epoch(header.partition_leader_epoch);
      if (summary.epochs.empty() || summary.epochs.back().epoch != epoch) summary.epochs.push_back({epoch, base});
      summary.last = Offset(header.last_offset());
      summary.newest_ms = std::max(summary.newest_ms, header.max_timestamp);
    }
  }
  if (summary.bytes == 0) return std::nullopt;
  return summary;
}

}  // namespace quorate::journal
