#include "broker/journal/import/log_copy.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/import/kafka_files.h"
#include "broker/journal/segments/log_segment.h"
#include "broker/journal/segments/log_writer.h"
#include "broker/journal/segments/partition_directories.h"
#include "quorate/file_system.h"
#include "quorate/migration.h"

namespace quorate::journal {

namespace {

// Reads all batches of a segment in order, in large chunks.
//
//   LogScanner scanner(file, path, log);
//   while (true) {
//     absl::StatusOr<std::optional<wire::Batch>> batch = scanner.Next();
//     if (!batch.ok() || !batch->has_value()) break; …
//   }
//
// The methods block, and only one thread at a time may call them.
class LogScanner {
 public:
  LogScanner(std::unique_ptr<File> file, std::string path, const LogSegment& log)
      : file_(std::move(file)), path_(std::move(path)), bytes_(log.bytes), begin_(log.base) {}

  // The result is valid until the next call, and is nullopt at the end. Fails with kCorruption if the next bytes aren't
  // a valid batch.
  absl::StatusOr<std::optional<wire::Batch>> Next();
  // Skips the next message if it has an old format. Call it after Next has failed.
  std::optional<OldMessage> SkipOldMessage();
  // Whether the last batch returned is followed only by zeros, or by kSegmentEndMark.
  bool IsAtUnusedTail();
  // Whether the file begins with an intact batch whose base offset is below `offset`. Call it after Next has failed.
  [[nodiscard]] bool BeginsBefore(Offset offset) const;
  [[nodiscard]] uint64_t position() const { return position_; }  // the file position after the last batch returned

 private:
  absl::Status Fill(uint64_t wanted);

  const std::unique_ptr<File> file_;
  const std::string path_;
  const uint64_t bytes_;
  Offset begin_;  // the lowest base offset that the next batch may have
  uint64_t position_ = 0;
  std::string window_;
  uint64_t window_position_ = 0;
};

constexpr uint64_t kWindowBytes = 1u << 20;

absl::Status LogScanner::Fill(uint64_t wanted) {
  window_position_ = position_;
  return file_->ReadAt(position_, std::min(std::max(wanted, kWindowBytes), bytes_ - position_), &window_);
}

absl::StatusOr<std::optional<wire::Batch>> LogScanner::Next() {
  if (position_ >= bytes_) return std::nullopt;
  uint64_t wanted = wire::kBatchHeaderBytes;
  // A batch may need two refills of the window: one for its header, and one for its records.
  for (int attempt = 0; attempt < 3; ++attempt) {
    absl::string_view rest = absl::string_view(window_).substr(position_ - window_position_);
    if (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
      if (!wire::HasRightCrc(batch->bytes)) return CorruptionError(path_, position_, "a batch's checksum is wrong");
      if (batch->header.base_offset < begin_.value()) {
        return CorruptionError(path_, position_, "a batch's offset is wrong");
      }
      begin_ = Offset(batch->header.next_offset());
      position_ += batch->bytes.size();
      return batch;
    }
    if (rest.size() >= wire::kBatchHeaderBytes) wanted = std::max(wanted, wire::ReadBatchHeader(rest.data()).size());
    if (rest.size() >= wanted || wanted > bytes_ - position_) break;
    if (absl::Status status = Fill(wanted); !status.ok()) return status;
  }
  return CorruptionError(path_, position_, "no batch begins here");
}

bool LogScanner::BeginsBefore(Offset offset) const {
  absl::string_view bytes = window_;
  const std::optional<wire::Batch> batch = position_ == 0 ? wire::TakeBatch(&bytes) : std::nullopt;
  return batch.has_value() && wire::HasRightCrc(batch->bytes) && batch->header.base_offset < offset.value();
}

bool LogScanner::IsAtUnusedTail() {
  std::string chunk;
  if (file_->ReadAt(position_, kSegmentEndMark.size(), &chunk).ok() && chunk == kSegmentEndMark) return true;
  for (uint64_t at = position_; at < bytes_; at += kWindowBytes) {
    if (!file_->ReadAt(at, kWindowBytes, &chunk).ok()) return false;
    if (chunk.find_first_not_of('\0') != std::string::npos) return false;
  }
  return true;
}

std::optional<OldMessage> LogScanner::SkipOldMessage() {
  const auto parse = [&] { return ParseOldMessage(absl::string_view(window_).substr(position_ - window_position_)); };
  std::optional<OldMessage> message = parse();
  // Next doesn't read a rest of the file that is shorter than a batch's header.
  if (!message.has_value() && Fill(0).ok()) message = parse();
  if (message.has_value()) position_ += message->bytes;
  return message;
}

void ShiftProducerId(std::string* bytes) {
  wire::BatchHeader header = wire::ReadBatchHeader(bytes->data());
  if (header.producer_id < 0) return;
  header.producer_id = ImportedProducerId(header.producer_id);
  header.crc = wire::CrcOf(header, absl::string_view(*bytes).substr(wire::kBatchHeaderBytes));
  wire::WriteBatchHeader(header, bytes->data());
}

// Only `base` and `bytes` of the segments are set.
absl::StatusOr<std::vector<LogSegment>> FindSources(FileSystem* files, const std::string& directory) {
  std::vector<LogSegment> sources;
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) {
    return InvalidError(absl::StrCat("the directory ", directory, " can't be read: ", names.status().message()));
  }
  for (const std::string& name : *names) {
    if (absl::EndsWith(name, ".swap")) {
      return InvalidError(absl::StrCat(JoinPath(directory, name),
                                       " is left from an interrupted compaction: start that Kafka broker once "
                                       "more, and stop it in order (with a graceful shutdown)"));
    }
    const std::optional<Offset> base = ParseOffsetFileName(name, kLogSuffix);
    if (!base.has_value()) continue;
    const absl::StatusOr<std::unique_ptr<File>> file = files->Open(JoinPath(directory, name), OpenMode::kRead);
    if (!file.ok()) return file.status();
    const absl::StatusOr<uint64_t> bytes = (*file)->Size();
    if (!bytes.ok()) return bytes.status();
    sources.push_back(LogSegment{*base, *bytes});
  }
  if (sources.empty()) {
    return InvalidError(absl::StrCat(directory,
                                     " is no partition's directory: it has no file like 00000000000000000000.log. "
                                     "Specify a TOPIC-PARTITION directory from the Kafka broker's log.dirs"));
  }
  return sources;  // List() sorts the zero-padded names, so the segments are in offset order
}

constexpr uint64_t kProgressBytes = 64u << 20;

class Copier {
 public:
  explicit Copier(const LogCopy& job) : job_(job) { out_.directory = JoinPath(job.data_directory, kCopyDirectoryName); }

