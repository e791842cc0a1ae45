#include "broker/journal/compaction/compactor.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "broker/journal/file_names.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr absl::Duration kRetry = absl::Seconds(1);
// A compaction pass that ran out of disk space is retried after this time, or earlier if the free space grows
// noticeably. A retry can succeed even without more space: new records make old ones obsolete, which shrinks the
// output.
constexpr absl::Duration kPostponeTime = absl::Minutes(2);

bool IsLastSegmentClosed(const PartitionLog& log) {
  return log.roll && !log.segments.empty() && log.segments.back().complete_at != UINT64_MAX;
}

}  // namespace

Compactor::Compactor(const JournalOptions& options, SharedCatalog* catalog, Executor* executor, Hooks hooks)
    : options_(options), catalog_(catalog), executor_(executor), hooks_(std::move(hooks)) {}

void Compactor::Compact(const PartitionKey& key, const CompactionLimits& limits, Journal::Done done) {
  executor_->Post([this, key, limits, done = std::move(done)]() mutable {
    Request& request = requests_[key];
    request.limits = limits;
    request.done.push_back(std::move(done));
    if (pass_ == nullptr) Schedule(absl::ZeroDuration());
  });
}

void Compactor::Schedule(absl::Duration delay) {
  if (stopping_ || std::exchange(scheduled_, true)) return;
  executor_->PostAt(options_.clock->Now() + delay, [this] {
    scheduled_ = false;
    Step();
  });
}

void Compactor::Step() {
  if (stopping_) return;
  if (pass_ == nullptr) Begin();
  if (pass_ == nullptr) return;
  if (!IsCurrent() || (permitted_ && !permitted_())) return Finish(absl::OkStatus());
  const InvariantScope invariants;
  const Instant begun = options_.clock->Now();
  const absl::StatusOr<CompactionPass::Progress> progress = pass_->Step();
  if (const absl::Status broken = InvariantScope::Take(); !broken.ok()) {
    // Abandon the pass. The old segments stay, so no record is lost.
    options_.log_sink->Write(LogLevel::kError, "journal",
                             absl::StrCat("event=compaction_given_up partition=", key_.topic.ToString(), "-",
                                          key_.partition, " cause=\"", broken.message(), "\""));
    return Finish(broken);
  }
  if (!progress.ok()) return Finish(progress.status());
  switch (*progress) {
    case CompactionPass::Progress::kChange:
      return WriteChange();
    case CompactionPass::Progress::kDone:
      return Finish(absl::OkStatus());
    case CompactionPass::Progress::kGoesOn:
      break;
  }
  Schedule(options_.clock->Now() - begun);  // wait as long as the step took, to use at most half a core
}

