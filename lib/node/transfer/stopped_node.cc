#include "node/transfer/stopped_node.h"

#include <fcntl.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "node/transfer/stored_metadata.h"
#include "quorate/blocking.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::node {

StoppedNode::StoppedNode(NodeOptions options, FileSystem* files, std::shared_ptr<LogSink> log_sink)
    : options_(std::move(options)),
      files_(files == nullptr ? PosixFileSystem() : files),
      log_sink_(log_sink == nullptr ? NullLogSink() : std::move(log_sink)) {}

absl::Status StoppedNode::OpenMetadata() {
  if (!options_.is_broker)
    return journal::InvalidError("this node holds no records, because its process.roles doesn't include broker");
  const absl::StatusOr<std::string> found = FindMetadataDirectory(options_, files_);
  if (!found.ok()) return found.status();
  options_.metadata_log_dir = *found;
  FileStorageOptions storage;
  storage.path = options_.metadata_dir();
  storage.segment_bytes = options_.metadata_segment_bytes;
  storage.files = files_;
  storage.log_sink = log_sink_;
  absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(storage));
  if (!directory.ok()) return directory.status();
  directory_ = *std::move(directory);
  const NodeId owner = directory_->identity().node_id;
  if (owner != options_.id) {
    return MakeError(Reason::kWrongReplica, Outcome::kNotApplied,
                     absl::StrCat("the data directory ", options_.metadata_dir(), " belongs to node ", owner.value(),
                                  ", but node.id is ", options_.id.value()));
  }
  absl::StatusOr<MetadataImagePtr> image = ReadStoredMetadata(directory_.get(), log_sink_.get());
  if (!image.ok()) return image.status();
  image_ = *std::move(image);
  return absl::OkStatus();
}

absl::StatusOr<LocalReplica> StoppedNode::FindReplica(const std::string& topic, int32_t partition) const {
  const std::optional<TopicInfo> found = image_->FindTopic(topic);
  if (!found.has_value()) return journal::InvalidError(absl::StrCat("this node knows no topic ", topic));
  const std::optional<PartitionInfo> info = image_->FindPartition(found->id, partition);
  if (!info.has_value()) {
    return journal::InvalidError(
        absl::StrCat("the topic ", topic, " has only the partitions 0 to ", found->partition_count - 1));
  }
  const std::string name = journal::PartitionDirectoryName(topic, partition);
  if (!info->HasReplica(options_.id)) {
    return journal::InvalidError(
        absl::StrCat(name, " is on other brokers (", BrokerIdsText(info->replicas), "): run the command there"));
  }
  return LocalReplica{topic, name, {found->id.value(), partition}, *info};
}

absl::Status StoppedNode::CheckOutside(const std::string& path, absl::string_view complaint) const {
  const absl::StatusOr<std::string> theirs = files_->AbsolutePath(path);
  if (!theirs.ok()) return theirs.status();
  std::vector<std::string> directories = options_.log_dirs;
  if (directories.empty()) directories.push_back(options_.metadata_dir());
  for (const std::string& directory : directories) {
    const absl::StatusOr<std::string> ours = files_->AbsolutePath(directory);
    if (!ours.ok()) return ours.status();
    if (absl::StartsWith(absl::StrCat(*theirs, "/"), absl::StrCat(*ours, "/")))
      return journal::InvalidError(absl::StrCat(path, complaint));
  }
  return absl::OkStatus();
}

absl::Status StoppedNode::OpenJournal() {
  absl::StatusOr<RecordsDirectory> records =
      OpenRecords(options_, directory_->identity().cluster_id, directory_->identity().directory_id,
                  {files_, ThreadExecutorFactory(), SystemClock(), log_sink_});
  if (!records.ok()) return records.status();
  records_ = *std::move(records);
  return absl::OkStatus();
}

absl::Status StoppedNode::CloseJournal() {
  constexpr absl::Duration kSettleMax = absl::Minutes(5);
  journal::Journal* journal = records_.journal.get();
  // Preserve the broker epoch that the journal found on disk, by writing it back. At its next start, the broker sends
  // that epoch to the controller, as proof that it has lost no acknowledged record.
  if (const std::optional<int64_t> epoch = journal->LastBrokerEpoch(); epoch.has_value()) {
    absl::Status status = AwaitJournal([&](auto done) { journal->SetBrokerEpoch(*epoch, std::move(done)); });
    if (!status.ok()) return status;
  }
  absl::Status status = AwaitJournal([&](auto done) { journal->Settle(kSettleMax, std::move(done)); });
  records_.journal.reset();
  return status;
}

absl::Status AwaitJournal(absl::FunctionRef<void(journal::Journal::Done)> call) { return Await<absl::Status>(call); }

// Kafka locks the file `.lock` with fcntl(2). This function calls fcntl itself, because File::TryLock doesn't see such
// a lock.
bool IsKafkaRunning(FileSystem* files, const std::string& log_dir) {
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(journal::JoinPath(log_dir, ".lock"), OpenMode::kRead);
  struct flock lock = {};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  return file.ok() && ::fcntl((*file)->descriptor(), F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

std::string BrokerIdsText(const ReplicaList& brokers) {
  return absl::StrJoin(brokers, ", ", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
}

}  // namespace quorate::node
