#include "broker/journal/segments/log_reader.h"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/little_endian.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/journal/wal/frame_correction.h"
#include "broker/journal/wal/tail.h"

namespace quorate::journal {

std::shared_ptr<OpenSegmentFiles> OpenFiles::Find(const Name& name, uint64_t generation) {
  std::shared_ptr<OpenSegmentFiles> outdated;  // destroyed after unlocking, because closing a file can be slow
  const MutexLock lock(mutex_);
  const auto found = entries_.find(name);
  if (found == entries_.end()) return nullptr;
  if (found->second->second->generation != generation) {
    outdated = std::move(found->second->second);
    order_.erase(found->second);
    entries_.erase(found);
    return nullptr;
  }
  order_.splice(order_.begin(), order_, found->second);
  return order_.front().second;
}

void OpenFiles::Add(const Name& name, std::shared_ptr<OpenSegmentFiles> log) {
  std::list<Entry> evicted;  // destroyed after unlocking, because closing a file can be slow
  const MutexLock lock(mutex_);
  while (!order_.empty() && order_.size() >= logs_max_) {
    entries_.erase(order_.back().first);
    evicted.splice(evicted.end(), order_, std::prev(order_.end()));
  }
  order_.emplace_front(name, std::move(log));
  entries_[name] = order_.begin();
}

void OpenFiles::CloseIf(absl::FunctionRef<bool(const PartitionKey& key, uint64_t generation)> unwanted) {
  std::list<Entry> closed;  // destroyed after unlocking: closing a deleted file frees its blocks, which is slow
  const MutexLock lock(mutex_);
  for (auto next = order_.begin(); next != order_.end();) {
    const auto entry = next++;
    if (!unwanted(std::get<PartitionKey>(entry->first), entry->second->generation)) continue;
    entries_.erase(entry->first);
    closed.splice(closed.end(), order_, entry);
  }
}

void SliceFiles::SetExecutor(Executor* executor) {
  const MutexLock lock(mutex_);
  executor_ = executor;
}

std::shared_ptr<const void> SliceFiles::Hold(std::shared_ptr<File> file) {
  const File* held = file.get();
  return {held, [self = shared_from_this(), file = std::move(file)](const File* /*held*/) mutable {
            self->Release(std::move(file));
          }};
}

void SliceFiles::Release(std::shared_ptr<File> file) {
  if (file.use_count() > 1) return;
  const MutexLock lock(mutex_);
  if (executor_ != nullptr) executor_->Post([file = std::move(file)]() mutable { file.reset(); });
}

std::shared_ptr<File> SegmentsInUse::Track(const Name& name, std::unique_ptr<File> file) {
  {
    const MutexLock lock(mutex_);
    names_.insert(name);
  }
  return {file.release(), [self = shared_from_this(), name](File* tracked) {
            const std::unique_ptr<File> closed(tracked);  // destroyed after unlocking, because closing can be slow
            const MutexLock lock(self->mutex_);
            self->names_.erase(self->names_.find(name));
          }};
}

bool SegmentsInUse::Contains(const Name& name) const {
  const MutexLock lock(mutex_);
  return names_.contains(name);
}

namespace {

constexpr int kAttempts = 16;              // a read is retried if its batches move to another file during the read
constexpr size_t kResumePointsMax = 1024;  // limit on the size of one segment's `resume_at` map
constexpr uint64_t kLocateBytes = 8u << 10;
constexpr size_t kPartBytesMax = 4u << 20;  // the most that is read into memory at once, unless one batch is larger
// A read can return a file range, which is then sent with sendfile. That saves a copy, but costs an extra system call
// and keeps the file open. The saving isn't worth that cost if the range is smaller than kSendFileBytesMin. If the
// average batch is smaller than kSendFileBatchBytesMin, the saving is negligible compared with the per-batch work.
constexpr size_t kSendFileBytesMin = 64u << 10;
constexpr size_t kSendFileBatchBytesMin = 8u << 10;
constexpr size_t kIdleBufferBytesMax = 8u << 20;
// A read counts as near the log end if it lags by at most tail_bytes / kNearPartsOfTail bytes. tail_bytes is the size
// of the in-memory cache of the newest batches.
constexpr uint64_t kNearPartsOfTail = 8;

bool IsTransientError(const absl::Status& error) { return ErrnoOf(error) == EIO || IsOutOfDescriptors(error); }

}  // namespace

LogReader::LogReader(const JournalOptions& options, JournalSegments* segments, const SharedCatalog* catalog,
                     DamageTracker* damage)
    : files_(options.files),
      clock_(options.clock),
      directory_(options.path),
      codec_(options.directory_id),
      segments_(segments),
      catalog_(catalog),
      damage_(damage),
      near_bytes_(options.tail_bytes / kNearPartsOfTail),
      buffers_(std::make_shared<BufferPool<std::string>>(kIdleBufferBytesMax)),
      open_(options.open_files / 2) {}

absl::StatusOr<LogReader::Source> LogReader::FindSource(const PartitionKey& key, Offset from, size_t max_bytes) const {
  return catalog_->With([&](const Catalog& catalog) -> absl::StatusOr<Source> {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return UnknownPartitionError(key);
    if (from < log->start || from > log->end) {
      return InvalidError(absl::StrCat("offset ", from.value(), " isn't between the log start offset ",
                                       log->start.value(), " and the log end offset ", log->end.value()));
    }
    Source source;
    source.generation = log->generation;
    source.is_direct = log->direct;
    source.log_end = log->end;
    source.directory = JoinPath(directory_, PartitionDirectoryName(log->topic, key.partition));
    if (from == log->end) return source;
    const OffsetRange* damaged = NextRange(log->damaged, from);
    source.readable_end = damaged == nullptr ? log->end : damaged->begin;
    const bool in_segments = !log->segments.empty() && (log->runs.empty() || from < log->runs.front().first);
    if (in_segments) {
      source.kind = Source::Kind::kSegment;
      source.bounds = log->BoundsAt(from);
      return source;
    }
    auto run = std::lower_bound(log->runs.begin(), log->runs.end(), from,
                                [](const Run& candidate, Offset offset) { return candidate.last < offset; });
    for (size_t bytes = 0; run != log->runs.end() && (bytes == 0 || bytes + run->bytes <= max_bytes); ++run) {
      source.kind = Source::Kind::kJournal;
      source.runs.push_back(*run);
      bytes += run->bytes;
    }
    return source;
  });
}

bool LogReader::StillThere(const PartitionKey& key, const Source& source) const {
  return catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log != nullptr && log->generation == source.generation;
  });
}

