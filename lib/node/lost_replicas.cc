#include "node/lost_replicas.h"

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/problem_kinds.h"
#include "journal/file_names.h"
#include "journal/placement_file.h"
#include "metadata/log_doubt.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kLostReplicasName = "lost-replicas";
constexpr uint64_t kLostReplicasBytesMax = 256u << 20;

// A missing or unreadable file counts as empty.
std::string ReadLostReplicas(FileSystem* files, const std::string& metadata_path) {
  return storage::ReadFile(files, storage::JoinPath(metadata_path, kLostReplicasName), kLostReplicasBytesMax)
      .value_or("");
}

std::string SuspectLine(const journal::PartitionKey& key) {
  return absl::StrCat("? ", key.topic.ToString(), " ", key.partition);
}

}  // namespace

absl::Status SuspectReplicasOf(absl::string_view directory_id, FileSystem* files, const std::string& metadata_path) {
  const journal::Placement placement = journal::ReadPlacement(files, metadata_path).value_or(journal::Placement());
  std::string lines;
  for (const auto& [key, partition] : placement.partitions) {
    if (partition.directory.ToString() == directory_id) absl::StrAppend(&lines, SuspectLine(key), "\n");
  }
  if (lines.empty()) return absl::OkStatus();
  return storage::ReplaceFile(files, metadata_path, kLostReplicasName, lines + ReadLostReplicas(files, metadata_path));
}

LostReplicas::LostReplicas(FileSystem* files, std::string metadata_path, bool is_blank)
    : files_(files),
      metadata_path_(std::move(metadata_path)),
      is_blank_(is_blank),
      listed_(ReadLostReplicas(files_, metadata_path_)) {}

void LostReplicas::Judge(NodeId self, const MetadataImage& image, const std::vector<journal::KnownPartition>& stored) {
  // The first releases' directories look blank too.
  const bool suspects_all = is_blank_ && image.quorate_version() >= metadata::kQuorateVersionDoubts;
  if (listed_.empty() && !suspects_all) return;
  std::set<std::string> lines = absl::StrSplit(listed_, '\n', absl::SkipEmpty());
  for (const journal::KnownPartition& log : stored) {
    if (log.end > Offset(0)) lines.erase(SuspectLine(log.key));
  }
  image.ForEachReplicaOf(self, [&](const PartitionId& id, const PartitionInfo& partition) {
    if (partition.replicas.size() > 1 || image.KindOf(id.topic) != TopicKind::kRecords) return true;
    // A partition in its first epoch hasn't seen this broker leave.
    const bool is_lost =
        (suspects_all && partition.leader_epoch > 0) || lines.contains(SuspectLine({id.topic.value(), id.partition}));
    const std::optional<TopicInfo> topic = image.FindTopic(id.topic);
    if (is_lost && topic.has_value()) lines.insert(journal::PartitionDirectoryName(topic->name, id.partition));
    return true;
  });
  std::erase_if(lines, [](const std::string& line) { return line.starts_with('?'); });
  if (lines.empty()) {
    if (!listed_.empty()) files_->Remove(storage::JoinPath(metadata_path_, kLostReplicasName)).IgnoreError();
    return;
  }
  const absl::Status written =
      storage::ReplaceFile(files_, metadata_path_, kLostReplicasName, absl::StrJoin(lines, "\n") + "\n");
  const MutexLock lock(mutex_);
  names_ = absl::StrCat(*lines.begin(), lines.size() > 1 ? absl::StrCat(" and ", lines.size() - 1, " more") : "");
  has_file_ = written.ok() || !listed_.empty();
}

std::vector<HealthProblem> LostReplicas::Problems() const {
  RelockableLock lock(mutex_);
  const std::string names = names_;
  const bool has_file = has_file_;
  lock.Unlock();
  const std::string path = storage::JoinPath(metadata_path_, kLostReplicasName);
  if (names.empty() || (has_file && !files_->Exists(path).value_or(true))) return {};
  return {MakeProblem(
      "replicas_lost",
      absl::StrCat("the only replica of ", names, " has begun empty, because a data directory is gone"),
      absl::StrCat("If the old disk still exists, use quorate storage import-partition. To accept the loss, ",
                   has_file ? absl::StrCat("delete the list ", path) : "restart the broker"))};
}

}  // namespace quorate::node
