#include "broker/journal/segments/segment_scanner.h"

#include <algorithm>

#include "base/buffer_pool.h"
#include "base/simulation.h"
#include "broker/journal/segments/bad_blocks.h"
#include "broker/journal/segments/log_segment.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kHeaderReadBytes = 4096;
constexpr uint64_t kSearchBytes = 256u << 10;
constexpr size_t kBatchMagicAt = 16;
// A corrupt length field could make the scanner allocate memory for a whole segment. So the scanner trusts a length
// above this limit only if the length leads to another batch header or to the segment's end.
constexpr uint64_t kBelievedBatchBytes = 8u << 20;
// To find the next batch after damage, the scanner looks for a chain of batch headers, where each length field leads to
// the next header. A record's value can contain such a chain too, but rarely a long one. So a chain that spans this
// many bytes is accepted as real batches.
constexpr uint64_t kConvincingChainBytes = 8u << 20;

// The arithmetic doesn't overflow, even for a corrupt header.
bool EndsAtOrBelow(const wire::BatchHeader& header, Offset end) {
  return header.base_offset >= 0 && header.last_offset_delta >= 0 && header.base_offset < end.value() &&
         header.last_offset_delta < end.value() - header.base_offset;
}

}  // namespace

absl::StatusOr<absl::string_view> SegmentScanner::BytesAt(uint64_t position, uint64_t length, uint64_t read_ahead) {
  const uint64_t left = bounds_.segment.bytes - position;
  length = std::min(length, left);
  if (window_ == nullptr || position < window_position_ || position + length > window_position_ + window_->size()) {
    const uint64_t wanted = std::min(std::max(length, read_ahead), left);
    std::shared_ptr<std::string> bytes = pool_ == nullptr ? std::make_shared<std::string>() : pool_->Take(wanted);
    if (absl::Status status = bad_blocks_->Read(log_, path_, position, length, wanted, bytes.get()); !status.ok())
      return status;
    window_ = std::move(bytes);
    window_position_ = position;
  }
  return absl::string_view(*window_).substr(position - window_position_, length);
}

SegmentScanner::MaybeHeader SegmentScanner::ParseHeader(absl::string_view bytes, uint64_t position) const {
  if (bytes.size() < wire::kBatchHeaderBytes || bytes[kBatchMagicAt] != wire::kBatchMagic) return std::nullopt;
  const wire::BatchHeader header = wire::ReadBatchHeader(bytes.data());
  const bool fits = header.batch_length >= 0 && header.size() >= wire::kBatchHeaderBytes &&
                    header.size() <= bounds_.segment.bytes - position;
  return fits ? MaybeHeader(header) : std::nullopt;
}

absl::StatusOr<SegmentScanner::MaybeHeader> SegmentScanner::HeaderAt(uint64_t position, uint64_t read_ahead) {
  if (position >= bounds_.segment.bytes) return MaybeHeader();
  const absl::StatusOr<absl::string_view> bytes = BytesAt(position, wire::kBatchHeaderBytes, read_ahead);
  if (!bytes.ok()) return bytes.status();
  return ParseHeader(*bytes, position);
}

absl::Status SegmentScanner::Seek(Offset offset) {
  const Offset base = bounds_.segment.base;
  const std::optional<IndexEntry> hint = index_ == nullptr ? std::nullopt : LookUp(index_, base, offset);
  if (hint.has_value()) {
    const auto position = static_cast<uint64_t>(hint->position);
    const absl::StatusOr<MaybeHeader> header = HeaderAt(position, kHeaderReadBytes);
    if (!header.ok()) return header.status();
    const bool matches = header->has_value() && EndsAtOrBelow(**header, bounds_.end) &&
                         (*header)->last_offset() == (base + hint->relative_offset).value();
    if (matches) Resume(position, Offset((*header)->base_offset));
  }
  absl::Status status = SkipContiguous(offset);
  window_ = nullptr;  // drop the small buffer of headers, so that the next read fetches read_ahead_ bytes
  return status;
}

void SegmentScanner::Resume(uint64_t position, Offset next_offset) {
  position_ = position;
  begin_ = next_offset;
}

