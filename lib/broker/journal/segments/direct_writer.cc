#include "broker/journal/segments/direct_writer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/simulation.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/file_names.h"
#include "broker/journal/free_space.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

// To count as busy, a partition must append at least kBusyLoad * JournalOptions::direct_bytes within one kWindow. It
// counts as quiet while it appends less than kQuietLoad * direct_bytes per kWindow.
constexpr uint64_t kBusyLoad = 16;
constexpr uint64_t kQuietLoad = 4;
constexpr absl::Duration kQuietTimeMax = absl::Seconds(5);
constexpr absl::Duration kStreamBackoff = absl::Seconds(10);

// A busy partition's batches are written directly to its segments, bypassing the journal (the shared write-ahead log).
// The state of one such partition is called a stream. A new stream must first catch up, by copying the partition's
// older batches from the journal. The stream copies them in runs; a run holds the batches of one earlier append.
//
// In each group commit, a stream copies about kCatchUpBytes, plus kCatchUpSpeed times the size of its new batches. A
// small run counts as kRunCostMin bytes.
constexpr uint64_t kCatchUpBytes = 1u << 20;
constexpr uint64_t kCatchUpSpeed = 4;
constexpr uint64_t kRunCostMin = 4096;

constexpr size_t kRollsPerGroupMax = 4;  // per group commit; rolling a segment needs syncs that delay all partitions
constexpr uint64_t kUnindexedBytesMax = 4u << 20;
constexpr uint64_t kWriteOutBytes = 1u << 20;

absl::Status Declined(absl::string_view why) { return MakeError(Reason::kOverloaded, Outcome::kNotApplied, why); }

// Syncs run in parallel, because a sync mostly waits for the device, and one cache flush can complete several syncs.
constexpr size_t kSyncThreads = 3;

// Syncs files on several threads. Each thread, including the calling thread, keeps taking the next unsynced file until
// no file is left. So the calling thread never waits for a helper thread to start.
class ParallelSync {
 public:
  explicit ParallelSync(std::vector<File*> files) : files_(std::move(files)) {}

  void Work() {
    for (size_t next = next_++; next < files_.size(); next = next_++) {
      const absl::Status status = files_[next]->Sync();
      const MutexLock lock(mutex_);
      result_.Update(status);
      if (++synced_ == files_.size()) all_synced_.NotifyOne();
    }
  }
  absl::Status Wait() {
    const MutexLock lock(mutex_);
    while (synced_ < files_.size()) all_synced_.Wait(mutex_);
    return result_;
  }

 private:
  const std::vector<File*> files_;
  std::atomic<size_t> next_{0};
  Mutex mutex_;
  CondVar all_synced_;
  size_t synced_ QUORATE_GUARDED_BY(mutex_) = 0;
  absl::Status result_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace

DirectWriter::DirectWriter(const JournalOptions& options, SharedCatalog* catalog, LogReader* reader)
    : options_(options),
      catalog_(catalog),
      reader_(reader),
      may_use_direct_io_(options.direct_io && options.flush == FlushMode::kJournal) {
  while (options.direct_bytes > 0 && sync_executors_.size() < kSyncThreads) {
    sync_executors_.push_back(options.executors->MakeSerial("quorate-sync"));
  }
}

// ---- Choosing the partitions ----

void DirectWriter::Count(absl::Span<const Append> appends) {
  const bool syncs = options_.flush == FlushMode::kJournal;
  uint64_t bytes = 0;
  for (const Append& append : appends) bytes += append.summary->bytes;
  if (syncs && bytes < options_.direct_bytes && streams_.empty()) return;
  ++groups_;
  for (const Append& append : appends) {
    Load& load = loads_[append.key];
    load.bytes += append.summary->bytes;
    if (std::exchange(load.last_group, groups_) != groups_) ++load.groups;
    // A directly written partition needs an extra sync in each group commit. The sync pays off only if the partition
    // appends at least direct_bytes per group commit on average. FlushMode::kNone has no such sync, so this condition
    // doesn't apply in that mode.
    const bool is_busy = load.bytes / std::max(kBusyLoad, syncs ? load.groups : 0) >= options_.direct_bytes;
    if (is_busy && !Has(append.key)) Request(append.key, options_.clock->Now());
  }
}

void DirectWriter::Request(const PartitionKey& key, Instant now) {
  if (streams_.size() >= DirectFilesMax(options_) || backoffs_.contains(key)) return;
  const bool is_requested = catalog_->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr || log->unusable || !log->damage.empty()) return false;
    log->wants_direct = true;
    catalog.direct_requests.insert(key);
    return true;
  });
  if (!is_requested) return;
  Stream& stream = streams_[key];
  stream.key = key;
  stream.busy_at = now;
  settler_->WakeNow();
}

