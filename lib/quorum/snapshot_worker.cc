#include "quorum/snapshot_worker.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/simulation.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/guarded.h"

namespace quorate::quorum {
namespace {

// A snapshot that can't be read halts the node, so a lack of descriptors is waited out (F-P09).
constexpr absl::Duration kDescriptorBackoff = absl::Milliseconds(100);
// A download from the leader counts as running for this long after each of its steps.
constexpr absl::Duration kDownloadPauseMax = absl::Seconds(2);
// A host hears of a snapshot's bytes in steps of this size, because records may be tiny.
constexpr size_t kCountedBytes = 4096;

absl::Status GivenUp(absl::string_view why) {
  return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, absl::StrCat("the snapshot was given up: ", why));
}

}  // namespace

SnapshotWorker::SnapshotWorker(ClusterId cluster, std::unique_ptr<SnapshotStore> store, ExecutorFactory* executors,
                               Clock* clock, std::shared_ptr<LogSink> log_sink)
    : cluster_(cluster),
      clock_(clock),
      log_sink_(std::move(log_sink)),
      store_(std::move(store)),
      thread_(executors->MakeSerial("quorate-snapshot")),
      executor_(thread_.get()) {}

void SnapshotWorker::Stop() {
  StopReading();
  CancelWrite();
  {
    const MutexLock lock(stop_mutex_);
    is_stopped_ = true;
  }
  thread_.reset();  // runs what is left: slices end at once
}

void SnapshotWorker::KeepCheckpointsInPlace(CheckpointStore::Options options) {
  auto store = std::make_unique<CheckpointStore>(std::move(store_), std::move(options));
  in_place_ = store.get();
  store_ = std::move(store);
}

void SnapshotWorker::Adopt(const std::vector<LogPosition>& files, const std::optional<SnapshotInfo>& verified) {
  for (const LogPosition& file : files) Published(file);
  if (verified.has_value()) verified_[verified->id] = *verified;
}

// ---- Writing one of our own ------------------------------------------------------------------------

void SnapshotWorker::Write(SnapshotHead head, std::unique_ptr<SnapshotSource> source,
                           Done<absl::StatusOr<SnapshotInfo>> done, std::weak_ptr<OwnedFolder> folder) {
  auto job = std::make_unique<WriteJob>();
  job->generation = wanted_write_.load();
  job->head = std::move(head);
  job->source = std::move(source);
  job->done = std::move(done);
  executor_->Post([this, job = std::move(job), folder = std::move(folder)]() mutable {
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> writer =
        folder.expired() ? store_->Create(job->head.position) : in_place_->CreateInPlace(job->head, folder.lock());
    if (!writer.ok()) return std::move(job->done)(writer.status());
    job->file = std::make_unique<SnapshotFileWriter>(*std::move(writer), job->head, cluster_);
    WriteSlice(std::move(job));
  });
}

void SnapshotWorker::Discard(std::unique_ptr<SnapshotSource> source) {
  const MutexLock lock(stop_mutex_);
  if (!is_stopped_) executor_->Post([source = std::move(source)]() mutable { source.reset(); });
}

void SnapshotWorker::WriteSlice(std::unique_ptr<WriteJob> job) {
  const bool given_up = job->generation != wanted_write_.load() || stopping_->load();
  const absl::StatusOr<bool> all = given_up ? GivenUp("it is not needed any more") : WriteSome(*job);
  if (!all.ok()) {
    job->file.reset();  // leaves nothing behind (F-D11)
    return std::move(job->done)(all.status());
  }
  if (*all) return FinishWrite(std::move(job));
  executor_->Post([this, job = std::move(job)]() mutable { WriteSlice(std::move(job)); });
}

