#include "node/lost_replicas.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/problem_kinds.h"
#include "broker/journal/file_names.h"
#include "broker/journal/placement_file.h"
#include "controller/election.h"
#include "controller/recovery.h"
#include "metadata/image_state.h"
#include "metadata/log_doubt.h"
#include "quorate/migration.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kLostReplicasName = "lost-replicas";
constexpr uint64_t kLostReplicasBytesMax = 256u << 20;

// Release 0.5 drops the lines that begin with a question mark.
constexpr absl::string_view kAllSuspectLine = "? *";
constexpr absl::string_view kAllHeldLine = "?held *";
constexpr absl::string_view kBlankLine = "?blank";

std::string SuspectLine(const journal::PartitionKey& key) {
  return absl::StrCat("? ", key.topic.ToString(), " ", key.partition);
}

std::string HeldLine(const journal::PartitionKey& key) {
  return absl::StrCat("?held ", key.topic.ToString(), " ", key.partition);
}

absl::Status AddLines(FileSystem* files, const std::string& metadata_path, const std::string& lines) {
  const absl::StatusOr<std::string> listed = ReadLostReplicas(files, metadata_path);
  if (!listed.ok() || listed->starts_with(lines)) return listed.status();
  return storage::ReplaceFile(files, metadata_path, kLostReplicasName, lines + *listed);
}

bool IsSoleReplica(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) {
  return partition.replicas.size() == 1 && image.KindOf(id.topic) == TopicKind::kRecords && !AwaitsImport(partition);
}

// A quorum recovery marks every partition as lossy, but elects nobody.
bool HasHadLossyElection(const MetadataImage& image, const PartitionInfo& partition, int32_t after_epoch) {
  return partition.lossy_leader_epoch > after_epoch &&
         !controller::AwaitsFirstLeader(partition, metadata::LastRecovery(image).leader_epoch);
}

}  // namespace

absl::StatusOr<std::string> ReadLostReplicas(FileSystem* files, const std::string& metadata_path) {
  return storage::ReadFileIfPresent(files, storage::JoinPath(metadata_path, kLostReplicasName), kLostReplicasBytesMax);
}

absl::Status SuspectReplicasOf(const GivenUpDirectory& directory, FileSystem* files, const std::string& metadata_path) {
  const std::optional<journal::Placement> placement =
      directory.was_only_one ? std::nullopt : journal::ReadPlacement(files, metadata_path);
  std::string lines = absl::StrCat("?gone ", directory.id, "\n");
  if (!placement.has_value()) {
    absl::StrAppend(&lines, kAllSuspectLine, "\n", directory.has_left ? absl::StrCat(kAllHeldLine, "\n") : "");
    return AddLines(files, metadata_path, lines);
  }
  for (const auto& [key, partition] : placement->partitions) {
    if (partition.directory.ToString() != directory.id) continue;
    absl::StrAppend(&lines, SuspectLine(key), "\n");
    if (directory.has_left) absl::StrAppend(&lines, HeldLine(key), "\n");
  }
  return AddLines(files, metadata_path, lines);
}

absl::Status SuspectAllReplicas(FileSystem* files, const std::string& metadata_path) {
  return AddLines(files, metadata_path, absl::StrCat(kAllSuspectLine, "\n"));
}

absl::Status NoteBlankDirectory(FileSystem* files, const std::string& metadata_path) {
  return AddLines(files, metadata_path, absl::StrCat(kBlankLine, "\n"));
}

absl::Status SuspectReplicasOfUnnamed(const journal::Journal& journal, size_t emptied, FileSystem* files,
                                      const std::string& metadata_path) {
  const std::vector<journal::DirectoryState> directories = journal.Directories();
  journal::Proof newest;
  size_t blank = 0;
  for (const journal::DirectoryState& directory : directories) {
    if (directory.proof.broker_epoch > newest.broker_epoch) newest = directory.proof;
    if (directory.status.ok() && directory.proof.broker_epoch < 0 && directory.partitions.empty()) ++blank;
  }
  const bool is_replaced =
      blank > 0 && newest.broker_epoch >= 0 && directories.size() - blank + emptied < newest.directories;
  if (!is_replaced) return absl::OkStatus();
  // An unused directory whose recovery has revoked its proof looks blank too, but has no former one to wait for.
  const absl::StatusOr<std::string> listed = ReadLostReplicas(files, metadata_path);
  if (!listed.ok() || !absl::StrContains(*listed, kBlankLine) || absl::StrContains(*listed, "?gone "))
    return listed.status();
  return SuspectAllReplicas(files, metadata_path);
}