absl::Status LogReader::CheckReadable(const PartitionKey& key, Offset from) const {
  return catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    const OffsetRange* damaged = log == nullptr ? nullptr : NextRange(log->damaged, from);
    if (damaged == nullptr || damaged->begin > from) return absl::OkStatus();
    absl::Status error =
        MakeError(Reason::kCorruption, Outcome::kNotApplied,
                  absl::StrCat("the offsets from ", damaged->begin.value(), " to ", damaged->end.value() - 1, " of ",
                               log->topic, "-", key.partition, " are damaged; latest cause: ", log->damage));
    SetDamagedOffset(from, &error);
    return error;
  });
}

// Chooses the lane (a queue of reads with its own thread) by the read's distance from the log end, in bytes. That
// distance is estimated from the average size of the nearby records, because an index lookup would wait for the disk.
size_t LogReader::LaneOf(const PartitionKey& key, Offset from) const {
  const absl::StatusOr<Source> source = FindSource(key, from, 0);
  if (!source.ok() || source->kind == Source::Kind::kNothing) return kNearLane;
  const bool in_journal = source->kind == Source::Kind::kJournal;
  const uint64_t bytes = in_journal ? source->runs.front().bytes : source->bounds.segment.bytes;
  const int64_t offsets = in_journal ? source->runs.front().last + 1 - source->runs.front().first
                                     : source->bounds.end - source->bounds.segment.base;
  const double record_bytes = static_cast<double>(bytes) / static_cast<double>(std::max<int64_t>(offsets, 1));
  if (record_bytes * static_cast<double>(source->log_end - from) <= static_cast<double>(near_bytes_)) return kNearLane;
  return 1 + (key.topic.low() + static_cast<uint64_t>(key.partition)) % kFarLanes;
}