absl::StatusOr<bool> SnapshotWorker::WriteSome(WriteJob& job) {
  const size_t enough = QUORATE_BUGGIFY("tiny-snapshot-slice") ? 1 : kSliceBytes;
  const Instant until = clock_->Now() + kSliceTime;
  for (size_t bytes = 0, counted = 0; bytes == 0 || (bytes < enough && clock_->Now() < until);) {
    std::optional<std::string> record;
    absl::Status got = Guarded(
        "the state machine's snapshot failed",
        [&]() -> absl::Status {
          absl::StatusOr<std::optional<std::string>> next = job.source->Next();
          if (!next.ok()) return next.status();
          record = *std::move(next);
          return absl::OkStatus();
        },
        Reason::kUnspecified);
    if (!got.ok()) return got;
    if (!record.has_value()) return true;
    bytes += record->size() + 1;  // empty records end a slice, too
    if (counted == 0 || bytes - counted >= kCountedBytes) {
      if (absl::Status room = TakeDisk(bytes - counted); !room.ok()) return room;
      counted = bytes;
    }
    if (absl::Status added = job.file->Add(*record); !added.ok()) return added;
  }
  return false;
}

void SnapshotWorker::FinishWrite(std::unique_ptr<WriteJob> job) {
  const LogPosition id = job->head.position;
  if (const auto known = verified_.find(id); known != verified_.end()) {
    // One from the leader, which was found good meanwhile. What is good isn't replaced.
    job->file.reset();
    return std::move(job->done)(known->second);
  }
  absl::Status finished = job->file->Finish();
  const SnapshotInfo written = job->file->info();
  job->file.reset();
  job->source.reset();
  if (!finished.ok()) return std::move(job->done)(finished);
  const uint64_t publication = Published(id);
  if (job->head.kind == SnapshotKind::kCheckpoint && IsInPlace(id)) {
    verified_[id] = written;
    return std::move(job->done)(written);
  }
  // what was written is worth nothing before it was read.
  ReadBack({id, 0, 0}, [this, id, publication, done = std::move(job->done)](absl::StatusOr<SnapshotInfo> info) mutable {
    if (!IsStill(id, publication)) {
      info = GivenUp("one from the leader took its place");
    } else if (info.ok()) {
      verified_[id] = *info;
    } else if (!stopping_->load()) {  // else: nobody knows that it is bad, and the next start looks
      RemoveNow(id);
    }
    std::move(done)(std::move(info));
  });
}

// ---- Reading one back ------------------------------------------------------------------------------

absl::StatusOr<std::unique_ptr<SnapshotFileReader>> SnapshotWorker::OpenFile(LogPosition id) {
  absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = store_->OpenReader(id);
  if (!reader.ok()) return reader.status();
  return SnapshotFileReader::Open(*std::move(reader), id, cluster_, store_->NameOf(id), stopping_);
}

void SnapshotWorker::ReadBack(SnapshotInfo expected, Done<absl::StatusOr<SnapshotInfo>> done, absl::Duration pause) {
  absl::StatusOr<std::unique_ptr<SnapshotFileReader>> file = OpenFile(expected.id);
  if (!file.ok()) return std::move(done)(file.status());
  auto job = std::make_unique<VerifyJob>();
  job->expected = expected;
  job->pause = pause;
  job->file = *std::move(file);
  job->done = std::move(done);
  VerifySlice(std::move(job));
}

void SnapshotWorker::VerifySlice(std::unique_ptr<VerifyJob> job) {
  for (size_t bytes = 0; bytes < kSliceBytes;) {
    absl::StatusOr<std::optional<absl::string_view>> record = job->file->Next();
    if (!record.ok()) return std::move(job->done)(record.status());
    if (record->has_value()) {
      bytes += (**record).size() + 1;
      continue;
    }
    const SnapshotInfo info = job->file->info();
    if (job->expected.digest != 0 && info != job->expected) {
      return std::move(job->done)(
          MakeError(Reason::kCorruption, Outcome::kNotApplied,
                    absl::StrCat(store_->NameOf(info.id), " has ", info.bytes, " bytes with digest ",
                                 absl::Hex(info.digest), ", expected are ", job->expected.bytes, " bytes with digest ",
                                 absl::Hex(job->expected.digest))));
    }
    return std::move(job->done)(info);
  }
  const absl::Duration pause = job->pause;
  if (pause == absl::ZeroDuration()) TakeDisk(0).IgnoreError();  // shows the host that this snapshot isn't stuck
  Task next = [this, job = std::move(job)]() mutable { VerifySlice(std::move(job)); };
  if (pause == absl::ZeroDuration()) return executor_->Post(std::move(next));
  executor_->PostAt(clock_->Now() + pause, std::move(next));
}

