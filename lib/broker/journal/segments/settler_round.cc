// The journal is the write-ahead log that all partitions share. The settler copies ("settles") batches from the journal
// into the partitions' segments. It copies one run at a time. A run is a range of consecutive batches in the journal.
//
// The settler's work on one partition is called a visit. A round is a group of visits that are synced together. After
// the sync, the round updates the catalog, which lists every partition's segments.
//
// The appends of a busy partition may bypass the journal. The DirectWriter then writes them straight to the active
// segment. These writes are called direct writes. Direct I/O is a different thing: it bypasses the page cache.
#include "broker/journal/segments/settler_round.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/journal/file_names.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

// A visit may end early to give other partitions a turn, but only after it has copied at least
// JournalOptions::segment_bytes / kVisitsPerSegmentMax bytes.
constexpr uint64_t kVisitsPerSegmentMax = 16;
// A visit copies no batches if the partition uses direct writes. The visit still counts as this many bytes of work.
// The settler pauses after kStepBytes of work, so it would otherwise never pause during a long series of these visits.
constexpr uint64_t kSharedVisitBytes = 256u << 10;
// A round has at most this many visits, because Has() searches them linearly. The round's limit on bytes doesn't bound
// the number of visits, because some visits only delete files and write nothing.
constexpr size_t kVisitsMax = 1024;
// Direct I/O syncs each write, which pays off only for large writes. A large write has at least
// segment_bytes / kLargeWritesPerSegment bytes, which is 1 MiB by default.
constexpr uint64_t kLargeWritesPerSegment = 64;

// Whether the error concerns a single path, so that other paths may still work.
bool IsAboutOnePath(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return IsMissingFile(error) || number == EACCES || number == EPERM || number == EEXIST || number == EISDIR ||
         number == ENOTEMPTY || number == EBUSY || number == EMLINK || number == ELOOP || number == EXDEV ||
         number == ENOMEDIUM;
}

}  // namespace

void SegmentLimitsTable::Set(const PartitionKey& key, const SegmentLimits& limits) {
  const MutexLock lock(mutex_);
  if (limits == SegmentLimits()) {
    limits_.erase(key);
  } else {
    limits_[key] = limits;
  }
}

SegmentLimits SegmentLimitsTable::Of(const PartitionKey& key) const {
  const MutexLock lock(mutex_);
  const auto found = limits_.find(key);
  return found == limits_.end() ? SegmentLimits() : found->second;
}

void SegmentLimitsTable::Forget(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  limits_.erase(key);
}

bool SettlerRound::Has(const PartitionKey& key) const {
  return std::any_of(visits_.begin(), visits_.end(), [&](const Visit& visit) { return visit.key == key; });
}

bool SettlerRound::HasPartialVisit() const {
  return std::any_of(visits_.begin(), visits_.end(), [](const Visit& visit) { return visit.is_partial; });
}

