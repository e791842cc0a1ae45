#include "broker/journal/wal/group_writer.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/little_endian.h"
#include "base/overloaded.h"
#include "base/simulation.h"
#include "broker/journal/free_space.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr std::array<char, kBlockBytes> kZeros = {};
constexpr uint64_t kFillBytes = 1u << 20;

}  // namespace

GroupWriter::GroupWriter(const JournalOptions& options, JournalSegments* segments, SharedCatalog* catalog,
                         DirectWriter* direct, const RecoveredJournal& state)
    : directory_(options.directory_id),
      codec_(options.directory_id),
      files_(options.files),
      path_(options.path),
      clock_(options.clock),
      flush_duration_(options.flush_duration),
      segments_(segments),
      catalog_(catalog),
      direct_(direct),
      may_resume_(state.ends_in_last_segment),
      active_(state.active),
      position_(state.write_position),
      written_end_(state.durable_end),
      durable_end_(state.durable_end) {}

void GroupWriter::Add(Frame frame, uint64_t body_bytes) {
  // Recovery would reject a longer frame, and everything after it.
  QUORATE_INVARIANT(body_bytes <= kFrameBodyBytesMax, "kind=", static_cast<int>(frame.header.kind),
                    " bytes=", body_bytes);
  frame.header.body_bytes = static_cast<uint32_t>(body_bytes);
  bytes_ += RoundUp(FrameHeader::kBytes + body_bytes, kFrameAlignment);
  frames_.push_back(std::move(frame));
}

void GroupWriter::AddBatches(const PartitionKey& key, Offset high_watermark, const std::vector<BufferSlice>* batches,
                             BatchesSummary summary) {
  Frame frame;
  frame.header.key = key;
  frame.header.kind = FrameKind::kBatches;
  frame.header.high_watermark = high_watermark;
  frame.batches = batches;
  const uint64_t bytes = summary.bytes;
  frame.effect = std::move(summary);
  adds_extents_ = adds_extents_ || direct_->Has(key);
  Add(std::move(frame), bytes);
}

void GroupWriter::AddChange(const PartitionKey& key, Change change) {
  Frame frame;
  frame.header.key = key;
  frame.header.kind = FrameKind::kChange;
  frame.body = EncodeChange(change);
  frame.effect = std::move(change);
  const uint64_t bytes = frame.body.size();
  Add(std::move(frame), bytes);
}

void GroupWriter::AddSnapshot(const PartitionKey& key, Offset offset, const std::string& snapshot) {
  Frame frame;
  frame.header.key = key;
  frame.header.kind = FrameKind::kProducerSnapshot;
  AppendLittleEndian(offset.value(), &frame.body);
  frame.body += snapshot;
  frame.effect = SnapshotEffect{offset, static_cast<uint32_t>(snapshot.size())};
  const uint64_t bytes = frame.body.size();
  Add(std::move(frame), bytes);
}

void GroupWriter::AddWatermarks(std::vector<Watermark> watermarks) {
  Frame frame;
  frame.body = EncodeWatermarks(watermarks);
  frame.effect = std::move(watermarks);
  const uint64_t bytes = frame.body.size();
  Add(std::move(frame), bytes);
}

bool GroupWriter::Concerns(const PartitionKey& key) const {
  const auto is_of = [&](const Frame& frame) { return frame.header.key == key; };
  return std::any_of(frames_.begin(), frames_.end(), is_of) || std::any_of(written_.begin(), written_.end(), is_of);
}

bool GroupWriter::ChangesLogOf(const PartitionKey& key) const {
  const auto changes = [&](const Frame& frame) {
    return frame.header.key == key && frame.header.kind != FrameKind::kProducerSnapshot;
  };
  return std::any_of(frames_.begin(), frames_.end(), changes) || std::any_of(written_.begin(), written_.end(), changes);
}

bool GroupWriter::IsRemoving(const PartitionKey& key) const {
  return std::any_of(frames_.begin(), frames_.end(), [&](const Frame& frame) {
    const auto* change = std::get_if<Change>(&frame.effect);
    return frame.header.key == key && change != nullptr && change->type == Change::Type::kRemove;
  });
}

