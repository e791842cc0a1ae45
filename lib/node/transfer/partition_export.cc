// An *export* copies a partition's log from this node to a Kafka broker. Both must be stopped.
//
// The *journal* is the write-ahead log that all partitions of a data directory share. To *settle* batches means to copy
// them from the journal to the partitions' segments.
//
// Kafka keeps a log's transaction state in *transaction files*. Each segment with an abort marker has a .txnindex file.
// A producer snapshot lists the open transactions.
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/import/kafka_files.h"
#include "broker/journal/import/log_copy.h"
#include "broker/journal/journal.h"
#include "broker/replicas/batch_walk.h"
#include "cluster/partition/producers.h"
#include "node/transfer/stopped_node.h"
#include "quorate/partition_import.h"
#include "quorate/status.h"
#include "wire/writer.h"

namespace quorate {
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
      // Write 0 if the last stable offset is unknown. Kafka uses that field only to end its search of the index early,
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
  // The snapshot lists only producers with an open transaction. It omits their sequence numbers, because no Kafka
  // client will write with these producer ids.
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

// Fails if Kafka is running. Kafka creates an empty segment file for each new partition, and the export removes that
// file. A running Kafka broker would keep appending to the removed file, and would lose the appended records.
absl::Status CheckKafkaStopped(const PartitionExport& job) {
  if (!node::IsKafkaRunning(job.files, journal::JoinPath(job.directory, ".."))) return absl::OkStatus();
  return MakeError(Reason::kInUse, Outcome::kNotApplied,
                   absl::StrCat("a Kafka broker is running on ", job.directory, ": stop it first"));
}

// Fails if `directory` lies in a quorate node's data directory. A node uses only the segments that its journal has
// recorded, so it wouldn't use the exported segments.
absl::Status CheckNotQuorate(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(journal::JoinPath(directory, ".."));
  const auto is_journal_file = [](const std::string& name) { return journal::ParseSegmentName(name).has_value(); };
  if (!names.ok() || std::ranges::none_of(*names, is_journal_file)) return absl::OkStatus();
  return journal::InvalidError(
      absl::StrCat(directory,
                   " belongs to a quorate node, not to a Kafka broker. To copy a partition between quorate "
                   "nodes, use quorate reassign-partitions or quorate storage import-partition"));
}

// Returns the files in Kafka's directory that the export replaces: the files of empty segments, and the leftovers of an
// interrupted export.
absl::StatusOr<std::vector<std::string>> FilesToReplace(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok() || std::ranges::find(*names, journal::kPartitionMetadataName) == names->end()) {
    return journal::InvalidError(absl::StrCat(directory,
                                              " is no partition's directory. Create the topic in Kafka, and stop "
                                              "the Kafka broker. Then export to the directory TOPIC-PARTITION "
                                              "in that broker's log.dirs"));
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
                                              " has records: export into a new topic. If that file is left from "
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
  const std::string path = absl::StrCat(parent, journal::kKafkaStartsName);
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

// Moves the copied log into Kafka's directory. Syncs the transaction files before it moves any segment, so that Kafka
// never finds records without their transaction state.
absl::Status PlaceKafkaFiles(FileSystem* files, const std::string& directory, const journal::CopiedLog& log,
                             std::map<std::string, std::string> small_files) {
  const auto suffixes = {journal::kIndexSuffix, journal::kTimeIndexSuffix, journal::kLogSuffix};
  // Add an empty segment, whose name tells Kafka the log end offset. Kafka can't derive that offset from the records,
  // because compaction or deletion may have removed the last records.
  for (const absl::string_view suffix : suffixes) small_files[journal::OffsetFileName(log.end, suffix)] = "";
  // Replace Kafka's epoch file. The old file describes an empty log, and would make Kafka's followers truncate the
  // exported records.
  small_files["leader-epoch-checkpoint"] =
      absl::StrCat("0\n1\n", journal::kImportEpoch.value(), " ", log.start.value(), "\n");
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

// Copies a partition's log into the log directory of a stopped Kafka broker. Also writes the transaction files. Without
// those files, Kafka would serve the records of aborted and open transactions as committed.
//
// `from` is the partition's directory on this node. The caller must have settled all of the partition's batches.
// `job.files` must be set, and `job.directory` must be the destination's absolute path.
absl::StatusOr<ExportedPartition> WriteKafkaPartition(const std::string& from, const journal::KnownPartition& partition,
                                                      const PartitionExport& job) {
  if (absl::Status foreign = CheckNotQuorate(job.files, job.directory); !foreign.ok()) return foreign;
  if (absl::Status stopped = CheckKafkaStopped(job); !stopped.ok()) return stopped;
  const absl::StatusOr<std::vector<std::string>> replaced = FilesToReplace(job.files, job.directory);
  if (!replaced.ok()) return replaced.status();
  KafkaTransactionFiles transactions;
  // A log whose records are all deleted may have no segment. Kafka still needs its end offset, to continue from there.
  absl::StatusOr<journal::CopiedLog> log = journal::CopiedLog{{}, {}, partition.start, partition.end};
  if (partition.start < partition.end) {
    // Kafka's search by timestamp finds nothing if it lands in a segment that has only placeholders.
    log = journal::CopyLog({job.files, from, job.directory,
                            [&](const wire::Batch& batch) { transactions.Observe(batch); }, job.on_progress,
                            /*drops_placeholders=*/true});
  }
  absl::Status status = log.status();
  // The copy may start above partition.start, because a compacted log may begin with a gap.
  if (status.ok() && (log->start < partition.start || log->end != partition.end)) {
    status = journal::InvalidError(absl::StrCat(from, " has the offsets ", log->start.value(), " to ", log->end.value(),
                                                " instead of ", partition.start.value(), " to ", partition.end.value(),
                                                ": start the node, and shut it down gracefully"));
  }
  if (status.ok()) status = CheckKafkaStopped(job);  // Kafka may have started during the copy
  for (const std::string& path : *replaced) {
    if (status.ok()) status = job.files->Remove(path);
  }
  ExportedPartition result{.start = log.ok() ? log->start : kNoOffset, .end = partition.end};
  if (status.ok()) status = PlaceKafkaFiles(job.files, job.directory, *log, transactions.Encode(*log, &result));
  status.Update(journal::RemoveCopy(job.files, job.directory));
  if (!status.ok()) return status;
  return result;
}

// An out-of-sync replica may be the partition's only remaining copy, so the export warns instead of failing.
void WarnIfOutOfSync(const node::LocalReplica& replica, NodeId self, ExportedPartition* result) {
  const bool is_eligible = std::ranges::find(replica.info.elr, self) != replica.info.elr.end();
  if (replica.info.InIsr(self) || is_eligible) {
    // Even this replica may be behind. A killed node never learns that it has left the ISR, so its stored metadata
    // still lists it as in sync.
    ReplicaList others = replica.info.isr;
    std::erase(others, self);
    if (others.empty()) return;
    result->warnings.push_back(
        absl::StrCat(replica.name, " had other in-sync replicas when this node stopped (brokers ",
                     node::BrokerIdsText(others), "). If they kept running, this replica may lack the latest records"));
    return;
  }
  const ReplicaList& complete = replica.info.isr.empty() ? replica.info.elr : replica.info.isr;
  std::string warning = absl::StrCat("this replica of ", replica.name,
                                     " wasn't in the ISR when the node stopped, so it may lack the latest records");
  if (!complete.empty())
    absl::StrAppend(&warning, ". These brokers had all committed records: ", node::BrokerIdsText(complete));
  result->warnings.push_back(std::move(warning));
}

}  // namespace

// Opens the journal and settles its batches before copying the segments. After a crash, some batches may exist only in
// the journal.
absl::StatusOr<ExportedPartition> ExportPartition(const NodeOptions& options, const PartitionExport& job) {
  node::StoppedNode node(options, job.files, job.log_sink);
  absl::StatusOr<std::string> destination = node.files()->AbsolutePath(job.directory);
  if (!destination.ok()) return destination.status();
  while (absl::EndsWith(*destination, "/")) destination->pop_back();
  if (absl::Status status = node.OpenMetadata(); !status.ok()) return status;
  const absl::StatusOr<node::LocalReplica> replica = node.FindReplica(job.topic, job.partition);
  if (!replica.ok()) return replica.status();
  absl::Status status =
      node.CheckOutside(*destination, " is this node's own directory: export to a Kafka broker instead");
  if (status.ok()) status = node.OpenJournal();
  if (!status.ok()) return status;
  const std::vector<journal::DirectoryState> directories = node.journal()->Directories();
  if (absl::Status closed = node.CloseJournal(); !closed.ok()) return closed;
  PartitionExport resolved = job;
  resolved.files = node.files();
  resolved.directory = *destination;
  for (const journal::DirectoryState& directory : directories) {
    const auto known = std::ranges::find(directory.partitions, replica->key, &journal::KnownPartition::key);
    if (known == directory.partitions.end() || known->end == Offset(0)) continue;
    if (known->damaged) {
      return MakeError(
          Reason::kCorruption, Outcome::kNotApplied,
          absl::StrCat(replica->name, " is damaged here: export another replica, or repair this replica first"));
    }
    absl::StatusOr<ExportedPartition> result =
        WriteKafkaPartition(journal::JoinPath(directory.path, replica->name), *known, resolved);
    if (result.ok()) WarnIfOutOfSync(*replica, options.id, &*result);
    return result;
  }
  return journal::InvalidError(absl::StrCat(replica->name, " has no records here, so there is nothing to export"));
}

}  // namespace quorate