LostReplicas::LostReplicas(FileSystem* files, std::string metadata_path, std::string listed, bool is_blank,
                           const journal::Journal& journal, const std::set<std::string>& directories)
    : files_(files), metadata_path_(std::move(metadata_path)), is_blank_(is_blank), listed_(std::move(listed)) {
  std::set<std::string> gone;
  if (is_blank_) suspects_.emplace(kAllSuspectLine);
  for (const absl::string_view line : absl::StrSplit(listed_, '\n')) {
    holds_all_ = holds_all_ || line == kAllHeldLine;
    const std::vector<absl::string_view> words = absl::StrSplit(line, ' ');
    if (words[0] == "?") suspects_.emplace(line);
    if (words.size() == 2 && words[0] == "?gone") gone.emplace(words[1]);
    if (words.size() == 2 && words[0] == "?awaited") awaited_.emplace(words[1]);
    if (words.size() < 3 || (words[0] != "?held" && words[0] != "?emptied")) continue;
    PartitionId id{TopicId(Uuid::Parse(words[1]).value_or(Uuid())), 0};
    int32_t epoch = kUnjudged;
    if (!absl::SimpleAtoi(words[2], &id.partition) || (words.size() > 3 && !absl::SimpleAtoi(words[3], &epoch)))
      continue;
    int32_t& noted = (words[0] == "?held" ? held_ : emptied_)[id];
    noted = std::max(noted, epoch);
  }
  NoteReturnedDirectories(directories);
  // A directory that has only stood in for an awaited one never had the records.
  if (awaited_.empty()) awaited_ = std::move(gone);
  if (held_.empty() && emptied_.empty() && suspects_.empty() && !holds_all_) return;
  for (const journal::KnownPartition& log : journal.Partitions()) {
    if (log.end == Offset(0)) continue;
    const PartitionId id{TopicId(log.key.topic), log.key.partition};
    with_records_.insert(id);
    returned_.insert(held_.extract(id));
    returned_.insert(emptied_.extract(id));
  }
  holds_any_ = holds_all_ || !held_.empty();
}

// An empty log in the directory that it has always been in was never used, so it needs no operator.
void LostReplicas::NoteReturnedDirectories(const std::set<std::string>& present) {
  if (is_blank_ || awaited_.empty() || !std::ranges::includes(present, awaited_)) return;
  awaited_.clear();
  const MutexLock lock(mutex_);
  for (const auto& [id, epoch] : emptied_) held_.erase(id);
  returned_ = std::exchange(emptied_, {});
}

bool LostReplicas::BeganEmpty(const PartitionId& id) const {
  if (suspects_.empty() || with_records_.contains(id)) return false;
  return suspects_.contains(kAllSuspectLine) || suspects_.contains(SuspectLine({id.topic.value(), id.partition}));
}

bool LostReplicas::IsEmptied(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) const {
  const MutexLock lock(mutex_);
  const auto emptied = emptied_.find(id);
  if (emptied != emptied_.end() && !HasHadLossyElection(image, partition, emptied->second)) return true;
  return !suspects_.empty() && !is_judged_;
}

bool LostReplicas::Holds(const MetadataImage& image, const PartitionId& id, const PartitionInfo& partition) const {
  if (!holds_any_) return false;
  const MutexLock lock(mutex_);
  const auto held = held_.find(id);
  if (held != held_.end() && held->second != kUnjudged && !HasHadLossyElection(image, partition, held->second))
    return true;
  const bool is_suspect = holds_all_ ? !with_records_.contains(id) : held != held_.end() && held->second == kUnjudged;
  return is_suspect && IsSoleReplica(image, id, partition);
}