// Offers the new batches to the DirectWriter, which may write them straight to their partition's segment. If it does,
// the journal gets an extent frame instead, which only records where the batches are. A retried Write doesn't offer the
// same frames again.
absl::Status GroupWriter::WriteDirectly() {
  const size_t from = std::exchange(offered_, frames_.size());
  if (!direct_->is_enabled()) return absl::OkStatus();
  const absl::Span<Frame> frames = absl::MakeSpan(frames_).subspan(from);
  appends_.clear();
  for (const Frame& frame : frames) {
    if (frame.batches == nullptr) continue;
    appends_.push_back({frame.header.key, frame.batches, &std::get<BatchesSummary>(frame.effect)});
  }
  if (appends_.empty()) return absl::OkStatus();
  if (absl::Status status = direct_->Write(absl::MakeSpan(appends_), [this] { return Flush(); }); !status.ok()) {
    return status;
  }
  auto append = appends_.begin();
  for (Frame& frame : frames) {
    if (frame.batches == nullptr) continue;
    std::optional<Extent>& extent = (append++)->extent;
    if (!extent.has_value()) continue;
    bytes_ -= RoundUp(FrameHeader::kBytes + frame.header.body_bytes, kFrameAlignment);
    frame.batches = nullptr;
    frame.body = EncodeExtent(*extent);
    frame.effect = *std::move(extent);
    frame.header.kind = FrameKind::kExtent;
    frame.header.body_bytes = static_cast<uint32_t>(frame.body.size());
    bytes_ += RoundUp(FrameHeader::kBytes + frame.header.body_bytes, kFrameAlignment);
  }
  return absl::OkStatus();
}

absl::Status GroupWriter::BeginSegment() {
  // Flush the old segment before creating the next, so that a crash can tear only the last segment.
  if (absl::Status status = Flush(); !status.ok()) return status;
  const uint64_t position = active_.has_value() ? active_->end() : position_;
  QUORATE_INVARIANT(position >= written_end_, "position=", position, " written=", written_end_);
  absl::StatusOr<JournalSegment> next = segments_->Begin(position, RoundUp(kBlockBytes + bytes_, kBlockBytes));
  if (ReasonOf(next.status()) == Reason::kDiskFull && may_resume_ && !active_.has_value()) {
    return ResumeLastSegment(next.status());
  }
  if (!next.ok()) return next.status();
  active_ = *std::move(next);
  // Set the header's has_trailing_block flag only if the journal stores a broker epoch. A stored epoch is proof that
  // the journal has lost no acknowledged record, so recovery must erase the epoch if a file was truncated. The flag
  // lets recovery detect the truncation. Without an epoch, the flag stays unset and the header is as in release 0.2.
  const auto sets_epoch = [](const Frame& frame) {
    const auto* change = std::get_if<Change>(&frame.effect);
    return change != nullptr && change->type == Change::Type::kBrokerEpoch;
  };
  const bool has_epoch = std::any_of(frames_.begin(), frames_.end(), sets_epoch) ||
                         catalog_->With([](const Catalog& catalog) { return catalog.broker_epoch.has_value(); });
  segment_header_ = EncodeSegmentHeader(directory_, SegmentHeader{active_->position, written_end_, has_epoch});
  position_ = active_->position + kBlockBytes;
  return absl::OkStatus();
}

// Continues writing in the last segment. The first write after startup normally creates a new segment, and falls back
// to this function if the disk is too full for a new file. A crash may have left frames at the positions that are about
// to be used. This function first erases those frames and syncs the file.
absl::Status GroupWriter::ResumeLastSegment(absl::Status full) {
  std::optional<JournalSegment> last = segments_->Find(written_end_);
  const uint64_t position = RoundUp(written_end_, kBlockBytes);
  if (!last.has_value() || position + RoundUp(bytes_, kBlockBytes) > last->end()) return full;
  std::string padding;
  absl::Status status = last->file->ReadAt(written_end_ - last->position, position - written_end_, &padding);
  if (!status.ok()) return status;
  // Give up if a torn frame shares its block with a durable frame, because that block must not be written again.
  if (padding.find_first_not_of('\0') != std::string::npos) return full;
  const absl::StatusOr<uint64_t> size = last->file->Size();
  if (!size.ok()) return size.status();
  if (const uint64_t from = position - last->position; *size > from) {
    status = ExplainFull(files_, path_, *size - from, last->file->ZeroFill(from, *size - from));
    if (status.ok()) status = last->file->Sync();
    if (!status.ok()) return status;
  }
  last->filled = *size;
  active_ = std::move(last);
  position_ = position;
  return absl::OkStatus();
}