void SnapshotWorker::OpenRecords(LogPosition id, Done<absl::StatusOr<std::unique_ptr<SnapshotFileReader>>> done) {
  executor_->Post([this, id, done = std::move(done)]() mutable {
    absl::StatusOr<std::unique_ptr<SnapshotFileReader>> file = OpenFile(id);
    if (file.ok() && IsInPlace(id)) {
      (*file)->set_files_in_place(in_place_->DirectoryOf(id));
      installing_ = id;
    }
    if (!IsOutOfDescriptors(file.status()) || stopping_->load()) return std::move(done)(std::move(file));
    executor_->PostAt(clock_->Now() + kDescriptorBackoff,
                      [this, id, done = std::move(done)]() mutable { OpenRecords(id, std::move(done)); });
  });
}

// ---- Pieces for a follower -------------------------------------------------------------------------

void SnapshotWorker::ReadChunk(LogPosition id, uint64_t position, uint32_t bytes_max,
                               Done<absl::StatusOr<raft::SnapshotChunk>> done) {
  auto read = [this, id, position, bytes_max, done = std::move(done)]() mutable {
    absl::StatusOr<raft::SnapshotChunk> chunk = ReadChunkNow(id, position, bytes_max);
    if (!IsOutOfDescriptors(chunk.status()) || stopping_->load()) return std::move(done)(std::move(chunk));
    executor_->PostAt(clock_->Now() + kDescriptorBackoff, [=, this, done = std::move(done)]() mutable {
      ReadChunk(id, position, bytes_max, std::move(done));
    });
  };
  if (QUORATE_BUGGIFY("late-snapshot-chunk")) {
    executor_->PostAt(clock_->Now() + absl::Milliseconds(200), std::move(read));
  } else {
    executor_->Post(std::move(read));
  }
}

absl::StatusOr<SnapshotWorker::CachedReader*> SnapshotWorker::ReaderOf(LogPosition id) {
  const auto cached = readers_.find(id);
  if (cached != readers_.end()) return &cached->second;  // also when the file is gone by now (M-23)
  const auto known = verified_.find(id);
  if (known == verified_.end()) {
    return absl::NotFoundError(absl::StrCat("there is no snapshot up to offset ", id.end.value(), " here"));
  }
  absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = store_->OpenReader(id);
  if (!reader.ok()) return reader.status();
  if (readers_.size() >= kReadersMax) {
    readers_.erase(std::min_element(readers_.begin(), readers_.end(), [](const auto& a, const auto& b) {
      return a.second.last_used < b.second.last_used;
    }));
  }
  return &readers_.emplace(id, CachedReader{known->second, *std::move(reader), Instant()}).first->second;
}

absl::StatusOr<raft::SnapshotChunk> SnapshotWorker::ReadChunkNow(LogPosition id, uint64_t position,
                                                                 uint32_t bytes_max) {
  absl::StatusOr<CachedReader*> cached = ReaderOf(id);
  if (!cached.ok()) return cached.status();
  CachedReader& file = **cached;
  file.last_used = clock_->Now();
  if (!sweep_armed_) CloseIdleReaders();
  raft::SnapshotChunk chunk{file.info, {}};
  if (position >= file.info.bytes) return chunk;
  uint64_t length = std::min<uint64_t>({bytes_max, limits::kSnapshotChunkBytesMax, file.info.bytes - position});
  if (QUORATE_BUGGIFY("tiny-snapshot-chunk")) length = std::min<uint64_t>(length, 64);
  std::string data;
  if (absl::Status read = file.reader->ReadAt(position, length, &data); !read.ok()) return read;
  if (data.size() != length) {
    return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                     absl::StrCat(store_->NameOf(id), " ends at byte ", position + data.size(), ", it had ",
                                  file.info.bytes, " bytes"));
  }
  chunk.data = Bytes::FromString(std::move(data));
  return chunk;
}

