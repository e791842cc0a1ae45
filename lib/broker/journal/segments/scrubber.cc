// The scrubber verifies the partitions' segments in the background. A "pass" scans every partition once, and is
// followed by a pause (a "rest"). A pass runs in small "steps". The "cost" of a step is the number of bytes that count
// against the rate limit.
//
// The "catalog" lists the segments of every partition. When the scrubber finds corrupt batches, it "marks" their
// offsets as damaged in the catalog. It clears a mark when the batches are intact again.
//
// During the scan, an "audit" compares a segment's indexes with its batches, and builds new indexes in memory. The
// scrubber writes the new indexes to disk if the stored indexes are wrong or mostly missing.

#include "broker/journal/segments/scrubber.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/log_segment.h"

namespace quorate::journal {

IndexAudit::IndexAudit(Offset base, uint32_t interval_bytes, std::string index, std::string time_index)
    : base_(base),
      interval_bytes_(std::max(interval_bytes, kIndexIntervalMin)),
      index_{std::move(index)},
      time_index_{std::move(time_index)} {}

void IndexAudit::Index::Confirm(const std::string& entry) {
  while (stored.compare(confirmed, entry.size(), entry) == 0) confirmed += entry.size();
}

void IndexAudit::Add(uint64_t position, const wire::BatchHeader& header) {
  const auto relative = static_cast<int32_t>(header.last_offset() - base_.value());
  std::string entry;
  AppendIndexEntry(IndexEntry{relative, static_cast<int32_t>(position)}, &entry);
  index_.Confirm(entry);
  if (position - indexed_position_ > interval_bytes_) {
    indexed_position_ = position;
    index_.rebuilt += entry;
    time_index_.rebuilt += std::exchange(pending_time_entry_, {});
  }
  if (header.max_timestamp <= max_timestamp_) return;
  max_timestamp_ = header.max_timestamp;
  pending_time_entry_.clear();
  AppendTimeIndexEntry(max_timestamp_, relative, &pending_time_entry_);
  time_index_.Confirm(pending_time_entry_);
}

bool IndexAudit::NeedsRebuild() const {
  return index_.confirmed < index_.stored.size() || time_index_.confirmed < time_index_.stored.size() ||
         index_.rebuilt.size() > 2 * index_.stored.size() ||
         (time_index_.stored.empty() && !time_index_.rebuilt.empty());
}

namespace {

constexpr uint64_t kScrubStepBytes = 1u << 20;
// The fixed costs, in bytes, of checking a partition and of opening a segment.
constexpr uint64_t kPartitionCost = 4u << 10;
constexpr uint64_t kSegmentCost = 64u << 10;
constexpr absl::Duration kFirstPassDelay = absl::Seconds(10);
constexpr int kRestPerPassTime = 9;
constexpr absl::Duration kSavePositionInterval = absl::Seconds(30);
constexpr size_t kPositionBytesMax = 128;
constexpr absl::Duration kRestMin = absl::Seconds(30);
constexpr absl::Duration kRestMax = absl::Hours(24);
constexpr absl::Duration kOpenSegmentCheck = absl::Seconds(5);  // limits how long a deleted segment stays open

// Returns an empty string if the file is missing.
absl::StatusOr<std::string> ReadIndexFile(const absl::StatusOr<std::unique_ptr<File>>& file) {
  std::string bytes;
  if (IsMissingFile(file.status())) return bytes;
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (absl::Status status = (*file)->ReadAt(0, std::min(*size, 2 * kIndexBytesMax), &bytes); !status.ok()) {
    return status;
  }
  return bytes;
}

absl::Status ReplaceContents(FileSystem* files, const std::string& path, const std::string& bytes) {
  const std::string temporary = absl::StrCat(path, kRebuiltSuffix);
  const absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files, temporary, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->Truncate(0);
  if (status.ok()) status = (*file)->WriteAt(0, {bytes});
  if (status.ok()) status = (*file)->Sync();
  if (status.ok()) status = files->Rename(temporary, path);
  if (!status.ok()) files->Remove(temporary).IgnoreError();
  return status;
}

}  // namespace

void Scrubber::Start() {
  if (options_.scrub_bytes_per_second == 0) return;
  parts_.catalog->With([&](const Catalog& catalog) {
    for (const auto& [key, log] : catalog.partitions) {
      if (!log.damage.empty()) urgent_.push_back(key);
    }
  });
  pass_begun_ = next_step_ = options_.clock->Now() + (urgent_.empty() ? kFirstPassDelay : absl::ZeroDuration());
  parts_.executor->PostAt(next_step_, [this] {
    resume_at_ = saved_ = LoadPosition();
    Step();
  });
}

// The position is only a hint. Without it the pass begins anew, so errors are ignored here and in SavePosition.
std::optional<Scrubber::Position> Scrubber::LoadPosition() const {
  const absl::StatusOr<std::unique_ptr<File>> file =
      options_.files->Open(JoinPath(options_.path, kScrubPositionName), OpenMode::kRead);
  std::string text;
  if (!file.ok() || !(*file)->ReadAt(0, kPositionBytesMax, &text).ok()) return std::nullopt;
  const std::vector<absl::string_view> words = absl::StrSplit(text, ' ');
  int32_t partition = 0;
  int64_t offset = 0;
  if (words.size() != 3 || !absl::SimpleAtoi(words[1], &partition) || !absl::SimpleAtoi(words[2], &offset) ||
      offset < 0) {
    return std::nullopt;
  }
  return Position{{Uuid::Parse(words[0]).value_or(Uuid()), partition}, Offset(offset)};
}

void Scrubber::SavePosition() {
  const std::optional<Position> now = cursor_.has_value() ? Position{*cursor_, verified_to_} : resume_at_;
  if (std::exchange(saved_, now) == now) return;
  const std::string path = JoinPath(options_.path, kScrubPositionName);
  if (!now.has_value()) return options_.files->Remove(path).IgnoreError();
  const std::string text =
      absl::StrCat(now->key.topic.ToString(), " ", now->key.partition, " ", now->offset.value(), "\n");
  ReplaceContents(options_.files, path, text).IgnoreError();
}

void Scrubber::Schedule() {
  const Instant when =
      segment_.has_value() ? std::min(next_step_, options_.clock->Now() + kOpenSegmentCheck) : next_step_;
  parts_.executor->PostAt(when, [this] { Step(); });
}

void Scrubber::Step() {
  if (stopping_) return;
  if (segment_.has_value() && !IsSegmentCurrent()) segment_.reset();
  const Instant begun = options_.clock->Now();
  if (begun < next_step_) return Schedule();
  const uint64_t cost_max = std::min(kScrubStepBytes, options_.scrub_bytes_per_second);
  bool pass_is_over = false;
  for (cost_ = 0; cost_ < cost_max && !pass_is_over;) {
    if (segment_.has_value()) {
      ScanSegment(cost_max);
    } else if (key_.has_value()) {
      NextSegment();
    } else {
      pass_is_over = !NextPartition();
    }
  }
  const Instant now = options_.clock->Now();
  const absl::Duration paid =
      absl::Seconds(static_cast<double>(cost_) / static_cast<double>(options_.scrub_bytes_per_second));
  next_step_ = now + std::max(paid, now - begun);  // the scrubber uses at most half of the thread's time
  if (pass_is_over || now - std::max(saved_at_, pass_begun_) >= kSavePositionInterval) {
    SavePosition();
    saved_at_ = now;
  }
  if (pass_is_over) {
    next_step_ = next_step_ + std::clamp(kRestPerPassTime * (next_step_ - pass_begun_), kRestMin, kRestMax);
    pass_begun_ = next_step_;
  }
  Schedule();
}

bool Scrubber::NextPartition() {
  verified_to_ = Offset(0);
  parts_.catalog->With([&](const Catalog& catalog) {
    if (!urgent_.empty()) {
      key_ = urgent_.back();
      urgent_.pop_back();
    } else {
      auto next = cursor_.has_value() ? catalog.partitions.upper_bound(*cursor_) : catalog.partitions.begin();
      if (resume_at_.has_value()) next = catalog.partitions.lower_bound(resume_at_->key);
      key_ = cursor_ = next == catalog.partitions.end() ? std::nullopt : std::optional(next->first);
      if (resume_at_.has_value() && key_ == resume_at_->key) verified_to_ = resume_at_->offset;
      resume_at_.reset();
    }
    const PartitionLog* log = key_.has_value() ? catalog.Find(*key_) : nullptr;
    partition_end_ = log == nullptr ? Offset(0) : log->end;
  });
  if (!key_.has_value()) return false;
  cost_ += kPartitionCost;
  const bool is_ours = parts_.damage->CheckOwner(*key_);
  parts_.damage->CheckSegmentsExist(*key_);
  // Skip a directory that belongs to another topic. Its batches would look intact, so a scan would clear the marks
  // that CheckOwner has just set.
  if (!is_ours) key_.reset();
  return true;
}

void Scrubber::NextSegment() {
  Segment segment;
  std::optional<SegmentBounds> bounds = parts_.catalog->With([&](Catalog& catalog) -> std::optional<SegmentBounds> {
    PartitionLog* log = catalog.Find(*key_);
    if (log == nullptr) return std::nullopt;
    if (log->segments.empty() || verified_to_ >= std::min(partition_end_, log->SegmentEnd(log->segments.size() - 1))) {
      // The scan of this partition is complete, so `log->damaged` lists all offsets that are still damaged. If the list
      // is empty, clear the description of the damage (`log->damage`) too.
      if (log->damaged.empty() && log->runs.empty()) log->damage.clear();
      return std::nullopt;
    }
    segment.generation = log->generation;
    segment.directory = JoinPath(options_.path, PartitionDirectoryName(log->topic, key_->partition));
    return log->BoundsAt(verified_to_);
  });
  if (!bounds.has_value()) return key_.reset();
  cost_ += kSegmentCost;
  const Offset end = bounds->end;
  if (OpenSegment(&segment, *std::move(bounds)).ok()) {
    segment_ = std::move(segment);
  } else {
    verified_to_ = end;  // the next pass tries again
  }
}

absl::Status Scrubber::OpenSegment(Segment* segment, SegmentBounds bounds) {
  const LogSegment log_segment = bounds.segment;
  absl::StatusOr<std::unique_ptr<File>> log =
      OpenSegmentFile(options_.files, segment->directory, log_segment, kLogSuffix, &segment->path);
  if (!log.ok()) return log.status();
  segment->log = *std::move(log);
  std::string path;
  absl::StatusOr<std::unique_ptr<File>> index =
      OpenSegmentFile(options_.files, segment->directory, log_segment, kIndexSuffix, &path);
  if (IsOutOfDescriptors(index.status())) return index.status();
  if (verified_to_ <= log_segment.base) {
    absl::StatusOr<std::string> offsets = ReadIndexFile(index);
    absl::StatusOr<std::string> times =
        ReadIndexFile(OpenSegmentFile(options_.files, segment->directory, log_segment, kTimeIndexSuffix, &path));
    if (offsets.ok() && times.ok()) {
      cost_ += offsets->size() + times->size();
      offsets->resize(IndexBytesWithin(*offsets, kIndexSuffix, bounds.segment, bounds.end));
      times->resize(IndexBytesWithin(*times, kTimeIndexSuffix, bounds.segment, bounds.end));
      segment->audit =
          std::make_unique<IndexAudit>(log_segment.base, parts_.settler->LimitsOf(*key_).index_interval_bytes,
                                       *std::move(offsets), *std::move(times));
    }
  }
  if (index.ok()) segment->index = *std::move(index);
  segment->scanner = std::make_unique<SegmentScanner>(parts_.damage->bad_blocks(), segment->path, segment->log.get(),
                                                      segment->index.get(), std::move(bounds), kScrubStepBytes);
  return verified_to_ > log_segment.base ? segment->scanner->Seek(verified_to_) : absl::OkStatus();
}

void Scrubber::ScanSegment(uint64_t cost_max) {
  Segment& segment = *segment_;
  SegmentScanner& scanner = *segment.scanner;
  const Offset segment_end = scanner.bounds().end;
  OffsetRange intact{verified_to_, verified_to_};
  bool is_over = false;
  while (cost_ < cost_max && !is_over) {
    const uint64_t position = scanner.position();
    const absl::StatusOr<std::optional<SegmentScanner::Item>> next = scanner.Next(verified_to_);
    cost_ += scanner.position() - position;
    is_over = !next.ok() || !next->has_value();
    verified_to_ = is_over ? segment_end : (*next)->offsets.end;
    if (!next.ok()) {
      segment.audit = nullptr;
    } else if (is_over || (*next)->batch.has_value()) {
      intact.end = verified_to_;
      if (!is_over && segment.audit != nullptr) segment.audit->Add((*next)->position, (*next)->batch->header);
    } else {
      segment.audit = nullptr;  // keep the stored index, because it helps to find the batches after the damage
      intact.end = std::min(intact.end, (*next)->offsets.begin);
      parts_.damage->Mark(*key_, segment.generation, (*next)->offsets,
                          CorruptionError(segment.path, (*next)->position, (*next)->problem).message());
      break;
    }
  }
  // Clear the damage marks in `intact`, but only if that range reaches into the segment. For example, suppose that the
  // log starts at offset 5, its first segment starts at 10, and the batch at 10 is corrupt. `intact` then covers only
  // the unused offsets 5 to 9. Their marks must stay, because a read from offset 5 would run into the corrupt batch.
  intact.begin = std::max(intact.begin, scanner.bounds().log_start);
  if (intact.end > scanner.bounds().segment.base) parts_.damage->Clear(*key_, segment.generation, intact);
  if (!is_over && verified_to_ < segment_end) return;
  if (segment.audit != nullptr && segment.audit->NeedsRebuild()) RebuildIndexes();
  segment_.reset();
}

void Scrubber::RebuildIndexes() {
  const LogSegment& scanned = segment_->scanner->bounds().segment;
  bool is_closed = false;
  // Replace the indexes only if the segment hasn't changed since the scan began. The new indexes cover only the batches
  // that the audit has seen.
  const bool is_unchanged = parts_.catalog->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(*key_);
    if (log == nullptr || log->generation != segment_->generation) return false;
    const LogSegment now = log->BoundsAt(scanned.base).segment;
    is_closed = now.base != log->segments.back().base;
    if (log->direct && !is_closed) return false;
    return now.bytes == scanned.bytes && now.pass == 0;
  });
  if (!is_unchanged || parts_.settler->IsSettling(*key_)) return;
  const auto replace = [&](absl::string_view suffix, const std::string& bytes) {
    return ReplaceContents(options_.files, JoinPath(segment_->directory, OffsetFileName(scanned.base, suffix)), bytes);
  };
  absl::Status status = replace(kIndexSuffix, segment_->audit->index());
  if (status.ok()) status = replace(kTimeIndexSuffix, segment_->audit->time_index(is_closed));
  parts_.reader->CloseFilesOf(*key_);
  options_.log_sink->Write(status.ok() ? LogLevel::kInfo : LogLevel::kWarning, "journal",
                           status.ok() ? absl::StrCat("event=indexes_rebuilt path=", segment_->path)
                                       : absl::StrCat("event=indexes_not_rebuilt error=\"", status.message(), "\""));
}

bool Scrubber::IsSegmentCurrent() const {
  return parts_.catalog->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(*key_);
    return log != nullptr && log->generation == segment_->generation;
  });
}

}  // namespace quorate::journal
