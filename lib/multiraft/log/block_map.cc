#include "multiraft/log/block_map.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::multiraft {
namespace {

// One read covers several batches if no more than this lies between two of them.
constexpr uint64_t kSkippedBytesMax = 2048;
constexpr uint64_t kSpanBytesMax = 1u << 20;

absl::StatusOr<Batch> Verify(const BatchSource& source, const Bytes& bytes) {
  absl::StatusOr<Batch> batch = Batch::Parse(bytes);
  if (batch.ok() && batch->crc() == source.indexed.crc && batch->base_offset() == source.base) return batch;
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the batch at offset ", source.base.value(), " is damaged (", source.Where(), ")"));
}

uint64_t EndOf(const BatchSource& source) { return source.position + source.indexed.place.bytes; }

bool Follows(const BatchSource& next, const BatchSource& last) {
  return next.segment == last.segment && next.position >= EndOf(last) &&
         next.position - EndOf(last) <= kSkippedBytesMax;
}

}  // namespace

std::string BatchSource::Where() const {
  if (segment == nullptr) return absl::StrCat("block ", indexed.place.block.value(), " of the host's log");
  return absl::StrCat(segment->path(), " at byte ", position);
}

std::vector<absl::StatusOr<Batch>> ReadBatches(absl::Span<const BatchSource> sources) {
  std::vector<absl::StatusOr<Batch>> batches;
  batches.reserve(sources.size());
  std::string span;
  while (batches.size() < sources.size()) {
    const BatchSource& first = sources[batches.size()];
    if (first.segment == nullptr) {
      batches.push_back(Verify(first, first.unwritten));
      continue;
    }
    size_t last = batches.size();
    while (last + 1 < sources.size() && Follows(sources[last + 1], sources[last]) &&
           EndOf(sources[last + 1]) - first.position <= kSpanBytesMax) {
      ++last;
    }
    const absl::Status read = first.segment->ReadAt(first.position, EndOf(sources[last]) - first.position, &span);
    while (batches.size() <= last) {
      const BatchSource& source = sources[batches.size()];
      const size_t at = std::min<size_t>(source.position - first.position, span.size());
      batches.push_back(read.ok() ? Verify(source, Bytes::FromString(span.substr(at, source.indexed.place.bytes)))
                                  : read);
    }
  }
  return batches;
}

void BlockMap::Add(absl::Span<const uint32_t> sizes, const Segments& segments) {
  end_ = segments.back()->end() - std::ssize(sizes);
  const auto base_of = [](const std::unique_ptr<storage::Segment>& segment) { return segment->base(); };
  auto next = std::ranges::lower_bound(segments, end_, {}, base_of);
  for (const uint32_t size : sizes) {
    if (next != segments.end() && (*next)->base() == end_) {
      parts_.push_back({end_, (*next)->file()});
      bytes_ += parts_.back().bytes;
      ++next;
    }
    Part& part = parts_.back();
    part.positions.push_back(static_cast<uint32_t>(part.bytes));
    part.bytes += storage::FrameBytes(size);
    bytes_ += storage::FrameBytes(size);
    ++end_;
  }
}

void BlockMap::Trim(Offset start) {
  while (!parts_.empty() && parts_.front().base < start) {
    bytes_ -= parts_.front().bytes;
    parts_.pop_front();
  }
}

Offset BlockMap::EndOfOldest(uint64_t bytes) const {
  if (parts_.size() < 2) return kNoOffset;
  size_t count = 1;
  for (uint64_t sum = parts_.front().bytes; count < parts_.size() / 2; ++count) {
    sum += parts_[count].bytes;
    if (sum > bytes) break;
  }
  return parts_[count].base;
}

void BlockMap::Locate(BatchSource* source) const {
  const Place& place = source->indexed.place;
  const auto after = std::ranges::upper_bound(parts_, place.block, {}, &Part::base);
  if (after == parts_.begin()) return;
  const Part& part = *std::prev(after);
  source->segment = part.segment;
  source->position = uint64_t{part.positions[static_cast<size_t>(place.block - part.base)]} +
                     storage::FrameHeader::kBytes + kBlockInBatch + place.position;
}

}  // namespace quorate::multiraft
