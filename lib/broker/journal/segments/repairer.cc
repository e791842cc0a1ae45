// Repairs a damaged segment with batches from another replica. This file uses these terms:
//
// - The journal is the write-ahead log that all partitions of a data directory share.
// - The settler copies batches from the journal into each partition's segments.
// - The catalog lists the segments of every partition. The settler saves the catalog to a file from time to time.
// - The old segment is the damaged segment. The repairer writes a new segment beside it.
// - The swap is the journal entry that replaces the old segment with the new segment.

#include "broker/journal/segments/repairer.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "broker/batches/batch_builder.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/segments/log_writer.h"
#include "broker/journal/segments/partition_directories.h"
#include "broker/journal/segments/segment_scanner.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kRepairStepBytes = 1u << 20;
constexpr size_t kRepairCallsMax = 16;  // limits memory: each queued call holds a fetch response
constexpr absl::Duration kContinuationWait = absl::Seconds(2);
constexpr absl::Duration kCatalogsWait = absl::Seconds(30);
constexpr absl::Duration kCatalogsCheck = absl::Milliseconds(20);

absl::Status RepairLater(absl::string_view why) { return MakeError(Reason::kOverloaded, Outcome::kNotApplied, why); }

}  // namespace

// Writes the new segment. The methods of this class block on disk I/O.
class Repairer::Rewrite {
 public:
  Rewrite(SegmentBounds bounds, Offset from, LogWriter::Options options)
      : bounds_(std::move(bounds)),
        options_(std::move(options)),
        writer_(options_, {}),
        repaired_{from, from},
        written_end_(bounds_.segment.base) {}

  [[nodiscard]] const SegmentBounds& bounds() const { return bounds_; }
  [[nodiscard]] OffsetRange repaired() const { return repaired_; }
  [[nodiscard]] const std::vector<OffsetRange>& left_damaged() const { return left_damaged_; }

  absl::Status Open(BadBlocks* bad_blocks) {
    std::string path;
    absl::StatusOr<std::unique_ptr<File>> index =
        OpenSegmentFile(options_.files, options_.directory, bounds_.segment, kIndexSuffix, &path);
    if (!index.ok() && !IsMissingFile(index.status())) return index.status();
    if (index.ok()) index_ = *std::move(index);
    absl::StatusOr<std::unique_ptr<File>> file =
        OpenSegmentFile(options_.files, options_.directory, bounds_.segment, kLogSuffix, &path);
    if (file.ok()) {
      file_ = *std::move(file);
      scanner_.emplace(bad_blocks, path, file_.get(), index_.get(), bounds_, kRepairStepBytes);
    } else if (IsMissingFile(file.status())) {
      item_ = SegmentScanner::Item{0, {bounds_.segment.base, bounds_.end}, std::nullopt, {}};
    } else {
      return file.status();
    }
    return writer_.BeginSegment(bounds_.segment.base);
  }

  // Copies about kRepairStepBytes from one part of the old segment. That part lies before the repaired range if
  // `is_before` is true, and after the range otherwise. Returns true when the whole part is copied.
  absl::StatusOr<bool> Copy(bool is_before) {
    const OffsetRange wanted = is_before ? OffsetRange{bounds_.segment.base, repaired_.begin}
                                         : OffsetRange{std::max(repaired_.end, written_end_), bounds_.end};
    for (uint64_t bytes = 0; bytes < kRepairStepBytes; item_.reset()) {
      if (!item_.has_value() && scanner_.has_value()) {
        absl::StatusOr<std::optional<SegmentScanner::Item>> next = scanner_->Next(Offset(0));
        if (!next.ok()) return next.status();
        item_ = *next;
      }
      if (!item_.has_value()) return true;
      if (!item_->batch.has_value()) {
        KeepDamage({std::max({item_->offsets.begin, wanted.begin, bounds_.log_start}),
                    std::min(item_->offsets.end, wanted.end)});
        if (item_->offsets.end > wanted.end) return true;  // keep item_: it may extend past the repaired range
        continue;
      }
      const wire::Batch& batch = *item_->batch;
      if (Offset(batch.header.base_offset) >= wanted.end) return true;
      bytes += batch.bytes.size();
      if (Offset(batch.header.next_offset()) <= wanted.begin) continue;
      if (absl::Status status = Add(batch); !status.ok()) return status;
    }
    return false;
  }

