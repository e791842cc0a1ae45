#include "storage/segment.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/descriptor_wait.h"
#include "base/hard_links.h"
#include "base/platform.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "storage/layout.h"

namespace quorate::storage {
namespace {

constexpr uint64_t kScanChunkBytes = 256u << 10;
// The masked bytes of one write are still in the processor's cache when the kernel copies them.
constexpr size_t kMaskedWriteBytesMax = 256u << 10;

}  // namespace

Segment::Segment(std::shared_ptr<OpenSegments> open_segments, std::string path, std::unique_ptr<File> file,
                 const SegmentHeader& header, uint64_t capacity)
    : writable_(std::move(file)),
      file_(std::make_shared<SegmentFile>(std::move(open_segments), std::move(path), header.mask, writable_)),
      codec_(header.directory_id, header.chain.position.end),
      start_(header.chain),
      capacity_(capacity),
      end_(header.chain.position.end) {}

void Segment::Seal() {
  file_->Open().IgnoreError();  // it is open already, and now counts as recently used
  writable_.reset();
  masked_ = std::vector<char>();
}

absl::Status Segment::Write(uint64_t position, absl::Span<const absl::string_view> pieces) {
  const std::optional<SegmentMask>& mask = file_->mask();
  if (!mask.has_value()) return writable_->WriteAt(position, pieces);
  size_t used = 0;
  for (absl::string_view piece : pieces) {
    while (!piece.empty()) {
      if (used == kMaskedWriteBytesMax) {
        absl::Status status = writable_->WriteAt(position, {absl::string_view(masked_.data(), used)});
        if (!status.ok()) return status;
        position += std::exchange(used, 0);
      }
      const absl::string_view part = piece.substr(0, kMaskedWriteBytesMax - used);
      masked_.resize(std::max(masked_.size(), used + part.size()));
      mask->Apply(position + used, part, masked_.data() + used);
      used += part.size();
      piece.remove_prefix(part.size());
    }
  }
  return writable_->WriteAt(position, {absl::string_view(masked_.data(), used)});
}

void Segment::Add(const Batch& batch) {
  if (index_.empty() || end_position_ - index_.back().position >= kIndexBytes) {
    index_.push_back(IndexEntry{batch.base_offset(), end_position_});
  }
  end_ = batch.end_offset();
  end_position_ += FrameBytes(batch.size());
}

void Segment::AddGap(uint64_t bytes, Offset end) {
  end_ = end;
  end_position_ += bytes;
  index_.push_back(IndexEntry{end_, end_position_});
}

void Segment::ForgetFrames() {
  end_ = base();
  end_position_ = SegmentHeader::kBytes;
  index_.clear();
}

uint64_t Segment::Locate(Offset offset) const {
  auto after = std::upper_bound(index_.begin(), index_.end(), offset,
                                [](Offset wanted, const IndexEntry& entry) { return wanted < entry.offset; });
  return after == index_.begin() ? SegmentHeader::kBytes : std::prev(after)->position;
}

absl::Status Segment::Damaged(uint64_t position, const absl::Status& why) const {
  return CorruptionError(path(), absl::StrCat("at byte ", position, ": ", why.message()));
}

absl::Status Segment::Walk(uint64_t position, uint64_t chunk_bytes,
                           absl::FunctionRef<bool(const Batch&, uint64_t)> visit) const {
  while (position < end_position_) {
    auto owner = std::make_shared<std::string>();
    const uint64_t wanted = std::min(chunk_bytes, end_position_ - position);
    if (absl::Status status = file_->ReadAt(position, wanted, owner.get()); !status.ok()) return status;
    const Bytes chunk(owner, *owner);
    uint64_t at = 0;
    uint64_t needed = FrameHeader::kBytes;
    while (at < chunk.size()) {
      const absl::string_view rest = chunk.view().substr(at);
      needed = FrameHeader::kBytes;
      if (rest.size() < needed) break;
      absl::StatusOr<FrameHeader> header = codec_.Parse(rest, position + at);
      if (!header.ok()) return Damaged(position + at, header.status());
      needed = FrameHeader::kBytes + header->batch_bytes;
      if (rest.size() < needed) break;
      absl::StatusOr<Batch> batch =
          ParseFramedBatch(*header, chunk.Slice(at + FrameHeader::kBytes, header->batch_bytes));
      if (!batch.ok()) return Damaged(position + at, batch.status());
      if (!visit(*batch, position + at)) return absl::OkStatus();
      at += FrameBytes(header->batch_bytes);
    }
    if (at == 0) {
      // Not one whole frame. Either the chunk was too small for it, or the file is shorter than what was written.
      if (chunk.size() < wanted || chunk_bytes >= needed) {
        return Damaged(position, absl::DataLossError("the file ends before its last frame does"));
      }
      chunk_bytes = needed;
    }
    position += at;
  }
  return absl::OkStatus();
}

absl::Status Segment::Read(Offset from, size_t* bytes_left, std::vector<Batch>* out) const {
  bool inside = false;
  // A read starts up to one index step before `from`.
  const uint64_t chunk_bytes = std::min<uint64_t>(*bytes_left, end_position_) + 2 * kIndexBytes;
  absl::Status status = Walk(Locate(from), chunk_bytes, [&](const Batch& batch, uint64_t) {
    if (batch.end_offset() <= from) return true;
    inside = batch.base_offset() < from;
    if (inside) return false;
    if (!out->empty() && batch.size() > *bytes_left) {
      *bytes_left = 0;
      return false;
    }
    *bytes_left -= std::min(*bytes_left, batch.size());
    out->push_back(batch);
    return *bytes_left > 0;
  });
  if (!status.ok()) return status;
  if (inside) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("offset ", from.value(), " is inside a batch; reads begin at a batch boundary"));
  }
  return absl::OkStatus();
}

