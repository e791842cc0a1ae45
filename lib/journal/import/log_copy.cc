#include "journal/import/log_copy.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "journal/errors.h"
#include "journal/file_names.h"
#include "journal/segments/log_segment.h"
#include "journal/segments/log_writer.h"
#include "journal/segments/partition_directories.h"
#include "quorate/file_system.h"
#include "wire/record_batch.h"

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

// This value is added to each imported producer id, so that the id is above any id that a cluster hands out.
//
// The value must be added, not ORed in. A log that has been imported before can contain both id 5 and id 2^48 + 5, and
// an OR would turn them into the same id.
constexpr int64_t kImportedIdShift = int64_t{1} << 48;

void ShiftProducerId(const wire::Batch& batch, char* copy) {
  wire::BatchHeader header = batch.header;
  if (header.producer_id < 0 || header.producer_id > INT64_MAX - kImportedIdShift) return;
  header.producer_id += kImportedIdShift;
  header.crc = wire::CrcOf(header, batch.records());
  wire::WriteBatchHeader(header, copy);
}

constexpr uint64_t kProgressBytes = 64u << 20;
constexpr size_t kCheckpointBytesMax = 64u << 20;
constexpr absl::string_view kStartsName = "log-start-offset-checkpoint";
constexpr absl::string_view kWatermarksName = "replication-offset-checkpoint";

class Copier {
 public:
  explicit Copier(const LogCopy& job) : job_(job) { out_.directory = JoinPath(job.data_directory, kCopyDirectoryName); }

  absl::StatusOr<CopiedLog> Run() {
    if (absl::Status status = FindFiles(); !status.ok()) return status;
    if (absl::Status status = FindStart(); !status.ok()) return status;
    if (absl::Status status = MakeDirectory(); !status.ok()) return status;
    for (size_t i = 0; i < sources_.size(); ++i) {
      const bool is_deleted = i + 1 < sources_.size() && sources_[i + 1].base <= out_.start;
      if (is_deleted) continue;
      if (absl::Status status = CopySegment(sources_[i]); !status.ok()) return status;
    }
    out_.end = std::max(end_, sources_.back().base);
    const Offset committed = ReadCheckpoint(kWatermarksName).value_or(kNoOffset);
    if (committed > out_.end) out_.offsets_after_segments = static_cast<uint64_t>(committed - out_.end);
    out_.start = std::clamp(out_.start, sources_.front().base, out_.end);
    if (job_.drops_placeholders && !out_.segments.empty()) out_.start = std::max(out_.start, out_.segments[0].base);
    if (out_.start == out_.end) out_.segments.clear();  // the source log has no undeleted records
    if (job_.on_progress) job_.on_progress(all_bytes_, all_bytes_);
    if (absl::Status status = job_.files->SyncDirectory(out_.directory); !status.ok()) return status;
    return std::move(out_);
  }

 private:
  absl::Status FindFiles();
  [[nodiscard]] absl::StatusOr<Offset> ReadCheckpoint(absl::string_view name) const;
  absl::Status FindStart();
  [[nodiscard]] bool MayEndEarly(const LogSegment& source) const;
  absl::Status MakeDirectory();
  absl::Status CopySegment(const LogSegment& source);
  absl::Status Check(const wire::Batch& batch, Offset segment_base, const std::string& path, uint64_t position);

  const LogCopy& job_;
  std::vector<LogSegment> sources_;  // only `base` and `bytes` are set
  uint64_t all_bytes_ = 0;
  uint64_t reported_bytes_ = 0;
  Offset end_;          // end offset of the batches copied so far
  int32_t epoch_ = -1;  // the original leader epoch of the last copied batch
  CopiedLog out_;
};

absl::Status Copier::FindFiles() {
  const absl::StatusOr<std::vector<std::string>> names = job_.files->List(job_.from);
  if (!names.ok()) {
    return InvalidError(absl::StrCat("the directory ", job_.from, " can't be read: ", names.status().message()));
  }
  for (const std::string& name : *names) {
    if (absl::EndsWith(name, ".swap")) {
      return InvalidError(absl::StrCat(JoinPath(job_.from, name),
                                       " is left from an interrupted compaction: start that Kafka broker once "
                                       "more, and stop it in order (with a graceful shutdown)"));
    }
    const std::optional<Offset> base = ParseOffsetFileName(name, kLogSuffix);
    if (!base.has_value()) continue;
    const absl::StatusOr<std::unique_ptr<File>> file = job_.files->Open(JoinPath(job_.from, name), OpenMode::kRead);
    if (!file.ok()) return file.status();
    const absl::StatusOr<uint64_t> bytes = (*file)->Size();
    if (!bytes.ok()) return bytes.status();
    sources_.push_back(LogSegment{*base, *bytes});
    all_bytes_ += *bytes;
  }
  if (sources_.empty()) {
    return InvalidError(absl::StrCat(job_.from,
                                     " is no partition's directory: it has no file like 00000000000000000000.log. "
                                     "Specify a TOPIC-PARTITION directory from the Kafka broker's log.dirs"));
  }
  return absl::OkStatus();  // List() sorts the zero-padded names, so sources_ is in offset order
}

