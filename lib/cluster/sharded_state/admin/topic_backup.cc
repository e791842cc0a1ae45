// A topic's backup: one ordinary backup for each partition, and an index (docs/internals/formats/backup.md).
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "base/crc32c.h"
#include "cluster/client/errors.h"
#include "cluster/sharded_state/admin/backup_pause.h"
#include "cluster/sharded_state/admin/desk_calls.h"
#include "cluster/sharded_state/replica_failure.h"
#include "quorate/metadata.h"
#include "quorate/system.h"
#include "quorum/state/snapshots/backup_files.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "storage/directory_hold.h"
#include "storage/layout.h"

namespace quorate {
namespace raft_topics {
namespace {

constexpr absl::string_view kBackupIndexName = "topic";
constexpr uint64_t kBackupIndexBytesMax = 16u << 20;
constexpr absl::Duration kBackupPollMax = absl::Milliseconds(250);
// These cover an election or a move during the backup.
constexpr int kDownloadAttempts = 6;
constexpr absl::Duration kDownloadBackoff = absl::Seconds(1);
constexpr absl::Duration kFailureCheckPeriod = absl::Seconds(3);

struct BackupIndex {
  TopicBackupInfo info;
  std::vector<BackupInfo> partitions;
  std::string mark;  // tells this backup from others
  std::set<int32_t> missing = {};
  std::vector<BackupIndex> companions = {};
  bool sends = false;
};

template <typename... Parts>
absl::Status TopicBackupError(Reason reason, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
}

std::string DescribePartialBackup(const std::string& directory, const std::set<int32_t>& missing) {
  return absl::StrCat("the backup ", directory, " lacks partition", missing.size() > 1 ? "s " : " ",
                      absl::StrJoin(missing, ","), ". It has the others, which a restore with --partial brings back");
}

std::string BackupOfPartition(const std::string& directory, int32_t partition) {
  return storage::JoinPath(directory, absl::StrCat(partition));
}

std::string BackupOfCompanion(const std::string& directory, size_t number) {
  return storage::JoinPath(directory, absl::StrCat("companion-", number));
}

std::string MarkOfIndex(int64_t created_ms, absl::string_view lines) {
  return absl::StrCat(created_ms, "-", absl::Hex(Crc32c(lines)));
}

absl::StatusOr<BackupIndex> ReadVerifiedIndex(FileSystem* files, const std::string& directory) {
  const auto unusable = [&](const auto&... why) {
    return TopicBackupError(Reason::kCorruption, directory, " is no usable backup of a topic: ", why...);
  };
  const auto text = storage::ReadFile(files, storage::JoinPath(directory, kBackupIndexName), kBackupIndexBytesMax);
  if (absl::IsNotFound(text.status())) return unusable("it has no index, so it was interrupted, or the path is wrong");
  if (!text.ok()) return text.status();
  const std::string lines = text->substr(0, text->rfind('#'));
  if (quorum::SealedManifest(lines) != *text) return unusable("its index is damaged or truncated");
  std::map<std::string, std::string> values = absl::StrSplit(lines, absl::ByAnyChar("=\n"));
  if (values["version"] != "1" && values["version"] != "2" && values["version"] != "3")
    return TopicBackupError(Reason::kUnsupportedVersion, "a later version of quorate wrote the backup ", directory);
  int32_t partitions = 0, replicas = 0;
  int64_t created_ms = 0;
  if (!absl::SimpleAtoi(values["partitions"], &partitions) || !absl::SimpleAtoi(values["replicas"], &replicas) ||
      !absl::SimpleAtoi(values["created.ms"], &created_ms) || partitions < 1) {
    return unusable("its index lacks a valid field");
  }
  BackupIndex index{{values["topic"], partitions, static_cast<int16_t>(replicas), 0, absl::FromUnixMillis(created_ms)},
                    {},
                    MarkOfIndex(created_ms, lines)};
  index.sends = values.contains("sends");
  for (int32_t i = 0; i < partitions; ++i) {
    if (values.contains(absl::StrCat("missing.", i))) {
      index.missing.insert(i);
      index.partitions.emplace_back();
      continue;
    }
    const absl::StatusOr<BackupInfo> backup = VerifyBackup(BackupOfPartition(directory, i), files);
    if (!backup.ok()) return backup.status();
    if (values[absl::StrCat("digest.", i)] != absl::StrCat(backup->digest))
      return unusable("its folder ", i, " belongs to another backup or partition");
    index.info.bytes += backup->bytes;
    if (backup->is_confirmed) ++index.info.confirmed_partitions;
    index.partitions.push_back(*backup);
  }
  for (size_t i = 0; values.contains(absl::StrCat("companion.", i)); ++i) {
    absl::StatusOr<BackupIndex> companion = ReadVerifiedIndex(files, BackupOfCompanion(directory, i));
    if (!companion.ok()) return companion.status();
    if (companion->mark != values[absl::StrCat("companion.", i)])
      return unusable("its folder companion-", i, " belongs to another backup");
    index.info.companions.push_back(companion->info.topic);
    index.companions.push_back(*std::move(companion));
  }
  return index;
}

// ---- Backing up ----

absl::Status MakeBackupDirectory(FileSystem* files, const std::string& directory) {
  if (directory.empty()) return TopicBackupError(Reason::kInvalidArgument, "a backup needs a directory");
  if (absl::Status made = storage::CreateDirectoryDurably(files, directory); !made.ok()) return made;
  absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) return names.status();
  std::erase(*names, "lost+found");
  return names->empty()
             ? absl::OkStatus()
             : TopicBackupError(Reason::kRefused, directory, " isn't empty: give each backup a new directory");
}

absl::Status DownloadFrom(AdminClient& admin, NodeId instance, wire::RaftReplicasRequest request, FileSystem* files,
                          const std::string& folder, BackupPause& messages) {
  absl::Status status = quorum::RemoveTree(files, folder);
  if (status.ok()) status = storage::CreateDirectoryDurably(files, folder);
  for (absl::Duration pause = absl::Milliseconds(2); status.ok();) {
    if (absl::Status paused = messages.RenewIfDue(); !paused.ok()) return paused;
    absl::StatusOr<wire::RaftReplicasResponse> response = CallDesk(admin, instance, request);
    if (!response.ok()) return response.status();
    quorum::BackupPart part{std::move(response->data)};
    if (response->complete) part.manifest = std::move(response->manifest);
    status = quorum::WriteBackupPart(files, folder, static_cast<uint64_t>(request.position), part);
    if (response->complete) break;
    request.position += std::ssize(part.state);
    if (part.state.empty()) absl::SleepFor(std::exchange(pause, std::min(2 * pause, kBackupPollMax)));
  }
  return status;
}

// An outdated leader does no harm, because a backup begins with a read barrier.
absl::Status DownloadPartition(AdminClient& admin, const TopicDescription& topic, int32_t index, FileSystem* files,
                               const std::string& directory, BackupPause& messages) {
  const NodeId leader = topic.partitions[static_cast<size_t>(index)].leader;
  if (leader == kNoNode) return TopicBackupError(Reason::kNoLeader, "it has no leader");
  const std::string folder = BackupOfPartition(directory, index);
  absl::Status status =
      DownloadFrom(admin, leader, DeskRequest(wire::kDownloadBackup, topic.topic_id, index), files, folder, messages);
  if (!status.ok()) quorum::RemoveTree(files, folder).IgnoreError();
  return status;
}

absl::Status RenewTopic(AdminClient& admin, TopicDescription* topic) {
  absl::StatusOr<TopicDescription> renewed = DescribeRaftTopic(admin, topic->name);
  if (!renewed.ok()) return renewed.status();
  if (renewed->topic_id != topic->topic_id || renewed->partitions.size() != topic->partitions.size())
    return TopicBackupError(Reason::kRefused, "the topic was deleted during the backup");
  *topic = *std::move(renewed);
  return absl::OkStatus();
}

// Takes each partition that it has copied out of `missing`. Those that fail wait for the next round, and so hold up no
// other. `cause` gets the last such failure.
absl::Status DownloadPartitions(AdminClient& admin, TopicDescription topic, FileSystem* files,
                                const std::string& directory, BackupPause& messages, std::set<int32_t>* missing,
                                absl::Status* cause) {
  bool is_outdated = false;
  for (int round = 0; round < kDownloadAttempts && !missing->empty(); ++round) {
    if (round > 0) absl::SleepFor(kDownloadBackoff);
    for (const int32_t index : std::set(*missing)) {
      if (absl::Status renewed = is_outdated ? RenewTopic(admin, &topic) : absl::OkStatus(); !renewed.ok())
        return renewed;
      const absl::Status copied = DownloadPartition(admin, topic, index, files, directory, messages);
      if (absl::Status paused = messages.RenewIfDue(); !paused.ok()) return paused;
      is_outdated = !copied.ok() && topic.partitions[static_cast<size_t>(index)].leader != kNoNode;
      if (copied.ok()) missing->erase(index);
      if (!copied.ok()) *cause = client::WithContext(absl::StrCat(topic.name, "-", index), copied);
    }
    is_outdated = true;
  }
  return missing->size() == topic.partitions.size() ? *cause : absl::OkStatus();
}

absl::Status CopyLostPartitions(AdminClient& admin, const TopicDescription& topic, const TopicBackupOptions& options,
                                FileSystem* files, const std::string& directory, BackupPause& messages) {
  if (options.lost.empty()) return absl::OkStatus();
  const absl::StatusOr<BackupIndex> earlier = ReadVerifiedIndex(files, options.lost_from);
  if (!earlier.ok()) return earlier.status();
  if (earlier->info.topic != topic.name || earlier->partitions.size() != topic.partitions.size())
    return TopicBackupError(Reason::kRefused, options.lost_from, " is the backup of another topic");
  for (const int32_t lost : options.lost) {
    const auto i = static_cast<size_t>(lost);
    if (i >= topic.partitions.size() || earlier->missing.contains(lost))
      return TopicBackupError(Reason::kRefused, options.lost_from, " has no partition ", lost);
    // A partition that halts at a bad record has a leader now and then.
    if (DownloadPartition(admin, topic, lost, files, directory, messages).ok())
      return TopicBackupError(Reason::kRefused, "partition ", lost, " has a leader, and isn't lost");
    absl::Status copied = quorum::CopyBackup(files, BackupOfPartition(options.lost_from, lost), earlier->partitions[i],
                                             BackupOfPartition(directory, lost));
    if (!copied.ok()) return copied;
  }
  return absl::OkStatus();
}

// A partition that moves has more replicas for a while.
int16_t ReplicasOutsideMoves(AdminClient& admin, const TopicDescription& topic) {
  const auto moves = admin.ListReassignments().value_or(std::vector<ReassignmentDescription>());
  for (const ReassignmentDescription& move : moves) {
    if (move.partition.topic == topic.name) return static_cast<int16_t>(move.replicas.size() - move.removing.size());
  }
  size_t fewest = INT16_MAX;
  for (const PartitionDescription& partition : topic.partitions) fewest = std::min(fewest, partition.replicas.size());
  return static_cast<int16_t>(fewest);
}

// `directory` exists. The result has only `info` and `mark`.
absl::StatusOr<BackupIndex> CopyTopic(AdminClient& admin, const std::string& topic, const std::string& directory,
                                      const TopicBackupOptions& options, BackupPause& messages,
                                      const std::vector<std::string>& companion_marks) {
  FileSystem* const files = options.files == nullptr ? PosixFileSystem() : options.files;
  const int64_t created_ms = absl::ToUnixMillis(SystemClock()->WallNow());
  absl::StatusOr<TopicDescription> described = DescribeRaftTopic(admin, topic);
  absl::Status status = described.status();
  if (status.ok()) status = CopyLostPartitions(admin, *described, options, files, directory, messages);
  if (!status.ok()) return status;
  TopicBackupInfo info{topic, static_cast<int32_t>(described->partitions.size()),
                       ReplicasOutsideMoves(admin, *described), 0, absl::FromUnixMillis(created_ms)};
  std::set<int32_t> missing;
  for (int32_t i = 0; i < info.partitions; ++i) {
    if (std::ranges::count(options.lost, i) == 0) missing.insert(i);
  }
  absl::Status cause;
  status = DownloadPartitions(admin, *described, files, directory, messages, &missing, &cause);
  if (!status.ok()) return status;
  const absl::StatusOr<std::vector<std::string>> targets = TargetsOf(admin, *described);
  if (!targets.ok()) return client::WithContext(topic, targets.status());
  // An earlier release would restore the topic without its companions.
  const int plain_version = missing.empty() ? 1 : 2;
  std::string lines =
      absl::StrCat("version=", companion_marks.empty() ? plain_version : 3, "\ntopic=", topic,
                   "\npartitions=", info.partitions, "\nreplicas=", info.replicas, "\ncreated.ms=", created_ms, "\n");
  for (int32_t i = 0; i < info.partitions; ++i) {
    if (missing.contains(i)) {
      absl::StrAppend(&lines, "missing.", i, "=true\n");
      continue;
    }
    const absl::StatusOr<BackupInfo> backup = VerifyBackup(BackupOfPartition(directory, i), files);
    if (!backup.ok()) return client::WithContext(absl::StrCat(topic, "-", i), backup.status());
    if (status = messages.RenewIfDue(); !status.ok()) return status;
    info.bytes += backup->bytes;
    if (backup->is_confirmed) ++info.confirmed_partitions;
    absl::StrAppend(&lines, "digest.", i, "=", backup->digest, "\n");
  }
  if (!targets->empty()) absl::StrAppend(&lines, "sends=true\n");
  for (size_t i = 0; i < companion_marks.size(); ++i)
    absl::StrAppend(&lines, "companion.", i, "=", companion_marks[i], "\n");
  status = messages.Renew();
  if (status.ok()) status = storage::ReplaceFile(files, directory, kBackupIndexName, quorum::SealedManifest(lines));
  if (!status.ok()) return status;
  if (missing.empty()) return BackupIndex{info, {}, MarkOfIndex(created_ms, lines)};
  return TopicBackupError(ReasonOf(cause), cause.message(), ". So ", DescribePartialBackup(directory, missing));
}

// ---- Restoring ----

absl::StatusOr<TopicDescription> CreateOrResume(AdminClient& admin, const std::string& name, const BackupIndex& index,
                                                const TopicRestoreOptions& options) {
  const std::string key(kRaftRestoreKey);
  const int16_t replicas = options.replicas == 0 ? index.info.replicas : options.replicas;
  const NewTopic wanted{
      name, index.info.partitions, replicas, {}, {{std::string(kDataPlaneKey), "raft"}, {key, index.mark}}};
  const absl::StatusOr<std::vector<TopicResult>> created = admin.CreateTopics({wanted}, /*validate_only=*/false);
  if (!created.ok()) return created.status();
  for (const TopicResult& result : *created) {
    if (!result.status.ok() && KafkaErrorOf(result.status) != wire::kTopicAlreadyExists) return result.status;
  }
  absl::StatusOr<TopicDescription> topic = DescribeRaftTopic(admin, name);
  if (!topic.ok()) return topic;
  if (topic->configs[key] != index.mark) {
    return TopicBackupError(Reason::kRefused, "the topic ", name,
                            " exists. To replace it, delete it first with quorate topics --delete");
  }
  // The leader epoch of a partition that has had a leader is above 0.
  if (std::ranges::count(topic->partitions, 0, &PartitionDescription::leader_epoch) == 0) {
    return TopicBackupError(Reason::kRefused, "the topic ", name,
                            " was restored from this backup already, and may have newer writes. To go back again, "
                            "delete it first with quorate topics --delete");
  }
  return topic;
}

absl::Status UploadTo(AdminClient& admin, NodeId instance, wire::RaftReplicasRequest request, FileSystem* files,
                      const std::string& folder) {
  while (true) {
    auto part = quorum::ReadBackupPart(files, folder, static_cast<uint64_t>(request.position));
    if (!part.ok()) return part.status();
    request.data = std::move(part->state);
    request.manifest = std::move(part->manifest);
    const absl::StatusOr<wire::RaftReplicasResponse> response = CallDesk(admin, instance, request);
    if (!response.ok() || response->complete || request.manifest.has_value()) return response.status();
    request.position += std::ssize(request.data);
  }
}

// The founders wait for a backup, so a partition without one begins as if it had lost its replicas.
absl::Status BeginEmpty(AdminClient& admin, const TopicDescription& created, const std::set<int32_t>& missing) {
  for (const PartitionDescription& partition : created.partitions) {
    if (!missing.contains(partition.partition) || partition.leader_epoch > 0) continue;
    const RaftPartitionDescription empty{
        .topic_id = created.topic_id, .partition = partition.partition, .survivor = partition.replicas.front()};
    if (absl::Status begun = RecoverPartition(admin, empty, /*force=*/true); !begun.ok()) return begun;
  }
  return absl::OkStatus();
}

// Fails if a partition has no majority without the replicas that keep failing. A silent instance may still be loading.
absl::Status CheckFailedReplicas(AdminClient& admin, const TopicDescription& waiting) {
  std::map<int32_t, size_t> spare;  // how many more of a partition's replicas may fail
  std::set<NodeId> instances;
  for (const PartitionDescription& partition : waiting.partitions) {
    spare[partition.partition] = (partition.replicas.size() - 1) / 2;
    instances.insert(partition.replicas.begin(), partition.replicas.end());
  }
  for (const NodeId instance : instances) {
    const auto listed = CallDesk(admin, instance, DeskRequest(wire::kListReplicas, waiting.topic_id, 0));
    if (!listed.ok()) continue;
    for (const wire::RaftReplicasResponse::Replica& replica : listed->replicas) {
      absl::string_view cause = replica.problem;
      const auto left = spare.find(replica.partition);
      if (left == spare.end() || !absl::ConsumePrefix(&cause, kKeepsFailing) || left->second-- > 0) continue;
      return TopicBackupError(Reason::kHalted, "partition ", replica.partition, " can't load its backup on instance ",
                              instance.value(), ": ", cause);
    }
  }
  return absl::OkStatus();
}

absl::Status AwaitRestored(AdminClient& admin, const TopicDescription& created, absl::Duration timeout) {
  size_t fewest = SIZE_MAX;
  for (Instant progressed_at, checked_at;; absl::SleepFor(kBackupPollMax)) {
    absl::StatusOr<TopicDescription> topic = DescribeRaftTopic(admin, created.name);
    if (!topic.ok()) return topic.status();
    if (topic->topic_id != created.topic_id)
      return TopicBackupError(Reason::kRefused, "the topic was deleted meanwhile");
    std::vector<PartitionDescription>& waiting = topic->partitions;
    std::erase_if(
        waiting, [](const auto& each) { return each.leader != kNoNode && 2 * each.isr.size() > each.replicas.size(); });
    if (waiting.empty()) return absl::OkStatus();
    if (waiting.size() < fewest) {
      fewest = waiting.size();
      checked_at = progressed_at = SystemClock()->Now();
    } else if (SystemClock()->Now() - progressed_at > timeout) {
      return TopicBackupError(Reason::kDeadlineExceeded, "partition ", waiting.front().partition,
                              " hasn't loaded its backup yet; see quorate health");
    } else if (SystemClock()->Now() - checked_at > kFailureCheckPeriod) {
      if (absl::Status failed = CheckFailedReplicas(admin, *topic); !failed.ok()) return failed;
      checked_at = SystemClock()->Now();
    }
  }
}

absl::StatusOr<TopicBackupInfo> RestoreOne(AdminClient& admin, const std::string& topic, const std::string& directory,
                                           const BackupIndex& index, const TopicRestoreOptions& options) {
  FileSystem* const files = options.files == nullptr ? PosixFileSystem() : options.files;
  const absl::StatusOr<TopicDescription> created = CreateOrResume(admin, topic, index, options);
  if (!created.ok()) return created.status();
  absl::Status status;
  for (const PartitionDescription& partition : created->partitions) {
    for (const NodeId founder : partition.replicas) {
      if (!status.ok() || partition.leader_epoch > 0 || index.missing.contains(partition.partition)) break;
      status = UploadTo(admin, founder, DeskRequest(wire::kUploadBackup, created->topic_id, partition.partition), files,
                        BackupOfPartition(directory, partition.partition));
    }
  }
  if (status.ok() && !index.missing.empty()) status = BeginEmpty(admin, *created, index.missing);
  if (status.ok()) status = AwaitRestored(admin, *created, options.timeout);
  if (status.ok()) return index.info;
  if (ReasonOf(status) == Reason::kHalted) {
    return MakeError(
        Reason::kHalted, Outcome::kUnknown,
        absl::StrCat(status.message(),
                     ". The replicas keep trying: mend the cause, or delete the topic and restore another backup"));
  }
  return MakeError(
      ReasonOf(status), Outcome::kUnknown,
      absl::StrCat(status.message(),
                   ". Repeat the restore once all of the topic's instances run. If one has lost its disk or is gone, "
                   "delete the topic first, and pass a --replication-factor that the running instances can hold"));
}

bool IsRestored(AdminClient& admin, const BackupIndex& index) {
  absl::StatusOr<TopicDescription> topic = DescribeRaftTopic(admin, index.info.topic);
  return topic.ok() && topic->configs[std::string(kRaftRestoreKey)] == index.mark &&
         std::ranges::count(topic->partitions, 0, &PartitionDescription::leader_epoch) == 0;
}

// A restored topic would exchange messages with the one that is to be replaced, so all must be gone before the first.
// `topic` is created first and filled last. So without it, a companion from this backup is no rest of an interrupted
// restore, and may have newer writes.
absl::Status BeginJointRestore(AdminClient& admin, const std::string& topic, const BackupIndex& index,
                               const TopicRestoreOptions& options) {
  const bool has_begun = DescribeRaftTopic(admin, topic).ok();
  for (const BackupIndex& companion : index.companions) {
    absl::StatusOr<TopicDescription> found = DescribeRaftTopic(admin, companion.info.topic);
    if (KafkaErrorOf(found.status()) == wire::kUnknownTopicOrPartition) continue;
    if (!found.ok()) return found.status();
    if (has_begun && found->configs[std::string(kRaftRestoreKey)] == companion.mark) continue;
    return TopicBackupError(Reason::kRefused, "the topic ", companion.info.topic,
                            " exists. The backup has several topics that send to each other: delete them all first "
                            "with quorate topics --delete, or restore one with --alone");
  }
  absl::Status created = CreateOrResume(admin, topic, index, options).status();
  // While a name is free, health advises to create that topic empty.
  for (const BackupIndex& companion : index.companions) {
    if (created.ok() && !IsRestored(admin, companion))
      created = CreateOrResume(admin, companion.info.topic, companion, options).status();
  }
  return created;
}

}  // namespace
}  // namespace raft_topics