  // Adds `batches` in place of the damaged offsets up to `end`. `end` must lie within this segment.
  absl::Status Patch(Offset end, const std::vector<BufferSlice>& batches) {
    for (const BufferSlice& slice : batches) {
      for (absl::string_view rest = slice.memory; const auto batch = wire::TakeBatch(&rest);) {
        const Offset behind(batch->header.next_offset());
        if (behind <= repaired_.end || Offset(batch->header.base_offset) >= end) continue;
        if (behind > bounds_.end) return InvalidError("a batch extends beyond the segment under repair");
        // Skip a batch whose leader epoch differs from the epoch that this log records for its offset. This log never
        // held that batch. For example, this replica fetched the range from a leader that had already compacted the
        // batch away, but the current leader still has the batch.
        if (!HasRightEpoch(bounds_, batch->header)) continue;
        if (absl::Status status = Add(*batch); !status.ok()) return status;
      }
    }
    repaired_.end = end;
    return absl::OkStatus();
  }

  // Makes the new segment durable. Returns the swap, which the caller must write to the journal.
  absl::StatusOr<Change> Finish() {
    absl::Status status = AddPlaceholderBelow(bounds_.end);
    if (status.ok()) status = writer_.Finish();
    if (status.ok()) status = writer_.MakeIndexes();
    if (status.ok()) status = writer_.SyncEach();
    if (!status.ok()) return status;
    if (writer_.segments().size() != 1) return InvalidError("the repaired batches don't fit into one segment");
    Change change;
    change.type = Change::Type::kReplace;
    change.offset = bounds_.end;
    change.segment_base = repaired_.begin;
    change.segment_bytes = static_cast<uint64_t>(repaired_.end - repaired_.begin);
    change.segment = writer_.segments().front();
    change.segment.pass = options_.pass;
    // If damage remains, keep the old max timestamp, so that retention doesn't expire the missing records early.
    const LogSegment& old = bounds_.segment;
    if (!left_damaged_.empty() && old.max_timestamp_offset != kNoOffset &&
        (change.segment.max_timestamp_offset == kNoOffset || old.max_timestamp > change.segment.max_timestamp)) {
      change.segment.max_timestamp = old.max_timestamp;
      change.segment.max_timestamp_offset = old.max_timestamp_offset;
    }
    return change;
  }

  void Discard() { writer_.RemoveAll(); }

 private:
  void KeepDamage(OffsetRange range) {
    if (range.begin >= range.end) return;
    AddRange(range, &left_damaged_);
    if (!placeholder_.has_value()) placeholder_ = range.begin;
  }

  // Writes a placeholder for offsets that are still damaged. Without it, those offsets would look like a gap left by
  // compaction. The placeholder is an empty batch with a wrong checksum. The batch's length is valid, so a scanner
  // still finds the next batch.
  absl::Status AddPlaceholderBelow(Offset limit) {
    const std::optional<Offset> wanted = std::exchange(placeholder_, std::nullopt);
    if (!wanted.has_value()) return absl::OkStatus();
    const Offset offset = std::max(*wanted, written_end_);
    if (offset >= limit) return absl::OkStatus();
    std::string batch = wire::EmptyBatch(offset.value(), -1);
    wire::BatchHeader header = wire::ReadBatchHeader(batch.data());
    header.crc = ~header.crc;
    wire::WriteBatchHeader(header, batch.data());
    return writer_.Append(std::move(batch));
  }

  absl::Status Add(const wire::Batch& batch) {
    const Offset base(batch.header.base_offset);
    if (base < written_end_) return absl::OkStatus();
    if (absl::Status status = AddPlaceholderBelow(base); !status.ok()) return status;
    written_end_ = Offset(batch.header.next_offset());
    return writer_.Append(std::string(batch.bytes));
  }

  const SegmentBounds bounds_;
  const LogWriter::Options options_;
  LogWriter writer_;
  std::unique_ptr<File> file_;
  std::unique_ptr<File> index_;
  std::optional<SegmentScanner> scanner_;     // empty if the old segment's file is missing
  std::optional<SegmentScanner::Item> item_;  // the batch or damaged range that Copy handles next
  OffsetRange repaired_;
  Offset written_end_;
  std::optional<Offset> placeholder_;  // offset of the placeholder to write before the next batch
  std::vector<OffsetRange> left_damaged_;
};

Repairer::Repairer(const JournalOptions& options, Parts parts) : options_(options), parts_(std::move(parts)) {}

Repairer::~Repairer() = default;

void Repairer::Repair(const PartitionKey& key, OffsetRange range, std::vector<BufferSlice> batches,
                      Journal::OffsetDone done) {
  parts_.executor->Post([this, call = Call{key, range, std::move(batches), std::move(done)}]() mutable {
    const bool has_turn = rewrite_ != nullptr && call.key == key_;
    if (calls_.size() >= kRepairCallsMax && !has_turn) {
      return std::move(call.done)(RepairLater("other partitions are being repaired"));
    }
    calls_.push_back(std::move(call));
    if (rewrite_ == nullptr || phase_ == Phase::kPatch) Schedule(absl::ZeroDuration());
  });
}

