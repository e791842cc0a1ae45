#include "node/log_dirs.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/file_errors.h"
#include "base/memory_budget.h"
#include "base/null_argument.h"
#include "broker/journal/file_names.h"
#include "broker/journal/move/move_marks.h"
#include "broker/journal/routing_journal.h"
#include "config/option_fields.h"
#include "config/options_check.h"
#include "net/descriptor_budget.h"
#include "node/former_log_dirs.h"
#include "node/lost_replicas.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/directory_hold.h"
#include "storage/journal_mark.h"
#include "storage/layout.h"

namespace quorate {

namespace node {
namespace {

template <typename... Parts>
absl::Status RefuseDirectory(Reason reason, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
}

absl::Status WithDiskRemedy(const absl::Status& error) {
  if (!journal::IsDiskFailure(error)) return error;
  // These two errors mostly come from a healthy disk, whose replicas nobody should give up.
  if (ErrnoOf(error) == EROFS) {
    return RefuseDirectory(Reason::kStorage, error.message(),
                           ": under systemd, add the directory to the unit's ReadWritePaths=; otherwise check the "
                           "disk, and mount it for writing");
  }
  if (ErrnoOf(error) == EACCES) {
    return RefuseDirectory(Reason::kStorage, error.message(), ": the user ", ::geteuid(),
                           " must be able to write to that directory and its files");
  }
  return RefuseDirectory(Reason::kStorage, error.message(),
                         ": repair that disk or its permissions, or take the directory out of log.dirs, which abandons "
                         "the replicas in it");
}

// Lists a directory. Returns an empty list if `path` isn't a directory.
absl::StatusOr<std::vector<std::string>> NamesIn(FileSystem* files, const std::string& path) {
  const absl::StatusOr<bool> is_directory = files->IsDirectory(path);
  if (!is_directory.ok()) return is_directory.status();
  if (!*is_directory) return std::vector<std::string>();
  return files->List(path);
}

// Fails if `path` is a data directory of Apache Kafka. Kafka and quorate write the same meta.properties, so the
// function looks at other names in the directory:
// 1. If the directory has quorate's election state file or checkpoint file, it belongs to quorate.
// 2. Otherwise, if it has __cluster_metadata-0 or recovery-point-offset-checkpoint, it belongs to Kafka.
// The order matters, because a quorate directory can also contain the two names of step 2.
absl::Status CheckNotKafkas(FileSystem* files, const std::string& path) {
  const absl::StatusOr<std::vector<std::string>> names = NamesIn(files, path);
  if (!names.ok()) return names.status();
  const auto has = [&](absl::string_view name) { return std::count(names->begin(), names->end(), name) > 0; };
  const bool is_ours = has(storage::kElectionStateName) || has(storage::kCheckpointName);
  if (is_ours || !(has("__cluster_metadata-0") || has("recovery-point-offset-checkpoint"))) return absl::OkStatus();
  return RefuseDirectory(
      Reason::kNotFormatted, path,
      " is a directory of Apache Kafka, which quorate doesn't run on: format an empty directory, "
      "and move the cluster with quorate migrate, or one partition with quorate storage import-partition");
}

absl::Status UnformattedError(FileSystem* files, const std::string& path) {
  if (const absl::Status lost = storage::CheckNeverUsed(files, path); ReasonOf(lost) == Reason::kCorruption) {
    return RefuseDirectory(Reason::kNotFormatted, lost.message());
  }
  return RefuseDirectory(Reason::kNotFormatted, path,
                         ", one of log.dirs, is missing or isn't formatted: mount its disk if it has records; "
                         "otherwise run quorate storage format --ignore-formatted, or take it out of log.dirs");
}

absl::StatusOr<DirectoryId> CheckLogDir(FileSystem* files, const std::string& path, ClusterId cluster, NodeId node) {
  if (absl::Status status = CheckNotKafkas(files, path); !status.ok()) return status;
  const absl::StatusOr<std::optional<DirectoryIdentity>> read = ReadDirectoryIdentity(files, path);
  if (!read.ok()) return read.status();
  if (!read->has_value()) return UnformattedError(files, path);
  const DirectoryIdentity& identity = **read;
  if (identity.cluster_id != cluster) {
    return RefuseDirectory(
        Reason::kWrongCluster, path, ", one of log.dirs, belongs to cluster ",
        ReadClusterName(files, path).value_or(identity.cluster_id.ToString()),
        ", but the metadata log belongs to a different cluster: correct log.dirs or metadata.log.dir");
  }
  if (identity.node_id != node) {
    return RefuseDirectory(Reason::kWrongReplica, path, ", one of log.dirs, belongs to node ", identity.node_id.value(),
                           ", but node.id is ", node.value(), ": give each node its own directories");
  }
  return identity.directory_id;
}

// Returns whether the directory has been used to store records. There are two signs of such use:
// * The directory contains a catalog file, which lists its partitions.
// * meta.properties says that a journal (a write-ahead log) was created in the directory.
// One sign is enough, because the other may have been lost.
absl::StatusOr<bool> HasRecords(FileSystem* files, const std::string& path) {
  const absl::StatusOr<std::vector<std::string>> names = NamesIn(files, path);
  if (!names.ok()) return names.status();
  bool is_formatted = false;
  for (const std::string& name : *names) {
    if (journal::ParseCatalogName(name).has_value()) return true;
    is_formatted = is_formatted || name == storage::kMetaPropertiesName;
  }
  if (!is_formatted) return false;
  return storage::HadJournal(files, path);
}

// Returns the directories in `paths` in which a node has already written a metadata log.
absl::StatusOr<std::vector<std::string>> WithMetadataLog(FileSystem* files, const std::vector<std::string>& paths) {
  std::vector<std::string> found;
  for (const std::string& path : paths) {
    const absl::StatusOr<bool> holds = HasMetadataLog(files, path);
    if (!holds.ok()) return holds.status();
    if (*holds) found.push_back(path);
  }
  return found;
}

absl::StatusOr<bool> HasPartitions(FileSystem* files, const std::string& path) {
  const absl::StatusOr<std::vector<std::string>> names = NamesIn(files, path);
  if (!names.ok()) return names.status();
  return std::ranges::any_of(*names, [&](const std::string& name) {
    const std::string metadata = journal::JoinPath(journal::JoinPath(path, name), journal::kPartitionMetadataName);
    return !journal::ParseStrayDirectoryName(name).has_value() && files->Exists(metadata).value_or(false);
  });
}

bool IsOnlyVoter(const NodeOptions& options, const DirectoryIdentity& identity) {
  const std::vector<Voter> voters = identity.initial_voters.value_or(options.static_voters);
  return voters.size() == 1 && voters.front().key.id == options.id;
}

// A sole voter has no other node to fetch the metadata log from.
absl::Status CheckNoMetadataLost(const NodeOptions& options, FileSystem* files) {
  const std::optional<DirectoryIdentity> identity =
      ReadDirectoryIdentity(files, options.metadata_dir()).value_or(std::nullopt);
  if (!identity.has_value() || !IsOnlyVoter(options, *identity)) return absl::OkStatus();
  return CheckPartitionsHaveMetadata(options, files);
}

}  // namespace

bool HasUnusedMetadataLog(const NodeOptions& options, FileSystem* files) {
  const std::string& first = options.metadata_dir();
  // An unused directory has an empty first segment. One without it has lost its log, which opening it reports.
  return files->Exists(journal::JoinPath(first, storage::SegmentName(Offset(0)))).value_or(false) &&
         !HasMetadataLog(files, first).value_or(true);
}

absl::Status CheckPartitionsHaveMetadata(const NodeOptions& options, FileSystem* files) {
  if (!options.metadata_log_dir.empty() || !HasUnusedMetadataLog(options, files)) return absl::OkStatus();
  for (const std::string& path : options.log_dirs) {
    if (!HasPartitions(files, path).value_or(false)) continue;
    return RefuseDirectory(Reason::kInvalidArgument, path,
                           " has partitions, but none of log.dirs has the metadata log: set metadata.log.dir to the "
                           "directory that has it. If no node has that log any more, set it to a newly formatted one, "
                           "which begins a new cluster and sets the partitions aside");
  }
  return absl::OkStatus();
}

absl::StatusOr<LogDirs> LockLogDirs(const NodeOptions& options, ClusterId cluster, DirectoryId metadata_directory,
                                    FileSystem* files, Clock* clock) {
  LogDirs result;
  const absl::StatusOr<std::string> metadata_place = files->AbsolutePath(options.metadata_dir());
  if (!metadata_place.ok()) return metadata_place.status();
  std::set<std::string> places;
  bool any_has_records = false;
  for (const std::string& path : options.log_dirs) {
    const auto skip_if_unavailable = [&](const absl::Status& error) {
      const bool is_unformatted = ReasonOf(error) == Reason::kNotFormatted && error == UnformattedError(files, path);
      if (!journal::IsDiskFailure(error) && !is_unformatted) return false;
      result.unavailable.push_back({path, WithDiskRemedy(error)});
      return true;
    };
    const absl::StatusOr<std::string> place = files->AbsolutePath(path);
    if (skip_if_unavailable(place.status())) continue;
    if (!place.ok()) return place.status();
    if (!places.insert(*place).second) {
      return RefuseDirectory(Reason::kInvalidArgument, "log.dirs names ", *place, " twice: name it once");
    }
    absl::StatusOr<DirectoryId> id = metadata_directory;
    if (*place != *metadata_place) {
      // Check the directory before locking it, so that no lock file is created in another node's directory.
      id = CheckLogDir(files, path, cluster, options.id);
      if (skip_if_unavailable(id.status())) continue;
      if (!id.ok()) return id.status();
      absl::StatusOr<std::unique_ptr<File>> lock = storage::LockDirectory(files, *place, clock);
      if (skip_if_unavailable(lock.status())) continue;
      if (!lock.ok()) return lock.status();
      result.locks.push_back(*std::move(lock));
    }
    const absl::StatusOr<bool> has_records = HasRecords(files, path);
    if (!has_records.ok()) return has_records.status();
    any_has_records = any_has_records || *has_records;
    for (const LogDirs::Directory& other : result.directories) {
      if (other.id != *id) continue;
      return RefuseDirectory(Reason::kInvalidArgument, other.path, " and ", path,
                             " have the same directory.id, so one is a copy: take it out of log.dirs");
    }
    result.directories.push_back({path, *id});
  }
  if (result.directories.empty() && !result.unavailable.empty()) return result.unavailable.front().cause;
  if (places.empty()) result.directories.push_back({options.metadata_dir(), metadata_directory});
  if (places.empty() || places.contains(*metadata_place)) return result;
  // An emptied directory keeps its journal, so only its partitions count once another directory is in use.
  const absl::StatusOr<bool> left_behind =
      any_has_records ? HasPartitions(files, options.metadata_dir()) : HasRecords(files, options.metadata_dir());
  if (!left_behind.ok()) return left_behind.status();
  if (!*left_behind) return result;
  return RefuseDirectory(Reason::kInvalidArgument, "this node's records are in ", options.metadata_dir(),
                         ", which log.dirs doesn't name: add it to log.dirs");
}

}  // namespace node

absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files) {
  if (files == nullptr) return NullArgument("the file system");
  const std::string& named = options.metadata_dir();
  if (absl::Status status = node::CheckNotKafkas(files, named); !status.ok()) return status;
  absl::StatusOr<std::vector<std::string>> used = node::WithMetadataLog(files, {named});
  if (used.ok() && !used->empty()) return named;
  if (used.ok()) used = node::WithMetadataLog(files, options.log_dirs);
  if (!used.ok()) return used.status();
  if (used->empty()) {
    if (absl::Status status = node::CheckNoMetadataLost(options, files); !status.ok()) return status;
    return named;
  }
  const absl::StatusOr<std::optional<DirectoryIdentity>> identity = ReadDirectoryIdentity(files, named);
  if (!identity.ok()) return identity.status();
  if (!identity->has_value()) return named;  // the caller fails to open it, and reports it as unformatted
  if (options.metadata_log_dir.empty()) {
    if (used->size() == 1) return used->front();
    return node::RefuseDirectory(Reason::kInvalidArgument, "several directories in log.dirs have a metadata log (",
                                 absl::StrJoin(*used, ", "),
                                 "): set metadata.log.dir to the one that belongs to this node");
  }
  // An empty metadata directory is fine, because the node fetches the log from the voters. The exception is a quorum's
  // only voter, which has no other node to fetch from.
  if (!node::IsOnlyVoter(options, **identity)) return named;
  return node::RefuseDirectory(
      Reason::kInvalidArgument, "metadata.log.dir (", named, ") is empty, and ", used->front(),
      " has a metadata log: set metadata.log.dir to that directory. To begin a new cluster instead, "
      "use empty directories");
}

}  // namespace quorate

