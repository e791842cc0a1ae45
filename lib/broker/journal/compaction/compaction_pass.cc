// A compaction pass keeps the newest record of each key. It reads a partition's segments in three phases:
// * The survey phase finds out how each transaction ended, and which batch is each producer's last.
// * The keys phase collects the newest offset of each key.
// * The copy phase writes the retained records to new segments. Each new segment replaces a group, which is one or more
//   adjacent old segments.
//
// A marker is the control batch that commits or aborts a transaction. A delete horizon is the time after which a pass
// may drop a tombstone or a marker. A partial pass begins after a damaged range of offsets, and skips all older
// segments.
#include "broker/journal/compaction/compaction_pass.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"
#include "broker/journal/decompression_turn.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/log_segment.h"
#include "quorate/status.h"
#include "wire/writer.h"

namespace quorate::journal {

namespace {

constexpr size_t kSurveyEntryBytes = 48;  // in a B-tree whose nodes are half full
constexpr size_t kSurveyEntriesMin = 1024;

// A negative horizon on disk is an unlimited retention time that has overflowed, so it never passes.
bool IsPast(const wire::BatchHeader& header, const CleaningTimes& times) {
  return header.has_delete_horizon() && header.base_timestamp >= 0 && header.base_timestamp <= times.now_ms;
}

}  // namespace

CompactionSurvey::CompactionSurvey(int64_t since_ms, Offset cleaned_to, size_t bytes_max)
    : since_ms_(since_ms),
      cleaned_to_(cleaned_to),
      entries_max_(std::max(bytes_max / 2 / kSurveyEntryBytes, kSurveyEntriesMin)) {}

void CompactionSurvey::Add(const wire::Batch& batch) {
  const wire::BatchHeader& header = batch.header;
  const int64_t id = header.producer_id;
  if (id < 0) return;
  const auto open = open_.find(id);
  if (header.max_timestamp >= since_ms_ && active_.size() < entries_max_)
    active_.try_emplace(id, Active{.last_data = open == open_.end() ? -1 : open->second.last});
  if (const auto active = active_.find(id); active != active_.end())
    (header.is_control() ? active->second.last_marker : active->second.last_data) = header.base_offset;
  if (open != open_.end()) {
    std::optional<bool> commits = header.is_control() ? wire::CommitsTransaction(batch) : std::nullopt;
    if (wire::FollowsLostMarker(header.producer_epoch, header.is_control(), open->second.epoch)) commits = false;
    if (commits == false) Abort(id, open->second);
    if (commits.has_value()) open_.erase(open);
  }
  if (header.is_control() || !header.is_transactional()) return;
  Open& transaction = open_.try_emplace(id, Open{.first = header.base_offset}).first->second;
  transaction.last = header.base_offset;
  transaction.epoch = header.producer_epoch;
  transaction.has_records = transaction.has_records || header.records_count > 0;
}

void CompactionSurvey::Abort(int64_t producer_id, const Open& transaction) {
  if (!transaction.has_records || Offset(transaction.first) >= unlisted_from_) return;
  aborted_[{producer_id, transaction.last}] = transaction.first;
  if (aborted_.size() >= entries_max_ && Offset(transaction.last) >= cleaned_to_ && unlisted_from_ == Offset(INT64_MAX))
    unlisted_from_ = Offset(transaction.last + 1);
}

bool CompactionSurvey::IsAborted(const wire::BatchHeader& batch) const {
  if (!batch.is_transactional()) return false;
  const auto next = aborted_.lower_bound({batch.producer_id, batch.base_offset});
  return next != aborted_.end() && next->first.first == batch.producer_id && next->second <= batch.base_offset;
}

Offset CompactionSurvey::FirstUnknown(Offset end) const {
  for (const auto& [id, transaction] : open_) end = std::min(end, Offset(transaction.first));
  return std::min(end, unlisted_from_);
}

bool CompactionSurvey::IsLastOfProducer(const wire::BatchHeader& batch) const {
  const auto found = active_.find(batch.producer_id);
  if (found == active_.end()) return batch.producer_id >= 0 && batch.max_timestamp >= since_ms_;
  const Active& producer = found->second;
  return batch.base_offset == (producer.last_data >= 0 ? producer.last_data : producer.last_marker);
}

namespace {

constexpr size_t kKeyBlockBytes = 64u << 10;
constexpr size_t kEntryBytes = 40;  // estimated size of one entry in KeyMap's hash table

}  // namespace

void KeyMap::Put(absl::string_view key, int64_t offset) {
  const auto found = offsets_.find(key);
  if (found != offsets_.end()) {
    found->second = offset;
    return;
  }
  if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < key.size()) {
    blocks_.emplace_back().reserve(std::max(kKeyBlockBytes, key.size()));
    bytes_ += blocks_.back().capacity();
  }
  std::string& block = blocks_.back();
  block.append(key.data(), key.size());
  offsets_.emplace(absl::string_view(block).substr(block.size() - key.size()), offset);
  bytes_ += kEntryBytes;
}