void LostReplicas::Judge(NodeId self, const MetadataImage& image, const std::vector<journal::KnownPartition>& stored) {
  if (listed_.empty() && !is_blank_) return;
  std::set<std::string> lines = absl::StrSplit(listed_, '\n', absl::SkipEmpty());
  const bool suspects_all = is_blank_ || lines.contains(std::string(kAllSuspectLine));
  // A directory of release 0.1 looks blank too. Only then does the broker keep its places without admitting a loss.
  const BrokerInfo* const broker = image.FindBroker(self);
  const bool admits_loss = broker == nullptr || metadata::DoubtOf(*broker) == metadata::LogDoubt::kLost;
  std::set<journal::PartitionKey> used;
  for (const journal::KnownPartition& log : stored) {
    if (log.end > Offset(0)) used.insert(log.key);
  }
  Epochs held;
  Epochs emptied;
  const Epochs emptied_before = [this] {
    const MutexLock lock(mutex_);
    return emptied_;
  }();
  bool has_offline = false;
  image.ForEachReplicaOf(self, [&](const PartitionId& id, const PartitionInfo& partition) {
    const journal::PartitionKey key{id.topic.value(), id.partition};
    const auto name = [&] { return journal::PartitionDirectoryName(image.FindTopic(id.topic)->name, id.partition); };
    const auto returned = returned_.find(id);
    const bool is_back = returned != returned_.end() && !HasHadLossyElection(image, partition, returned->second);
    if (is_back) lines.erase(name());
    if (is_back || used.contains(key) || image.KindOf(id.topic) != TopicKind::kRecords || AwaitsImport(partition))
      return true;
    const bool is_held = Holds(image, id, partition);
    if (is_held) held[id] = partition.leader_epoch;
    const bool is_suspect =
        (suspects_all && (admits_loss || !metadata::HasClaim(partition, self))) || lines.contains(SuspectLine(key));
    const auto before = emptied_before.find(id);
    const bool was_emptied = before != emptied_before.end() && !HasHadLossyElection(image, partition, before->second);
    // A running leader has the records, and its own report will stand for them.
    const bool is_emptied = (is_suspect || was_emptied) && !controller::IsActive(image, partition.leader);
    if (is_emptied) emptied[id] = partition.leader_epoch;
    if (!is_held && !IsSoleReplica(image, id, partition)) return true;
    // A partition in its first epoch hasn't seen this broker leave.
    if (is_held || is_emptied || (is_suspect && partition.leader_epoch > 0)) lines.insert(name());
    has_offline = has_offline || is_held || is_emptied;
    return true;
  });
  std::erase_if(lines, [](const std::string& line) { return line.starts_with('?'); });
  {
    const MutexLock lock(mutex_);
    held_ = held;
    emptied_ = emptied;
    holds_all_ = false;
    is_judged_ = true;
    has_offline_ = has_offline;
  }
  if (lines.empty() && emptied.empty()) {
    if (!listed_.empty()) files_->Remove(storage::JoinPath(metadata_path_, kLostReplicasName)).IgnoreError();
    return;
  }
  std::string text = lines.empty() ? "" : absl::StrJoin(lines, "\n") + "\n";
  for (const auto& [id, epoch] : held)
    absl::StrAppend(&text, HeldLine({id.topic.value(), id.partition}), " ", epoch, "\n");
  for (const auto& [id, epoch] : emptied)
    absl::StrAppend(&text, "?emptied ", id.topic.value().ToString(), " ", id.partition, " ", epoch, "\n");
  for (const std::string& directory : emptied.empty() ? std::set<std::string>() : awaited_)
    absl::StrAppend(&text, "?awaited ", directory, "\n");
  const absl::Status written = storage::ReplaceFile(files_, metadata_path_, kLostReplicasName, text);
  if (lines.empty()) return;
  const MutexLock lock(mutex_);
  names_ = absl::StrCat(*lines.begin(), lines.size() > 1 ? absl::StrCat(" and ", lines.size() - 1, " more") : "");
  has_file_ = written.ok() || !listed_.empty();
}

std::vector<HealthProblem> LostReplicas::Problems() const {
  RelockableLock lock(mutex_);
  const std::string names = names_;
  const bool has_file = has_file_;
  const bool has_offline = has_offline_;
  lock.Unlock();
  const std::string path = storage::JoinPath(metadata_path_, kLostReplicasName);
  if (names.empty() || (has_file && !files_->Exists(path).value_or(true))) return {};
  return {MakeProblem(
      "replicas_lost",
      absl::StrCat("the only replica of ", names, " has lost its records, because a data directory is gone"),
      absl::StrCat("If the old disk still exists, ",
                   has_offline ? "put it back into log.dirs while the partitions are offline, or " : "",
                   RemedyByImport(names.substr(0, names.find(' '))), ". To accept the loss, ",
                   has_offline ? "run an unclean election for those that are offline, and " : "",
                   has_file ? absl::StrCat("delete the list ", path) : "restart the broker"))};
}

}  // namespace quorate::node