absl::StatusOr<TopicBackupInfo> BackUpTopic(AdminClient& admin, const std::string& topic, const std::string& directory,
                                            const TopicBackupOptions& options) {
  FileSystem* const files = options.files == nullptr ? PosixFileSystem() : options.files;
  absl::Status status = raft_topics::DescribeRaftTopic(admin, topic).status();
  if (status.ok()) status = raft_topics::MakeBackupDirectory(files, directory);
  if (!status.ok()) return status;
  // Lost partitions come from another time, so no pause could make the topics agree.
  absl::StatusOr<raft_topics::ConnectedTopics> connected = raft_topics::ConnectedTopics();
  if (!options.alone && options.lost.empty()) connected = raft_topics::FindConnectedTopics(admin, topic);
  if (!connected.ok()) return connected.status();
  raft_topics::BackupPause messages(admin, std::move(connected->senders),
                                    [] { absl::SleepFor(raft_topics::kDownloadBackoff); });
  if (status = messages.Begin(); !status.ok()) return status;
  std::vector<std::string> marks;
  for (const std::string& companion : connected->companions) {
    const std::string folder = raft_topics::BackupOfCompanion(directory, marks.size());
    if (status = raft_topics::MakeBackupDirectory(files, folder); !status.ok()) return status;
    const auto copied = raft_topics::CopyTopic(admin, companion, folder, {.files = files}, messages, {});
    if (!copied.ok()) return copied.status();
    marks.push_back(copied->mark);
  }
  auto copied = raft_topics::CopyTopic(admin, topic, directory, options, messages, marks);
  if (!copied.ok()) return copied.status();
  copied->info.companions = std::move(connected->companions);
  return copied->info;
}