absl::StatusOr<std::vector<BufferSlice>> LogReader::Read(size_t lane, const PartitionKey& key, Offset from,
                                                         size_t max_bytes) {
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const absl::StatusOr<Source> source = FindSource(key, from, max_bytes);
    if (!source.ok()) return source.status();
    if (source->kind == Source::Kind::kNothing) return std::vector<BufferSlice>();
    if (source->readable_end <= from) {
      if (absl::Status damaged = CheckReadable(key, from); !damaged.ok()) return damaged;
      continue;
    }
    MaybeSlices slices = source->kind == Source::Kind::kJournal ? ReadRuns(key, *source, from, max_bytes)
                                                                : ReadSegment(lane, key, *source, from, max_bytes);
    if (!slices.ok()) return slices.status();
    if (!slices->has_value()) continue;
    uint64_t run_bytes = 0;
    for (const Run& run : source->runs) run_bytes += run.bytes;
    ReleaseSparseBuffers(run_bytes, &**slices);
    if (!(*slices)->empty()) return **std::move(slices);
    // Every batch in `source` ends before `from`. Look again if a truncation may have put new batches into that gap.
    if (!StillThere(key, *source)) continue;
    // Continue where `source` ends. The segment may have grown since then, but this read hasn't seen its new batches.
    const Offset behind = source->kind == Source::Kind::kSegment ? source->bounds.end : source->runs.back().last + 1;
    from = std::min(behind, source->readable_end);
  }
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   "the batches were repeatedly moved to other files during the read; try again");
}

absl::StatusOr<std::optional<absl::string_view>> LogReader::ReadRun(const Run& run, std::string* frame,
                                                                    std::string* path, uint64_t* position) const {
  const std::optional<JournalSegment> segment = segments_->Find(run.position);
  if (!segment.has_value()) return std::nullopt;
  *path = segment->path;
  *position = run.position - segment->position;
  // The journal frame's checksum covers the batch header fields that the batch CRC doesn't cover.
  const uint64_t at = run.position - FrameHeader::kBytes;
  const size_t length = FrameHeader::kBytes + run.bytes;
  if (absl::Status status = segment->file->ReadAt(at - segment->position, length, frame); !status.ok()) return status;
  const absl::string_view bytes = *frame;
  const std::optional<FrameHeader> header = FrameCodec::Peek(bytes, at);
  const bool whole = header.has_value() && bytes.size() == length && header->body_bytes == run.bytes;
  const bool is_valid = whole && codec_.IsValid(*header, bytes);
  if (!is_valid && (bytes.size() != length || !IsOnlyHeaderDamaged(codec_, at, *frame))) {
    return CorruptionError(*path, *position, "the checksum over the batches' headers is wrong");
  }
  return bytes.substr(FrameHeader::kBytes);
}

// Returns how many bytes of a run (consecutive batches in the journal) are still in the log. `bytes` may continue past
// the run's last offset, with batches that a truncation has removed from the log.
size_t LogReader::CountedBytes(const Run& run, absl::string_view bytes) {
  size_t length = 0;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&bytes)) {
    if (batch->header.base_offset > run.last.value()) break;
    length += batch->bytes.size();
  }
  return length;
}

absl::StatusOr<BufferSlice> LogReader::ReadToSettle(const Run& run, std::string* raw) const {
  std::string path;
  uint64_t position = 0;
  const auto frame = std::make_shared<std::string>();
  const absl::StatusOr<std::optional<absl::string_view>> bytes = ReadRun(run, frame.get(), &path, &position);
  if (ReasonOf(bytes.status()) == Reason::kCorruption) {
    const std::optional<JournalSegment> segment = segments_->Find(run.position);
    if (segment.has_value()) segment->file->ReadAt(position, run.bytes, raw).IgnoreError();
  }
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value())
    return CorruptionError(directory_, absl::StrCat("the journal file with position ", run.position, " is gone"));
  return BufferSlice{frame, (*bytes)->substr(0, CountedBytes(run, **bytes))};
}