void Repairer::Schedule(absl::Duration delay) {
  if (stopping_) return;
  if (timer_ != Executor::kNoTimer) parts_.executor->Cancel(timer_);
  timer_ = parts_.executor->PostAt(options_.clock->Now() + delay, [this] {
    timer_ = Executor::kNoTimer;
    Step();
  });
}

void Repairer::Step() {
  if (stopping_ || (rewrite_ == nullptr ? calls_.empty() : phase_ == Phase::kCommitting)) return;
  const InvariantScope invariants;
  const Instant begun = options_.clock->Now();
  if (rewrite_ == nullptr) {
    if (const absl::Status refusal = Begin(calls_.front()); !refusal.ok()) {
      Call call = std::move(calls_.front());
      calls_.pop_front();
      std::move(call.done)(refusal);
      return Schedule(absl::ZeroDuration());
    }
  }
  const absl::StatusOr<absl::Duration> wait = Advance();
  if (const absl::Status broken = InvariantScope::Take(); !broken.ok() && phase_ != Phase::kCommitting) {
    return Finish(broken);
  }
  if (!wait.ok()) return Finish(wait.status());
  // Wait at least as long as the step took, to use at most half a core.
  if (phase_ != Phase::kCommitting) Schedule(std::max(*wait, options_.clock->Now() - begun));
}

absl::Status Repairer::Begin(const Call& call) {
  const Offset from = call.range.begin;
  SegmentBounds bounds;
  std::string topic;
  bool is_in_journal = false;
  bool is_last = false;
  absl::Status status = parts_.catalog->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(call.key);
    const OffsetRange* damaged = log == nullptr ? nullptr : NextRange(log->damaged, from);
    if (damaged == nullptr || damaged->begin > from || call.range.end <= from) {
      return InvalidError(absl::StrCat("offset ", from.value(), " isn't damaged"));
    }
    is_in_journal = log->segments.empty() || from >= log->SegmentEnd(log->segments.size() - 1);
    if (is_in_journal) return RepairLater("the damaged batches aren't in a segment yet");
    if (log->pass != 0 || log->direct || parts_.settler->IsSettling(call.key)) {
      return RepairLater("the partition's segments are being written or compacted");
    }
    bounds = log->BoundsAt(from);
    topic = log->topic;
    is_last = bounds.segment.base == log->segments.back().base;
    if (is_last) log->roll = true;  // the old segment must not grow any more
    number_ = log->pass = catalog.applied;
    return absl::OkStatus();
  });
  if (is_in_journal) parts_.settler->SettleSoon();
  if (!status.ok()) return status;

  // Delay the swap until the two newest catalog files both list the old segment. After a crash, recovery loads one of
  // these two files and replays the journal, including the swap. The swap can replace the old segment only if the
  // loaded file lists it.
  const uint64_t catalogs = parts_.settler->catalogs_written();
  catalogs_needed_ = (is_last ? catalogs : std::min(catalogs, bounds.segment.complete_at)) + 2;

  const PartitionDirectories directories(options_.files, options_.path);
  LogWriter::Options options;
  options.files = options_.files;
  options.directory = directories.PathOf(call.key, topic);
  options.limits.segment_bytes = INT32_MAX;
  options.limits.segment_age = absl::InfiniteDuration();
  options.limits.index_interval_bytes =
      std::max(parts_.settler->LimitsOf(call.key).index_interval_bytes, kIndexIntervalMin);
  options.now_ms = absl::ToUnixMillis(options_.clock->WallNow());
  options.pass = number_;
  const uint64_t bytes = bounds.segment.bytes;
  rewrite_ = std::make_unique<Rewrite>(std::move(bounds), from, std::move(options));
  key_ = call.key;
  phase_ = Phase::kBefore;
  if (!parts_.has_free_space(bytes)) {
    status = MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                       absl::StrCat("no space to repair a segment: the repair temporarily needs ", bytes, " bytes"));
  }
  if (status.ok()) status = parts_.damage->CheckMounted(call.key);
  // Prepare the partition's directory, because it may be missing or may belong to another topic.
  if (status.ok()) status = directories.Make(call.key, topic, /*has_files=*/true);
  if (status.ok()) status = rewrite_->Open(parts_.damage->bad_blocks());
  if (status.ok()) return status;
  // Change the phase, because in kBefore, Finish() would run `call.done`. That callback must run only once, and Step()
  // runs it with the error that this function returns.
  phase_ = Phase::kPatch;
  Finish(status);
  return status;
}