uint64_t GroupWriter::Encode(uint64_t position) {
  headers_.resize(frames_.size());
  uint64_t at = position;
  for (size_t i = 0; i < frames_.size(); ++i) {
    Frame& frame = frames_[i];
    FrameHeader& header = frame.header;
    QUORATE_INVARIANT(at % kFrameAlignment == 0, "position=", at);
    header.position = at;
    header.synced_through = durable_end_.load();
    header.group_offset = static_cast<uint32_t>(at - group_);
    slices_.emplace_back(headers_[i].data(), FrameHeader::kBytes);
    covered_.clear();
    if (frame.batches != nullptr) {
      for (const BufferSlice& slice : *frame.batches) {
        AddBatchHeads(slice.memory, &covered_);
        slices_.push_back(slice.memory);
      }
    } else {
      covered_.push_back(frame.body);
      slices_.emplace_back(frame.body);
    }
    codec_.Encode(header, covered_, headers_[i].data());
    QUORATE_INVARIANT(header.synced_through <= at, "mark=", header.synced_through, " position=", at);
    const uint64_t padding = header.end() - at - FrameHeader::kBytes - header.body_bytes;
    if (padding > 0) slices_.emplace_back(kZeros.data(), padding);
    at = header.end();
  }
  const uint64_t padding = RoundUp(at, kBlockBytes) - at;
  if (padding > 0) slices_.emplace_back(kZeros.data(), padding);
  return at;
}

// Writes slices_ to the active segment at `from`. This function also extends the file with zeros beyond the end of the
// data, for two reasons:
// * A sync takes twice as long if the file has grown, because the file system must commit metadata too. If the file
//   grows in large steps, most syncs avoid that cost.
// * Recovery expects a spare block after the last group of frames. Without one, it concludes that the file was
//   truncated. The function writes the zeros first and the data second. So the spare block exists even if the process
//   is killed between the two writes.
absl::Status GroupWriter::WriteSlices(uint64_t from) {
  uint64_t end = from;
  for (absl::string_view slice : slices_) end += slice.size();
  uint64_t filled = std::max(active_->filled, end);
  if (end == filled && end < active_->capacity) {
    const bool is_large = end - from > kFillBytes / 4;  // if so, fill only one block, to keep the sync short
    uint64_t fill = std::min(is_large ? kBlockBytes : kFillBytes, active_->capacity - end);
    const auto zero_fill = [&] { return ExplainFull(files_, path_, fill, active_->file->ZeroFill(end, fill)); };
    absl::Status status = zero_fill();
    if (ReasonOf(status) == Reason::kDiskFull && std::exchange(fill, kBlockBytes) > kBlockBytes) status = zero_fill();
    if (!status.ok()) return status;
    filled += fill;
  }
  if (absl::Status status = active_->file->WriteAt(from, slices_); !status.ok()) {
    return ExplainFull(files_, path_, end - from, std::move(status));
  }
  active_->filled = filled;
  return absl::OkStatus();
}