bool DirectWriter::CheckGrant(Stream* stream) {
  return catalog_->With([&](Catalog& catalog) {
    const PartitionLog* log = catalog.Find(stream->key);
    // A damaged segment must stop growing before it can be repaired. So a damaged partition goes back to the settler
    // (the background writer of segments), which rolls a new segment.
    if (log == nullptr || !log->damage.empty()) return false;
    if (!log->direct) return log->wants_direct;
    if (!log->settled_before) return false;
    if (stream->state != State::kRequested) return true;
    if (!log->segments.empty() && log->segments.back().pass != 0) return false;
    LogWriter::Options options;
    options.files = options_.files;
    options.directory = JoinPath(options_.path, PartitionDirectoryName(log->topic, stream->key.partition));
    options.roll = log->roll;
    options.starts_write_out = false;
    options.take_spare = [this, stream] { return TakeSpare(stream); };
    options.truncate_later = std::bind_front(&SpareSegments::TruncateLater, &settler_->spares());
    stream->directory = options.directory;
    stream->writer = std::make_unique<LogWriter>(std::move(options), log->segments);
    stream->named_segments = log->segments.size();
    stream->written_out = log->segments.empty() ? 0 : log->segments.back().bytes;
    stream->state = State::kCatchingUp;
    return true;
  });
}

bool DirectWriter::StaysBusy(Stream* stream, Instant now) const {
  const auto found = loads_.find(stream->key);
  const Load load = found == loads_.end() ? Load() : found->second;
  if (options_.flush == FlushMode::kJournal && 2 * load.bytes < load.groups * options_.direct_bytes) return false;
  if (load.bytes / kQuietLoad >= options_.direct_bytes) stream->busy_at = now;
  // A stream that is catching up copies old batches out of the journal only when new batches arrive. The settler
  // doesn't copy them while the stream exists. An idle stream would leave them stuck in the journal, so the stream
  // stops after just one quiet kWindow.
  if (stream->state != State::kDirect) return now - stream->busy_at <= kWindow;
  // Check that the file still exists, because writes and syncs succeed even on a removed file.
  const std::string path =
      JoinPath(stream->directory, OffsetFileName(stream->writer->segments().back().base, kLogSuffix));
  if (!options_.files->Exists(path).value_or(true)) stream->has_failed = true;
  return !stream->has_failed && now - stream->busy_at < kQuietTimeMax;
}

bool DirectWriter::MustDropOldBytes(const Stream& stream, Instant now) const {
  const SpareSegments& spares = settler_->spares();
  const bool has_old_bytes = stream.writer != nullptr && stream.writer->has_old_bytes();
  if (has_old_bytes && (stream.old_bytes_deadline <= now || spares.IsSpaceShort())) return true;
  return spares.MustRelease(stream.key);
}

std::optional<std::string> DirectWriter::TakeSpare(Stream* stream) {
  if (stream->cached_until.has_value()) return std::nullopt;
  std::optional<SpareSegments::Spare> spare = settler_->spares().OnRoll(stream->key);
  if (!spare.has_value()) return std::nullopt;
  stream->old_bytes_deadline = spare->deadline;
  return std::move(spare->path);
}

absl::Status DirectWriter::Review() {
  const Instant now = options_.clock->Now();
  if (now < window_end_) return absl::OkStatus();
  window_end_ = now + kWindow;
  std::erase_if(backoffs_, [&](const auto& backoff) { return backoff.second <= now; });
  const std::set<PartitionKey> read = reader_->TakeDirectPartitionsRead();
  for (auto& [key, stream] : streams_) {
    if (stream.state == State::kStopped) continue;
    if (stream.cached_until <= now) stream.cached_until.reset();
    if (read.contains(key)) stream.cached_until = now + kPageCacheTime;
    if (!CheckGrant(&stream) || !StaysBusy(&stream, now) || MustDropOldBytes(stream, now)) {
      if (absl::Status status = Stop(&stream); !status.ok()) return status;
    } else if (stream.state == State::kRequested) {  // the settler hasn't handed over the segment yet; ask again
      catalog_->With([&stream = stream](Catalog& catalog) { catalog.direct_requests.insert(stream.key); });
      settler_->WakeNow();
    }
  }
  loads_.clear();
  Release();
  return absl::OkStatus();
}

// ---- Writing ----