// Skips the batches below `from`, reading only their headers. Stops at a batch if there is an offset gap before or
// after that batch.
absl::Status SegmentScanner::SkipContiguous(Offset from) {
  if (begin_ >= from) return absl::OkStatus();
  absl::StatusOr<MaybeHeader> header = HeaderAt(position_, kHeaderReadBytes);
  while (header.ok() && header->has_value() && (*header)->base_offset == begin_.value() &&
         EndsAtOrBelow(**header, from)) {
    const uint64_t behind = position_ + (*header)->size();
    const Offset end((*header)->next_offset());
    header = HeaderAt(behind, kHeaderReadBytes);
    if (!header.ok() || !header->has_value() || (*header)->base_offset != end.value()) break;
    Resume(behind, end);
  }
  return header.status();
}

bool HasRightEpoch(const SegmentBounds& bounds, const wire::BatchHeader& header) {
  const std::vector<EpochStart>& epochs = bounds.epochs;
  if (epochs.empty() || header.next_offset() <= bounds.log_start.value()) return true;
  const auto next = std::upper_bound(epochs.begin(), epochs.end(), Offset(header.base_offset),
                                     [](Offset offset, const EpochStart& epoch) { return offset < epoch.start; });
  // The first epoch begins at the log's start, which may lie inside a batch.
  const EpochStart& epoch = next == epochs.begin() ? *next : *(next - 1);
  return header.partition_leader_epoch == epoch.epoch.value();
}

absl::StatusOr<SegmentScanner::Item> SegmentScanner::Verify(uint64_t position, Offset begin) {
  Item item{position, {begin, begin}, std::nullopt, "no batch begins here"};
  const absl::StatusOr<MaybeHeader> found = HeaderAt(position, read_ahead_);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return item;
  const wire::BatchHeader& header = **found;
  const uint64_t size = header.size();
  if (size > kBelievedBatchBytes && position + size < bounds_.segment.bytes) {
    const absl::StatusOr<MaybeHeader> next = HeaderAt(position + size, 0);
    if (!next.ok()) return next.status();
    if (!next->has_value()) return item;
  }
  const absl::StatusOr<absl::string_view> bytes = BytesAt(position, size + wire::kBatchHeaderBytes, read_ahead_);
  if (!bytes.ok()) return bytes.status();
  if (bytes->size() < size) return item;
  // The CRC doesn't cover the base offset, so check that offset here. The batch must begin after the previous batch,
  // and end within the segment. An offset gap before the batch may come from compaction, or from a corrupt base offset
  // that is too high. So after a gap, also check that the batch ends before the next batch begins.
  Offset limit = bounds_.end;
  if (header.base_offset != begin.value() && bytes->size() == size + wire::kBatchHeaderBytes) {
    limit = std::min(limit, Offset(wire::ReadBatchHeader(bytes->data() + size).base_offset));
  }
  if (!wire::HasRightCrc(bytes->substr(0, size))) {
    item.problem = "a batch's checksum is wrong";
  } else if (header.base_offset < begin.value() || !EndsAtOrBelow(header, limit)) {
    item.problem = "a batch's offset is wrong";
  } else if (!HasRightEpoch(bounds_, header)) {
    item.problem = "a batch's leader epoch is wrong";
  } else {
    item.problem = {};
    item.batch = wire::Batch{header, bytes->substr(0, size)};
    item.offsets.end = Offset(header.next_offset());
  }
  return item;
}

absl::StatusOr<std::optional<SegmentScanner::Item>> SegmentScanner::Next(Offset from) {
  while (position_ < bounds_.segment.bytes && begin_ < bounds_.end) {
    absl::StatusOr<Item> item = Verify(position_, begin_);
    if (!item.ok()) return item.status();
    if (item->batch.has_value()) {
      Resume(position_ + item->batch->bytes.size(), item->offsets.end);
    } else {
      if (absl::Status status = SkipDamage(); !status.ok()) return status;
      item->offsets.end = begin_;
    }
    if (item->offsets.end > from) return std::optional<Item>(*item);
  }
  return std::nullopt;
}

