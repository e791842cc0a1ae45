// An *import* copies a partition's log from a Kafka broker to this node. An *export* copies a log in the other
// direction. This node must be stopped in both cases.
//
// The *journal* is the write-ahead log that all partitions of a data directory share. To *settle* batches means to copy
// them from the journal to the partitions' segments.
//
// Kafka keeps a log's transaction state in *transaction files*. Each segment with an abort marker has a .txnindex file.
// A producer snapshot lists the open transactions.
#include "quorate/partition_import.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <future>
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
#include "broker/batch_walk.h"
#include "journal/catalog/catalog.h"
#include "journal/errors.h"
#include "journal/file_names.h"
#include "journal/import/log_copy.h"
#include "journal/journal.h"
#include "node/log_dirs.h"
#include "node/stored_metadata.h"
#include "partition/producers.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "wire/writer.h"

namespace quorate {
namespace {

constexpr absl::Duration kSettleMax = absl::Minutes(5);

absl::Status Bad(absl::string_view message) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, message);
}

std::string JoinIds(const ReplicaList& brokers) {
  return absl::StrJoin(brokers, ", ", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
}

template <typename Call>
absl::Status Wait(Call call) {
  const auto response = std::make_shared<std::promise<absl::Status>>();
  call([response](absl::Status status) { response->set_value(std::move(status)); });
  return response->get_future().get();
}

// Returns true if a running Kafka broker uses `directory`, a partition's directory inside Kafka's log.dirs. Kafka locks
// the file `.lock` in the parent directory with fcntl(2). This function calls fcntl itself, because File::TryLock
// doesn't see such a lock.
bool IsKafkaRunning(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::unique_ptr<File>> file =
      files->Open(journal::JoinPath(directory, "../.lock"), OpenMode::kRead);
  struct flock lock = {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  return file.ok() && ::fcntl((*file)->descriptor(), F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

// ---- Writing Kafka's files ------------------------------------------------------------------------------------------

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
  if (!IsKafkaRunning(job.files, job.directory)) return absl::OkStatus();
  return MakeError(Reason::kInUse, Outcome::kNotApplied,
                   absl::StrCat("a Kafka broker is running on ", job.directory, ": stop it first"));
}

// Fails if `directory` lies in a quorate node's data directory. A node uses only the segments that its journal has
// recorded, so it wouldn't use the exported segments.
absl::Status CheckNotQuorate(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(journal::JoinPath(directory, ".."));
  const auto is_journal_file = [](const std::string& name) { return journal::ParseSegmentName(name).has_value(); };
  if (!names.ok() || std::ranges::none_of(*names, is_journal_file)) return absl::OkStatus();
  return Bad(absl::StrCat(directory,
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

// ---- Import and export ----------------------------------------------------------------------------------------------

class Transfer {
 public:
  Transfer(const NodeOptions& options, PartitionImport import) : options_(options), import_(std::move(import)) {
    if (import_.files == nullptr) import_.files = PosixFileSystem();
    if (import_.log_sink == nullptr) import_.log_sink = NullLogSink();
    name_ = absl::StrCat(import_.topic, "-", import_.partition);
  }

  absl::StatusOr<ImportedPartition> Import() {
    absl::Status status = OpenDirectory();
    if (status.ok()) status = FindPartition();
    if (status.ok()) status = OpenRecords();
    if (status.ok()) status = CheckOutside();
    if (status.ok()) status = CheckPlaces();
    if (status.ok()) status = CopyAndImport();
    if (!status.ok()) return status;
    return result_;
  }

  absl::StatusOr<ExportedPartition> Export();

 private:
  absl::Status OpenDirectory();
  absl::Status FindPartition();
  absl::Status OpenRecords();
  absl::Status CheckOutside() const;
  absl::Status CheckPlaces();
  absl::Status CloseRecords();
  absl::Status CopyAndImport();
  absl::Status CheckRoom() const;
  void AddWarnings(const journal::CopiedLog& copy);
  void WarnIfOutOfSync(ExportedPartition* result) const;

  NodeOptions options_;
  PartitionImport import_;
  bool is_export_ = false;
  bool is_compacted_ = false;  // true if the topic's own cleanup.policy includes "compact"
  std::string name_;           // the partition's name, such as "orders-3"
  std::unique_ptr<DataDirectory> directory_;
  journal::PartitionKey key_;
  PartitionInfo partition_;  // from the metadata that the node had when it stopped
  node::RecordsDirectory records_;
  std::string target_;  // the directory in log.dirs that gets the partition
  ImportedPartition result_;
};

// Opens and locks the node's data directory. Fails if the node is running.
absl::Status Transfer::OpenDirectory() {
  if (!options_.is_broker) return Bad("this node holds no records, because its process.roles doesn't include broker");
  const absl::StatusOr<std::string> found = FindMetadataDirectory(options_, import_.files);
  if (!found.ok()) return found.status();
  options_.metadata_log_dir = *found;
  FileStorageOptions storage;
  storage.path = options_.metadata_dir();
  storage.segment_bytes = options_.metadata_segment_bytes;
  storage.files = import_.files;
  storage.log_sink = import_.log_sink;
  absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(storage));
  if (!directory.ok()) return directory.status();
  directory_ = *std::move(directory);
  const NodeId owner = directory_->identity().node_id;
  if (owner == options_.id) return absl::OkStatus();
  return MakeError(Reason::kWrongReplica, Outcome::kNotApplied,
                   absl::StrCat("the data directory ", options_.metadata_dir(), " belongs to node ", owner.value(),
                                ", but node.id is ", options_.id.value()));
}

absl::Status Transfer::FindPartition() {
  const absl::StatusOr<MetadataImagePtr> image = node::ReadStoredMetadata(directory_.get(), import_.log_sink.get());
  if (!image.ok()) return image.status();
  const std::optional<TopicInfo> topic = (*image)->FindTopic(import_.topic);
  if (!topic.has_value()) {
    if (is_export_) return Bad(absl::StrCat("this node knows no topic ", import_.topic));
    return Bad(absl::StrCat("this node knows no topic ", import_.topic,
                            ": create it with as many partitions as it had in Kafka, and then stop the node"));
  }
  const std::optional<PartitionInfo> partition = (*image)->FindPartition(topic->id, import_.partition);
  if (!partition.has_value()) {
    return Bad(absl::StrCat("the topic ", import_.topic, " has only the partitions 0 to ", topic->partition_count - 1));
  }
  if (!partition->HasReplica(options_.id)) {
    return Bad(absl::StrCat(name_, " is on other brokers (", JoinIds(partition->replicas), "): run the command there"));
  }
  partition_ = *partition;
  key_ = {topic->id.value(), import_.partition};
  const ConfigMap& configs = (*image)->TopicConfigs(topic->id);
  const auto policy = configs.find("cleanup.policy");
  is_compacted_ = policy != configs.end() && absl::StrContains(policy->second, "compact");
  for (const NodeId id : partition->replicas) {
    if (id != options_.id) result_.other_replicas.push_back(id);
  }
  return absl::OkStatus();
}

absl::Status Transfer::OpenRecords() {
  absl::StatusOr<node::RecordsDirectory> records =
      node::OpenRecords(options_, directory_->identity().cluster_id, directory_->identity().directory_id,
                        {import_.files, ThreadExecutorFactory(), SystemClock(), import_.log_sink});
  if (!records.ok()) return records.status();
  records_ = *std::move(records);
  return absl::OkStatus();
}

absl::Status Transfer::CheckOutside() const {
  const absl::StatusOr<std::string> theirs = import_.files->AbsolutePath(import_.directory);
  if (!theirs.ok()) return theirs.status();
  for (const journal::DirectoryState& directory : records_.journal->Directories()) {
    const absl::StatusOr<std::string> ours = import_.files->AbsolutePath(directory.path);
    if (!ours.ok()) return ours.status();
    if (absl::StartsWith(absl::StrCat(*theirs, "/"), absl::StrCat(*ours, "/"))) {
      if (is_export_) {
        return Bad(absl::StrCat(import_.directory, " is this node's own directory: export to a Kafka broker instead"));
      }
      return Bad(absl::StrCat(import_.directory, " lies in this node's own data directory: move it elsewhere first"));
    }
  }
  return absl::OkStatus();
}

absl::Status Transfer::CheckPlaces() {
  for (const journal::DirectoryState& directory : records_.journal->Directories()) {
    // Choose the same directory as the journal will: the one that already holds the partition, or else the first one.
    // An import opens the journal with quorate.version 0. At that version, the journal puts every new partition into
    // the first directory.
    const bool has_it = std::any_of(directory.partitions.begin(), directory.partitions.end(),
                                    [&](const journal::KnownPartition& known) { return known.key == key_; });
    if (target_.empty() || has_it) target_ = directory.path;
  }
  for (const journal::KnownPartition& known : records_.journal->Partitions()) {
    if (known.key != key_ || known.end == Offset(0)) continue;
    return Bad(
        absl::StrCat(name_, " has records here, or had some: its next offset is ", known.end.value(),
                     ". You can import only into a partition that never had records; delete the topic and create it "
                     "anew, or import into another topic"));
  }
  return absl::OkStatus();
}

absl::Status Transfer::CheckRoom() const {
  const absl::StatusOr<std::vector<std::string>> names = import_.files->List(import_.directory);
  uint64_t bytes = options_.broker.reserve_bytes;
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    const absl::StatusOr<std::unique_ptr<File>> file =
        import_.files->Open(absl::StrCat(import_.directory, "/", name), OpenMode::kRead);
    const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
    if (absl::EndsWith(name, ".log") && size.ok()) bytes += *size;
  }
  const absl::StatusOr<uint64_t> free = import_.files->FreeBytes(target_);
  if (!free.ok() || *free >= bytes) return absl::OkStatus();
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("copying the records needs ", bytes,
                                " bytes including quorate.data.reserve.bytes, but ", target_, " has ", *free, " free"));
}

absl::Status Transfer::CopyAndImport() {
  if (absl::Status room = CheckRoom(); !room.ok()) return room;
  partition::Producers producers;
  journal::LogCopy job;
  job.files = import_.files;
  job.from = import_.directory;
  job.data_directory = target_;
  job.on_progress = import_.on_progress;
  job.on_batch = [&producers](const wire::Batch& batch) {
    if (batch.header.producer_id < 0) return;
    const std::vector<BufferSlice> slices = {BufferSlice{nullptr, batch.bytes}};
    broker::BatchWalk walk(slices);
    wire::BatchHeader header;
    if (walk.Next(&header)) producers.Observe(broker::ToInfo(header, walk), std::max<int64_t>(header.max_timestamp, 0));
  };
  const absl::StatusOr<journal::CopiedLog> copy = journal::CopyLog(job);
  journal::Journal* journal = records_.journal.get();
  absl::Status status = copy.status();
  if (status.ok()) status = Wait([&](auto done) { journal->Create(key_, import_.topic, std::move(done)); });
  if (status.ok()) status = Wait([&](auto done) { journal->Import(key_, *copy, std::move(done)); });
  if (!status.ok()) {
    journal::RemoveCopy(import_.files, target_).IgnoreError();
    return status;
  }
  // Drop all producers that have no open transaction, because no client of this cluster uses the imported producer
  // ids. The producer snapshot needs only the open and aborted transactions.
  producers.Expire(/*now_ms=*/INT64_MAX, /*after_ms=*/0);
  const std::string snapshot = producers.Encode(journal::kProducerSnapshotBytesMax);
  if (snapshot.size() <= journal::kProducerSnapshotBytesMax) {  // without a snapshot, the broker replays the log
    status = Wait([&](auto done) { journal->SaveProducerSnapshot(key_, copy->end, snapshot, std::move(done)); });
    if (!status.ok()) return status;
  }
  result_.start = copy->start;
  result_.end = copy->end;
  result_.batches = copy->batches;
  result_.bytes = copy->bytes;
  AddWarnings(*copy);
  return CloseRecords();
}

void Transfer::AddWarnings(const journal::CopiedLog& copy) {
  if (IsKafkaRunning(import_.files, import_.directory)) {
    result_.warnings.push_back(absl::StrCat("a Kafka broker is running on ", import_.directory,
                                            ", so the import may lack its latest records and deletions"));
  }
  if (!copy.is_start_known) {
    result_.warnings.push_back(absl::StrCat(
        "Kafka's log start offset is unknown, so the import may include deleted records. The import finds that "
        "offset only if the directory is named TOPIC-PARTITION and lies beside Kafka's file "
        "log-start-offset-checkpoint. If Kafka's log began above offset ",
        copy.start.value(), ", run quorate delete-records"));
  }
  if (copy.offsets_between_segments > 0 && !is_compacted_) {
    result_.warnings.push_back(
        absl::StrCat(copy.offsets_between_segments, " offsets are missing between the segments of ", import_.directory,
                     ". Unless Kafka compacted the topic, a .log file is missing: create the topic anew, and import "
                     "a complete replica"));
  }
  if (copy.offsets_before_segments > 0) {
    result_.warnings.push_back(absl::StrCat(
        copy.offsets_before_segments, " offsets are missing before the first segment of ", import_.directory,
        ", according to log-start-offset-checkpoint. Unless retention deleted them, a .log file is "
        "missing: create the topic anew, and import a complete replica"));
  }
  if (copy.offsets_after_segments > 0) {
    result_.warnings.push_back(
        absl::StrCat(copy.offsets_after_segments, " committed offsets are missing at the end of ", import_.directory,
                     ", according to replication-offset-checkpoint. A .log file is missing or truncated: create the "
                     "topic anew, and import a complete replica"));
  }
}

// An out-of-sync replica may be the partition's only remaining copy, so the export warns instead of failing.
void Transfer::WarnIfOutOfSync(ExportedPartition* result) const {
  const bool is_eligible = std::ranges::find(partition_.elr, options_.id) != partition_.elr.end();
  if (partition_.InIsr(options_.id) || is_eligible) {
    // Even this replica may be behind. A killed node never learns that it has left the ISR, so its stored metadata
    // still lists it as in sync.
    ReplicaList others = partition_.isr;
    std::erase(others, options_.id);
    if (others.empty()) return;
    result->warnings.push_back(absl::StrCat(name_, " had other in-sync replicas when this node stopped (brokers ",
                                            JoinIds(others),
                                            "). If they kept running, this replica may lack the latest records"));
    return;
  }
  const ReplicaList& complete = partition_.isr.empty() ? partition_.elr : partition_.isr;
  std::string warning = absl::StrCat("this replica of ", name_,
                                     " wasn't in the ISR when the node stopped, so it may lack the latest records");
  if (!complete.empty()) absl::StrAppend(&warning, ". These brokers had all committed records: ", JoinIds(complete));
  result->warnings.push_back(std::move(warning));
}

absl::Status Transfer::CloseRecords() {
  journal::Journal* journal = records_.journal.get();
  // Preserve the broker epoch that the journal found on disk, by writing it back. At its next start, the broker sends
  // that epoch to the controller, as proof that it has lost no acknowledged record.
  if (const std::optional<int64_t> epoch = journal->LastBrokerEpoch(); epoch.has_value()) {
    absl::Status status = Wait([&](auto done) { journal->SetBrokerEpoch(*epoch, std::move(done)); });
    if (!status.ok()) return status;
  }
  absl::Status status = Wait([&](auto done) { journal->Settle(kSettleMax, std::move(done)); });
  records_.journal.reset();
  return status;
}

// Opens the journal and settles its batches before copying the segments. After a crash, some batches may exist only in
// the journal.
absl::StatusOr<ExportedPartition> Transfer::Export() {
  is_export_ = true;
  absl::StatusOr<std::string> destination = import_.files->AbsolutePath(import_.directory);
  if (!destination.ok()) return destination.status();
  while (absl::EndsWith(*destination, "/")) destination->pop_back();
  import_.directory = *destination;
  absl::Status status = OpenDirectory();
  if (status.ok()) status = FindPartition();
  if (status.ok()) status = OpenRecords();
  if (!status.ok()) return status;
  status = CheckOutside();
  const std::vector<journal::DirectoryState> directories = records_.journal->Directories();
  status.Update(CloseRecords());
  if (!status.ok()) return status;
  for (const journal::DirectoryState& directory : directories) {
    const auto known = std::ranges::find(directory.partitions, key_, &journal::KnownPartition::key);
    if (known == directory.partitions.end() || known->end == Offset(0)) continue;
    if (known->damaged) {
      return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                       absl::StrCat(name_, " is damaged here: export another replica, or repair this replica first"));
    }
    absl::StatusOr<ExportedPartition> result =
        WriteKafkaPartition(journal::JoinPath(directory.path, name_), *known, import_);
    if (result.ok()) WarnIfOutOfSync(&*result);
    return result;
  }
  return Bad(absl::StrCat(name_, " has no records here, so there is nothing to export"));
}

}  // namespace

absl::StatusOr<ImportedPartition> ImportPartition(const NodeOptions& options, const PartitionImport& import) {
  return Transfer(options, import).Import();
}

absl::StatusOr<ExportedPartition> ExportPartition(const NodeOptions& options, const PartitionExport& job) {
  return Transfer(options, job).Export();
}

}  // namespace quorate