bool KeyMap::IsNewest(absl::string_view key, int64_t offset) const {
  const auto found = offsets_.find(key);
  return found == offsets_.end() || found->second <= offset;
}

namespace {

constexpr uint64_t kCompactionStepBytes = 1u << 20;
constexpr uint64_t kGroupReservationMax = 64u << 10;  // the disk space that a pass reserves before copying a group

}  // namespace

CompactionPass::CompactionPass(Job job)
    : job_(std::move(job)),
      expiry_ms_(std::min(job_.now_ms, job_.limits.now_ms_max)),
      segments_end_(job_.log.size()),
      survey_(expiry_ms_ - absl::ToInt64Milliseconds(job_.limits.producer_expiration), job_.cleaned_to,
              job_.keys_bytes_max / 2),
      keys_(job_.keys_bytes_max),
      keys_end_(job_.end) {}

Offset CompactionPass::EndOf(size_t index) const {
  return index + 1 < job_.log.size() ? job_.log[index + 1].base : job_.end;
}

absl::Status CompactionPass::OpenNext() {
  SegmentBounds bounds{job_.log[next_segment_], EndOf(next_segment_), job_.log_start, job_.epochs};
  ++next_segment_;
  absl::StatusOr<std::unique_ptr<File>> index =
      OpenSegmentFile(job_.files, job_.directory, bounds.segment, kIndexSuffix, &path_);
  absl::StatusOr<std::unique_ptr<File>> file =
      OpenSegmentFile(job_.files, job_.directory, bounds.segment, kLogSuffix, &path_);
  if (IsMissingFile(file.status())) {
    damaged_ = {bounds.segment.base, bounds.end};
    // The message keeps the errno, which makes DamageTracker::Mark check whether the whole data directory is gone.
    return CorruptionError(path_, absl::StrCat("the file is gone (errno ", ErrnoOf(file.status()), ")"));
  }
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  index_ = index.ok() ? *std::move(index) : nullptr;
  scanner_ = std::make_unique<SegmentScanner>(job_.bad_blocks, path_, file_.get(), index_.get(), std::move(bounds),
                                              kCompactionStepBytes);
  return absl::OkStatus();
}

absl::StatusOr<std::optional<wire::Batch>> CompactionPass::NextBatch() {
  while (true) {
    if (scanner_ == nullptr) {
      if (next_segment_ == segments_end_) return std::nullopt;
      if (absl::Status status = OpenNext(); !status.ok()) return status;
    }
    const absl::StatusOr<std::optional<SegmentScanner::Item>> item = scanner_->Next(Offset(0));
    if (!item.ok()) return item.status();
    if (!item->has_value()) {
      scanner_ = nullptr;
    } else if ((*item)->batch.has_value()) {
      return (*item)->batch;
    } else if ((*item)->offsets.end > job_.log_start) {  // damage below the log start offset is ignored
      damaged_ = (*item)->offsets;
      return CorruptionError(path_, (*item)->position, (*item)->problem);
    }
  }
}

absl::StatusOr<CompactionPass::Progress> CompactionPass::Step() {
  for (uint64_t bytes = 0; bytes < kCompactionStepBytes && phase_ != Phase::kDone;) {
    if (phase_ == Phase::kCopy && writer_ == nullptr) {
      if (absl::Status status = BeginGroup(); !status.ok()) return status;
    }
    const absl::StatusOr<std::optional<wire::Batch>> batch = NextBatch();
    if (!batch.ok()) return batch.status();
    if (!batch->has_value()) {
      if (phase_ == Phase::kCopy) return EndGroup();
      EndPhase();
      continue;
    }
    bytes += (*batch)->bytes.size();
    if (phase_ == Phase::kSurvey) {
      survey_.Add(**batch);
    } else if (phase_ == Phase::kKeys) {
      if (absl::Status status = TakeKeys(**batch); !status.ok()) return status;
    } else if (absl::Status status = Copy(**batch); !status.ok()) {
      return status;
    }
  }
  return phase_ == Phase::kDone ? Progress::kDone : Progress::kGoesOn;
}