std::optional<uint64_t> SegmentScanner::BufferedBatchBytes() const {
  if (window_ == nullptr || position_ < window_position_ || position_ >= window_position_ + window_->size()) {
    return std::nullopt;
  }
  const absl::string_view rest = absl::string_view(*window_).substr(position_ - window_position_);
  const MaybeHeader header = ParseHeader(rest, position_);
  if (!header.has_value()) return std::nullopt;
  const uint64_t needed =
      std::min<uint64_t>(header->size() + wire::kBatchHeaderBytes, bounds_.segment.bytes - position_);
  return needed <= rest.size() ? std::optional<uint64_t>(header->size()) : std::nullopt;
}

// ---- After damage ----

absl::Status SegmentScanner::SkipDamage() {
  const absl::StatusOr<MaybeHeader> damaged = HeaderAt(position_, kHeaderReadBytes);
  if (!damaged.ok()) return damaged.status();
  if (damaged->has_value()) {  // the length field is probably intact, so first try the position that it points to
    const wire::BatchHeader& header = **damaged;
    const absl::StatusOr<bool> resumed =
        TryResume(position_ + header.size(),
                  EndsAtOrBelow(header, bounds_.end) ? std::optional(Offset(header.next_offset())) : std::nullopt);
    if (!resumed.ok() || *resumed) return resumed.status();
  }
  for (uint64_t at = position_ + 1; at < bounds_.segment.bytes; ++at) {
    const absl::StatusOr<absl::string_view> bytes = BytesAt(at, wire::kBatchHeaderBytes, kSearchBytes);
    if (!bytes.ok()) return bytes.status();
    if (bytes->size() < wire::kBatchHeaderBytes) break;
    const MaybeHeader header = ParseHeader(*bytes, at);
    if (!header.has_value() || header->base_offset <= begin_.value() || !EndsAtOrBelow(*header, bounds_.end)) continue;
    const absl::StatusOr<std::optional<uint64_t>> broken = FindChainBreak(at);
    if (!broken.ok()) return broken.status();
    if (broken->has_value()) {
      at = **broken;
      continue;
    }
    const absl::StatusOr<bool> resumed = TryResume(at, std::nullopt);
    if (!resumed.ok() || *resumed) return resumed.status();
  }
  Resume(bounds_.segment.bytes, bounds_.end);
  return absl::OkStatus();
}

absl::StatusOr<bool> SegmentScanner::TryResume(uint64_t position, std::optional<Offset> trusted_from) {
  const absl::StatusOr<Item> item = Verify(position, begin_ + 1);  // the damage covers at least one offset
  if (!item.ok()) return item.status();
  if (!item->batch.has_value()) return false;
  const wire::BatchHeader header = item->batch->header;
  const uint64_t behind = position + header.size();
  const absl::StatusOr<MaybeHeader> next = HeaderAt(behind, kHeaderReadBytes);
  if (!next.ok()) return next.status();
  const bool joins_next = next->has_value() ? (*next)->base_offset == header.next_offset()
                                            : behind == bounds_.segment.bytes && item->offsets.end == bounds_.end;
  const bool trusted = trusted_from.has_value() && header.base_offset >= trusted_from->value();
  if (!trusted && !joins_next && !IsIndexed(position, header)) return false;
  Resume(position, Offset(header.base_offset));
  return true;
}

// A record's value may itself contain bytes that look like a batch. A real batch is followed by an unbroken chain of
// batches, up to an indexed batch or the end of the file.
absl::StatusOr<std::optional<uint64_t>> SegmentScanner::FindChainBreak(uint64_t position) {
  for (uint64_t at = position; at < bounds_.segment.bytes && at - position < kConvincingChainBytes;) {
    const absl::StatusOr<MaybeHeader> header = HeaderAt(at, kHeaderReadBytes);
    if (!header.ok()) return header.status();
    if (!header->has_value()) return std::optional<uint64_t>(at);
    if (IsIndexed(at, **header)) break;
    at += (*header)->size();
  }
  return std::nullopt;
}

bool SegmentScanner::IsIndexed(uint64_t position, const wire::BatchHeader& header) const {
  if (index_ == nullptr || !EndsAtOrBelow(header, bounds_.end)) return false;
  const Offset last(header.last_offset());
  const std::optional<IndexEntry> entry = LookUp(index_, bounds_.segment.base, last);
  return entry.has_value() && static_cast<uint64_t>(entry->position) == position &&
         bounds_.segment.base + entry->relative_offset == last;
}

}  // namespace quorate::journal