absl::Status SettlerRound::BeginVisit(const PartitionKey& key) {
  QUORATE_INVARIANT(!visiting_, "partition=", key.partition);
  const auto copy_log = [&] {
    return catalog_->With([&](Catalog& catalog) -> std::optional<PartitionLog> {
      PartitionLog* found = catalog.Find(key);
      if (found == nullptr) return std::nullopt;
      PartitionLog copy = *found;
      if (!found->truncate_later) found->sweep = false;
      return copy;
    });
  };
  std::optional<PartitionLog> log = copy_log();
  if (!log.has_value()) return absl::OkStatus();
  // The partition's direct writes may have stopped just now, and left a recycled segment to truncate.
  if (absl::Status status = spares_->TruncatePending(); !status.ok()) return status;
  // If `settled_before` is false, the visit must check the partition's directory and remove leftover bytes. Postpone
  // that work until the partition's direct writes have stopped.
  if (log->direct && !log->settled_before) {
    Requeue(key);
    return absl::OkStatus();
  }
  current_ = key;
  if (absl::Status status = damage_->CheckMounted(key); !status.ok()) return status;
  if (!log->settled_before) {
    if (absl::Status status = RemoveEarlierDirectories(key); !status.ok()) return status;
    const bool sweep = log->sweep;
    log = copy_log();
    if (!log.has_value()) return absl::OkStatus();
    log->sweep = log->sweep || sweep;
    // Fail the visit if the directory belongs to another topic of the same name. Reusing the directory would destroy
    // that topic's records. This conflict can arise when a topic is deleted and created again. The catalog then holds
    // both topics until the broker renames the old directory to "*-stray".
    const absl::StatusOr<Uuid> owner = directories_.ForeignTopic(key, log->topic);
    if (!owner.ok()) return owner.status();
    const bool is_taken = catalog_->With([&](const Catalog& catalog) {
      const PartitionLog* other = owner->is_zero() ? nullptr : catalog.Find({*owner, key.partition});
      return other != nullptr && other->topic == log->topic;
    });
    if (is_taken) {
      return ErrnoError(absl::StrCat("waiting for the topic with the id ", owner->ToString(), " to release"),
                        directories_.PathOf(key, log->topic), EBUSY);
    }
    if (absl::Status status = directories_.Make(key, log->topic, !log->segments.empty()); !status.ok()) return status;
  }
  const absl::StatusOr<bool> renamed = directories_.RenameCleaned(key, *log);
  if (!renamed.ok()) return renamed.status();
  for (LogSegment& segment : log->segments) segment.pass = 0;
  if (!log->settled_before || log->sweep) {
    const Instant began = options_.clock->Now();
    PrepareSweep(key, &*log);
    if (absl::Status status = directories_.Sweep(key, *log); !status.ok()) return status;
    if (log->settled_before) sweep_time_ += options_.clock->Now() - began;
  }
  // Roll a new segment if the last segment is damaged, because a reader might not find batches after the damage.
  if (!log->segments.empty() && !log->damaged.empty() && log->damaged.back().end > log->segments.back().base)
    log->roll = true;
  Visit visit;
  visit.key = key;
  visit.topic = log->topic;
  visit.generation = log->generation;
  visit.renamed = *renamed || log->sweep;
  visit.is_shared = log->direct;
  LogWriter::Options options;
  options.files = options_.files;
  options.directory = directories_.PathOf(key, log->topic);
  options.limits = limits_->Of(key);
  options.appended = AppendTime::Now(options_.clock, options_.stamp);
  options.now_ms = options.appended.wall_ms;
  options.roll = log->roll;
  options.choose_direct_io = [this](uint64_t bytes) { return ChooseDirectIo(bytes); };
  visit.writer = std::make_unique<LogWriter>(std::move(options), log->segments);
  visits_.push_back(std::move(visit));
  visiting_ = true;
  return absl::OkStatus();
}

void SettlerRound::PrepareSweep(const PartitionKey& key, PartitionLog* log) {
  if (log->segments.empty()) return;
  const std::string directory = directories_.PathOf(key, log->topic);
  if (log->direct) {
    // Spares are limited by the data directory's free space, which says nothing about another disk.
    if (directories_.IsOnOtherDevice(key, log->topic)) return;
    spares_->Collect(key, directory, log->segments.front().base, limits_->Of(key).segment_bytes);
  } else if (IsLinked(options_.files, JoinPath(directory, OffsetFileName(log->segments.back().base, kLogSuffix)))) {
    // The sweep may replace the file by a shorter copy. Readers keep the old file open, so the copy must not grow.
    log->roll = true;
    catalog_->With([&](Catalog& catalog) {
      if (PartitionLog* found = catalog.Find(key)) found->roll = true;
    });
  }
}

DirectIoQueue* SettlerRound::ChooseDirectIo(uint64_t bytes) {
  if (!may_use_direct_io_ || bytes < options_.segment_bytes / kLargeWritesPerSegment) return nullptr;
  if (reader_->WasSegmentReadWithin(kPageCacheTime)) return nullptr;
  // Replace a failed queue, because it never recovers. Destroying the old queue is safe: when the queue failed, the
  // settler dropped the visit that was using it.
  if (direct_io_ == nullptr || direct_io_->has_failed()) {
    absl::StatusOr<std::unique_ptr<DirectIo>> io = options_.files->NewDirectIo();
    may_use_direct_io_ = io.ok();
    if (!io.ok()) return nullptr;
    direct_io_ = std::make_unique<DirectIoQueue>(options_.files, options_.path, *std::move(io));
  }
  return direct_io_.get();
}