absl::StatusOr<Segment::Boundary> Segment::FindBoundary(Offset end) const {
  Boundary boundary{start_, SegmentHeader::kBytes};
  if (end == base()) return boundary;
  // The last batch below `end` is what counts, so look from before it.
  absl::Status status = Walk(Locate(end - 1), kScanChunkBytes, [&](const Batch& batch, uint64_t position) {
    if (batch.base_offset() >= end) return false;
    boundary.chain = ChainEnd{LogPosition{batch.epoch(), batch.end_offset()}, batch.crc()};
    boundary.position = position + FrameBytes(batch.size());
    return true;
  });
  if (!status.ok()) return status;
  if (boundary.chain.position.end != end) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("offset ", end.value(), " is inside a batch; a log is cut at a batch boundary"));
  }
  return boundary;
}

absl::Status Segment::CutAt(const Boundary& boundary) {
  absl::StatusOr<std::shared_ptr<File>> file = file_->Open();
  if (!file.ok()) return file.status();
  writable_ = *std::move(file);
  if (boundary.position < end_position_) {
    const uint64_t length = end_position_ - boundary.position;
    if (absl::Status status = writable_->ZeroFill(boundary.position, length); !status.ok()) return status;
    if (absl::Status status = writable_->Sync(); !status.ok()) return status;
  }
  end_ = boundary.chain.position.end;
  end_position_ = boundary.position;
  while (!index_.empty() && index_.back().offset >= end_) index_.pop_back();
  return absl::OkStatus();
}

// ---- Segment files --------------------------------------------------------------------------------------------------

namespace {

// Small enough that a stop is noticed soon and the disk's queue stays short for the log.
constexpr uint64_t kFillStepBytes = 512u << 10;
// Zeros spare each sync a change of the file's metadata, and double the bytes written. From here on the bytes cost
// more.
constexpr uint64_t kBytesPerSyncWithoutZeros = 256u << 10;
// Linux reads no more than its read-ahead for one request, and this is the default.
constexpr uint64_t kFetchStepBytes = 128u << 10;

// Removes a half-made file and returns `error`. The file may hold the disk's last free blocks, which the log needs to
// go on in its old segment, and a snapshot needs to shorten the log.
absl::Status AbandonSegmentFile(FileSystem* files, const std::string& temporary, absl::Status error) {
  (void)files->Remove(temporary);  // otherwise the next start removes it
  return error;
}

}  // namespace

absl::StatusOr<std::unique_ptr<File>> MakeSegmentFile(FileSystem* files, const std::string& directory,
                                                      const SegmentHeader& header, absl::string_view frames,
                                                      uint64_t capacity, std::unique_ptr<File> prepared) {
  const std::string path = JoinPath(directory, SegmentName(header.chain.position.end));
  std::string temporary = JoinPath(directory, kPreparedSegmentName);
  std::unique_ptr<File> file = std::move(prepared);
  const std::string head = EncodeSegmentHeader(header);
  const uint64_t used = head.size() + frames.size();
  absl::Status made;
  if (file == nullptr) {
    temporary = absl::StrCat(path, kTemporarySuffix);
    absl::StatusOr<std::unique_ptr<File>> opened = OpenUnshared(files, temporary, OpenMode::kOpenOrCreate);
    if (!opened.ok()) return opened.status();
    file = *std::move(opened);
    made = file->Truncate(0);
    if (made.ok() && capacity > used) made = file->ZeroFill(used, capacity - used);
  }
  if (made.ok()) made = file->WriteAt(0, {head, frames});
  if (made.ok()) made = file->Sync();
  if (made.ok()) made = files->Rename(temporary, path);
  if (!made.ok()) return AbandonSegmentFile(files, temporary, std::move(made));
  if (absl::Status status = files->SyncDirectory(directory); !status.ok()) return status;
  file->CopyOnWrite(path);
  // Opened again, so that its errors carry its real name. When no descriptor is to be had, the old one serves: a log
  // can roll into its prepared segment in a process that has run out of them (F-P09).
  absl::StatusOr<std::unique_ptr<File>> renamed = OpenUnshared(files, path, OpenMode::kReadWrite);
  return renamed.ok() ? *std::move(renamed) : std::move(file);
}