absl::Status DirectWriter::Write(absl::Span<Append> appends, absl::FunctionRef<absl::Status()> flush) {
  absl::Status status = Review();
  in_group_.clear();
  for (Append& append : appends) {
    const auto found = streams_.find(append.key);
    if (found == streams_.end() || found->second.state == State::kStopped) continue;
    if (found->second.appends.empty()) in_group_.push_back(&found->second);
    found->second.appends.push_back(&append);
  }
  // Start the write-out of every file before the first sync, so that the writes overlap.
  for (Stream* stream : in_group_) {
    if (status.ok()) status = WriteStream(stream, flush);
    stream->appends.clear();
  }
  if (status.ok() && options_.flush == FlushMode::kJournal) status = Sync();
  if (!status.ok()) return status;
  Release();
  Count(appends);
  return absl::OkStatus();
}

absl::Status DirectWriter::WriteStream(Stream* stream, absl::FunctionRef<absl::Status()> flush) {
  if (!CheckGrant(stream)) return Stop(stream);
  if (stream->state == State::kRequested) return absl::OkStatus();
  const bool is_behind = stream->state == State::kCatchingUp;
  if (is_behind) {  // flush first, so that CopyRuns sees every earlier batch
    if (absl::Status status = flush(); !status.ok()) return status;
  }
  LogWriter& writer = *stream->writer;
  const AppendTime appended = AppendTime::Now(options_.clock, options_.stamp);
  writer.SetLimits(settler_->LimitsOf(stream->key), appended.wall_ms);
  writer.SetAppendTime(appended);
  if (absl::Status status = ChooseIo(stream); !status.ok()) return FallBack(stream, std::move(status));
  if (absl::Status status = WriteBatches(stream); !status.ok()) return FallBack(stream, std::move(status));
  const bool has_extents = stream->appends.front()->extent.has_value();
  // An extent is the journal entry that describes directly written batches. After a crash, recovery checks that those
  // batches are on disk. But an extent may depend on two things that recovery can't check:
  // * the older batches that the stream copied from the journal while it caught up;
  // * the directory entry of a new segment.
  // Both must be durable before the extent is written, so sync them now.
  const bool syncs_now = (is_behind && has_extents) || writer.segments().size() > stream->named_segments;
  if (syncs_now) {
    // Create the indexes now, even if empty: a reader that finds no index looks for it again at each seek.
    if (absl::Status status = writer.MakeIndexes(); !status.ok()) return FallBack(stream, std::move(status));
    if (absl::Status status = writer.SyncFiles(); !status.ok()) return status;
    const absl::Status named = options_.files->SyncDirectory(stream->directory);
    if (!named.ok()) return FallBack(stream, named);
    stream->named_segments = writer.segments().size();
    stream->written_out = writer.segments().back().bytes;
  } else if (absl::Status status = StartWriteOut(stream); !status.ok()) {
    return status;
  }
  writer.CloseOtherFiles();
  if (!has_extents) return absl::OkStatus();
  for (Append* append : stream->appends) append->extent->is_synced = syncs_now || options_.flush == FlushMode::kJournal;
  stream->state = State::kDirect;
  stream->copied_runs = 0;
  stream->end = stream->appends.back()->summary->last + 1;
  stream->needs_sync = !syncs_now && !writer.uses_direct_io();
  stream->pending_extents += stream->appends.size();
  return absl::OkStatus();
}

absl::Status DirectWriter::ChooseIo(Stream* stream) {
  if (stream->writer->has_old_bytes()) return absl::OkStatus();
  if (stream->cached_until.has_value()) return stream->writer->StopDirectIo();
  if (!may_use_direct_io_ || stream->state != State::kDirect || stream->writer->uses_direct_io())
    return absl::OkStatus();
  const absl::Status started = StartDirectIo(stream->writer.get());
  if (absl::IsUnimplemented(started)) {
    may_use_direct_io_ = false;
    options_.log_sink->Write(
        LogLevel::kInfo, "journal",
        absl::StrCat("event=direct_io_unavailable path=", options_.path, " cause=\"", started.message(), "\""));
  }
  if (!started.ok()) stream->cached_until = options_.clock->Now() + kPageCacheTime;
  return absl::OkStatus();
}

absl::Status DirectWriter::StartDirectIo(LogWriter* writer) {
  if (direct_io_ == nullptr) {
    absl::StatusOr<std::unique_ptr<DirectIo>> io = options_.files->NewDirectIo();
    if (!io.ok()) return io.status();
    direct_io_ = std::make_unique<DirectIoQueue>(options_.files, options_.path, *std::move(io));
  }
  return writer->StartDirectIo(direct_io_.get());
}

