#include "broker/replicas/batch_walk.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/invariant.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/errors.h"
#include "quorate/status.h"

namespace quorate::broker {
namespace {

absl::Status ReadSlice(const BufferSlice& slice, uint64_t at, size_t length, std::string* out) {
  if (slice.is_in_memory()) {
    *out = std::string(slice.memory.substr(at, length));
    return absl::OkStatus();
  }
  return slice.file->ReadAt(slice.position + at, length, out);
}

// Replaces the slices (buffers of record batches) with a single in-memory slice. Kafka's Java client can't decompress
// LZ4 frames with linked blocks, so such batches are recompressed. If a read fails, the slices stay unchanged.
void RecompressSlices(std::vector<BufferSlice>* slices) {
  auto all = std::make_shared<std::string>();
  BatchWalk walk(*slices);
  wire::BatchHeader header;
  std::string bytes;
  while (walk.Next(&header)) {
    if (!walk.ReadBatch(&bytes).ok() || bytes.size() != header.size()) return;
    all->append(wire::MakePortable({header, bytes}).value_or(bytes));
  }
  if (!walk.failed() && !all->empty()) *slices = {BufferSlice{all, *all}};
}

// The state of one WalkLog call, kept between its asynchronous reads.
struct Walk {
  journal::Journal* journal;
  journal::PartitionKey key;
  Offset from;
  Offset to;
  Visitor visit;
  absl::AnyInvocable<void(absl::Status) &&> done;
  std::function<void(journal::OffsetRange)> on_skip;
  size_t step_bytes;
};

void Step(std::shared_ptr<Walk> walk) {
  if (walk->from >= walk->to) return std::move(walk->done)(absl::OkStatus());
  journal::Journal* journal = walk->journal;
  const size_t bytes = std::min(walk->step_bytes, kWalkStepBytes);
  walk->step_bytes = 2 * bytes;
  journal->Read(walk->key, walk->from, bytes, [walk](absl::StatusOr<std::vector<BufferSlice>> slices) mutable {
    if (!slices.ok()) {
      const Offset damaged = journal::DamagedOffsetOf(slices.status());
      if (damaged >= walk->to) return std::move(walk->done)(absl::OkStatus());
      if (damaged == kNoOffset || walk->on_skip == nullptr) return std::move(walk->done)(slices.status());
      const std::vector<journal::OffsetRange> ranges = walk->journal->DamagedRanges(walk->key);
      // The read has failed at a damaged range. Since then, a background check of the log may have found the range
      // readable again. In that case the range is missing from `ranges`, and the walk simply repeats the read.
      if (const auto* range = journal::NextRange(ranges, damaged); range != nullptr && range->begin <= damaged) {
        walk->on_skip(*range);
        walk->from = range->end;
      }
      return Step(std::move(walk));
    }
    BatchWalk batches(*slices);
    wire::BatchHeader header;
    bool moved = false;
    while (batches.Next(&header)) {
      if (Offset(header.base_offset) >= walk->to || !walk->visit(header, batches)) {
        return std::move(walk->done)(absl::OkStatus());
      }
      moved = moved || Offset(header.next_offset()) > walk->from;
      walk->from = std::max(walk->from, Offset(header.next_offset()));
    }
    if (!moved) return std::move(walk->done)(absl::OkStatus());
    Step(std::move(walk));
  });
}

}  // namespace

bool BatchWalk::Next(wire::BatchHeader* header) {
  while (slice_ < slices_.size() && next_ >= slices_[slice_].size()) {
    ++slice_;
    next_ = 0;
  }
  if (slice_ == slices_.size()) return false;
  const BufferSlice& slice = slices_[slice_];
  if (slice.size() - next_ < wire::kBatchHeaderBytes) return false;
  const size_t wanted = std::min<uint64_t>(wire::kBatchHeaderBytes + wire::kLz4PrefixBytes, slice.size() - next_);
  std::string bytes;
  if (!slice.is_in_memory() && (!ReadSlice(slice, next_, wanted, &bytes).ok() || bytes.size() < wanted)) {
    in_slice_ = slice_;
    position_ = next_;
    failed_ = true;
    return false;
  }
  const absl::string_view head = slice.is_in_memory() ? slice.memory.substr(next_, wanted) : absl::string_view(bytes);
  *header = wire::ReadBatchHeader(head.data());
  is_linked_lz4_ = header->codec() == static_cast<int8_t>(wire::Compression::kLz4) &&
                   !wire::HasPortableLz4Prefix(head.substr(wire::kBatchHeaderBytes));
  if (header->batch_length < 0 || header->size() < wire::kBatchHeaderBytes || header->size() > slice.size() - next_) {
    return false;
  }
  in_slice_ = slice_;
  position_ = next_;
  size_ = header->size();
  next_ += size_;
  return true;
}

absl::Status BatchWalk::ReadBatch(std::string* bytes) const {
  if (!QUORATE_INVARIANT(size_ > 0 && in_slice_ < slices_.size(), "slice=", in_slice_, " of=", slices_.size())) {
    return absl::InternalError("ReadBatch was called before Next returned a batch");
  }
  return ReadSlice(slices_[in_slice_], position_, size_, bytes);
}

void BatchWalk::TruncateBefore(const BatchWalk& at, std::vector<BufferSlice>* slices) {
  if (!QUORATE_INVARIANT(at.in_slice_ < slices->size(), "slice=", at.in_slice_, " of=", slices->size())) return;
  slices->resize(at.in_slice_ + 1);
  BufferSlice& last = slices->back();
  if (last.is_in_memory()) last.memory = last.memory.substr(0, at.position_);
  if (last.file != nullptr) last.length = at.position_;
  if (last.size() == 0) slices->pop_back();
}

partition::BatchInfo ToInfo(const wire::BatchHeader& header) {
  partition::BatchInfo info;
  info.base = Offset(header.base_offset);
  info.last_delta = header.last_offset_delta;
  info.leader_epoch = header.partition_leader_epoch;
  info.producer_id = header.producer_id;
  info.producer_epoch = header.producer_epoch;
  info.first_sequence = header.base_sequence;
  info.transactional = header.is_transactional();
  info.max_timestamp = header.max_timestamp;
  info.is_placeholder = IsPlaceholder(header);
  return info;
}

partition::BatchInfo ToInfo(const wire::BatchHeader& header, const BatchWalk& walk) {
  partition::BatchInfo info = ToInfo(header);
  std::string bytes;
  if (!header.is_control()) return info;
  info.marker = partition::Marker::kEmptied;
  if (!walk.ReadBatch(&bytes).ok()) return info;
  info.coordinator_epoch = wire::CoordinatorEpochOf({header, bytes});
  const std::optional<bool> commits = wire::CommitsTransaction({header, bytes});
  if (commits.has_value()) info.marker = *commits ? partition::Marker::kCommit : partition::Marker::kAbort;
  return info;
}

void TruncateAt(Offset limit, std::vector<BufferSlice>* slices) {
  BatchWalk walk(*slices);
  wire::BatchHeader header;
  while (walk.Next(&header)) {
    if (Offset(header.base_offset) >= limit) return BatchWalk::TruncateBefore(walk, slices);
  }
  if (walk.failed()) BatchWalk::TruncateBefore(walk, slices);
}

void TruncateForConsumer(Offset limit, std::vector<BufferSlice>* slices) {
  BatchWalk walk(*slices);
  wire::BatchHeader header;
  bool recompress = false;
  while (walk.Next(&header)) {
    if (Offset(header.base_offset) >= limit) {
      BatchWalk::TruncateBefore(walk, slices);
      break;
    }
    recompress = recompress || walk.is_linked_lz4();
  }
  if (walk.failed()) BatchWalk::TruncateBefore(walk, slices);
  if (recompress) RecompressSlices(slices);
}

void WalkLog(journal::Journal* journal, journal::PartitionKey key, Offset from, Offset to, Visitor visit,
             absl::AnyInvocable<void(absl::Status) &&> done, std::function<void(journal::OffsetRange)> on_skip,
             size_t first_step_bytes) {
  Step(std::make_shared<Walk>(
      Walk{journal, key, from, to, std::move(visit), std::move(done), std::move(on_skip), first_step_bytes}));
}

}  // namespace quorate::broker