absl::StatusOr<absl::Duration> Repairer::Advance() {
  if (!IsCurrent()) return RepairLater("the partition's segments changed during the repair");
  if (phase_ == Phase::kPatch) return TakeNextCall();
  if (phase_ == Phase::kCommit) {
    if (parts_.settler->catalogs_written() < catalogs_needed_) {
      if (parts_.settler->stalled() || options_.clock->Now() >= continue_by_)
        return RepairLater("the repair needs new catalog files, but they can't be written at the moment");
      parts_.settler->WantCatalogs();
      return kCatalogsCheck;
    }
    if (absl::Status status = Commit(); !status.ok()) return status;
    return absl::ZeroDuration();
  }
  const absl::StatusOr<bool> is_copied = rewrite_->Copy(phase_ == Phase::kBefore);
  if (!is_copied.ok()) return is_copied.status();
  if (*is_copied) phase_ = phase_ == Phase::kBefore ? Phase::kPatch : Phase::kCommit;
  continue_by_ = options_.clock->Now() + kCatalogsWait;
  return absl::ZeroDuration();
}

absl::StatusOr<absl::Duration> Repairer::TakeNextCall() {
  const Instant now = options_.clock->Now();
  const auto next = std::find_if(calls_.begin(), calls_.end(), [this](const Call& call) { return call.key == key_; });
  if (next == calls_.end() && now < continue_by_) return continue_by_ - now;
  if (next == calls_.end() || next->range.begin != rewrite_->repaired().end) {
    phase_ = Phase::kAfter;
    return absl::ZeroDuration();
  }
  Call call = std::move(*next);
  calls_.erase(next);
  last_done_ = std::move(call.done);
  const Offset damage_end = parts_.catalog->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key_);
    const OffsetRange* damaged = log == nullptr ? nullptr : NextRange(log->damaged, call.range.begin);
    return damaged == nullptr ? call.range.begin : damaged->end;
  });
  const Offset limit = std::min(damage_end, rewrite_->bounds().end);
  const Offset end = std::min(std::max(call.range.end, call.range.begin), limit);
  if (absl::Status status = rewrite_->Patch(end, call.batches); !status.ok()) return status;
  if (end == limit) {
    phase_ = Phase::kAfter;
  } else {
    continue_by_ = now + kContinuationWait;
    std::exchange(last_done_, nullptr)(end);
  }
  return absl::ZeroDuration();
}

absl::Status Repairer::Commit() {
  absl::StatusOr<Change> change = rewrite_->Finish();
  if (!change.ok()) return change.status();
  if (absl::Status status = options_.files->SyncDirectory(options_.path); !status.ok()) return status;
  if (absl::Status broken = InvariantScope::Take(); !broken.ok()) return broken;
  const uint64_t generation = parts_.catalog->With([this](const Catalog& catalog) -> uint64_t {
    const PartitionLog* log = catalog.Find(key_);
    return log == nullptr ? 0 : log->generation;
  });
  for (const OffsetRange& range : rewrite_->left_damaged()) {
    if (IsCurrent())
      parts_.damage->Mark(key_, generation, range, "the repair of the segment found further damaged batches");
  }
  phase_ = Phase::kCommitting;
  parts_.write(key_, *std::move(change), [this](const absl::Status& status) {
    parts_.catalog->With(
        [&](const Catalog& /*catalog*/) {  // the catalog's lock keeps DiskJournal::Close from stopping the executor
          if (!stopping_) parts_.executor->Post([this, status] { Finish(status); });
        });
  });
  return absl::OkStatus();
}

// Returns false if the repair was cancelled. A truncation of the log cancels the repair. The repair is also cancelled
// when the log start offset moves past a segment or a damaged range.
bool Repairer::IsCurrent() const {
  return parts_.catalog->With([this](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key_);
    if (log == nullptr || log->pass != number_ || log->segments.empty()) return false;
    const LogSegment& old = rewrite_->bounds().segment;
    const LogSegment now = log->BoundsAt(old.base).segment;
    return now.base == old.base && now.bytes == old.bytes;
  });
}

void Repairer::Finish(const absl::Status& status) {
  const Offset end = rewrite_->repaired().end;
  // Discard the new segment, unless Commit() has submitted the swap. After that point, the journal may refer to the new
  // segment, even if the journal reported a failed write.
  if (phase_ != Phase::kCommitting) rewrite_->Discard();
  rewrite_ = nullptr;
  parts_.catalog->With([this](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key_);
    if (log != nullptr && log->pass == number_) log->pass = 0;
  });
  if (status.ok() && options_.on_damage != nullptr) options_.on_damage(key_);
  if (phase_ == Phase::kBefore) {  // fail the first queued call; otherwise Step() would start its repair again
    last_done_ = std::move(calls_.front().done);
    calls_.pop_front();
  }
  if (last_done_ != nullptr) std::exchange(last_done_, nullptr)(status.ok() ? absl::StatusOr<Offset>(end) : status);
  Schedule(absl::ZeroDuration());
}

void Repairer::CompleteAll(const absl::Status& status) {
  if (last_done_ != nullptr) std::exchange(last_done_, nullptr)(status);
  for (Call& call : std::exchange(calls_, {})) std::move(call.done)(status);
}

}  // namespace quorate::journal