absl::Status DirectWriter::WriteBatches(Stream* stream) {
  const absl::StatusOr<bool> has_caught_up = stream->state == State::kDirect ? true : CopyRuns(stream);
  if (!has_caught_up.ok()) return has_caught_up.status();
  for (size_t i = 0; *has_caught_up && i < stream->appends.size(); ++i) {
    stream->appends[i]->extent.emplace().is_first = i == 0 && stream->state != State::kDirect;
    if (absl::Status status = AddBatches(stream, stream->appends[i]); !status.ok()) return status;
  }
  if (stream->writer->lost_last_segment()) return Declined("the last segment is missing or too short");
  if (stream->unindexed_bytes < kUnindexedBytesMax) return stream->writer->FlushLog();
  stream->unindexed_bytes = 0;
  return stream->writer->Finish();
}

absl::StatusOr<bool> DirectWriter::CopyRuns(Stream* stream) {
  uint64_t budget = kCatchUpBytes;
  for (const Append* append : stream->appends) budget += kCatchUpSpeed * std::max(append->summary->bytes, kRunCostMin);
  for (uint64_t cost = 0;;) {
    const std::optional<Run> run = catalog_->With([&](const Catalog& catalog) -> std::optional<Run> {
      const PartitionLog* log = catalog.Find(stream->key);
      if (log == nullptr || stream->copied_runs >= log->runs.size()) return std::nullopt;
      return log->runs[stream->copied_runs];
    });
    if (!run.has_value()) return true;
    if (cost >= budget) return false;
    std::string remains;
    absl::StatusOr<BufferSlice> batches = reader_->ReadToSettle(*run, &remains);
    if (!batches.ok()) return Declined(batches.status().message());
    ++stream->copied_runs;
    cost += std::max(run->bytes, kRunCostMin);
    stream->unindexed_bytes += run->bytes;
    if (absl::Status status = stream->writer->Append(*std::move(batches)); !status.ok()) return status;
    if (stream->writer->segments().size() > stream->named_segments + kRollsPerGroupMax) {
      return Declined("segments roll too often");
    }
  }
}

absl::Status DirectWriter::AddBatches(Stream* stream, Append* append) {
  Extent& extent = *append->extent;
  const std::vector<LogSegment>& segments = stream->writer->segments();
  const size_t first_listed = extent.is_first ? 0 : segments.size() - 1;
  for (const BufferSlice& slice : *append->batches) {
    for (absl::string_view rest = slice.memory; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
      if (absl::Status status = stream->writer->Add(*batch); !status.ok()) return status;
      if (segments.size() > stream->named_segments + kRollsPerGroupMax) return Declined("segments roll too often");
      extent.checksum = ExtendExtentChecksum(extent.checksum, *batch);
    }
  }
  extent.batches = *append->summary;
  extent.segments.assign(segments.begin() + static_cast<ptrdiff_t>(first_listed), segments.end());
  stream->unindexed_bytes += extent.batches.bytes;
  return absl::OkStatus();
}

// Asks the kernel to start writing the new bytes to the disk. If a sync follows at once, the kernel is asked to write
// all new bytes. Otherwise the end of the range is rounded down to a multiple of kWriteOutBytes. The rounding avoids
// writing the partly filled last page, which the next append would dirty again.
absl::Status DirectWriter::StartWriteOut(Stream* stream) const {
  const bool is_all = options_.flush == FlushMode::kJournal && stream->state == State::kDirect;
  const uint64_t bytes = stream->writer->segments().back().bytes;
  const uint64_t end = is_all ? bytes : bytes / kWriteOutBytes * kWriteOutBytes;
  if (end <= stream->written_out) return absl::OkStatus();
  const uint64_t from = std::exchange(stream->written_out, end);
  if (stream->writer->uses_direct_io()) return absl::OkStatus();
  return stream->writer->active_file()->StartWriteOut(from, end - from);
}

absl::Status DirectWriter::FallBack(Stream* stream, absl::Status error) {
  uint64_t bytes = kCatchUpBytes;
  for (Append* append : stream->appends) {
    append->extent.reset();
    bytes += (kCatchUpSpeed + 1) * append->summary->bytes;
  }
  error = ExplainFull(options_.files, options_.path, bytes, std::move(error));
  if (ReasonOf(error) != Reason::kOverloaded && !IsWorthRetrying(error)) return error;
  options_.log_sink->Write(
      LogLevel::kInfo, "journal",
      absl::StrCat("event=direct_writes_paused path=", stream->directory, " cause=\"", error.message(), "\""));
  stream->has_failed = true;
  return Stop(stream);
}