LogReader::MaybeSlices LogReader::ReadRuns(const PartitionKey& key, const Source& source, Offset from,
                                           size_t max_bytes) const {
  std::vector<BufferSlice> slices;
  const auto mark = [&](OffsetRange range, const absl::Status& damage) -> MaybeSlices {
    damage_->Mark(key, source.generation, range, damage.message());
    // The batches before the damage can be served.
    if (slices.empty()) return std::nullopt;
    return slices;
  };
  for (const Run& run : source.runs) {
    std::string path;
    uint64_t position = 0;
    const std::shared_ptr<std::string> frame = buffers_->Take(FrameHeader::kBytes + run.bytes);
    const absl::StatusOr<std::optional<absl::string_view>> bytes = ReadRun(run, frame.get(), &path, &position);
    if (ReasonOf(bytes.status()) == Reason::kCorruption) {
      return mark({slices.empty() ? std::min(from, run.first) : run.first, run.last + 1}, bytes.status());
    }
    if (!bytes.ok()) return bytes.status();
    if (!bytes->has_value()) return std::nullopt;
    const absl::string_view all = **bytes;
    size_t taken = 0;
    for (absl::string_view rest = all.substr(0, CountedBytes(run, all)); const auto batch = wire::TakeBatch(&rest);) {
      // This batch's CRC isn't checked yet, so its last offset may be corrupt. Use the next batch's base offset as the
      // end of the range. Base offsets can be trusted, because ReadRun has verified a checksum that covers them.
      const OffsetRange offsets{Offset(batch->header.base_offset),
                                rest.empty() ? run.last + 1 : Offset(wire::ReadBatchHeader(rest.data()).base_offset)};
      if (offsets.end <= from) continue;
      if (offsets.begin >= source.readable_end) return slices;
      if (taken > 0 && taken + batch->bytes.size() > max_bytes) return slices;
      if (!wire::HasRightCrc(batch->bytes)) {
        const auto at = position + static_cast<uint64_t>(batch->bytes.data() - all.data());
        return mark({slices.empty() ? std::min(from, offsets.begin) : offsets.begin, offsets.end},
                    CorruptionError(path, at, "a batch's checksum is wrong"));
      }
      if (batch->header.last_offset() < from.value()) continue;
      if (taken == 0) slices.push_back(BufferSlice{frame, batch->bytes});
      taken += batch->bytes.size();
      slices.back().memory = absl::string_view(slices.back().memory.data(), taken);
    }
  }
  return slices;
}

absl::StatusOr<std::optional<SegmentScanner::Item>> LogReader::Locate(const OpenSegmentFiles& open,
                                                                      const Source& source, Offset offset) const {
  SegmentScanner scanner(damage_->bad_blocks(), open.path, open.file.get(), open.index.get(), source.bounds,
                         kLocateBytes);
  if (absl::Status status = scanner.Seek(offset); !status.ok()) return status;
  return scanner.Next(offset);
}

absl::StatusOr<std::shared_ptr<OpenSegmentFiles>> LogReader::OpenSegment(const PartitionKey& key,
                                                                         const Source& source) const {
  auto log = std::make_shared<OpenSegmentFiles>();
  const NoDescriptorWait fails_at_once;  // the caller closes files, and tries again
  log->generation = source.generation;
  absl::StatusOr<std::unique_ptr<File>> file =
      OpenSegmentFile(files_, source.directory, source.bounds.segment, kLogSuffix, &log->path);
  std::string index_path;
  absl::StatusOr<std::unique_ptr<File>> index =
      OpenSegmentFile(files_, source.directory, source.bounds.segment, kIndexSuffix, &index_path);
  // Track the file before the check below. If the segment expires after that check, IsOpen is then already true.
  if (file.ok()) log->file = in_use_->Track({key, source.bounds.segment.base}, std::move(*file));
  // If the partition has changed since the catalog was read, the segment's path may now refer to another file.
  if (!StillThere(key, source)) return std::shared_ptr<OpenSegmentFiles>();
  if (!file.ok()) return file.status();
  if (IsOutOfDescriptors(index.status())) return index.status();
  if (index.ok()) log->index = *std::move(index);
  return log;
}

