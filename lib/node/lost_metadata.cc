#include "node/lost_metadata.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "broker/journal/file_names.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kLostMetadataName = "lost-metadata";
constexpr uint64_t kLostMetadataBytesMax = 256u << 20;

bool HasHadRecords(const journal::KnownPartition& log) { return log.end > Offset(0); }

std::string FirstAndCount(const std::string& lines) {
  const auto count = std::ranges::count(lines, '\n');
  return absl::StrCat(lines.substr(0, lines.find('\n')), count > 1 ? absl::StrCat(" and ", count - 1, " more") : "");
}

}  // namespace

LostMetadata::LostMetadata(FileSystem* files, std::string metadata_path, bool is_unused,
                           const journal::Journal& journal)
    : files_(files), metadata_path_(std::move(metadata_path)) {
  const absl::StatusOr<std::string> listed =
      storage::ReadFile(files_, storage::JoinPath(metadata_path_, kLostMetadataName), kLostMetadataBytesMax);
  if (listed.ok()) {
    has_file_ = true;
    names_ = FirstAndCount(*listed);
    is_suspected_ = listed->empty();
  } else if (is_unused && std::ranges::any_of(journal.Partitions(), HasHadRecords)) {
    is_suspected_ = true;
    has_file_ = storage::ReplaceFile(files_, metadata_path_, kLostMetadataName, "").ok();
  }
}

void LostMetadata::Judge(const MetadataImage& image, const std::vector<journal::KnownPartition>& stored) {
  if (!is_suspected_) return;
  std::string lines;
  for (const journal::KnownPartition& log : stored) {
    if (HasHadRecords(log))
      absl::StrAppend(&lines, journal::PartitionDirectoryName(log.topic, log.key.partition), "\n");
  }
  // One known topic shows that the history is the same. The others were then deleted meanwhile.
  const auto is_known = [&](const journal::KnownPartition& log) {
    return image.FindTopic(TopicId(log.key.topic)).has_value();
  };
  if (lines.empty() || std::ranges::any_of(stored, is_known))
    return files_->Remove(storage::JoinPath(metadata_path_, kLostMetadataName)).IgnoreError();
  const absl::Status written = storage::ReplaceFile(files_, metadata_path_, kLostMetadataName, lines);
  const MutexLock lock(mutex_);
  names_ = FirstAndCount(lines);
  has_file_ = has_file_ || written.ok();
}

std::vector<HealthProblem> LostMetadata::Problems() const {
  RelockableLock lock(mutex_);
  const std::string names = names_;
  const bool has_file = has_file_;
  lock.Unlock();
  const std::string path = storage::JoinPath(metadata_path_, kLostMetadataName);
  if (names.empty() || (has_file && !files_->Exists(path).value_or(true))) return {};
  return {MakeProblem(
      "metadata_lost",
      absl::StrCat("this broker has started with an empty metadata log, and the cluster knows none of "
                   "its topics, so the records of ",
                   names, " are set aside as strays"),
      absl::StrCat("Keep the clients away, create the topics again, move the strays out of log.dirs, ",
                   RemedyByImport(names.substr(0, names.find(' '))), ". Afterwards, or to accept the loss, ",
                   has_file ? absl::StrCat("delete the list ", path) : "restart the broker"))};
}

}  // namespace quorate::node