  absl::StatusOr<CopiedLog> Run() {
    absl::StatusOr<std::vector<LogSegment>> sources = FindSources(job_.files, job_.from);
    if (!sources.ok()) return sources.status();
    sources_ = *std::move(sources);
    for (const LogSegment& source : sources_) all_bytes_ += source.bytes;
    if (absl::Status status = ReadCheckpoints(); !status.ok()) return status;
    if (absl::Status status = MakeDirectory(); !status.ok()) return status;
    for (size_t i = 0; i < sources_.size(); ++i) {
      const bool is_deleted = i + 1 < sources_.size() && sources_[i + 1].base <= out_.start;
      if (is_deleted) continue;
      if (absl::Status status = CopySegment(sources_[i]); !status.ok()) return status;
    }
    if (absl::Status status = CheckFormat(); !status.ok()) return status;
    out_.end = std::max(end_, sources_.back().base);
    if (out_.committed > out_.end) out_.offsets_after_segments = static_cast<uint64_t>(out_.committed - out_.end);
    out_.start = std::clamp(out_.start, sources_.front().base, out_.end);
    if (job_.drops_placeholders && !out_.segments.empty()) out_.start = std::max(out_.start, out_.segments[0].base);
    if (out_.start == out_.end) out_.segments.clear();  // the source log has no undeleted records
    if (job_.keeps_epochs) FinishEpochs();
    if (job_.on_progress) job_.on_progress(all_bytes_, all_bytes_);
    if (absl::Status status = job_.files->SyncDirectory(out_.directory); !status.ok()) return status;
    return std::move(out_);
  }

 private:
  absl::Status ReadCheckpoints();
  void NoteEpoch(Epoch epoch, Offset base);
  void FinishEpochs();
  [[nodiscard]] absl::Status CheckFormat() const;
  [[nodiscard]] bool MayEndEarly(const LogSegment& source) const;
  absl::Status MakeDirectory();
  absl::Status CopySegment(const LogSegment& source);
  absl::Status Check(const wire::Batch& batch, Offset segment_base, const std::string& path, uint64_t position);