void CompactionPass::EndPhase() {
  next_segment_ = 0;
  if (phase_ == Phase::kSurvey) {
    phase_ = Phase::kKeys;
    keys_end_ = survey_.FirstUnknown(job_.end);
    while (next_segment_ < job_.log.size() && EndOf(next_segment_) <= job_.cleaned_to) ++next_segment_;
    return;
  }
  // The keys phase covered the offsets from `cleaned_to` up to `keys_end_`. If damage or retention has put the first
  // segment above `cleaned_to`, the range began at that segment instead. Skip the copy phase if the range is empty.
  phase_ = keys_end_ > std::max(job_.cleaned_to, job_.log.front().base) ? Phase::kCopy : Phase::kDone;
}

// The pass must not skip a batch for lack of memory. An old value would then stay in the log, and would be its key's
// newest record again once a later pass has dropped the key's tombstone.
absl::Status CompactionPass::NoMemoryError(const wire::Batch& batch) const {
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("there is no memory to decompress the batch at offset ", batch.header.base_offset,
                                " in ", job_.directory));
}

absl::Status CompactionPass::TakeKeys(const wire::Batch& batch) {
  const Offset base(batch.header.base_offset);
  if (Offset(batch.header.last_offset()) < job_.cleaned_to) return absl::OkStatus();
  if (keys_.full()) keys_end_ = std::min(keys_end_, base);
  if (base >= keys_end_) {  // all later batches are beyond keys_end_, too
    next_segment_ = segments_end_;
    scanner_ = nullptr;
    return absl::OkStatus();
  }
  if (batch.header.is_control() || survey_.IsAborted(batch.header)) return absl::OkStatus();
  const auto take = [&](const wire::RecordView& record, int64_t offset) {
    if (record.key.has_value()) keys_.Put(*record.key, offset);
  };
  bool lacks_memory = false;
  VisitRecords(batch, take, &lacks_memory);
  return lacks_memory ? NoMemoryError(batch) : absl::OkStatus();
}

// ---- Copying ----

size_t CompactionPass::GroupEnd(size_t begin) const {
  size_t end = begin;
  const uint64_t bytes_max = std::min<uint64_t>(job_.segment_limits.segment_bytes, INT32_MAX);
  for (uint64_t bytes = 0; end < job_.log.size() && job_.log[end].base < keys_end_; ++end) {
    bytes += job_.log[end].bytes;
    const int64_t offsets = EndOf(end) - job_.log[begin].base;
    if (end > begin && (!job_.merges || bytes > bytes_max || offsets > INT32_MAX)) break;
  }
  return end;
}

absl::Status CompactionPass::NoSpaceError() const {
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the disk has too little free space to compact ", job_.directory));
}

absl::Status CompactionPass::BeginGroup() {
  group_begin_ = next_segment_;
  segments_end_ = GroupEnd(group_begin_);
  differs_ = segments_end_ - group_begin_ > 1;
  uint64_t bytes = 0;
  for (size_t i = group_begin_; i < segments_end_; ++i) bytes += job_.log[i].bytes;
  if (!job_.borrow_space(std::min(bytes, kGroupReservationMax))) return NoSpaceError();
  is_out_of_space_ = false;
  LogWriter::Options options;
  options.files = job_.files;
  options.directory = job_.directory;
  options.limits.segment_bytes = INT32_MAX;
  options.limits.segment_age = absl::InfiniteDuration();
  // Use an index interval of at least kIndexIntervalMin. With a smaller interval, the index could fill up before the
  // new segment is complete.
  options.limits.index_interval_bytes = std::max(job_.segment_limits.index_interval_bytes, kIndexIntervalMin);
  options.now_ms = job_.now_ms;
  options.pass = job_.number;
  writer_ = std::make_unique<LogWriter>(std::move(options), std::vector<LogSegment>());
  return writer_->BeginSegment(job_.log[group_begin_].base);
}

