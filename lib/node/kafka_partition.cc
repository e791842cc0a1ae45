#include "node/kafka_partition.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "broker/batch_walk.h"
#include "journal/errors.h"
#include "journal/import/log_copy.h"
#include "journal/names.h"
#include "partition/producers.h"
#include "wire/writer.h"

namespace quorate::node {
namespace {

// Tracks the transactions in a log's batches, and encodes them as Kafka's .txnindex and producer snapshot files.
class KafkaTransactionFiles {
 public:
  void Observe(const wire::Batch& batch) {
    if (!batch.header.is_transactional()) return;
    const std::vector<BufferSlice> slices = {BufferSlice{nullptr, batch.bytes}};
    broker::BatchWalk walk(slices);
    wire::BatchHeader header;
    if (!walk.Next(&header)) return;
    const partition::BatchInfo info = broker::ToInfo(header, walk);
    producers_.Observe(info, std::max<int64_t>(header.max_timestamp, 0));
    producers_.OnHighWatermark(info.end());
    if (info.marker == partition::Marker::kAbort) last_stable_[info.base] = producers_.LastStable(info.end());
  }

  // Returns a map from file name to file content. Also adds the numbers of aborted and open transactions to `result`.
  std::map<std::string, std::string> Encode(const journal::CopiedLog& log, ExportedPartition* result) const {
    std::map<std::string, std::string> files;
    for (const partition::Producers::Aborted& aborted : producers_.AbortedIn(log.start, log.end)) {
      // An unknown last stable offset is written as 0. Kafka uses this field only to end its search of the index early,
      // so a 0 just makes the search longer.
      const auto stable = last_stable_.find(aborted.last);
      wire::Writer entry;
      entry.Int(int16_t{0});  // the version
      entry.Int(aborted.producer_id);
      entry.Int(aborted.first.value());
      entry.Int(aborted.last.value());
      entry.Int(stable == last_stable_.end() ? int64_t{0} : stable->second.value());
      const auto next = std::ranges::upper_bound(log.segments, aborted.last, {}, &journal::LogSegment::base);
      absl::StrAppend(&files[journal::OffsetFileName((next - 1)->base, ".txnindex")], entry.own());
      ++result->aborted_transactions;
    }
    files[journal::OffsetFileName(log.end, ".snapshot")] = EncodeSnapshot(result);
    return files;
  }

 private:
  // The snapshot lists only producers with an open transaction, and omits their sequence numbers. That is enough,
  // because no client of the Kafka cluster will write with the copied log's producer ids.
  std::string EncodeSnapshot(ExportedPartition* result) const {
    wire::Writer body;
    body.Int(int32_t{0});  // the number of producers, patched below
    for (const partition::Producers::Description& producer : producers_.Describe()) {
      if (producer.transaction == kNoOffset) continue;
      body.Int(producer.id);
      body.Int(producer.epoch);
      body.Int(int32_t{-1});  // the last batch's sequence
      body.Int(int64_t{-1});  // the last batch's offset
      body.Int(int32_t{0});   // the last batch's offset delta
      body.Int(producer.timestamp_ms);
      body.Int(int32_t{-1});  // the coordinator epoch; -1, because Kafka's coordinators have their own epochs
      body.Int(producer.transaction.value());
      ++result->open_transactions;
    }
    body.PatchInt32(0, static_cast<int32_t>(result->open_transactions));
    wire::Writer head;
    head.Int(int16_t{1});  // the version
    head.Int(Crc32c(body.own()));
    return absl::StrCat(head.own(), body.own());
  }