LogReader::MaybeSlices LogReader::ReadSegment(size_t lane, const PartitionKey& key, const Source& source, Offset from,
                                              size_t max_bytes) {
  {
    const Instant now = clock_->Now();
    const MutexLock lock(mutex_);
    segment_read_at_ = now;
    if (source.is_direct) direct_partitions_read_.insert(key);
  }
  const Offset base = source.bounds.segment.base;
  std::shared_ptr<OpenSegmentFiles> log = open_.Find({key, base, lane}, source.generation);
  if (log == nullptr) {
    absl::StatusOr<std::shared_ptr<OpenSegmentFiles>> opened = OpenSegment(key, source);
    if (IsOutOfDescriptors(opened.status())) {
      CloseAllFiles();
      opened = OpenSegment(key, source);
    }
    if (IsMissingFile(opened.status())) {
      damage_->Mark(key, source.generation, {std::min(from, base), source.bounds.end}, opened.status().message());
      return std::nullopt;
    }
    if (!opened.ok()) return opened.status();
    if (*opened == nullptr) return std::nullopt;
    log = *std::move(opened);
    open_.Add({key, base, lane}, log);
    // The segment may have been deleted just before Add. The deleting thread then couldn't close the file, because the
    // file wasn't in `open_` yet. So close it here.
    if (!StillThere(key, source)) CloseObsoleteFiles();
  } else if (log->index == nullptr && source.bounds.segment.bytes > kLocateBytes && !log->resume_at.contains(from)) {
    // A small segment has no index yet, but gets one as it grows. Without it, a seek scans the segment from its start.
    std::string path;
    absl::StatusOr<std::unique_ptr<File>> index =
        OpenSegmentFile(files_, source.directory, source.bounds.segment, kIndexSuffix, &path);
    if (index.ok()) log->index = *std::move(index);
  }
  return ReadPart(key, source, log.get(), from, max_bytes);
}

LogReader::MaybeSlices LogReader::ReadPart(const PartitionKey& key, const Source& source, OpenSegmentFiles* log,
                                           Offset from, size_t max_bytes) const {
  SegmentScanner scanner(damage_->bad_blocks(), log->path, log->file.get(), log->index.get(), source.bounds,
                         std::min(max_bytes, kPartBytesMax) + wire::kBatchHeaderBytes);
  scanner.UsePool(buffers_.get());
  if (const auto known = log->resume_at.find(from); known != log->resume_at.end()) {
    scanner.Resume(known->second, from);
  } else if (absl::Status status = scanner.Seek(from); !status.ok()) {
    return status;
  }
  absl::StatusOr<std::optional<SegmentScanner::Item>> item = scanner.Next(from);
  if (!item.ok()) return item.status();
  if (!item->has_value()) return std::vector<BufferSlice>();
  const uint64_t position = (*item)->position;
  const size_t window_bytes = scanner.window()->size();
  BufferSlice slice{scanner.window(), {}};
  Offset next = from;
  size_t batches = 0;
  while (item.ok() && item->has_value()) {
    const SegmentScanner::Item found = **item;
    if (!found.batch.has_value()) {
      damage_->Mark(key, source.generation, {std::min(next, found.offsets.begin), found.offsets.end},
                    CorruptionError(log->path, found.position, found.problem).message());
      if (slice.memory.empty()) return std::nullopt;
      break;  // the batches before the damage can be served
    }
    if (found.offsets.end > source.readable_end) break;
    const char* begin = slice.memory.empty() ? found.batch->bytes.data() : slice.memory.data();
    slice.memory = absl::string_view(begin, slice.memory.size() + found.batch->bytes.size());
    next = found.offsets.end;
    ++batches;
    const std::optional<uint64_t> more = scanner.BufferedBatchBytes();
    if (!more.has_value() || slice.memory.size() + *more > max_bytes) break;
    item = scanner.Next(next);
  }
  if (slice.memory.empty()) return std::vector<BufferSlice>();
  if (log->resume_at.size() >= kResumePointsMax) log->resume_at.clear();
  log->resume_at[next] = position + slice.memory.size();
  const bool is_repeated = from >= log->served.begin && next <= log->served.end;
  if (!is_repeated)
    log->served = {from >= log->served.begin && from <= log->served.end ? log->served.begin : from, next};
  // A file range is sent with sendfile, which saves a copy. With sendfile, several readers of the same range also share
  // the page cache instead of each holding a copy.
  const bool saves_cpu = slice.memory.size() >= std::max(kSendFileBytesMin, batches * kSendFileBatchBytesMin);
  if ((saves_cpu || is_repeated) && log->file->descriptor() >= 0) {
    slice.copy = std::exchange(slice.owner, slice_files_->Hold(log->file));
    slice.file = log->file.get();
    slice.position = position;
    slice.length = slice.memory.size();
  }
  std::vector<BufferSlice> slices = {std::move(slice)};
  ReleaseSparseBuffers(window_bytes, &slices);
  return slices;
}