bool SettlerRound::IsCurrent(const Visit& visit) const {
  return catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(visit.key);
    return log != nullptr && log->generation == visit.generation;
  });
}

bool SettlerRound::IsFull() const {
  const size_t open = round_files_ + (visiting_ ? visits_.back().writer->files_written() : 0);
  return round_bytes_ >= options_.segment_bytes || open >= files_max_ || visits_.size() >= kVisitsMax;
}

absl::Status SettlerRound::ContinueVisit(uint64_t* step_bytes) {
  Visit& visit = visits_.back();
  current_ = visit.key;
  while (*step_bytes < kStepBytes) {
    const bool enough = visit.runs > 0 && IsFull();
    const std::optional<Run> run = catalog_->With([&](const Catalog& catalog) -> std::optional<Run> {
      const PartitionLog* log = catalog.Find(visit.key);
      const bool current = log != nullptr && log->generation == visit.generation;
      if (!current || visit.runs >= log->runs.size()) return std::nullopt;
      if (visit.is_shared || log->wants_direct) return std::nullopt;  // the DirectWriter copies the batches
      // Leave this partition's newer batches for a later round, and settle the old batches of other partitions first.
      // That order frees space sooner, because the journal can free a file only when every batch in it has settled.
      const bool is_ahead = log->runs[visit.runs].position >= log->runs.front().position + options_.segment_bytes &&
                            visit.run_bytes >= options_.segment_bytes / kVisitsPerSegmentMax;
      visit.is_partial = enough || is_ahead;  // the remaining batches settle in the next round
      if (visit.is_partial) return std::nullopt;
      return log->runs[visit.runs];
    });
    if (!run.has_value()) {
      visiting_ = false;
      if (visit.is_shared) *step_bytes += kSharedVisitBytes;
      // Abandon the visit if the partition was truncated or removed meanwhile: its directory may be gone.
      if (IsCurrent(visit)) {
        if (absl::Status status = SettleSnapshots(&visit); !status.ok()) return status;
        if (absl::Status status = visit.writer->Finish(); !status.ok()) return status;
        round_files_ += visit.writer->files_written();
      }
      return visit.writer->StopDirectIo();
    }
    if (absl::Status status = SettleRun(&visit, *run); !status.ok()) return status;
    *step_bytes += run->bytes;
    round_bytes_ += run->bytes;
  }
  return absl::OkStatus();
}

absl::Status SettlerRound::SettleRun(Visit* visit, const Run& run) {
  std::string raw;
  absl::StatusOr<BufferSlice> batches = reader_->ReadToSettle(run, &raw);
  if (!batches.ok() && ReasonOf(batches.status()) != Reason::kCorruption) return batches.status();
  ++visit->runs;
  visit->run_bytes += run.bytes;
  if (batches.ok()) return visit->writer->Append(*std::move(batches));
  visit->lost.emplace_back(OffsetRange{run.first, run.last + 1}, batches.status().message());
  return visit->writer->AppendDamaged(run.first, raw);
}