  partition::Producers producers_{SIZE_MAX};
  std::map<Offset, Offset> last_stable_;  // abort marker's offset → last stable offset after it
};

absl::Status ReplaceKafkaFile(FileSystem* files, const std::string& path, absl::string_view bytes) {
  const std::string draft = absl::StrCat(path, ".tmp");
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(draft, OpenMode::kOpenOrCreate);
  absl::Status status = file.status();
  if (status.ok()) status = (*file)->Truncate(0);
  if (status.ok()) status = (*file)->WriteAt(0, {bytes});
  if (status.ok()) status = (*file)->Sync();
  return status.ok() ? files->Rename(draft, path) : status;
}

// Returns the files that the copy replaces: the files of empty segments, and the leftovers of an interrupted export.
absl::StatusOr<std::vector<std::string>> FilesToReplace(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok() || std::ranges::find(*names, journal::kPartitionMetadataName) == names->end()) {
    return journal::InvalidError(absl::StrCat(directory,
                                              " is no partition's directory: create the topic in Kafka, stop "
                                              "that broker, and name TOPIC-PARTITION in its log.dirs"));
  }
  std::vector<std::string> paths;
  for (const std::string& name : *names) {
    const auto has_suffix = [&](const char* suffix) { return journal::ParseOffsetFileName(name, suffix).has_value(); };
    if (!std::ranges::any_of(std::array{".log", ".index", ".timeindex", ".txnindex", ".snapshot"}, has_suffix))
      continue;
    paths.push_back(journal::JoinPath(directory, name));
    if (!has_suffix(".log")) continue;
    const absl::StatusOr<std::unique_ptr<File>> file = files->Open(paths.back(), OpenMode::kRead);
    const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
    if (!size.ok()) return size.status();
    if (*size == 0) continue;
    return journal::InvalidError(absl::StrCat(paths.back(),
                                              " has records: export into a new topic. If it is left from "
                                              "an interrupted export, remove the directory's .log files"));
  }
  return paths;
}

// Writes the log start offset to Kafka's log-start-offset-checkpoint file. Segment names can't convey that offset,
// because it may lie inside a segment.
absl::Status SetKafkaLogStart(FileSystem* files, const std::string& directory, Offset start) {
  const size_t slash = directory.rfind('/');
  const size_t dash = directory.rfind('-');
  if (slash == std::string::npos || dash == std::string::npos || dash < slash) {
    return journal::InvalidError(absl::StrCat(directory, " isn't named TOPIC-PARTITION"));
  }
  const std::string parent = directory.substr(0, slash + 1);
  const std::string path = absl::StrCat(parent, "log-start-offset-checkpoint");
  const std::string key =
      absl::StrCat(directory.substr(slash + 1, dash - slash - 1), " ", directory.substr(dash + 1), " ");
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  std::string text;
  absl::Status status = journal::UnlessMissing(file.status());
  if (file.ok()) status = (*file)->ReadAt(0, size_t{64} << 20, &text);
  std::vector<std::string> entries = {absl::StrCat(key, start.value())};
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    if (absl::StrContains(line, ' ') && !absl::StartsWith(line, key)) entries.emplace_back(line);
  }
  const std::string updated = absl::StrCat("0\n", entries.size(), "\n", absl::StrJoin(entries, "\n"), "\n");
  if (status.ok()) status = ReplaceKafkaFile(files, path, updated);
  return status.ok() ? files->SyncDirectory(parent) : status;
}

// Syncs the transaction files before it renames any segment into place, so that Kafka never finds records without their
// transaction state.
absl::Status PlaceKafkaFiles(FileSystem* files, const std::string& directory, const journal::CopiedLog& log,
                             std::map<std::string, std::string> small_files) {
  const auto suffixes = {journal::kIndexSuffix, journal::kTimeIndexSuffix, journal::kLogSuffix};
  // Add an empty segment, whose name tells Kafka the log end offset. Kafka can't derive that offset from the records,
  // because compaction or deletion may have removed the last ones.
  for (const absl::string_view suffix : suffixes) small_files[journal::OffsetFileName(log.end, suffix)] = "";
  absl::Status status = SetKafkaLogStart(files, directory, log.start);
  for (const auto& [name, bytes] : small_files) {
    if (status.ok()) status = ReplaceKafkaFile(files, journal::JoinPath(directory, name), bytes);
  }
  if (status.ok()) status = files->SyncDirectory(directory);
  for (const journal::LogSegment& segment : log.segments) {
    for (const absl::string_view suffix : suffixes) {
      if (!status.ok()) return status;
      const std::string copied = journal::CleanedFileName(segment.base, suffix, journal::kImportPass);
      status = files->Rename(journal::JoinPath(log.directory, copied),
                             journal::JoinPath(directory, journal::OffsetFileName(segment.base, suffix)));
    }
  }
  return status.ok() ? files->SyncDirectory(directory) : status;
}

}  // namespace

absl::StatusOr<ExportedPartition> WriteKafkaPartition(const std::string& from, const journal::KnownPartition& partition,
                                                      const PartitionExport& job) {
  const absl::StatusOr<std::vector<std::string>> replaced = FilesToReplace(job.files, job.directory);
  if (!replaced.ok()) return replaced.status();
  KafkaTransactionFiles transactions;
  const absl::StatusOr<journal::CopiedLog> log =
      journal::CopyLog({job.files, from, job.directory, [&](const wire::Batch& batch) { transactions.Observe(batch); },
                        job.on_progress});
  absl::Status status = log.status();
  // The copy may start above partition.start, because a compacted log may begin with a gap.
  if (status.ok() && (log->start < partition.start || log->end != partition.end)) {
    status = journal::InvalidError(absl::StrCat(from, " has the offsets ", log->start.value(), " to ", log->end.value(),
                                                " instead of ", partition.start.value(), " to ", partition.end.value(),
                                                ": start the node, and shut it down gracefully"));
  }
  for (const std::string& path : *replaced) {
    if (status.ok()) status = job.files->Remove(path);
  }
  ExportedPartition result{.start = log.ok() ? log->start : kNoOffset, .end = partition.end};
  if (status.ok()) status = PlaceKafkaFiles(job.files, job.directory, *log, transactions.Encode(*log, &result));
  status.Update(journal::RemoveCopy(job.files, job.directory));
  if (!status.ok()) return status;
  return result;
}

}  // namespace quorate::node
