#include "broker/journal/segments/direct_io_appender.h"

#include <algorithm>
#include <cstring>

#include "broker/journal/errors.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/wal/frame_codec.h"

namespace quorate::journal {
namespace {

// Each preallocation tries to double the file's size. The extra space is limited to kAllocateAheadBytesMax. It is also
// limited to the free space divided by kFreeSpaceDivisor, so that preallocation doesn't fill a small volume.
constexpr uint64_t kAllocateAheadBytesMax = 16u << 20;
constexpr uint64_t kFreeSpaceDivisor = 1024;

}  // namespace

absl::Status DirectIoQueue::Flush() {
  if (failure_.ok() && !writes_.empty()) failure_ = io_->WriteAndSync(writes_);
  writes_.clear();
  used_bytes_ = 0;
  return failure_;
}

absl::StatusOr<absl::Span<char>> DirectIoQueue::Reserve(const File* file) {
  // Flush first if `file` already has a queued write. The two writes may share a block, and one flush may perform its
  // writes in any order.
  const bool is_queued =
      std::any_of(writes_.begin(), writes_.end(), [&](const DirectIo::Write& write) { return write.file == file; });
  if (is_queued || used_bytes_ == io_->buffer().size()) {
    if (absl::Status status = Flush(); !status.ok()) return status;
  }
  return io_->buffer().subspan(used_bytes_);
}

void DirectIoQueue::Push(File* file, uint64_t offset, size_t length) {
  writes_.push_back({file, offset, absl::string_view(io_->buffer().data() + used_bytes_, length)});
  used_bytes_ += length;
}

void DirectIoQueue::Cancel(const File* file) {
  std::erase_if(writes_, [&](const DirectIo::Write& write) { return write.file == file; });
}

absl::StatusOr<std::unique_ptr<DirectIoAppender>> DirectIoAppender::Attach(DirectIoQueue* queue, File* file,
                                                                           uint64_t end, bool allocates_ahead) {
  const size_t length = end % DirectIo::kBlockBytes;
  std::string last_block;
  if (absl::Status status = file->ReadAt(end - length, length, &last_block); !status.ok()) return status;
  if (last_block.size() != length) return InvalidError("the segment is too short");
  if (absl::Status status = queue->io().Attach(file); !status.ok()) return status;
  return std::unique_ptr<DirectIoAppender>(
      new DirectIoAppender(queue, file, end, allocates_ahead, std::move(last_block)));
}

absl::StatusOr<std::unique_ptr<DirectIoAppender>> DirectIoAppender::Recycle(DirectIoQueue* queue, File* file) {
  const absl::StatusOr<uint64_t> size = file->Size();
  if (!size.ok()) return size.status();
  absl::StatusOr<std::unique_ptr<DirectIoAppender>> appender = Attach(queue, file, 0, /*allocates_ahead=*/true);
  if (appender.ok()) (*appender)->allocated_ = (*appender)->old_end_ = *size;
  return appender;
}

absl::Status DirectIoAppender::AllocateUpTo(uint64_t needed) {
  if (needed <= allocated_) return absl::OkStatus();
  const uint64_t ahead =
      allocates_ahead_ ? std::min({end_, kAllocateAheadBytesMax, queue_->FreeDiskBytes() / kFreeSpaceDivisor}) : 0;
  uint64_t target = RoundUp(needed + ahead, DirectIo::kBlockBytes);
  absl::Status status = queue_->io().Allocate(file_, allocated_, target - allocated_);
  if (!status.ok() && target > needed) {  // a quota or file size limit may still allow the smaller size
    target = needed;
    status = queue_->io().Allocate(file_, allocated_, target - allocated_);
  }
  if (status.ok()) allocated_ = target;
  return status;
}

absl::Status DirectIoAppender::Append(absl::Span<const absl::string_view> parts) {
  uint64_t new_end = end_;
  for (const absl::string_view part : parts) new_end += part.size();
  const absl::string_view mark = new_end < old_end_ ? kSegmentEndMark : absl::string_view();
  const uint64_t write_end = new_end + mark.size();
  if (absl::Status status = AllocateUpTo(RoundUp(write_end, DirectIo::kBlockBytes)); !status.ok()) return status;
  parts_.assign(1, last_block_);
  parts_.insert(parts_.end(), parts.begin(), parts.end());
  parts_.push_back(mark);
  if (absl::Status status = QueueParts(end_ - last_block_.size(), new_end, write_end); !status.ok()) return status;
  end_ = new_end;
  return absl::OkStatus();
}

absl::Status DirectIoAppender::QueueParts(uint64_t offset, uint64_t new_end, uint64_t write_end) {
  const size_t partial = new_end % DirectIo::kBlockBytes;
  const uint64_t last_block_at = new_end - partial;
  for (auto part = parts_.begin(); offset < write_end;) {
    const absl::StatusOr<absl::Span<char>> buffer = queue_->Reserve(file_);
    if (!buffer.ok()) return buffer.status();
    const size_t length = std::min<uint64_t>(write_end - offset, buffer->size());
    for (size_t filled = 0; filled < length;) {
      while (part->empty()) ++part;
      const size_t copied = part->copy(buffer->data() + filled, length - filled);
      part->remove_prefix(copied);
      filled += copied;
    }
    const size_t padded = RoundUp(length, DirectIo::kBlockBytes);
    std::memset(buffer->data() + length, 0, padded - length);
    if (offset <= last_block_at && new_end <= offset + length) {
      last_block_.assign(buffer->data() + (last_block_at - offset), partial);
    }
    queue_->Push(file_, offset, padded);
    offset += length;
  }
  return absl::OkStatus();
}

absl::Status DirectIoAppender::Detach() {
  absl::Status status = DetachWithoutTruncating();
  status.Update(file_->Truncate(end_));
  return status;
}

absl::Status DirectIoAppender::DetachWithoutTruncating() {
  absl::Status status = queue_->Flush();
  status.Update(queue_->io().Detach(file_));
  return status;
}

}  // namespace quorate::journal