absl::Status DirectWriter::Sync() {
  if (direct_io_ != nullptr) {
    if (absl::Status status = direct_io_->Flush(); !status.ok()) return status;
  }
  std::vector<File*> files;
  for (auto& [key, stream] : streams_) {
    if (!std::exchange(stream.needs_sync, false)) continue;
    files.push_back(stream.writer->active_file());
  }
  if (files.empty()) return absl::OkStatus();
  const size_t helpers = std::min(files.size() - 1, sync_executors_.size());
  const auto sync = std::make_shared<ParallelSync>(std::move(files));
  for (size_t i = 0; i < helpers; ++i) sync_executors_[i]->Post([sync] { sync->Work(); });
  sync->Work();
  return sync->Wait();
}

// ---- Stopping ----

void DirectWriter::OnApplied(const PartitionKey& key) {
  Stream& stream = streams_.at(key);
  if (--stream.pending_extents == 0 && stream.state == State::kStopped) Release();
}

bool DirectWriter::IsStoppedBy(const PartitionKey& key, const Change& change) const {
  const auto found = streams_.find(key);
  if (found == streams_.end()) return false;
  const Stream& stream = found->second;
  switch (change.type) {
    case Change::Type::kStartEpoch:
      return false;
    case Change::Type::kAdvanceLogStart:
      return stream.state != State::kDirect || change.offset >= stream.end;
    case Change::Type::kReplace:  // during direct writes, compaction replaces only closed segments
      return stream.state != State::kDirect;
    default:
      return true;
  }
}

absl::Status DirectWriter::Stop(Stream* stream) {
  const std::unique_ptr<LogWriter> writer = std::move(stream->writer);
  const State state = std::exchange(stream->state, State::kStopped);
  if (stream->copied_runs > 0) stream->has_failed = true;
  if (writer != nullptr) stream->spare_bytes = settler_->spares().Release(stream->key);
  if (std::exchange(stream->needs_sync, false)) {
    if (absl::Status status = writer->SyncFiles(); !status.ok()) return status;
  }
  // StopDirectIo flushes the queued writes and truncates the segment's preallocated space. Stop needn't return
  // an error from that call. If the flush failed, the next Sync() returns that error. If the truncation failed, the
  // settler truncates the file later.
  if (writer != nullptr && !writer->StopDirectIo().ok()) stream->has_failed = true;
  // Only index entries are still unwritten. An index is only a hint, so an error is harmless.
  if (state == State::kDirect && !stream->has_failed) writer->Finish().IgnoreError();
  return absl::OkStatus();
}

absl::Status DirectWriter::Stop(const PartitionKey& key) {
  const auto found = streams_.find(key);
  absl::Status status = found == streams_.end() ? absl::OkStatus() : Stop(&found->second);
  Release();
  return status;
}

absl::Status DirectWriter::StopAll() {
  absl::Status status;
  for (auto& [key, stream] : streams_) status.Update(Stop(&stream));
  Release();
  return status;
}

void DirectWriter::StopDirectIo() {
  for (auto& [key, stream] : streams_) {
    // An error is harmless: any preallocated space that remains is truncated when the journal is next opened.
    if (stream.writer != nullptr) stream.writer->StopDirectIo().IgnoreError();
  }
  settler_->spares().TruncatePending().IgnoreError();
}

void DirectWriter::Release() {
  const size_t released = std::erase_if(streams_, [this](const auto& entry) {
    const Stream& stream = entry.second;
    if (stream.state != State::kStopped || stream.pending_extents > 0) return false;
    if (stream.has_failed) backoffs_[stream.key] = options_.clock->Now() + kStreamBackoff;
    catalog_->With([&](Catalog& catalog) {
      PartitionLog* log = catalog.Find(stream.key);
      if (log == nullptr) return;
      log->direct = log->wants_direct = false;
      if (stream.has_failed) log->settled_before = false;
      if (log->settled_before && !stream.spare_bytes.has_value()) return;
      log->sweep = true;
      catalog.expired_bytes += stream.spare_bytes.value_or(0);
      // The settler visits a partition only once the journal has passed its position, and an idle journal stands still.
      catalog.Queue(stream.key, log, std::min(log->OldestPosition(), catalog.applied - 1));
    });
    return true;
  });
  if (released > 0) settler_->Wake();
}

}  // namespace quorate::journal