std::set<PartitionKey> LogReader::TakeDirectPartitionsRead() {
  const MutexLock lock(mutex_);
  return std::exchange(direct_partitions_read_, {});
}

bool LogReader::WasSegmentReadWithin(absl::Duration time) const {
  const Instant now = clock_->Now();
  const MutexLock lock(mutex_);
  return segment_read_at_.has_value() && now - *segment_read_at_ < time;
}

void LogReader::CloseObsoleteFiles() {
  open_.CloseIf([this](const PartitionKey& key, uint64_t generation) {
    return catalog_->With([&](const Catalog& catalog) {
      const PartitionLog* log = catalog.Find(key);
      return log == nullptr || log->generation != generation;
    });
  });
}

void LogReader::CloseFilesOf(const PartitionKey& key) {
  open_.CloseIf([&](const PartitionKey& other, uint64_t /*generation*/) { return other == key; });
}

void LogReader::CloseAllFiles() {
  open_.CloseIf([](const PartitionKey& /*key*/, uint64_t /*generation*/) { return true; });
}

Offset LogReader::SeekTime(const PartitionKey& key, Offset from, int64_t timestamp) const {
  const absl::StatusOr<Source> source = FindSource(key, from, 0);
  if (!source.ok() || source->kind != Source::Kind::kSegment) return from;
  std::string path;
  const absl::StatusOr<std::unique_ptr<File>> index =
      OpenSegmentFile(files_, source->directory, source->bounds.segment, kTimeIndexSuffix, &path);
  const std::optional<TimeIndexEntry> entry = index.ok() ? LookUpTime(index->get(), timestamp) : std::nullopt;
  if (!entry.has_value()) return from;
  const absl::StatusOr<std::shared_ptr<OpenSegmentFiles>> log = OpenSegment(key, *source);
  if (!log.ok() || *log == nullptr) return from;
  // The time index may be corrupt, so check its entry against the batch in the segment.
  const Offset named = source->bounds.segment.base + entry->relative_offset;
  const absl::StatusOr<std::optional<SegmentScanner::Item>> place = Locate(**log, *source, named);
  if (!place.ok() || !place->has_value() || !(*place)->batch.has_value()) return from;
  const wire::BatchHeader& header = (*place)->batch->header;
  const bool good = header.last_offset() == named.value() && header.max_timestamp == entry->timestamp;
  return good ? std::max(from, Offset(header.base_offset)) : from;
}

absl::StatusOr<Change> LogReader::FindTruncation(const PartitionKey& key, Offset offset) const {
  Change truncation;
  truncation.type = Change::Type::kTruncate;
  const std::optional<std::pair<Offset, Offset>> bounds =
      catalog_->With([&](const Catalog& catalog) -> std::optional<std::pair<Offset, Offset>> {
        const PartitionLog* log = catalog.Find(key);
        if (log == nullptr) return std::nullopt;
        const OffsetRange* damaged = NextRange(log->damaged, offset);
        if (damaged != nullptr) offset = std::min(offset, damaged->begin);
        return std::pair(log->start, log->end);
      });
  if (!bounds.has_value()) return UnknownPartitionError(key);
  truncation.offset = std::min(offset, bounds->second);
  if (offset <= bounds->first || offset >= bounds->second) return truncation;
  // Batch boundaries inside a damaged range are unknown, so the whole range is truncated.
  const auto truncate_damage_from = [&](Offset begin) {
    truncation.offset = std::clamp(begin, bounds->first, offset);
    return truncation;
  };
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const absl::StatusOr<Source> source = FindSource(key, offset, 0);
    if (!source.ok()) return source.status();
    if (source->kind == Source::Kind::kNothing) return truncation;
    if (source->kind == Source::Kind::kJournal) {
      std::string path;
      uint64_t position = 0;
      std::string frame;
      const absl::StatusOr<std::optional<absl::string_view>> bytes =
          ReadRun(source->runs.front(), &frame, &path, &position);
      if (ReasonOf(bytes.status()) == Reason::kCorruption) return truncate_damage_from(source->runs.front().first);
      if (!bytes.ok()) return bytes.status();
      if (!bytes->has_value()) continue;  // the batches have moved from the journal to a segment
      const absl::string_view first = SelectBatches(**bytes, offset, 0);
      if (!first.empty()) truncation.offset = std::min(offset, Offset(wire::ReadBatchHeader(first.data()).base_offset));
      return truncation;
    }
    const absl::StatusOr<std::shared_ptr<OpenSegmentFiles>> log = OpenSegment(key, *source);
    if (IsMissingFile(log.status())) return truncate_damage_from(source->bounds.segment.base);
    if (!log.ok()) return log.status();
    if (*log == nullptr) continue;
    const absl::StatusOr<std::optional<SegmentScanner::Item>> place = Locate(**log, *source, offset);
    if (!place.ok()) return place.status();
    if (!place->has_value()) return truncation;
    truncation.segment_base = source->bounds.segment.base;
    truncation.segment_bytes = (*place)->position;
    if (!(*place)->batch.has_value()) return truncate_damage_from((*place)->offsets.begin);
    truncation.offset = std::min(offset, Offset((*place)->batch->header.base_offset));
    return truncation;
  }
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   "the batches were repeatedly moved to other files during the truncation; try again");
}