// Returns whether the batch may lose its expired tombstones or its marker. They must stay while the records that they
// apply to may still exist: in the segments that a partial pass skips, or on a replica from which a repair copies.
bool CompactionPass::MayPurge(const wire::BatchHeader& header) const {
  const Offset elsewhere = job_.limits.compacted_elsewhere.value_or(Offset(INT64_MAX));
  if (job_.is_partial || Offset(header.next_offset()) > elsewhere) return false;
  // The records that replaced a transaction's records may lie anywhere in this log's compacted part.
  return !header.is_control() || elsewhere >= job_.cleaned_to;
}

BatchFate CompactionPass::FateOf(const wire::Batch& batch, std::string* changed) {
  const wire::BatchHeader& header = batch.header;
  if (Offset(header.base_offset) >= keys_end_) return BatchFate::kAsItIs;
  // At time 0, no delete horizon has passed. A new horizon is the sum of the two times, and counts from the real time.
  CleaningTimes times{MayPurge(header) ? expiry_ms_ : 0, absl::ToInt64Milliseconds(job_.limits.delete_retention)};
  times.delete_retention_ms = job_.now_ms - times.now_ms + std::min(times.delete_retention_ms, INT64_MAX - job_.now_ms);
  const auto note_purge = [&](BatchFate fate) {
    if (fate != BatchFate::kAsItIs && IsPast(header, times)) purged_to_ = Offset(header.next_offset());
    return fate;
  };
  // The first segment of a partial pass must not become empty, because its base offset shows where the damaged range
  // ends.
  const bool holds_border = job_.is_partial && group_begin_ == 0 && writer_->segments().front().bytes == 0;
  const bool holds_end = job_.has_last_segment && Offset(header.next_offset()) == job_.end;
  const bool keep = holds_border || holds_end || survey_.IsLastOfProducer(header);
  if (header.is_control()) {
    if (open_data_.erase(header.producer_id) > 0) return BatchFate::kAsItIs;
    return note_purge(CleanMarker(batch, keep, times, changed));
  }
  const bool aborted = survey_.IsAborted(header);
  const auto stays = [&](absl::string_view key, int64_t offset) { return !aborted && keys_.IsNewest(key, offset); };
  const BatchFate fate = note_purge(CleanBatch(batch, stays, keep, times, changed));
  if (fate != BatchFate::kGone && header.is_transactional()) open_data_.insert(header.producer_id);
  return fate;
}

// Returns whether this is its leader epoch's first batch. Call it for each batch, in order. Epoch 0 doesn't count,
// because no replica can hold records of an earlier epoch. Nor does an epoch that retention has already reached.
bool CompactionPass::BeginsEpoch(const wire::BatchHeader& header) {
  if (header.partition_leader_epoch <= newest_epoch_) return false;
  newest_epoch_ = header.partition_leader_epoch;
  return job_.log_start == Offset(0) || Offset(header.base_offset) > job_.log_start;
}

absl::Status CompactionPass::Copy(const wire::Batch& batch) {
  std::string changed;
  BatchFate fate = FateOf(batch, &changed);
  if (fate == BatchFate::kNoMemory) return NoMemoryError(batch);
  // A new replica learns where each epoch begins from the batches that it copies. As the leader, it needs these offsets
  // to tell a returning replica where to truncate. So an epoch's first batch stays, even if it loses all its records.
  if (BeginsEpoch(batch.header) && fate == BatchFate::kGone) {
    changed = EpochPlaceholder(batch);
    fate = changed == batch.bytes ? BatchFate::kAsItIs : BatchFate::kChanged;
  }
  if (fate != BatchFate::kAsItIs) differs_ = true;
  if (fate != BatchFate::kGone && !is_out_of_space_) is_out_of_space_ = !job_.borrow_space(batch.bytes.size());
  if (is_out_of_space_ && differs_) return NoSpaceError();
  if (is_out_of_space_ || fate == BatchFate::kGone) return absl::OkStatus();
  return writer_->Append(fate == BatchFate::kChanged ? std::move(changed) : std::string(batch.bytes));
}