absl::Status GroupWriter::Write() {
  if (frames_.empty()) return absl::OkStatus();
  if (absl::Status status = WriteDirectly(); !status.ok()) return status;
  const bool fits = active_.has_value() && position_ + RoundUp(bytes_, kBlockBytes) <= active_->end();
  if (!fits || segments_->IsRetired(*active_)) {
    absl::Status status = BeginSegment();
    // If the disk is full, keep writing to the retired segment (one that is marked for deletion), provided that the
    // frames fit into it.
    if (!status.ok() && !(fits && ReasonOf(status) == Reason::kDiskFull)) return status;
  }
  slices_.clear();
  if (!segment_header_.empty()) slices_.emplace_back(segment_header_);
  // A block that holds something durable is never written again.
  QUORATE_INVARIANT(position_ % kBlockBytes == 0 && position_ >= written_end_, "position=", position_,
                    " written=", written_end_);
  // Normally, each write starts a new group of frames at a block boundary. But if unflushed extent frames exist (see
  // WriteDirectly), this write continues their group, right after its last frame. Extent frames are small, so starting
  // a new block for each write would fill the journal mostly with padding.
  if (!has_unflushed_extents_) group_ = position_;
  const uint64_t begin = has_unflushed_extents_ ? written_end_ : position_;
  const uint64_t end = Encode(begin);
  QUORATE_INVARIANT(end > begin && end <= active_->end(), "end=", end, " segment_end=", active_->end());
  // If an invariant check has failed, none of these frames may reach the disk.
  if (absl::Status broken = InvariantScope::Take(); !broken.ok()) return broken;
  if (absl::Status status = WriteSlices(begin - active_->position - segment_header_.size()); !status.ok()) {
    // The failed write may have left garbage after the unflushed frames, and the next flush would make that garbage
    // durable too. Move on to a new segment, whose header tells recovery to ignore the garbage.
    if (has_unflushed_extents_) position_ = active_->end();
    return status;
  }
  segment_header_.clear();
  written_end_ = end;
  position_ = RoundUp(end, kBlockBytes);
  unflushed_bytes_ += bytes_;
  bytes_ = offered_ = 0;
  adds_extents_ = false;
  for (Frame& frame : frames_) {
    if (const auto* extent = std::get_if<Extent>(&frame.effect)) {
      unflushed_bytes_ += extent->batches.bytes;
      has_unflushed_extents_ = true;
    }
    frame.batches = nullptr;
    frame.body = std::string();
    written_.push_back(std::move(frame));
  }
  frames_.clear();
  return absl::OkStatus();
}

absl::Status GroupWriter::Flush() {
  if (written_.empty()) return absl::OkStatus();
  if (absl::Status status = direct_->Sync(); !status.ok()) return status;
  const Instant began = flush_duration_ == nullptr ? Instant() : clock_->Now();
  if (absl::Status status = active_->file->Sync(); !status.ok()) return status;
  if (flush_duration_ != nullptr) flush_duration_->Observe(began, clock_->Now());
  QUORATE_INVARIANT(written_end_ > durable_end_, "written=", written_end_, " durable=", durable_end_.load());
  durable_end_ = written_end_;
  unflushed_bytes_ = 0;
  catalog_->With([&](Catalog& catalog) {
    for (const Frame& frame : written_) {
      Apply(&catalog, frame);
    }
    catalog.applied = written_end_;
  });
  for (const Frame& frame : written_) {
    if (frame.header.kind == FrameKind::kExtent) direct_->OnApplied(frame.header.key);
  }
  has_unflushed_extents_ = false;
  written_.clear();
  WriteSyncMarker();
  return absl::OkStatus();
}

// A sync marker tells recovery that the group before it is durable. The marker is padded to a full block, because a
// partial write would make the kernel read the block first. The marker usually costs no disk write: it isn't synced,
// and the next group overwrites it in the page cache. Errors are ignored, because recovery also works without a marker.
void GroupWriter::WriteSyncMarker() {
  if (position_ >= active_->end()) return;
  char marker[kSyncMarkerBytes];
  codec_.EncodeSyncMarker(position_, written_end_, marker);
  const absl::string_view block[] = {{marker, kSyncMarkerBytes}, {kZeros.data(), kBlockBytes - kSyncMarkerBytes}};
  active_->file->WriteAt(position_ - active_->position, block).IgnoreError();
}

absl::Status GroupWriter::CheckSegmentExists() const {
  if (!active_.has_value() || files_->Exists(active_->path).value_or(true)) return absl::OkStatus();
  return MakeError(Reason::kStorage, Outcome::kUnknown, active_->path + " was removed while it was in use");
}

void GroupWriter::Apply(Catalog* catalog, const Frame& frame) {
  std::visit(Overloaded{[&](const BatchesSummary& batches) { catalog->ApplyBatches(frame.header, batches); },
                        [&](const Extent& extent) { catalog->ApplyExtent(frame.header, extent); },
                        [&](const Change& change) { catalog->ApplyChange(frame.header, change); },
                        [&](const SnapshotEffect& snapshot) {
                          catalog->ApplySnapshot(frame.header, snapshot.offset, snapshot.bytes);
                        },
                        [&](const std::vector<Watermark>& watermarks) {
                          for (const Watermark& mark : watermarks) catalog->ApplyWatermark(frame.header.position, mark);
                        }},
             frame.effect);
}

}  // namespace quorate::journal