absl::Status SettlerRound::SettleSnapshots(Visit* visit) {
  const std::vector<ProducerSnapshot> snapshots = catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(visit->key);
    return log == nullptr || log->generation != visit->generation ? std::vector<ProducerSnapshot>() : log->snapshots;
  });
  for (const ProducerSnapshot& snapshot : snapshots) {
    if (snapshot.position == 0) continue;
    const absl::StatusOr<std::string> text = reader_->ReadSnapshot(visit->key, visit->topic, snapshot);
    // After a read error, keep the producer snapshot in the journal. Replaying the log can't always rebuild the
    // snapshot, because a producer's records may have been deleted.
    if (ErrnoOf(text.status()) != 0) return text.status();
    visit->snapshots.push_back(snapshot);
    if (!text.ok()) continue;  // the snapshot is corrupt, so the next startup replays the log instead
    const std::string path = JoinPath(directories_.PathOf(visit->key, visit->topic),
                                      OffsetFileName(snapshot.offset, kProducerSnapshotSuffix));
    if (absl::Status status = visit->writer->WriteSnapshot(path, *text); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status SettlerRound::SyncRound() {
  const absl::Status common = options_.files->SyncAll(options_.path);
  if (!common.ok() && !absl::IsUnimplemented(common)) return common;
  for (Visit& visit : visits_) {
    if (common.ok() && !directories_.IsOnOtherDevice(visit.key, visit.topic)) {
      if (absl::Status status = visit.writer->CheckWritten(); !status.ok()) return status;
    } else if (IsCurrent(visit)) {
      current_ = visit.key;
      if (absl::Status status = visit.writer->SyncEach(); !status.ok()) return status;
      current_.reset();
    }
  }
  return common.ok() ? common : options_.files->SyncDirectory(options_.path);
}

absl::Status SettlerRound::Finish(uint64_t catalogs_written) {
  current_.reset();
  catalog_->With([&](const Catalog& catalog) {
    for (Visit& visit : visits_) {
      const PartitionLog* log = catalog.Find(visit.key);
      visit.grants = !visit.is_shared && log != nullptr && log->wants_direct;
    }
  });
  const bool wrote = std::any_of(visits_.begin(), visits_.end(), [](const Visit& visit) {
    return visit.renamed || visit.grants || visit.writer->files_written() > 0;
  });
  if (wrote) {
    if (absl::Status status = SyncRound(); !status.ok()) return status;
  }
  catalog_->With([&](Catalog& catalog) {
    for (Visit& visit : visits_) Apply(&catalog, &visit, catalogs_written);
  });
  for (const Visit& visit : visits_) {
    for (const auto& [range, description] : visit.lost) damage_->Mark(visit.key, visit.generation, range, description);
    if (visit.writer->lost_last_segment()) damage_->CheckSegmentsExist(visit.key);
  }
  visits_.clear();
  round_bytes_ = round_files_ = 0;
  files_max_ = std::min(files_max_ * 2, FilesLimit());
  return absl::OkStatus();
}

void SettlerRound::Requeue(const PartitionKey& key) {
  catalog_->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return;
    log->settled_before = false;
    catalog.Requeue(key, log);
  });
}

void SettlerRound::QueueTruncatedSegments() {
  catalog_->With([](Catalog& catalog) {
    for (auto& [key, log] : catalog.partitions) {
      if (std::exchange(log.truncate_later, false)) catalog.Queue(key, &log, log.OldestPosition());
    }
  });
}

void SettlerRound::Drop() {
  for (const Visit& visit : visits_) Requeue(visit.key);
  visits_.clear();
  visiting_ = false;
  round_bytes_ = round_files_ = 0;
}

std::optional<PartitionKey> SettlerRound::DropFailedVisit(const absl::Status& error) {
  const std::optional<PartitionKey> key = std::exchange(current_, std::nullopt);
  if (!key.has_value()) return std::nullopt;
  const auto has_own_disk = [&] {
    const std::string topic = catalog_->With([&](const Catalog& catalog) {
      const PartitionLog* log = catalog.Find(*key);
      return log == nullptr ? std::string() : log->topic;
    });
    return options_.files->Exists(directories_.PathOf(*key, topic)).value_or(false) &&
           directories_.IsOnOtherDevice(*key, topic);
  };
  // A full disk behind a link or a mount concerns no partition on the data directory's own disk.
  if (!IsAboutOnePath(error) && !(IsOutOfSpace(error) && has_own_disk())) return std::nullopt;
  std::erase_if(visits_, [&](const Visit& visit) { return visit.key == *key; });
  visiting_ = false;
  if (visits_.empty()) round_bytes_ = round_files_ = 0;
  Requeue(*key);
  return key;
}