absl::StatusOr<CompactionPass::Progress> CompactionPass::EndGroup() {
  QUORATE_INVARIANT(segments_end_ > group_begin_ && segments_end_ <= job_.log.size(), "files=", group_begin_, " to ",
                    segments_end_, " of=", job_.log.size());
  // The pass must write exactly one new segment for each group. The records in a second new segment would be lost.
  const size_t written = writer_->segments().size();
  if (!QUORATE_INVARIANT(written == 1, "written=", written)) {
    return MakeError(Reason::kHalted, Outcome::kNotApplied, "a compaction wrote more than one segment");
  }
  const Offset end = EndOf(segments_end_ - 1);
  change_ = Change();
  change_.type = Change::Type::kReplace;
  change_.cleaned_to = std::max(job_.cleaned_to, std::min(end, keys_end_));
  change_.segment = LogSegment{job_.log[group_begin_].base};
  change_.offset = change_.segment.base;  // by default the replaced range is empty
  if (differs_) {
    if (absl::Status status = writer_->Finish(); !status.ok()) return status;
    if (absl::Status status = writer_->MakeIndexes(); !status.ok()) return status;
    if (absl::Status status = writer_->SyncEach(); !status.ok()) return status;
    change_.offset = end;
    if (job_.limits.compacted_elsewhere.has_value()) change_.purged_to = purged_to_;
    change_.segment = writer_->segments().front();
    change_.segment.pass = job_.number;
    writer_ = nullptr;
  } else {
    Discard();
  }
  if (segments_end_ == job_.log.size() || job_.log[segments_end_].base >= keys_end_) phase_ = Phase::kDone;
  return Progress::kChange;
}

void CompactionPass::Discard() {
  if (writer_ == nullptr) return;
  const uint64_t bytes = writer_->segments().empty() ? 0 : writer_->segments().front().bytes;
  writer_->RemoveAll();
  job_.give_space_back(bytes);
  writer_ = nullptr;
}

// ---- Batch cleaner --------------------------------------------------------------------------------------------------

namespace {

// Returns nullopt if any record is malformed.
std::optional<std::vector<wire::RecordView>> ReadRecords(absl::string_view bytes) {
  std::vector<wire::RecordView> records;
  wire::RecordReader reader(bytes);
  while (const std::optional<wire::RecordView> record = reader.Next()) records.push_back(*record);
  if (!reader.ok()) return std::nullopt;
  return records;
}

void WriteRecord(const wire::RecordView& record, int64_t timestamp_delta, wire::Writer* out) {
  wire::Writer body;
  body.Int<int8_t>(0);
  body.ZigZag(timestamp_delta);
  body.ZigZag(record.offset_delta);
  wire::WriteNullable(record.key, &body);
  wire::WriteNullable(record.value, &body);
  body.ZigZag(record.headers_count);
  body.Bytes(record.headers);
  out->ZigZag(static_cast<int64_t>(body.size()));
  out->Bytes(body.own());
}

std::string Assemble(wire::BatchHeader header, absl::string_view records) {
  const auto compression = static_cast<wire::Compression>(header.codec());
  std::string compressed;
  if (compression != wire::Compression::kNone) {
    compressed = wire::CompressRecords(&header, records);
    records = compressed;
  }
  header.batch_length = static_cast<int32_t>(wire::kBatchHeaderBytes - wire::kBatchLengthEnd + records.size());
  header.crc = wire::CrcOf(header, records);
  std::string batch(wire::kBatchHeaderBytes, '\0');
  wire::WriteBatchHeader(header, batch.data());
  batch.append(records.data(), records.size());
  return batch;
}

// Builds a batch from `header` and `records`. If `horizon` is set, the batch stores that delete horizon in place of its
// base timestamp (K-L42).
std::string Rebuild(wire::BatchHeader header, const std::vector<wire::RecordView>& records,
                    std::optional<int64_t> horizon) {
  const wire::BatchHeader old_header = header;
  if (horizon.has_value()) {
    header.base_timestamp = *horizon;
    header.attributes |= wire::kDeleteHorizonBit;
  }
  int64_t newest = -1;
  wire::Writer out;
  for (const wire::RecordView& record : records) {
    const int64_t timestamp = wire::CreateTimeOf(old_header, record);
    newest = std::max(newest, timestamp);
    // The difference wraps around, like the sum in CreateTimeOf.
    const uint64_t delta = static_cast<uint64_t>(timestamp) - static_cast<uint64_t>(header.base_timestamp);
    WriteRecord(record, static_cast<int64_t>(delta), &out);
  }
  if (!header.is_log_append_time()) header.max_timestamp = newest;
  header.records_count = static_cast<int32_t>(records.size());
  return Assemble(header, out.own());
}

// Returns nullopt if the retention time never ends. The batch then gets no horizon, so a later pass can still apply a
// shorter retention time.
std::optional<int64_t> NewDeleteHorizon(const CleaningTimes& times) {
  if (times.now_ms >= INT64_MAX - times.delete_retention_ms) return std::nullopt;
  return times.now_ms + times.delete_retention_ms;
}

}  // namespace

