// The "journal" is the write-ahead log that all partitions of a data directory share. The settler copies batches from
// the journal into the partitions' own segments. This is called "settling". It lets the journal reuse its space.
//
// The "catalog" is the in-memory list of all partitions and their segments. A "catalog file" is a checkpoint of the
// catalog. After a restart, recovery reads a catalog file and replays the journal, starting at the file's "replay
// position". A journal segment can't be freed while a catalog file refers to it.
//
// The settler runs in short "steps" on its executor. A "visit" settles batches of one partition. A "round" visits
// several partitions and then syncs their files together. A round can span several steps. The settler may pause
// ("rest") between rounds. In a "sweep", the settler deletes obsolete segment files.
//
// A busy partition can ask for "direct writes". The DirectWriter then writes the partition's batches straight to its
// segments, bypassing the journal.

#include "broker/journal/segments/settler.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/free_space.h"
#include "broker/journal/segments/partition_directories.h"
#include "quorate/file_system.h"
#include "quorate/status.h"

namespace quorate::journal {

void UnusableDirectories::OnFailure(const PartitionKey& key, const absl::Status& cause) {
  const bool leaves_queue = failures_.contains(key);
  Failure& failure = failures_[key];
  any_ = true;
  const std::optional<std::string> name = catalog_->With([&](Catalog& catalog) -> std::optional<std::string> {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return std::nullopt;
    log->unusable = true;
    // After a repeated failure, take the partition out of the settler's queue until its retry is due. Leave
    // `log->queued` set, so that a change to the partition can't queue the partition early.
    if (leaves_queue) std::erase_if(catalog.unsettled, [&](const Catalog::Unsettled& one) { return one.key == key; });
    return PartitionDirectoryName(log->topic, key.partition);
  });
  if (leaves_queue) failure.retry_at = options_.clock->Now() + failure.backoff.Next();
  if (!leaves_queue || !name.has_value()) return;
  const absl::Status refusal = MakeError(Reason::kStorage, Outcome::kNotApplied,
                                         absl::StrCat("the directory of ", *name, " can't be used: ", cause.message()));
  RelockableLock lock(mutex_);
  if (!refusals_.insert_or_assign(key, refusal).second) return;
  lock.Unlock();
  options_.log_sink->Write(
      LogLevel::kError, "journal",
      absl::StrCat("event=partition_directory_unusable partition=", *name, " error=\"", cause.message(), "\""));
}

bool UnusableDirectories::ForgetSettled() {
  bool was_refused = false;
  for (auto next = failures_.begin(); next != failures_.end();) {
    const PartitionKey key = (next++)->first;
    std::string name;
    const bool is_unusable = catalog_->With([&](const Catalog& catalog) {
      const PartitionLog* log = catalog.Find(key);
      if (log != nullptr && !log->unusable) name = PartitionDirectoryName(log->topic, key.partition);
      return log != nullptr && log->unusable;
    });
    if (is_unusable) continue;
    failures_.erase(key);
    RelockableLock lock(mutex_);
    if (refusals_.erase(key) == 0) continue;
    lock.Unlock();
    was_refused = true;
    if (name.empty()) continue;
    options_.log_sink->Write(LogLevel::kInfo, "journal",
                             absl::StrCat("event=partition_directory_usable partition=", name));
  }
  any_ = !failures_.empty();
  return was_refused;
}

void UnusableDirectories::RetryDue(Instant until) {
  for (auto& entry : failures_) {
    Instant& retry_at = entry.second.retry_at;
    if (retry_at == Instant::Infinite() || retry_at > until) continue;
    retry_at = Instant::Infinite();
    catalog_->With([&](Catalog& catalog) {
      PartitionLog* log = catalog.Find(entry.first);
      if (log == nullptr || !log->unusable) return;
      log->queued = false;
      catalog.Queue(entry.first, log, log->OldestPosition());
    });
  }
}

absl::Status UnusableDirectories::Check(const PartitionKey& key) const {
  if (empty()) return absl::OkStatus();
  const MutexLock lock(mutex_);
  const auto found = refusals_.find(key);
  return found == refusals_.end() ? absl::OkStatus() : found->second;
}

absl::Status UnusableDirectories::CheckAll() const {
  const MutexLock lock(mutex_);
  return refusals_.empty() ? absl::OkStatus() : refusals_.begin()->second;
}

namespace {

// WriteKafkaCheckpoints writes Kafka's checkpoint files. They hold each partition's log start offset, high watermark,
// recovery point and leader epochs. The settler writes these files at a graceful shutdown, so that Kafka can use the
// directory unchanged. The journal never reads them.

struct Checkpoint {
  std::string path;
  size_t lines = 0;
  std::string text = {};