// Returns the range of the partition that can be compacted, or nullopt if compacting it isn't worthwhile.
std::optional<Compactor::Candidate> Compactor::Examine(const PartitionKey& key, const Request& request,
                                                       bool is_disk_full) const {
  const CompactionLimits& limits = request.limits;
  const int64_t now_ms = absl::ToUnixMillis(options_.clock->WallNow());
  const Instant now = options_.clock->Now();
  const uint64_t catalogs = hooks_.catalogs_written();
  return catalog_->With([&](const Catalog& catalog) -> std::optional<Candidate> {
    const PartitionLog* log = catalog.Find(key);
    // No compaction is running at this point, so a nonzero `pass` means that a repair of damaged records is running.
    if (log == nullptr || log->pass != 0) return std::nullopt;
    const Offset end = std::min({log->high_watermark, limits.last_stable, request.end});
    Candidate found;
    found.known = true;
    uint64_t bytes = 0;
    uint64_t dirty_bytes = 0;
    bool too_old = false;
    const size_t active = is_disk_full && IsLastSegmentClosed(*log) ? 0 : 1;
    for (size_t i = 0; i + active < log->segments.size() && log->SegmentEnd(i) <= end; ++i) {
      const LogSegment& segment = log->segments[i];
      // Compact only the segments after the last damaged range. The older segments stay as they are until the damage
      // is repaired.
      if (!log->damaged.empty() && segment.base < log->damaged.back().end) {
        found.job.is_partial = true;
        continue;
      }
      const bool too_young = limits.min_lag > absl::ZeroDuration() &&
                             segment.Age(std::min(now_ms, limits.now_ms_max), now) < limits.min_lag;
      if (too_young) break;
      found.job.log.push_back(segment);
      found.job.end = log->SegmentEnd(i);
      found.job.has_last_segment = i + 1 == log->segments.size();
      bytes += segment.bytes;
      if (log->SegmentEnd(i) <= log->cleaned_to) continue;
      dirty_bytes += segment.bytes;
      found.known = found.known && segment.complete_at != UINT64_MAX && catalogs >= segment.complete_at + 2;
      too_old = too_old || (limits.max_lag != absl::InfiniteDuration() && segment.first_timestamp >= 0 &&
                            now_ms - segment.first_timestamp > absl::ToInt64Milliseconds(limits.max_lag));
    }
    if (dirty_bytes == 0) return std::nullopt;
    found.dirty = static_cast<double>(dirty_bytes) / static_cast<double>(bytes);
    if (found.dirty < limits.min_dirty_ratio && !too_old && !is_disk_full) return std::nullopt;
    found.job.directory = JoinPath(options_.path, PartitionDirectoryName(log->topic, key.partition));
    found.job.cleaned_to = log->cleaned_to;
    found.job.log_start = log->start;
    if (!log->epochs_fell) found.job.epochs = log->epochs;
    found.job.limits = limits;
    found.job.merges = !is_disk_full;
    found.job.now_ms = now_ms;
    found.generation = log->generation;
    found.damaged = log->damaged;
    return found;
  });
}

// Every catalog file from now on lists the segments that direct writes have closed. The settler would note that only at
// its next visit, and a busy partition would grow by many seconds of writes meanwhile.
void Compactor::MarkClosedSegments(const PartitionKey& key) {
  const uint64_t catalogs = hooks_.catalogs_written();
  catalog_->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key);
    for (size_t i = 0; log != nullptr && i + 1 < log->segments.size(); ++i) {
      if (log->segments[i].complete_at == UINT64_MAX) log->segments[i].complete_at = catalogs;
    }
  });
}

void Compactor::CloseLastSegment(const PartitionKey& key) {
  // Don't close the segment while batches are being copied into it from the write-ahead log ("settling"). The copying
  // would reopen the segment.
  if (hooks_.is_settling(key)) return;
  const uint64_t catalogs = hooks_.catalogs_written();
  catalog_->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr || log->direct || log->segments.empty() || IsLastSegmentClosed(*log)) return;
    if (log->SegmentEnd(log->segments.size() - 1) <= log->cleaned_to) return;
    log->roll = true;
    log->segments.back().complete_at = catalogs;
  });
}

void Compactor::Begin() {
  const bool is_disk_full = hooks_.is_disk_full();
  const CompactionSpace space = hooks_.space();
  const Instant now = options_.clock->Now();
  std::erase_if(postponed_, [&](const auto& entry) {
    return now >= entry.second.until || space.room - space.room / 8 > entry.second.room;
  });
  for (const auto& [key, postponed] : postponed_) Complete(key, postponed.cause);
  std::optional<Candidate> best;
  bool waits = false;
  std::vector<PartitionKey> clean;
  for (auto& [key, request] : requests_) {
    MarkClosedSegments(key);
    if (is_disk_full) {
      CloseLastSegment(key);
      request.end = Offset(INT64_MAX);  // no append can extend the wait now
    }
    std::optional<Candidate> candidate = Examine(key, request, is_disk_full);
    if (!candidate.has_value()) {
      clean.push_back(key);
    } else if (!candidate->known) {
      waits = true;
      request.end = candidate->job.end;
    } else if (!best.has_value() || candidate->dirty > best->dirty) {
      best = std::move(candidate);
      key_ = key;
    }
  }
  for (const PartitionKey& key : clean) Complete(key, absl::OkStatus());
  if (waits) hooks_.want_catalogs();
  if (!best.has_value()) {
    if (waits) Schedule(kRetry);
    return;
  }
  if (!Claim(*best)) return Schedule(absl::ZeroDuration());
  permitted_ = best->job.limits.permitted;
  best->job.files = options_.files;
  best->job.bad_blocks = hooks_.bad_blocks;
  best->job.number = number_;
  best->job.segment_limits = hooks_.segment_limits(key_);
  best->job.keys_bytes_max = options_.compaction_bytes;
  room_ = space.room;
  has_replaced_ = false;
  best->job.borrow_space = [this, floor = space.floor](uint64_t bytes) { return hooks_.borrow_space(bytes, floor); };
  best->job.give_space_back = hooks_.give_space_back;
  pass_ = std::make_unique<CompactionPass>(std::move(best->job));
}