void SnapshotWorker::Check(LogPosition id, Done<absl::Status> done, absl::Duration pause) {
  executor_->Post([this, id, pause, done = std::move(done)]() mutable {
    if (!files_.contains(id) || damaged_.contains(id)) return std::move(done)(GivenUp("it isn't in use"));
    auto judge = [this, id, publication = files_[id],
                  done = std::move(done)](const absl::StatusOr<SnapshotInfo>& read) mutable {
      if (!IsStill(id, publication) || damaged_.contains(id)) return std::move(done)(GivenUp("it isn't in use"));
      if (installing_ == id) return std::move(done)(GivenUp("it is being installed"));
      absl::Status found = read.status();
      if (absl::IsNotFound(found)) {
        found = MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat(store_->NameOf(id), " is missing"));
      }
      // A disk that can't be read now may be readable later: only what is certainly wrong is given up.
      if (ReasonOf(found) == Reason::kCorruption) {
        readers_.erase(id);
        verified_.erase(id);
        damaged_.insert(id);
      }
      std::move(done)(std::move(found));
    };
    // The page cache would hide damage on the device. If the file doesn't open, ReadBack says why.
    if (const auto reader = store_->OpenReader(id); reader.ok()) (*reader)->DropCache();
    const auto known = verified_.find(id);
    ReadBack(known == verified_.end() ? SnapshotInfo{id, 0, 0} : known->second, std::move(judge), pause);
  });
}

void SnapshotWorker::RemoveDamaged() {
  executor_->Post([this] {
    for (const LogPosition id : std::exchange(damaged_, {})) RemoveNow(id);
  });
}

void SnapshotWorker::WriteCopy(uint64_t position, raft::SnapshotChunk chunk, Done<absl::StatusOr<uint64_t>> done) {
  executor_->Post([this, position, chunk = std::move(chunk), done = std::move(done)]() mutable {
    const SnapshotInfo info = chunk.info;
    if (const auto known = verified_.find(info.id); known != verified_.end()) {
      if (known->second != info) return std::move(done)(GivenUp("this node has another one of that name"));
    } else {
      if (clock_->Now() < downloads_until_) return std::move(done)(GivenUp("the leader's is being downloaded"));
      if (absl::Status room = TakeDisk(chunk.data.size()); !room.ok()) return std::move(done)(room);
      receives_copy_ = true;
      const absl::StatusOr<uint64_t> here = receiver_.Take(store_.get(), info, position, chunk.data.view());
      if (!here.ok()) AbandonNow();
      if (!here.ok() || *here < info.bytes) return std::move(done)(here);
    }
    auto verified = [info, done = std::move(done)](const absl::StatusOr<VotersAt>& voters) mutable {
      voters.ok() ? std::move(done)(info.bytes) : std::move(done)(voters.status());
    };
    if (verified_.contains(info.id)) return verified(VotersIn(info.id));
    CheckSlice(std::make_unique<ReceivedJob>(ReceivedJob{info, std::move(verified)}));
  });
}

void SnapshotWorker::DiscardCopy() {
  executor_->Post([this] {
    if (receives_copy_) AbandonNow();
  });
}

void SnapshotWorker::CloseIdleReaders() {
  const Instant now = clock_->Now();
  std::erase_if(readers_, [&](const auto& entry) { return now - entry.second.last_used > kReaderIdleMax; });
  sweep_armed_ = !readers_.empty();
  if (sweep_armed_) executor_->PostAt(now + kReaderIdleMax, [this] { CloseIdleReaders(); });
}