SegmentPreparer::SegmentPreparer(FileSystem* files, std::string directory, uint64_t bytes, Executor* executor,
                                 std::shared_ptr<LogSink> log_sink, TakeSpare take_spare)
    : files_(files),
      directory_(std::move(directory)),
      bytes_(bytes),
      log_sink_(std::move(log_sink)),
      executor_(executor),
      take_spare_(std::move(take_spare)) {}

void SegmentPreparer::Start() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (working_ || ready_.file != nullptr) return;
    working_ = true;
  }
  executor_->Post([this] { Prepare(); });
}

void SegmentPreparer::NoteSync(uint64_t bytes) {
  bytes_per_sync_.store((7 * bytes_per_sync_.load(std::memory_order_relaxed) + bytes) / 8, std::memory_order_relaxed);
}

// Gives the empty file its blocks, which read as zeros, without writing them. Returns false where that doesn't work.
bool SegmentPreparer::Allocate(File* file) {
  const std::unique_ptr<DirectIo> io = files_->NewDirectIo().value_or(nullptr);
  if (io == nullptr || !io->Attach(file).ok()) return false;
  const bool is_allocated = io->Allocate(file, 0, bytes_).ok();
  return io->Detach(file).ok() && is_allocated;
}

PreparedSegment SegmentPreparer::Take() {
  std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(ready_, {});
}

void SegmentPreparer::Prepare() {
  const NoDescriptorWait fails_at_once;  // the next commit tries again
  const std::optional<Offset> spare = take_spare_(JoinPath(directory_, kPreparedSegmentName));
  absl::StatusOr<std::unique_ptr<File>> file = spare.has_value() ? ReuseFile() : MakeFile();
  // Every commit starts another attempt, so only the first of several failures in a row is logged.
  const bool failed_before = std::exchange(failed_, !file.ok());
  if (!file.ok() && !failed_before && !stopping_) {
    // Not fatal: the writer makes a file itself when it needs one, and meets the same error if it persists.
    log_sink_->Write(LogLevel::kWarning, "storage",
                     absl::StrCat("event=segment_preparation_failed error=\"", file.status().message(), "\""));
  }
  std::lock_guard<std::mutex> lock(mutex_);
  working_ = false;
  if (file.ok()) ready_ = {*std::move(file), spare.value_or(kNoOffset)};
}

absl::StatusOr<std::unique_ptr<File>> SegmentPreparer::ReuseFile() {
  const std::string path = JoinPath(directory_, kPreparedSegmentName);
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files_, path, OpenMode::kReadWrite);
  absl::Status status = file.status();
  // The old name must not come back to a file with new contents.
  if (status.ok()) status = files_->SyncDirectory(directory_);
  // If the disk loses the new header's write, a repair must find no header rather than another segment's.
  if (status.ok()) status = (*file)->ZeroFill(0, SegmentHeader::kBytes);
  if (status.ok()) status = (*file)->Sync();
  if (!status.ok()) return AbandonSegmentFile(files_, path, std::move(status));
  // An append to a part of a page that isn't cached would wait for a read.
  for (uint64_t at = 0; (*file)->descriptor() >= 0 && at < bytes_ && !stopping_; at += kFetchStepBytes) {
    platform::FetchPages((*file)->descriptor(), at, kFetchStepBytes);
  }
  QUORATE_MARK("segment-reused");
  return file;
}

absl::StatusOr<std::unique_ptr<File>> SegmentPreparer::MakeFile() {
  const std::string path = JoinPath(directory_, kPreparedSegmentName);
  // Every commit repeats a failed attempt, and zeros that can't fit would fill the disk each time. As much again stays
  // free, so that zeros don't use up the quorum's reserve.
  const uint64_t needed = 2 * bytes_;
  if (const uint64_t free_bytes = files_->FreeBytes(directory_).value_or(needed); free_bytes < needed) {
    return MakeError(Reason::kStorage, Outcome::kNotApplied,
                     absl::StrCat(path, " needs ", needed, " bytes, and ", free_bytes, " are free"));
  }
  absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files_, path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  if (bytes_per_sync_ >= kBytesPerSyncWithoutZeros && Allocate(file->get())) {
    if (absl::Status status = (*file)->Sync(); !status.ok()) return AbandonSegmentFile(files_, path, std::move(status));
    return file;
  }
  for (uint64_t at = 0; at < bytes_; at += kFillStepBytes) {
    if (stopping_) return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the log is being closed");
    absl::Status status = (*file)->ZeroFill(at, std::min(kFillStepBytes, bytes_ - at));
    if (status.ok()) status = (*file)->Sync();
    if (!status.ok()) return AbandonSegmentFile(files_, path, std::move(status));
  }
  return file;
}

}  // namespace quorate::storage