bool VisitRecords(const wire::Batch& batch, absl::FunctionRef<void(const wire::RecordView&, int64_t offset)> visit,
                  bool* lacks_memory) {
  PlainRecords plain;
  const absl::StatusOr<absl::string_view> bytes = plain.Decompress(batch);
  if (lacks_memory != nullptr) *lacks_memory = absl::IsUnavailable(bytes.status());
  if (!bytes.ok()) return false;
  wire::RecordReader reader(*bytes);
  while (const std::optional<wire::RecordView> record = reader.Next()) {
    visit(*record, batch.header.base_offset + record->offset_delta);
  }
  return reader.ok();
}

BatchFate CleanBatch(const wire::Batch& batch, absl::FunctionRef<bool(absl::string_view key, int64_t offset)> is_newest,
                     bool keep_empty, const CleaningTimes& times, std::string* out) {
  if (batch.header.records_count == 0) return keep_empty ? BatchFate::kAsItIs : BatchFate::kGone;
  PlainRecords plain;
  const absl::StatusOr<absl::string_view> bytes = plain.Decompress(batch);
  if (!bytes.ok()) return absl::IsUnavailable(bytes.status()) ? BatchFate::kNoMemory : BatchFate::kAsItIs;
  std::optional<std::vector<wire::RecordView>> records = ReadRecords(*bytes);
  if (!records.has_value()) return BatchFate::kAsItIs;
  const bool drops_tombstones = IsPast(batch.header, times);
  // Drop records that have no key, as Kafka does. Such a record was written before compaction was enabled, and no later
  // record can replace it.
  const size_t dropped = std::erase_if(*records, [&](const wire::RecordView& record) {
    if (!record.key.has_value() || (drops_tombstones && !record.value.has_value())) return true;
    return !is_newest(*record.key, batch.header.base_offset + record.offset_delta);
  });
  if (records->empty() && !keep_empty) return BatchFate::kGone;
  if (records->empty()) {
    *out = EmptyBatch(batch);
    return BatchFate::kChanged;
  }
  const bool has_tombstone = std::any_of(records->begin(), records->end(),
                                         [](const wire::RecordView& record) { return !record.value.has_value(); });
  std::optional<int64_t> horizon;
  if (has_tombstone && !batch.header.has_delete_horizon()) horizon = NewDeleteHorizon(times);
  const bool is_portable = wire::IsPortable(static_cast<wire::Compression>(batch.header.codec()), batch.records());
  if (dropped == 0 && !horizon.has_value() && is_portable) return BatchFate::kAsItIs;
  *out = Rebuild(batch.header, *records, horizon);
  return BatchFate::kChanged;
}

BatchFate CleanMarker(const wire::Batch& marker, bool keep, const CleaningTimes& times, std::string* out) {
  if (marker.header.has_delete_horizon())
    return keep || !IsPast(marker.header, times) ? BatchFate::kAsItIs : BatchFate::kGone;
  const std::optional<std::vector<wire::RecordView>> records = ReadRecords(marker.records());
  const std::optional<int64_t> horizon = NewDeleteHorizon(times);
  if (!records.has_value() || !horizon.has_value()) return BatchFate::kAsItIs;
  *out = Rebuild(marker.header, *records, horizon);
  return BatchFate::kChanged;
}

std::string EmptyBatch(const wire::Batch& batch) {
  wire::BatchHeader header = batch.header;
  header.attributes = static_cast<int16_t>(header.attributes & ~(wire::kCompressionBits | wire::kDeleteHorizonBit));
  header.base_timestamp = -1;
  header.records_count = 0;
  return Assemble(header, {});
}

std::string EpochPlaceholder(const wire::Batch& batch) {
  wire::Batch anonymous = batch;
  wire::BatchHeader& header = anonymous.header;
  header.attributes = static_cast<int16_t>(header.attributes & ~(wire::kTransactionalBit | wire::kControlBit));
  header.producer_id = -1;
  header.producer_epoch = -1;
  header.base_sequence = -1;
  return EmptyBatch(anonymous);
}

}  // namespace quorate::journal