// Records the new pass in the catalog, so that a change to the log can cancel the pass. Returns false if such a change
// has already happened since Examine released the catalog's lock.
bool Compactor::Claim(const Candidate& candidate) {
  return catalog_->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key_);
    if (log == nullptr || log->generation != candidate.generation || log->damaged != candidate.damaged) return false;
    number_ = log->pass = catalog.applied;
    return true;
  });
}

// Returns false if the pass was cancelled. A truncation cancels it, and so does the deletion of the oldest segments.
bool Compactor::IsCurrent() const {
  return catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key_);
    return log != nullptr && log->pass == number_;
  });
}

void Compactor::WriteChange() {
  hooks_.write(key_, pass_->change(), [this](const absl::Status& status) {
    // Hold the catalog's lock, so that DiskJournal::Close can't stop the executor between the check and the Post.
    catalog_->With([&](const Catalog& /*catalog*/) {
      if (!stopping_) executor_->Post([this, status] { OnWritten(status); });
    });
  });
}

void Compactor::OnWritten(const absl::Status& status) {
  if (pass_ == nullptr) return;
  if (!status.ok()) return Finish(status);
  has_replaced_ = has_replaced_ || pass_->change().offset > pass_->change().segment.base;
  Schedule(absl::ZeroDuration());
}

void Compactor::Finish(const absl::Status& status) {
  pass_->Discard();
  const OffsetRange damaged = pass_->damaged();
  pass_ = nullptr;
  const bool current = IsCurrent();
  const uint64_t generation = catalog_->With([&](Catalog& catalog) -> uint64_t {
    PartitionLog* log = catalog.Find(key_);
    if (log == nullptr || log->pass != number_) return 0;
    log->pass = 0;
    return log->generation;
  });
  // A cancelled pass may have failed only because its segments were deleted, so report success.
  const absl::Status result = current ? status : absl::OkStatus();
  if (ReasonOf(result) == Reason::kCorruption) hooks_.damaged(key_, generation, damaged, result);
  if (ReasonOf(result) == Reason::kDiskFull && !has_replaced_) Postpone(result);
  if (ReasonOf(result) == Reason::kOverloaded) Postpone(result);  // the pass ran out of memory
  Complete(key_, result);
  if (!requests_.empty()) Schedule(absl::ZeroDuration());
}

void Compactor::Postpone(const absl::Status& cause) {
  const Instant now = options_.clock->Now();
  postponed_[key_] = {cause, room_, now + kPostponeTime};
  if (now < next_report_) return;
  next_report_ = now + kPostponeTime;
  options_.log_sink->Write(LogLevel::kWarning, "journal",
                           absl::StrCat("event=compaction_postponed cause=\"", cause.message(), "\""));
}

void Compactor::Complete(const PartitionKey& key, const absl::Status& status) {
  auto request = requests_.extract(key);
  if (request.empty()) return;
  for (Journal::Done& done : request.mapped().done) std::move(done)(status);
}

void Compactor::CompleteAll(const absl::Status& status) {
  while (!requests_.empty()) Complete(PartitionKey(requests_.begin()->first), status);
}

}  // namespace quorate::journal