namespace quorate::node {

// ---- Records directory ----------------------------------------------------------------------------------------------

namespace {

absl::Status OpenJournals(const std::vector<journal::JournalOptions>& journals, journal::RoutingOptions routing,
                          RecordsDirectory* records) {
  // A move may have been interrupted before its other directory was taken out of log.dirs.
  const auto has_had_no_move = [](const journal::JournalOptions& only) {
    return journal::FindMoveFiles(only.files, only.path).value_or(journal::MoveFiles()).empty();
  };
  if (journals.size() == 1 && routing.unavailable.empty() && has_had_no_move(journals.front())) {
    absl::StatusOr<std::unique_ptr<journal::Journal>> opened = journal::Journal::Open(journals.front());
    if (!opened.ok()) return opened.status();
    records->journal = *std::move(opened);
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<journal::RoutingJournal>> opened =
      journal::RoutingJournal::Open(journals, std::move(routing));
  if (!opened.ok()) return opened.status();
  // List the offline directories too, so that the broker registers their ids with the controller. The controller
  // compares each registration's ids with those of the broker's previous registration. If an id has disappeared, the
  // controller treats the restart as unclean.
  for (const journal::UnavailableDirectory& directory : (*opened)->unavailable()) {
    std::erase_if(records->directories, [&](const LogDirs::Directory& other) { return other.path == directory.path; });
    records->directories.push_back({directory.path, directory.id});
    ++records->offline;
  }
  records->journal = *std::move(opened);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RecordsDirectory> OpenRecords(const NodeOptions& options, ClusterId cluster,
                                             DirectoryId metadata_directory, const RecordsEnvironment& environment) {
  absl::StatusOr<LogDirs> dirs =
      LockLogDirs(options, cluster, metadata_directory, environment.files, environment.clock);
  if (!dirs.ok()) return dirs.status();
  RecordsDirectory records;
  records.directories = dirs->directories;
  records.locks = std::move(dirs->locks);
  const size_t count = records.directories.size();  // The directories share the memory and descriptor budgets.

  journal::JournalOptions journal;
  const bool durable = options.broker.flush == DataFlush::kJournal;
  journal.flush = durable ? journal::FlushMode::kJournal : journal::FlushMode::kNone;
  journal.journal_bytes = options.broker.journal_bytes;
  journal.journal_retention =
      absl::Milliseconds(config::BrokerNumber(config::FileValues(options), "quorate.data.journal.retention.ms"));
  if (environment.writes_directly) {
    journal.direct_bytes =
        static_cast<uint64_t>(config::BrokerNumber(config::FileValues(options), "quorate.data.direct.bytes"));
  }
  journal.direct_io = config::BrokerNumber(config::FileValues(options), "quorate.data.direct.io") != 0;
  journal.shrink_after = absl::Minutes(1);
  journal.waits_for_segment_limits = true;
  journal.scrub_bytes_per_second = options.broker.scrub_bytes_per_second;
  const MemoryBudget memory = MemoryBudget::OfProcess();
  const bool sets_tail = config::FileValues(options).contains("quorate.data.tail.bytes");
  journal.tail_bytes = (sets_tail ? options.broker.tail_bytes : memory.tail()) / count;
  journal.compaction_bytes = memory.compaction() / count;
  journal.reserve_bytes = std::max(options.broker.reserve_bytes, config::kReserveBytesMin);
  journal.open_files =
      std::min(journal.open_files, static_cast<size_t>(net::DescriptorBudget::OfProcess().journal_files())) / count;
  journal.files = environment.files;
  journal.executors = environment.executors;
  journal.clock = environment.clock;
  journal.stamp = environment.stamp;
  journal.log_sink = environment.log_sink;
  journal.on_offline = environment.on_offline;
  journal.on_damage = environment.on_damage;
  journal.on_unlisted = [&](journal::UnlistedPartition found) { records.unlisted.push_back(std::move(found)); };
  journal.flush_duration = environment.flush_duration;

  const LogDirs::Directory home{options.metadata_dir(), metadata_directory};
  if (environment.guards_former_directories) {
    absl::StatusOr<std::vector<journal::Proof>> emptied = CheckFormerLogDirs(home, *dirs, journal);
    if (!emptied.ok()) return emptied.status();
    records.emptied = *std::move(emptied);
  }
  std::vector<journal::JournalOptions> journals;
  for (const LogDirs::Directory& directory : records.directories) {
    const absl::StatusOr<bool> had_journal = storage::HadJournal(environment.files, directory.path);
    if (!had_journal.ok()) return had_journal.status();
    journal.path = directory.path;
    journal.directory_id = directory.id;
    journal.create = !*had_journal;
    journals.push_back(journal);
  }
  records.is_blank = dirs->unavailable.empty() && std::ranges::all_of(journals, &journal::JournalOptions::create);
  // The metadata directory may lie in memory, and `is_blank` then serves for this start.
  if (environment.guards_former_directories && std::ranges::any_of(journals, &journal::JournalOptions::create))
    (records.is_blank ? SuspectAllReplicas : NoteBlankDirectory)(environment.files, home.path).IgnoreError();
  journal::RoutingOptions routing{.placement_path = options.metadata_dir()};
  if (environment.allows_offline) routing.required = metadata_directory;
  for (const LogDirs::Unavailable& directory : dirs->unavailable) {
    routing.unavailable.push_back({directory.path, directory.cause});
  }
  if (absl::Status opened = OpenJournals(journals, std::move(routing), &records); !opened.ok()) return opened;
  for (const journal::JournalOptions& one : journals) {
    if (!one.create) continue;
    if (absl::Status marked = storage::MarkJournal(environment.files, one.path); !marked.ok()) return marked;
  }
  if (environment.guards_former_directories) StoreLogDirs(home, records.directories, journal);
  return records;
}

absl::Status CheckLeaderEpochs(NodeId self, const std::vector<journal::KnownPartition>& stored,
                               const MetadataImage& image) {
  for (const journal::KnownPartition& log : stored) {
    const std::optional<PartitionInfo> info = image.FindPartition(TopicId(log.key.topic), log.key.partition);
    if (!info.has_value() || !info->HasReplica(self) || log.newest_epoch.value() <= info->leader_epoch) continue;
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     absl::StrCat("the log of ", log.topic, "-", log.key.partition, " has leader epoch ",
                                  log.newest_epoch.value(), ", but the metadata is only at epoch ", info->leader_epoch,
                                  ", so it is older than the records. Stop all nodes and run quorate member "
                                  "recover, or give this broker an empty disk"));
  }
  return absl::OkStatus();
}

absl::Status CheckUnlisted(const std::vector<journal::UnlistedPartition>& unlisted, const MetadataImage& image) {
  for (const journal::UnlistedPartition& found : unlisted) {
    const std::optional<TopicInfo> topic =
        found.key.topic.is_zero() ? image.FindTopic(found.topic) : image.FindTopic(TopicId(found.key.topic));
    if (!topic.has_value()) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(found.path, " has records of the topic ", topic->name,
                                  ", but this broker didn't write them there. Move the directory back to where it came "
                                  "from, or out of log.dirs. If it holds the only copy of the records, import them "
                                  "with quorate storage import-partition"));
  }
  return absl::OkStatus();
}

}  // namespace quorate::node