void SettlerRound::Apply(Catalog* catalog, Visit* visit, uint64_t catalogs_written) {
  PartitionLog* log = catalog->Find(visit->key);
  if (log == nullptr) return;
  if (log->generation != visit->generation || log->truncating) {
    // Discard the visit's result, because the log was truncated or got a new start offset during the visit. The settler
    // removes the discarded bytes from the segment before the next write.
    if (visit->is_shared) {
      log->sweep = true;
    } else {
      log->settled_before = false;
    }
    catalog->Requeue(visit->key, log);
    return;
  }
  // Check the visit's counts before erasing any runs. Erasing an unsettled run would lose its records.
  const bool fits = visit->runs <= log->runs.size() && visit->run_bytes <= catalog->unsettled_bytes;
  if (!QUORATE_INVARIANT(fits, "settled=", visit->runs, " of=", log->runs.size(), " bytes=", visit->run_bytes,
                         " unsettled_bytes=", catalog->unsettled_bytes)) {
    return;
  }
  if (visit->is_shared) {
    for (LogSegment& segment : log->segments) segment.pass = 0;
  } else {
    log->segments = visit->writer->segments();
    log->roll = visit->writer->rolls();
    log->settled_before = true;
    log->unusable = false;
    log->direct = visit->grants && std::exchange(log->wants_direct, false);
  }
  for (size_t i = 0; i + 1 < log->segments.size(); ++i) {
    if (log->segments[i].complete_at == UINT64_MAX) log->segments[i].complete_at = catalogs_written;
  }
  log->runs.erase(log->runs.begin(), log->runs.begin() + static_cast<ptrdiff_t>(visit->runs));
  for (ProducerSnapshot& snapshot : log->snapshots) {
    if (std::find(visit->snapshots.begin(), visit->snapshots.end(), snapshot) != visit->snapshots.end())
      snapshot.position = 0;
  }
  catalog->unsettled_bytes -= visit->run_bytes;
  const uint64_t oldest = log->OldestPosition();
  if (visit->is_partial || ((visit->is_shared || visit->grants) && !log->runs.empty())) {
    catalog->Requeue(visit->key, log);
  } else if (oldest != UINT64_MAX) {
    catalog->Queue(visit->key, log, oldest);
  }
}

absl::Status SettlerRound::RemoveDirectories() {
  current_.reset();
  absl::Status status = RemoveDirectoriesIf([](const Removal& /*removal*/) { return true; });
  if (!status.ok() && !IsAboutOnePath(status)) return status;
  if (!std::exchange(removal_fails_, !status.ok()) && !status.ok()) {
    options_.log_sink->Write(LogLevel::kWarning, "journal",
                             absl::StrCat("event=directory_not_removed error=\"", status.message(), "\""));
  }
  return absl::OkStatus();
}

absl::Status SettlerRound::RemoveEarlierDirectories(const PartitionKey& key) {
  const std::string topic = catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr ? std::string() : log->topic;
  });
  return RemoveDirectoriesIf(
      [&](const Removal& removal) { return removal.key.partition == key.partition && removal.topic == topic; });
}

absl::Status SettlerRound::RemoveDirectoriesIf(absl::FunctionRef<bool(const Removal&)> is_due) {
  const std::vector<Removal> removals = catalog_->With([](const Catalog& catalog) { return catalog.removals; });
  std::vector<Removal> left;
  absl::Status result;
  for (const Removal& removal : removals) {
    const bool is_tried = is_due(removal);
    absl::Status status = is_tried ? directories_.Remove(removal) : absl::OkStatus();
    if (!status.ok() && !IsAboutOnePath(status)) return status;
    if (!is_tried || !status.ok()) {
      left.push_back(removal);
      result.Update(status);
      continue;
    }
    const bool is_back = catalog_->With([&](const Catalog& catalog) { return catalog.Find(removal.key) != nullptr; });
    if (!is_back) limits_->Forget(removal.key);
  }
  if (left.size() == removals.size()) return result;
  catalog_->With([&](Catalog& catalog) {
    if (!QUORATE_INVARIANT(catalog.removals.size() >= removals.size(), "removed=", removals.size())) return;
    left.insert(left.end(), catalog.removals.begin() + static_cast<ptrdiff_t>(removals.size()), catalog.removals.end());
    catalog.removals = std::move(left);
  });
  return result;
}

}  // namespace quorate::journal