absl::StatusOr<std::string> LogReader::ReadSnapshot(const PartitionKey& key, const std::string& topic,
                                                    const ProducerSnapshot& snapshot) const {
  std::string bytes;
  if (snapshot.position == 0) {
    const std::string directory = JoinPath(directory_, PartitionDirectoryName(topic, key.partition));
    const std::string path = JoinPath(directory, OffsetFileName(snapshot.offset, kProducerSnapshotSuffix));
    const absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, OpenMode::kRead);
    if (!file.ok()) return file.status();
    const size_t length = sizeof(uint32_t) + snapshot.bytes;
    if (absl::Status status = damage_->bad_blocks()->Read(file->get(), path, 0, length, length, &bytes); !status.ok()) {
      return status;
    }
    const bool whole = bytes.size() == length &&
                       ReadLittleEndian<uint32_t>(bytes.data()) == Crc32c(absl::string_view(bytes).substr(4));
    if (!whole) return CorruptionError(path, "its checksum is wrong");
    return bytes.substr(sizeof(uint32_t));
  }
  const std::optional<JournalSegment> segment = segments_->Find(snapshot.position);
  if (!segment.has_value()) return InvalidError("the producer snapshot has moved out of the journal");
  const size_t head = FrameHeader::kBytes + kSnapshotHeadBytes;
  const uint64_t position = snapshot.position - head;
  const size_t length = head + snapshot.bytes;
  if (absl::Status status = damage_->bad_blocks()->Read(segment->file.get(), segment->path,
                                                        position - segment->position, length, length, &bytes);
      !status.ok()) {
    return status;
  }
  const std::optional<FrameHeader> header = FrameCodec::Peek(bytes, position);
  if (!header.has_value() || bytes.size() != length || !codec_.IsValid(*header, bytes)) {
    return CorruptionError(segment->path, position - segment->position, "a producer snapshot's checksum is wrong");
  }
  return bytes.substr(head);
}

absl::StatusOr<PartitionState> LogReader::ReadState(const PartitionKey& key) const {
  if (absl::Status status = damage_->CheckMounted(key); !status.ok()) return status;
  damage_->CheckOwner(key);
  damage_->CheckSegmentsExist(key);
  const std::optional<PartitionLog> log = catalog_->With([&](const Catalog& catalog) -> std::optional<PartitionLog> {
    const PartitionLog* found = catalog.Find(key);
    if (found == nullptr) return std::nullopt;
    return *found;
  });
  if (!log.has_value()) return UnknownPartitionError(key);
  PartitionState state{log->start, log->high_watermark, log->end,    log->epochs, kNoOffset,
                       {},         log->damage,         log->damaged};
  // Use the newest producer snapshot that can be read. After a transient read error, fail the call so that the caller
  // can retry. Falling back to an older snapshot is a last resort: if a producer's batches have been deleted, its state
  // may exist only in the newer snapshot.
  for (size_t i = log->snapshots.size(); i-- > 0 && state.snapshot_offset == kNoOffset;) {
    absl::StatusOr<std::string> snapshot = ReadSnapshot(key, log->topic, log->snapshots[i]);
    if (IsTransientError(snapshot.status())) return snapshot.status();
    if (!snapshot.ok()) continue;
    state.snapshot_offset = log->snapshots[i].offset;
    state.snapshot = *std::move(snapshot);
  }
  return state;
}

}  // namespace quorate::journal