// Looks a partition up in Kafka's checkpoint file `name`, and returns its offset, or 0 if there is no entry.
// `directory` is the partition's directory, and the checkpoint file is in its parent. Returns kNoOffset if the file is
// missing, or if the directory isn't named TOPIC-PARTITION.
absl::StatusOr<Offset> ReadCheckpointOf(FileSystem* files, absl::string_view directory, absl::string_view name) {
  while (absl::EndsWith(directory, "/")) directory.remove_suffix(1);
  const size_t slash = directory.rfind('/');
  const absl::string_view partition = slash == absl::string_view::npos ? directory : directory.substr(slash + 1);
  const absl::string_view parent = slash == absl::string_view::npos ? "." : directory.substr(0, slash);
  const size_t dash = partition.rfind('-');
  uint32_t index = 0;
  if (dash == absl::string_view::npos || !absl::SimpleAtoi(partition.substr(dash + 1), &index)) return kNoOffset;
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(JoinPath(parent, name), OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return kNoOffset;
  if (!file.ok()) return file.status();
  std::string text;
  if (absl::Status status = (*file)->ReadAt(0, kCheckpointBytesMax, &text); !status.ok()) return status;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::vector<absl::string_view> words = absl::StrSplit(line, ' ');
    int64_t offset = 0;
    if (words.size() != 3 || partition != absl::StrCat(words[0], "-", words[1])) continue;
    if (absl::SimpleAtoi(words[2], &offset)) return Offset(offset);
  }
  return Offset(0);
}

// The checkpoint file is in the parent of the partition's directory. The path may contain symbolic links, so this
// function looks in two places:
// 1. The parent of the path as the user gave it. The file is there if Kafka's partition directory is a link to
//    another disk.
// 2. The parent of the resolved path. The file is there if the user gave "." or a link to Kafka's partition directory.
absl::StatusOr<Offset> Copier::ReadCheckpoint(absl::string_view name) const {
  absl::StatusOr<Offset> given = ReadCheckpointOf(job_.files, job_.from, name);
  if (!given.ok() || *given > Offset(0)) return given;
  const absl::StatusOr<std::string> path = job_.files->AbsolutePath(job_.from);
  if (!path.ok()) return path.status();
  absl::StatusOr<Offset> resolved = ReadCheckpointOf(job_.files, *path, name);
  if (!resolved.ok()) return resolved;
  return std::max(*given, *resolved);
}

// Takes the log start offset from Kafka's checkpoint file, because the log may start in the middle of a segment.
absl::Status Copier::FindStart() {
  const absl::StatusOr<Offset> start = ReadCheckpoint(kStartsName);
  if (!start.ok()) return start.status();
  out_.is_start_known = *start != kNoOffset;
  out_.start = std::max(sources_.front().base, *start);
  // Kafka's checkpoint file omits a partition whose log starts at its first segment's base offset. ReadCheckpoint then
  // returns 0, so a 0 doesn't mean that offsets are missing before the first segment.
  if (*start > Offset(0)) out_.offsets_before_segments = static_cast<uint64_t>(out_.start - *start);
  return absl::OkStatus();
}

// Returns true if an unused tail of `source` is harmless. A segment can be preallocated or recycled, and a crash then
// leaves zeros or old bytes after the last batch. But damage can look the same, so this function checks that no record
// is missing:
// * If another segment follows, the batches of `source` must end at that segment's base offset.
// * If `source` is the last segment, its batches must reach the high watermark in Kafka's checkpoint file.
bool Copier::MayEndEarly(const LogSegment& source) const {
  if (&source != &sources_.back()) return (&source + 1)->base == end_;
  const absl::StatusOr<Offset> committed = ReadCheckpoint(kWatermarksName);
  return committed.ok() && *committed <= std::max(end_, source.base);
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
  end_ = Offset(header.next_offset());
  return absl::OkStatus();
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
    std::string bytes((*batch)->bytes);
    ShiftProducerId(**batch, bytes.data());
    wire::SetLeaderEpoch(kImportEpoch.value(), bytes.data());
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
                                 const PartitionKey& key, const CopiedLog& log, int64_t now_ms) {
  const std::optional<std::string> topic = catalog->With([&](Catalog& now) -> std::optional<std::string> {
    PartitionLog* partition = now.Find(key);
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
  // A segment without timestamps ages by its last write (K-L34), which is the import.
  for (LogSegment& segment : change.segments) {
    if (segment.max_timestamp_offset == kNoOffset) segment.max_timestamp = now_ms;
  }
  change.start = log.start;
  change.offset = log.end;
  return change;
}

}  // namespace quorate::journal