// ---- Pieces from the leader ------------------------------------------------------------------------

void SnapshotWorker::WriteChunk(raft::WriteSnapshotChunk chunk, Done<absl::Status> done) {
  executor_->Post([this, chunk = std::move(chunk), done = std::move(done)]() mutable {
    if (absl::Status room = TakeDisk(chunk.data.size()); !room.ok()) return std::move(done)(room);
    if (chunk.begin) receiver_.Close();
    if (absl::Status opened = OpenReceived(chunk.info, chunk.position); !opened.ok()) return std::move(done)(opened);
    if (in_place_ != nullptr && in_place_->is_receiving_in_place()) {
      // A database is large, so the next piece travels while this one is written.
      std::move(done)(absl::OkStatus());
      return receiver_.AppendBehind(chunk.data.view());
    }
    std::move(done)(receiver_.Take(store_.get(), chunk.info, chunk.position, chunk.data.view()).status());
  });
}

void SnapshotWorker::Verify(SnapshotInfo info, Done<absl::StatusOr<VotersAt>> done) {
  executor_->Post([this, job = std::make_unique<ReceivedJob>(ReceivedJob{info, std::move(done)})]() mutable {
    if (absl::Status opened = OpenReceived(job->info, job->info.bytes); !opened.ok())
      return std::move(job->done)(opened);
    CheckSlice(std::move(job));
  });
}

absl::Status SnapshotWorker::OpenReceived(const SnapshotInfo& info, uint64_t bytes) {
  receives_copy_ = false;
  downloads_until_ = clock_->Now() + kDownloadPauseMax;
  const absl::StatusOr<uint64_t> here = receiver_.Open(store_.get(), info);
  if (!here.ok() || *here == bytes) return here.status();
  receiver_.Close();
  return MakeError(
      Reason::kStorage, Outcome::kNotApplied,
      absl::StrCat("the snapshot up to offset ", info.id.end.value(), " has ", *here, " of ", bytes, " bytes"));
}

void SnapshotWorker::CheckSlice(std::unique_ptr<ReceivedJob> job) {
  if (stopping_->load()) {
    receiver_.Close();  // what is there stays, to be resumed
    return std::move(job->done)(GivenUp("this node stops"));
  }
  if (!receiver_.Has(job->info)) {
    return std::move(job->done)(GivenUp("it was abandoned"));
  }
  if (!receives_copy_) downloads_until_ = clock_->Now() + kDownloadPauseMax;
  const absl::StatusOr<bool> all = receiver_.writer().CheckSome(kSliceBytes);
  if (!all.ok()) {
    receiver_.Close();
    return std::move(job->done)(all.status());
  }
  if (*all) return FinishReceived(std::move(job));
  executor_->Post([this, job = std::move(job)]() mutable { CheckSlice(std::move(job)); });
}

void SnapshotWorker::FinishReceived(std::unique_ptr<ReceivedJob> job) {
  const LogPosition id = job->info.id;
  const std::unique_ptr<SnapshotWriter> whole = receiver_.Close();
  if (const auto known = verified_.find(id); known != verified_.end()) {
    // This node took one there meanwhile. What is good isn't replaced, not even by the same.
    if (absl::Status removed = store_->RemovePartial(); !removed.ok()) return std::move(job->done)(removed);
    const bool same = known->second == job->info;
    return std::move(job->done)(same ? VotersIn(id) : GivenUp("this node has another one of that name"));
  }
  if (absl::Status finished = whole->Finish(); !finished.ok()) return std::move(job->done)(finished);
  Published(id);
  VerifyReceived(std::move(job));
}