absl::StatusOr<TopicBackupInfo> VerifyTopicBackup(const std::string& directory, FileSystem* files) {
  const auto index = raft_topics::ReadVerifiedIndex(files == nullptr ? PosixFileSystem() : files, directory);
  if (!index.ok()) return index.status();
  if (index->missing.empty()) return index->info;
  return raft_topics::TopicBackupError(Reason::kCorruption,
                                       raft_topics::DescribePartialBackup(directory, index->missing));
}

absl::StatusOr<TopicBackupInfo> RestoreTopic(AdminClient& admin, const std::string& topic, const std::string& directory,
                                             const TopicRestoreOptions& options) {
  FileSystem* const files = options.files == nullptr ? PosixFileSystem() : options.files;
  const auto index = raft_topics::ReadVerifiedIndex(files, directory);
  if (!index.ok()) return index.status();
  if (!index->missing.empty() && !options.partial)
    return raft_topics::TopicBackupError(Reason::kRefused,
                                         raft_topics::DescribePartialBackup(directory, index->missing));
  if (index->sends && topic != index->info.topic) {
    return raft_topics::TopicBackupError(
        Reason::kRefused, index->info.topic,
        " sends messages, and a copy under another name would deliver its queue a second time. To look into the "
        "backup, restore it into another cluster");
  }
  if (!options.alone && !index->companions.empty()) {
    if (absl::Status begun = raft_topics::BeginJointRestore(admin, topic, *index, options); !begun.ok()) return begun;
  }
  for (size_t i = 0; !options.alone && i < index->companions.size(); ++i) {
    const raft_topics::BackupIndex& companion = index->companions[i];
    if (raft_topics::IsRestored(admin, companion)) continue;
    const auto restored = raft_topics::RestoreOne(admin, companion.info.topic,
                                                  raft_topics::BackupOfCompanion(directory, i), companion, options);
    if (!restored.ok()) return client::WithContext(companion.info.topic, restored.status());
  }
  return raft_topics::RestoreOne(admin, topic, directory, *index, options);
}

}  // namespace quorate