  void Add(absl::string_view line) {
    ++lines;
    absl::StrAppend(&text, line, "\n");
  }
};

absl::Status Write(FileSystem* files, const Checkpoint& checkpoint) {
  if (IsLinked(files, checkpoint.path)) {  // OpenUnshared would cost several syncs for each partition
    if (absl::Status status = files->Remove(checkpoint.path); !status.ok()) return status;
  }
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(checkpoint.path, OpenMode::kOpenOrCreate);
  if (IsMissingFile(file.status())) return absl::OkStatus();  // the partition has lost its directory
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  return (*file)->WriteAt(0, {absl::StrCat("0\n", checkpoint.lines, "\n", checkpoint.text)});
}

absl::Status WriteKafkaCheckpoints(FileSystem* files, const std::string& path, const SharedCatalog& catalog) {
  Checkpoint starts{JoinPath(path, "log-start-offset-checkpoint")};
  Checkpoint watermarks{JoinPath(path, "replication-offset-checkpoint")};
  Checkpoint ends{JoinPath(path, "recovery-point-offset-checkpoint")};
  std::vector<Checkpoint> checkpoints;
  catalog.With([&](const Catalog& now) {
    for (const auto& [key, log] : now.partitions) {
      if (log.segments.empty()) continue;  // it has no directory, and Kafka needs none
      const std::string name = absl::StrCat(log.topic, " ", key.partition, " ");
      starts.Add(absl::StrCat(name, log.start.value()));
      watermarks.Add(absl::StrCat(name, log.high_watermark.value()));
      ends.Add(absl::StrCat(name, log.SegmentEnd(log.segments.size() - 1).value()));
      if (log.unusable) continue;
      const std::string directory = JoinPath(path, PartitionDirectoryName(log.topic, key.partition));
      Checkpoint epochs{JoinPath(directory, kEpochCheckpointName)};
      for (const EpochStart& epoch : log.epochs) {
        epochs.Add(absl::StrCat(epoch.epoch.value(), " ", epoch.start.value()));
      }
      checkpoints.push_back(std::move(epochs));
    }
  });
  checkpoints.push_back(std::move(starts));
  checkpoints.push_back(std::move(watermarks));
  checkpoints.push_back(std::move(ends));
  absl::Status result;
  for (const Checkpoint& checkpoint : checkpoints) result.Update(Write(files, checkpoint));
  return result;
}

constexpr absl::Duration kTick = absl::Seconds(1);
constexpr absl::Duration kShortTick = absl::Milliseconds(1);
constexpr uint64_t kSpaceToWork = 8u << 20;  // a disk with this much free space doesn't count as full
constexpr double kBytesPerSecondMin = 32e6;
constexpr double kFasterThanInput = 1.5;
// MeasureRate keeps a moving average. Each call multiplies the earlier measurements by this weight.
constexpr double kRateMemory = 0.95;
// A new catalog file is due when the journal has grown by this many times the size of the last catalog file.
constexpr uint64_t kCatalogsPerGrowth = 8;
constexpr int kCatalogsKept = 2;
// The settler rests between rounds only if at least this many partitions are queued.
constexpr size_t kRestingQueueMin = 256;
constexpr int kRestPerWork = 39;  // a rest lasts at most this many times as long as the work before it
// A cycle is a series of rounds that visits every partition once. This is the limit on the total rest in one cycle.
constexpr absl::Duration kRestPerCycleMax = absl::Minutes(15);
// The settler pauses after a slow sweep, because deleting large files can delay the journal's syncs. Such deletions
// come in bursts, because the segments of evenly loaded partitions expire together. The pause has an upper limit, so
// that the deletions keep up with any load.
constexpr absl::Duration kSlowSweep = absl::Milliseconds(20);
constexpr int kPausePerSweep = 3;
constexpr absl::Duration kSweepPauseMax = absl::Milliseconds(400);

}  // namespace

bool IsWorthRetrying(const absl::Status& error) {
  const int number = ErrnoOf(error);
  return ReasonOf(error) == Reason::kDiskFull || IsMissingFile(error) || number == EACCES || number == EPERM ||
         number == EEXIST || number == EISDIR || number == ENOTEMPTY || number == EBUSY || number == EMLINK ||
         number == ELOOP || number == EXDEV || number == ENOMEM;
}

Settler::Settler(const JournalOptions& options, JournalSegments* segments, SharedCatalog* catalog, LogReader* reader,
                 DamageTracker* damage, Executor* executor, Hooks hooks, std::vector<WrittenCatalog> catalogs)
    : options_(options),
      segments_(segments),
      catalog_(catalog),
      reader_(reader),
      executor_(executor),
      hooks_(std::move(hooks)),
      spares_(options, reader),
      unusable_(options, catalog),
      catalogs_(std::move(catalogs)),
      round_(options, catalog, reader, damage, &limits_, &spares_) {}

void Settler::Wake() {
  if (stopping_) return;
  // If the journal is filling, don't wait for the next periodic step, because a busy journal can fill up before then.
  if (awake_.exchange(true) && !(waits_for_tick_ && IsUrgent() && waits_for_tick_.exchange(false))) return;
  catalog_->With([this](const Catalog& /*catalog*/) {  // under this lock, DiskJournal::Close can't stop the executor
    if (!stopping_) executor_->Post([this] { Step(); });
  });
}

void Settler::WakeNow() {
  if (stopping_ || (awake_.exchange(true) && !waits_for_tick_.exchange(false))) return;
  catalog_->With([this](const Catalog& /*catalog*/) {  // under this lock, DiskJournal::Close can't stop the executor
    if (!stopping_) executor_->Post([this] { Step(); });
  });
}

void Settler::WantCatalogs() {
  catalogs_wanted_ = kCatalogsKept;
  Wake();
}

void Settler::SettleSoon() {
  due_below_ = catalog_->With([](const Catalog& catalog) { return catalog.applied; });
  Wake();
}

void Settler::SaveCatalogs() {
  save_catalogs_ = true;
  Wake();
}

void Settler::RemoveEarly(const PartitionKey& key) {
  const auto find = [this, key] {
    return catalog_->With([&](const Catalog& catalog) -> std::optional<std::pair<uint64_t, std::string>> {
      const PartitionLog* log = catalog.Find(key);
      if (log == nullptr) return std::nullopt;
      return std::pair(log->generation, log->topic);
    });
  };
  executor_->Post([this, key, find, doomed = find()] {
    // The removal may have completed by now, and the partition may have been recreated.
    if (stopping_ || !doomed.has_value() || find() != doomed) return;
    reader_->CloseFilesOf(key);
    // The regular removal follows, and reports any error.
    PartitionDirectories(options_.files, options_.path).Remove({key, doomed->second}).IgnoreError();
  });
}

void Settler::SetStalled(const absl::Status& cause) {
  if (stalled_.exchange(!cause.ok()) == !cause.ok()) return;
  options_.log_sink->Write(cause.ok() ? LogLevel::kInfo : LogLevel::kWarning, "journal",
                           cause.ok() ? absl::StrCat("event=settling_resumed path=", options_.path)
                                      : absl::StrCat("event=settling_stalled error=\"", cause.message(), "\""));
  hooks_.freed();
}

void Settler::Stop() { stopping_ = true; }

void Settler::Schedule(absl::Duration delay) {
  timer_ = executor_->PostAt(options_.clock->Now() + delay, [this] { Step(); });
}

void Settler::Step() {
  const NoDescriptorWait fails_at_once;  // OnError closes files, and tries again
  // Cancel the timer, in case this step was started early.
  if (timer_ != Executor::kNoTimer) executor_->Cancel(std::exchange(timer_, Executor::kNoTimer));
  if (stopping_ || offline_) return FinishAll(absl::OkStatus());
  const InvariantScope invariants;
  const Instant begun = options_.clock->Now();
  waits_for_tick_ = false;
  MeasureRate(begun);
  step_bytes_ = rests_after_ = 0;
  round_.ResetSweepTime();
  if (save_catalogs_.exchange(false)) catalogs_wanted_ = kCatalogsKept;
  TakeTick();
  if (waits_for_limits_ && NeedsSpace()) waits_for_limits_ = false;
  catalog_->With([this](Catalog& catalog) {
    if (waits_for_limits_ || !HasMuchExpired(catalog)) return;
    catalog.expired_bytes = 0;
    due_below_ = catalog.applied;
  });
  // Write new catalog files if a partition's directory has become usable again. The old catalog files still refer to
  // the partition's batches in the journal. The journal can't free that space until those files are replaced.
  if (unusable_.ForgetSettled()) catalogs_wanted_ = kCatalogsKept;
  unusable_.RetryDue(begun);
  absl::Status status = Work();
  if (absl::Status broken = InvariantScope::Take(); !broken.ok()) status = std::move(broken);
  if (!status.ok()) return OnError(std::move(status));
  if (!round_.empty()) {
    const absl::Duration delay = std::max(PacingDelay(begun), SweepPause());
    busy_since_ = begun + delay;
    return Schedule(delay);
  }
  SetStalled(CheckPinned());
  // Schedule the next step soon if SettleAll is running, catalog files are wanted, or journal segments must be freed.
  // The settler can't rely on Wake() in these cases: appends trigger Wake(), but a full journal blocks all appends.
  if (hurry_until_.has_value() || catalogs_wanted_ > 0 || MustFree()) return Schedule(kShortTick);
  const bool idle =
      catalog_->With([](const Catalog& catalog) { return catalog.unsettled.empty() && catalog.removals.empty(); });
  if (!idle || !unusable_.empty()) {
    waits_for_tick_ = true;
    // Check whether a partition has asked for direct writes during this step. Such a request doesn't wake a running
    // settler.
    const bool has_direct_requests =
        catalog_->With([](const Catalog& catalog) { return !catalog.direct_requests.empty(); });
    if (has_direct_requests) return Schedule(kShortTick);
    return Schedule(rests_after_ > 0 ? RestAfter(rests_after_, options_.clock->Now() - begun) : kTick);
  }
  awake_ = false;
  // Check again: data may have arrived after `idle` was computed, and Wake() did nothing while `awake_` was set.
  const bool missed = catalog_->With(
      [](const Catalog& catalog) { return !catalog.unsettled.empty() || !catalog.direct_requests.empty(); });
  if (missed || save_catalogs_) Wake();
}

// Handles the error of a step. The settler retries after a transient error such as a full disk, because the batches are
// safe in the journal. The retry rewrites the whole round, even if only the sync failed. Any other error takes the
// settler offline.
void Settler::OnError(absl::Status error) {
  error = ExplainFull(options_.files, options_.path, kSpaceToWork, std::move(error));
  // A missing file affects only one partition, unless the whole data directory has gone.
  const bool is_gone =
      IsMissingFile(error) &&
      !options_.files->Exists(JoinPath(options_.path, CatalogName(catalogs_.back().replay_from))).value_or(true);
  if (is_gone || !IsWorthRetrying(error)) {
    offline_ = true;
    hooks_.failed(error);
    return FinishAll(std::move(error));
  }
  if (const std::optional<PartitionKey> key = round_.DropFailedVisit(error)) {
    unusable_.OnFailure(*key, error);
    return Schedule(absl::ZeroDuration());
  }
  round_.Drop();
  if (IsOutOfDescriptors(error)) {
    reader_->CloseAllFiles();
    round_.UseFewerFiles();
  }
  SetStalled(error);
  if (IsOutOfTime()) FinishAll(std::move(error));
  Schedule(kTick);
}

absl::Status Settler::CheckPinned() const {
  const bool is_too_much = segments_->PinnedBytes(catalogs_.back().pinned) > options_.journal_bytes / 2;
  return is_too_much ? unusable_.CheckAll() : absl::OkStatus();
}

absl::Status Settler::Work() {
  // A removed partition gets no visit, and its recycled segment holds disk space while it is open.
  if (absl::Status status = spares_.TruncatePending(); !status.ok()) return status;
  if (absl::Status status = round_.RemoveDirectories(); !status.ok()) return status;
  while (step_bytes_ < SettlerRound::kStepBytes && round_.sweep_time() < kSlowSweep) {
    if (!round_.visiting()) {
      // End the round when SettleAll's time is up. Under steady appends, the queue never becomes empty.
      if (IsOutOfTime()) {
        if (absl::Status status = FinishRound(); !status.ok()) return status;
        break;
      }
      if (round_.IsFull() && MayRest()) {
        rests_after_ = round_.size();
        if (absl::Status status = FinishRound(); !status.ok()) return status;
        break;
      }
      const std::optional<PartitionKey> next = NextPartition();
      const bool leaves_runs = !next.has_value() && round_.HasPartialVisit();
      // Finish the round before visiting a partition for the second time. The result of the first visit must be in the
      // catalog before the second visit begins.
      if (!next.has_value() || round_.Has(*next) || round_.IsFull()) {
        absl::Status status = FinishRound();
        // Write catalog files between rounds too, to free journal space. Under load, the settler never becomes idle.
        const bool goes_on = next.has_value() || leaves_runs;
        if (status.ok() && goes_on && CatalogIsDue(/*is_wanted=*/false)) status = WriteNewCatalog();
        if (!status.ok()) {
          if (next.has_value()) round_.Requeue(*next);
          return status;
        }
      }
      if (leaves_runs) continue;  // FinishRound has requeued the partitions that still have batches to settle
      if (!next.has_value()) break;
      if (absl::Status status = round_.BeginVisit(*next); !status.ok()) {
        round_.Requeue(*next);
        return status;
      }
    }
    if (round_.visiting()) {
      if (absl::Status status = round_.ContinueVisit(&step_bytes_); !status.ok()) return status;
    }
  }
  round_.LeavePartition();
  if (CatalogIsDue(catalogs_wanted_ > 0)) {
    if (absl::Status status = WriteNewCatalog(); !status.ok()) return status;
    catalogs_wanted_ = std::max(0, catalogs_wanted_ - 1);
  }
  if (!hurry_until_.has_value() || !round_.empty()) return absl::OkStatus();
  const bool finished = catalogs_wanted_ == 0 || IsOutOfTime();
  if (!finished) return absl::OkStatus();
  // The checkpoints take one file per partition. Don't start on them late if the segments are incomplete anyway.
  const bool is_cut_short =
      IsOutOfTime() && catalog_->With([](const Catalog& catalog) { return !catalog.unsettled.empty(); });
  absl::Status status =
      is_cut_short ? absl::OkStatus() : WriteKafkaCheckpoints(options_.files, options_.path, *catalog_);
  if (is_last_) status.Update(unusable_.CheckAll());
  FinishAll(std::move(status));
  return absl::OkStatus();
}

std::optional<PartitionKey> Settler::NextPartition() {
  return catalog_->With([&](Catalog& catalog) -> std::optional<PartitionKey> {
    while (!catalog.direct_requests.empty()) {
      const PartitionKey key = catalog.direct_requests.extract(catalog.direct_requests.begin()).value();
      const PartitionLog* log = catalog.Find(key);
      if (log != nullptr && log->wants_direct && !log->unusable && !round_.Has(key)) return key;
    }
    for (auto next = catalog.unsettled.begin(); next != catalog.unsettled.end();) {
      const Catalog::Unsettled first = *next;
      PartitionLog* log = catalog.Find(first.key);
      if (log != nullptr && !IsDue(catalog, first.position)) return std::nullopt;
      // Skip a partition that uses direct writes. The partition stays queued until the DirectWriter has copied its
      // remaining batches out of the journal, or has stopped the direct writes.
      if (log != nullptr && log->direct && (!log->runs.empty() || !log->settled_before)) {
        ++next;
        continue;
      }
      next = catalog.unsettled.erase(next);
      if (log == nullptr) continue;
      log->queued = false;
      return first.key;
    }
    return std::nullopt;
  });
}

absl::Status Settler::FinishRound() {
  if (round_.empty()) return absl::OkStatus();
  absl::Status status = round_.Finish(catalogs_written_);
  if (!status.ok()) return status;
  if (unusable_.ForgetSettled()) catalogs_wanted_ = kCatalogsKept;
  SetStalled(CheckPinned());
  return status;
}

// Returns true if the disk is full, or if a full journal is blocking an append. A journal that is full at startup
// doesn't count until the first append arrives, because no client is waiting before then.
bool Settler::NeedsSpace() const {
  return (hooks_.is_disk_full != nullptr && hooks_.is_disk_full()) ||
         (is_append_wanted_ && hooks_.is_journal_full != nullptr && hooks_.is_journal_full());
}

void Settler::TakeTick() {
  const Instant now = options_.clock->Now();
  if (!ticks_.empty() && now - ticks_.back().when < kTick) return;
  ticks_.push_back(Tick{now, catalog_->With([](const Catalog& catalog) { return catalog.applied; })});
  while (ticks_.size() > 1 && ticks_[1].when + options_.settle_age <= now) ticks_.pop_front();
}

bool Settler::IsDue(const Catalog& catalog, uint64_t position) const {
  const bool old =
      ticks_.front().when + options_.settle_age <= options_.clock->Now() && position < ticks_.front().position;
  return position < due_below_ || hurry_until_.has_value() || (!waits_for_limits_ && (old || IsFilling(catalog)));
}

bool Settler::IsFilling(const Catalog& catalog) const {
  return catalog.unsettled_bytes > options_.journal_bytes / 4 || segments_->used_bytes() > options_.journal_bytes / 2;
}

bool Settler::IsUrgent() const {
  return catalog_->With([this](const Catalog& catalog) { return IsFilling(catalog) || HasMuchExpired(catalog); });
}

bool Settler::HasMuchExpired(const Catalog& catalog) const {
  return catalog.expired_bytes > options_.journal_bytes / 4;
}

// Adds the previous step to the measured throughput. Only a step that ended in the middle of a round is measured. The
// measured time excludes the deliberate delay after that step.
void Settler::MeasureRate(Instant now) {
  const std::optional<Instant> since = std::exchange(busy_since_, std::nullopt);
  if (!since.has_value() || now <= *since) return;
  measured_bytes_ = kRateMemory * measured_bytes_ + static_cast<double>(step_bytes_);
  measured_seconds_ = kRateMemory * measured_seconds_ + absl::ToDoubleSeconds(now - *since);
  bytes_per_second_ = measured_bytes_ / measured_seconds_;
}

// Returns the delay before the next step. The delay keeps the settler only a little faster than the appends. The delay
// shrinks as the journal fills, and is zero once the journal is half full. So the settler reaches full speed before the
// producers have to wait for journal space.
absl::Duration Settler::PacingDelay(Instant begun) const {
  if (hurry_until_.has_value()) return absl::ZeroDuration();
  double input = 0;
  const Tick& first = ticks_.front();
  const Tick& last = ticks_.back();
  if (last.when > first.when) {
    input = static_cast<double>(last.position - first.position) / absl::ToDoubleSeconds(last.when - first.when);
  }
  const double rate = std::max(kBytesPerSecondMin, input * kFasterThanInput);
  const absl::Duration taken = options_.clock->Now() - begun;
  const double fill = static_cast<double>(segments_->used_bytes()) / static_cast<double>(options_.journal_bytes);
  // `share` falls from 1 to 0 as the journal goes from a quarter full to half full.
  const double share = std::clamp(2 - 4 * fill, 0.0, 1.0);
  return std::max(absl::ZeroDuration(), absl::Seconds(share * static_cast<double>(step_bytes_) / rate) - taken);
}

absl::Duration Settler::SweepPause() const {
  if (round_.sweep_time() < kSlowSweep || hurry_until_.has_value() || NeedsSpace() ||
      catalog_->With([this](const Catalog& catalog) { return IsFilling(catalog); })) {
    return absl::ZeroDuration();
  }
  return std::min(kPausePerSweep * round_.sweep_time(), kSweepPauseMax);
}

bool Settler::MayRest() const {
  const bool is_only_old = catalog_->With([this](const Catalog& catalog) {
    return catalog.unsettled.size() >= kRestingQueueMin && catalog.unsettled.front().position >= due_below_ &&
           catalog.direct_requests.empty() && !IsFilling(catalog);
  });
  return is_only_old && !hurry_until_.has_value() && !segments_->UsesRetired() &&
         (hooks_.is_disk_full == nullptr || !hooks_.is_disk_full());
}

absl::Duration Settler::RestAfter(size_t visits, absl::Duration taken) const {
  const size_t partitions = catalog_->With([](const Catalog& catalog) { return catalog.partitions.size(); });
  return std::min({kRestPerWork * taken, kRestPerCycleMax * visits / std::max(partitions, visits), kTick});
}

bool Settler::MustFree() const {
  return (segments_->used_bytes() > options_.journal_bytes / 2 || segments_->UsesRetired()) &&
         segments_->CanRelease(catalog_->With([](const Catalog& catalog) { return catalog.OldestNeeded(); }),
                               catalogs_.back().pinned);
}

bool Settler::CatalogIsDue(bool is_wanted) {
  if (!round_.empty()) return false;
  const uint64_t applied = catalog_->With([](const Catalog& catalog) { return catalog.applied; });
  const WrittenCatalog& last = catalogs_.back();
  const uint64_t grown = applied - last.replay_from;
  const bool many = grown >= std::max(options_.segment_bytes, kCatalogsPerGrowth * last.bytes);
  // Write an extra catalog file whenever the journal starts a new segment. The file's replay position then lies in that
  // segment, so recovery knows that the segment must exist. Otherwise the loss of the newest segment would look like
  // the normal end of the journal. Skip the extra file if the catalog is huge, or if it holds no broker epoch.
  const std::optional<JournalSegment> newest = segments_->Find(applied - 1);
  const bool lags = newest.has_value() && last.replay_from <= newest->position + kBlockBytes &&
                    kCatalogsPerGrowth * last.bytes <= options_.segment_bytes && grown > 0 &&
                    catalog_->With([](const Catalog& catalog) { return catalog.broker_epoch.has_value(); });
  if (!many && !lags && !MustFree() && !is_wanted) return false;
  // A catalog file is named after its replay position, so a new file needs a new position. If the journal hasn't grown,
  // `hooks_.touch` advances the position by appending an empty entry.
  if (grown == 0 && std::exchange(touched_at_, applied) != applied) hooks_.touch();
  return grown > 0;
}

absl::Status Settler::WriteNewCatalog() {
  absl::StatusOr<WrittenCatalog> written =
      WriteCatalog(options_.files, options_.path, options_.directory_id, catalog_, hooks_.durable_end,
                   AppendTime::Now(options_.clock, options_.stamp));
  if (!written.ok()) return written.status();
  QUORATE_INVARIANT(catalogs_.empty() || written->replay_from > catalogs_.back().replay_from,
                    "replay_from=", written->replay_from, " after=", catalogs_.back().replay_from);
  QUORATE_INVARIANT(written->needs_from <= written->replay_from, "needs_from=", written->needs_from,
                    " replay_from=", written->replay_from);
  catalogs_.push_back(*written);
  ++catalogs_written_;
  const bool removes = std::ssize(catalogs_) > kCatalogsKept;
  while (std::ssize(catalogs_) > kCatalogsKept) {
    const std::string path = JoinPath(options_.path, CatalogName(catalogs_.front().replay_from));
    if (absl::Status status = UnlessMissing(options_.files->Remove(path)); !status.ok()) return status;
    catalogs_.erase(catalogs_.begin());
  }
  // Make the removal of the old catalog file durable before the journal reuses the segments that the file refers to.
  // Otherwise a crash could bring back a catalog file whose segments are overwritten.
  if (removes) {
    if (absl::Status status = options_.files->SyncDirectory(options_.path); !status.ok()) return status;
  }
  std::vector<uint64_t> pinned;
  for (const WrittenCatalog& catalog : catalogs_)
    pinned.insert(pinned.end(), catalog.pinned.begin(), catalog.pinned.end());
  std::sort(pinned.begin(), pinned.end());
  uint64_t needed = UINT64_MAX;
  for (const WrittenCatalog& catalog : catalogs_) {
    needed = std::min(needed, catalog.needs_from);
  }
  segments_->Release(needed, pinned);
  segments_->RemoveSurplus();
  hooks_.freed();
  return absl::OkStatus();
}

void Settler::SettleAll(absl::Duration limit, Journal::Done done, bool is_last) {
  executor_->Post([this, limit, is_last, done = std::move(done)]() mutable {
    if (all_done_ != nullptr || offline_ || stopping_) {
      std::move(done)(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                "the journal is closed, or is already copying all its batches to the segments"));
      return;
    }
    all_done_ = std::move(done);
    if (is_last) round_.QueueTruncatedSegments();
    is_last_ = is_last;
    unusable_.RetryDue(Instant::Infinite());
    hurry_until_ = options_.clock->Now() + limit;
    catalogs_wanted_ = kCatalogsKept;
    awake_ = true;
    Step();
  });
}

bool Settler::IsOutOfTime() const { return hurry_until_.has_value() && options_.clock->Now() >= *hurry_until_; }

void Settler::FinishAll(absl::Status status) {
  hurry_until_.reset();
  catalogs_wanted_ = 0;
  if (all_done_ != nullptr) std::exchange(all_done_, nullptr)(std::move(status));
}

}  // namespace quorate::journal