  const LogCopy& job_;
  std::vector<LogSegment> sources_;
  std::vector<EpochStart> listed_epochs_;  // from Kafka's leader-epoch-checkpoint
  size_t next_listed_ = 0;
  std::optional<OldMessage> old_message_;  // the last one so far
  uint64_t all_bytes_ = 0;
  uint64_t reported_bytes_ = 0;
  Offset end_;          // end offset of the batches copied so far
  int32_t epoch_ = -1;  // the original leader epoch of the last copied batch
  CopiedLog out_;
};

absl::Status Copier::ReadCheckpoints() {
  // The log may start in the middle of a segment. Kafka omits a partition that starts at its first segment.
  const absl::StatusOr<KafkaCheckpoint> start = ReadKafkaCheckpoint(job_.files, job_.from, kKafkaStartsName);
  if (!start.ok()) return start.status();
  out_.start = std::max(sources_.front().base, start->offset);
  if (start->offset > Offset(0)) out_.offsets_before_segments = static_cast<uint64_t>(out_.start - start->offset);
  const absl::StatusOr<KafkaCheckpoint> committed = ReadKafkaCheckpoint(job_.files, job_.from, kKafkaWatermarksName);
  if (!committed.ok()) return committed.status();
  out_.committed = committed->offset;
  // The file of high watermarks lists every partition, so checkpoints that lack this one are another log directory's.
  const bool are_foreign = start->offset == kNoOffset && committed->has_file && committed->offset == kNoOffset;
  out_.is_start_known = start->has_file && !are_foreign;
  if (!job_.keeps_epochs) return absl::OkStatus();
  absl::StatusOr<std::vector<EpochStart>> listed = ReadKafkaEpochs(job_.files, job_.from);
  if (!listed.ok()) return listed.status();
  listed_epochs_ = *std::move(listed);
  return absl::OkStatus();
}

// Notes that the next batch, which begins at `base`, has `epoch`. Compaction may have removed an epoch's first batches,
// or all of them, and differently on each replica. So Kafka's own list says where the epochs begin within a gap.
void Copier::NoteEpoch(Epoch epoch, Offset base) {
  std::vector<EpochStart>& epochs = out_.epochs;
  const auto begin = [&](Epoch next, Offset start) {
    if (!epochs.empty() && epochs.back().epoch >= next) return;
    start = std::max(start, out_.start);
    while (!epochs.empty() && epochs.back().start >= start) epochs.pop_back();
    epochs.push_back({next, epochs.empty() ? out_.start : start});
  };
  for (; next_listed_ < listed_epochs_.size() && listed_epochs_[next_listed_].epoch <= epoch; ++next_listed_) {
    const EpochStart& listed = listed_epochs_[next_listed_];
    if (end_ <= listed.start && listed.start <= base) begin(listed.epoch, listed.start);
  }
  begin(epoch, base);
}

// An emptied log needs its last epoch, or a stale replica that still has the deleted records would look better.
void Copier::FinishEpochs() {
  if (!out_.segments.empty()) return;
  for (const EpochStart& listed : listed_epochs_) {
    if (listed.start <= out_.end) out_.source_epoch = std::max(out_.source_epoch, listed.epoch);
  }
  out_.epochs = {{out_.source_epoch, out_.start}};
}

absl::Status Copier::CheckFormat() const {
  if (!old_message_.has_value() || old_message_->last < out_.start) return absl::OkStatus();
  return InvalidError(absl::StrCat(job_.from, " has records in the old message format v", old_message_->format,
                                   " (before Kafka 0.11), up to offset ", old_message_->last.value(),
                                   ". quorate stores only format v2: copy this topic with MirrorMaker 2, or delete the "
                                   "records before offset ",
                                   old_message_->last.value() + 1, " with kafka-delete-records.sh"));
}

// Returns true if an unused tail of `source` is harmless. A segment can be preallocated or recycled, and a crash then
// leaves zeros or old bytes after the last batch. But damage can look the same, so this function checks that no record
// is missing:
// * If another segment follows, the batches of `source` must end at that segment's base offset.
// * If `source` is the last segment, its batches must reach the high watermark in Kafka's checkpoint file.
bool Copier::MayEndEarly(const LogSegment& source) const {
  if (&source != &sources_.back()) return (&source + 1)->base == end_;
  return out_.committed <= std::max(end_, source.base);
}

absl::Status Copier::MakeDirectory() {
  if (absl::Status status = RemoveCopy(job_.files, job_.data_directory); !status.ok()) return status;
  return job_.files->CreateDirectories(out_.directory);
}

absl::Status Copier::Check(const wire::Batch& batch, Offset segment_base, const std::string& path, uint64_t position) {
  const wire::BatchHeader& header = batch.header;
  if (header.last_offset_delta < 0 || header.records_count < 0 ||
      header.records_count > int64_t{header.last_offset_delta} + 1) {
    return CorruptionError(path, position, "a batch's record count doesn't match its offset range");
  }
  // A segment's offsets lie within INT32_MAX of its base. The checksum doesn't cover a batch's base offset.
  if (header.base_offset - segment_base.value() > INT32_MAX - header.last_offset_delta) {
    return CorruptionError(path, position, "a batch's offset is too high for its segment");
  }
  if (header.partition_leader_epoch < epoch_) {
    return CorruptionError(
        path, position,
        absl::StrCat("a batch of leader epoch ", header.partition_leader_epoch, " lies behind one of epoch ", epoch_,
                     " (that is, later in the log). Leader epochs must not decrease within a log"));
  }
  epoch_ = header.partition_leader_epoch;
  out_.source_epoch = Epoch(std::max(epoch_, 0));
  if (job_.keeps_epochs) NoteEpoch(out_.source_epoch, Offset(header.base_offset));
  end_ = Offset(header.next_offset());
  return CheckFormat();
}

absl::Status Copier::CopySegment(const LogSegment& source) {
  const std::string path = JoinPath(job_.from, OffsetFileName(source.base, kLogSuffix));
  if (source.base < end_) {
    return CorruptionError(path, 0,
                           absl::StrCat("it overlaps the previous segment, which ends at offset ", end_.value()));
  }
  const Offset expected = std::max(end_, out_.start);
  if (source.base > expected) out_.offsets_between_segments += static_cast<uint64_t>(source.base - expected);
  absl::StatusOr<std::unique_ptr<File>> file = job_.files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  LogScanner scanner(*std::move(file), path, source);
  LogWriter::Options options;
  options.files = job_.files;
  options.directory = out_.directory;
  options.limits.segment_bytes = INT32_MAX;
  options.limits.segment_age = absl::InfiniteDuration();
  options.pass = kImportPass;
  LogWriter writer(std::move(options), {});
  const auto last = std::find_if(sources_.rbegin(), sources_.rend(), [](const auto& one) { return one.bytes > 0; });
  const bool drops_placeholders = job_.drops_placeholders && last != sources_.rend() && source.base < last->base;
  while (true) {
    const uint64_t position = scanner.position();
    const absl::StatusOr<std::optional<wire::Batch>> batch = scanner.Next();
    if (const std::optional<OldMessage> old = batch.ok() ? std::nullopt : scanner.SkipOldMessage()) {
      old_message_ = old;
      end_ = std::max(end_, old->last + 1);
      continue;
    }
    // A crash can leave a recycled file with its new name, before its first write.
    const bool may_be_unwritten = &source == &sources_.back() && source.base == end_;
    if (!batch.ok() && MayEndEarly(source) &&
        (scanner.IsAtUnusedTail() || (may_be_unwritten && scanner.BeginsBefore(sources_.front().base)))) {
      break;
    }
    if (!batch.ok()) return batch.status();
    if (!batch->has_value()) break;
    if (absl::Status status = Check(**batch, source.base, path, position); !status.ok()) return status;
    if (drops_placeholders && (*batch)->header.records_count == 0 && (*batch)->header.producer_id < 0) continue;
    absl::StatusOr<std::string> copied = job_.rewrite ? job_.rewrite(**batch) : std::string((*batch)->bytes);
    if (!copied.ok()) return copied.status();
    std::string bytes = *std::move(copied);
    ShiftProducerId(&bytes);
    wire::SetLeaderEpoch((job_.keeps_epochs ? out_.source_epoch : kImportEpoch).value(), bytes.data());
    absl::string_view view = bytes;
    if (job_.on_batch) job_.on_batch(*wire::TakeBatch(&view));
    if (writer.segments().empty()) {
      if (absl::Status status = writer.BeginSegment(source.base); !status.ok()) return status;
    }
    ++out_.batches;
    out_.bytes += bytes.size();
    if (absl::Status status = writer.Append(std::move(bytes)); !status.ok()) return status;
    if (job_.on_progress && out_.bytes - reported_bytes_ >= kProgressBytes) {
      reported_bytes_ = out_.bytes;
      job_.on_progress(out_.bytes, all_bytes_);
    }
  }
  if (writer.segments().empty()) return absl::OkStatus();  // an empty segment isn't copied; it only marks the log end
  if (absl::Status status = writer.Finish(); !status.ok()) return status;
  if (absl::Status status = writer.MakeIndexes(); !status.ok()) return status;
  if (absl::Status status = writer.SyncFiles(); !status.ok()) return status;
  out_.segments.push_back(writer.segments().front());
  out_.segments.back().pass = kImportPass;
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CopiedLog> CopyLog(const LogCopy& job) { return Copier(job).Run(); }

absl::StatusOr<uint64_t> SourceBytes(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<LogSegment>> sources = FindSources(files, directory);
  if (!sources.ok()) return sources.status();
  uint64_t bytes = 0;
  for (const LogSegment& source : *sources) bytes += source.bytes;
  return bytes;
}

absl::StatusOr<Offset> SourceEnd(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<LogSegment>> sources = FindSources(files, directory);
  if (!sources.ok()) return sources.status();
  const std::string path = JoinPath(directory, OffsetFileName(sources->back().base, kLogSuffix));
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  LogScanner scanner(*std::move(file), path, sources->back());
  for (Offset end = sources->back().base;;) {
    const absl::StatusOr<std::optional<wire::Batch>> batch = scanner.Next();
    if (batch.ok()) {
      if (!batch->has_value()) return end;
      end = Offset((*batch)->header.next_offset());
    } else if (const std::optional<OldMessage> old = scanner.SkipOldMessage()) {
      end = old->last + 1;
    } else if (scanner.IsAtUnusedTail()) {
      return end;
    } else {
      return batch.status();
    }
  }
}

// The shift must be added, not ORed in. A log that has been imported before can contain both id 5 and id 2^48 + 5, and
// an OR would turn them into the same id.
int64_t ImportedProducerId(int64_t id) {
  return id < 0 || id > INT64_MAX - kImportedProducerIdShift ? id : id + kImportedProducerIdShift;
}

absl::Status RemoveCopy(FileSystem* files, const std::string& data_directory) {
  const std::string directory = JoinPath(data_directory, kCopyDirectoryName);
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) return UnlessMissing(names.status());
  for (const std::string& name : *names) {
    if (absl::Status status = UnlessMissing(files->Remove(JoinPath(directory, name))); !status.ok()) return status;
  }
  return UnlessMissing(files->Remove(directory));
}

absl::StatusOr<Change> PlaceCopy(FileSystem* files, const std::string& path, SharedCatalog* catalog,
                                 const PartitionKey& key, const CopiedLog& log, AppendTime now) {
  const std::optional<std::string> topic = catalog->With([&](Catalog& all) -> std::optional<std::string> {
    PartitionLog* partition = all.Find(key);
    if (partition == nullptr || !partition->IsUnused()) return std::nullopt;
    partition->pass = kImportPass;
    return partition->topic;
  });
  if (!topic.has_value()) return InvalidError("can't import the log: the partition has records, or doesn't exist");
  const PartitionDirectories directories(files, path);
  if (absl::Status status = directories.Replace(key, *topic, log.directory); !status.ok()) return status;
  Change change;
  change.type = Change::Type::kImport;
  change.epoch = kImportEpoch;
  change.segments = log.segments;
  // The import is a segment's last write (K-L34), unless a move has brought the time of the last append along.
  for (LogSegment& segment : change.segments) {
    if (segment.max_timestamp_offset == kNoOffset) segment.max_timestamp = now.wall_ms;
    if (!segment.appended.is_known()) segment.appended = now;
  }
  change.start = log.start;
  change.offset = log.end;
  if (!log.epochs.empty()) {
    change.epochs = log.epochs;
    change.segment_bytes = log.epochs.size();
    change.segment_base = std::clamp(log.committed, log.start, log.end);
  }
  return change;
}

}  // namespace quorate::journal