void SnapshotWorker::VerifyReceived(std::unique_ptr<ReceivedJob> job) {
  const SnapshotInfo info = job->info;
  auto verified = [this, info, publication = files_[info.id], abandoned = abandoned_,
                   done = std::move(job->done)](absl::StatusOr<SnapshotInfo> found) mutable {
    if (!IsStill(info.id, publication)) return std::move(done)(GivenUp("one of this node's own took its place"));
    // The voters are read again from the verified file: of the whole file they are the part that must not be wrong.
    absl::StatusOr<VotersAt> voters = found.ok() ? VotersIn(info.id) : found.status();
    if (voters.ok() && abandoned != abandoned_) voters = GivenUp("the leader has another one");
    if (voters.ok()) {
      verified_[info.id] = info;
    } else if (!stopping_->load()) {
      RemoveNow(info.id);
    }
    std::move(done)(std::move(voters));
  };
  // The store has just read a checkpoint's files back, and a second pass would take as long again.
  IsInPlace(info.id) ? verified(info) : ReadBack(info, std::move(verified));
}

bool SnapshotWorker::IsStill(LogPosition id, uint64_t publication) const {
  const auto file = files_.find(id);
  return file != files_.end() && file->second == publication;
}

absl::StatusOr<SnapshotWorker::VotersAt> SnapshotWorker::VotersIn(LogPosition id) {
  absl::StatusOr<std::unique_ptr<SnapshotFileReader>> file = OpenFile(id);
  if (!file.ok()) return file.status();
  return (*file)->head().voters;
}

void SnapshotWorker::Abandon() {
  executor_->Post([this] { AbandonNow(); });
}

void SnapshotWorker::AbandonNow() {
  ++abandoned_;
  receives_copy_ = false;
  receiver_.Close();
  if (absl::Status removed = store_->RemovePartial(); !removed.ok()) {
    log_sink_->Write(LogLevel::kWarning, "snapshot",
                     absl::StrCat("event=remove_partial_failed cause=\"", removed.message(), "\""));
  }
}

// ---- Removing --------------------------------------------------------------------------------------

void SnapshotWorker::Shrink(LogPosition id) {
  executor_->Post([this, id] {
    if (!verified_.contains(id) || stopping_->load()) return;
    if (absl::Status shrunk = ShrinkNow(id); !shrunk.ok()) {
      log_sink_->Write(
          LogLevel::kWarning, "snapshot",
          absl::StrCat("event=shrink_failed file=", store_->NameOf(id), " cause=\"", shrunk.message(), "\""));
    }
  });
}

absl::Status SnapshotWorker::ShrinkNow(LogPosition id) {
  // Even after an error, the name may belong to either file.
  Published(id);
  verified_[id] = {id, 0, 0};
  if (IsInPlace(id)) {
    installing_.reset();
    in_place_->Release(id);
    return absl::OkStatus();
  }
  const absl::StatusOr<std::unique_ptr<SnapshotFileReader>> whole = OpenFile(id);
  return whole.ok() ? WriteSmallSnapshot(**whole, cluster_, store_.get()) : whole.status();
}

void SnapshotWorker::Remove(LogPosition id) {
  executor_->Post([this, id] { RemoveNow(id); });
}

void SnapshotWorker::RemoveOlderThan(LogPosition id) {
  executor_->Post([this, id] {
    const std::map<LogPosition, uint64_t> files = files_;
    for (const auto& [file, publication] : files) {
      if (file.end < id.end) RemoveNow(file);
    }
  });
}

void SnapshotWorker::RemoveNow(LogPosition id) {
  verified_.erase(id);
  if (IsInPlace(id)) readers_.erase(id);  // a reader would keep a whole database's space
  // Whoever reads it goes on: the reader outlasts the file, and is closed when it is idle.
  if (absl::Status removed = store_->Remove(id); !removed.ok()) {
    log_sink_->Write(
        LogLevel::kWarning, "snapshot",
        absl::StrCat("event=remove_failed file=", store_->NameOf(id), " cause=\"", removed.message(), "\""));
    return;
  }
  files_.erase(id);
}

}  // namespace quorate::quorum
