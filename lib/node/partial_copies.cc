#include "node/partial_copies.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "metadata/log_doubt.h"
#include "quorate/migration.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

constexpr absl::string_view kPartialCopiesName = "partial-copies";
constexpr uint64_t kPartialCopiesBytesMax = 256u << 20;
// The file is rewritten once one in so many of its replicas is in sync, so that a long list isn't written for each.
constexpr size_t kStaleShareMax = 64;

}  // namespace

absl::StatusOr<std::string> ReadPartialCopies(FileSystem* files, const std::string& metadata_path) {
  return storage::ReadFileIfPresent(files, storage::JoinPath(metadata_path, kPartialCopiesName),
                                    kPartialCopiesBytesMax);
}

PartialCopies::PartialCopies(NodeId self, FileSystem* files, std::string metadata_path, absl::string_view lines,
                             const std::set<std::string>& directories)
    : self_(self),
      files_(files),
      metadata_path_(std::move(metadata_path)),
      directories_(absl::StrJoin(directories, " ") + "\n") {
  if (!absl::ConsumePrefix(&lines, directories_)) return;
  for (const absl::string_view line : absl::StrSplit(lines, '\n')) {
    const std::pair<absl::string_view, absl::string_view> words = absl::StrSplit(line, ' ');
    const absl::StatusOr<Uuid> topic = Uuid::Parse(words.first);
    if (int32_t partition = 0; topic.ok() && absl::SimpleAtoi(words.second, &partition))
      partial_.insert({TopicId(*topic), partition});
  }
  had_list_ = !partial_.empty();
}

absl::Status PartialCopies::Add(const MetadataImage& image, const std::vector<journal::KnownPartition>& stored,
                                absl::FunctionRef<bool(const PartitionId&)> began_empty) {
  std::set<PartitionId> used;
  for (const journal::KnownPartition& log : stored) {
    if (log.end > Offset(0)) used.insert({TopicId(log.key.topic), log.key.partition});
  }
  std::set<PartitionId> partial;
  image.ForEachReplicaOf(self_, [&](const PartitionId& id, const PartitionInfo& partition) {
    // A sole replica copies nothing, so its records are its own, or an import's.
    if (image.KindOf(id.topic) != TopicKind::kRecords || AwaitsImport(partition) ||
        (partition.replicas.size() == 1 && used.contains(id))) {
      return true;
    }
    const bool may_be_elsewhere = had_list_ && !used.contains(id) && !metadata::HasClaim(partition, self_);
    if (began_empty(id) || Contains(id) || may_be_elsewhere) partial.insert(id);
    return true;
  });
  RelockableLock lock(mutex_);
  partial_ = std::move(partial);
  is_added_ = true;
  // A list of other directories stays, because they may return.
  if (partial_.empty()) return absl::OkStatus();
  const std::string text = TextToStore();
  lock.Unlock();
  return storage::ReplaceFile(files_, metadata_path_, kPartialCopiesName, text);
}

std::string PartialCopies::TextToStore() {
  stored_ = partial_.size();
  std::string text = directories_;
  for (const PartitionId& id : partial_) absl::StrAppend(&text, id.topic.value().ToString(), " ", id.partition, "\n");
  return text;
}

void PartialCopies::OnRegistered(BrokerEpoch epoch) {
  const MutexLock lock(mutex_);
  epoch_ = epoch;
}

void PartialCopies::OnMetadata(const MetadataImage& image, const MetadataDelta& delta) {
  const auto is_over = [&](const PartitionId& id) {
    const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
    if (!partition.has_value() || !partition->HasReplica(self_)) return true;
    return partition->leader != kNoNode && partition->InIsr(self_);
  };
  RelockableLock lock(mutex_);
  // Until this process is unfenced, a place in the ISR may be the former directory's.
  const BrokerInfo* const broker = image.FindBroker(self_);
  if (partial_.empty() || broker == nullptr || broker->epoch != epoch_ || broker->fenced) return;
  if (delta.everything || !delta.brokers.empty() || !delta.topics_deleted.empty()) std::erase_if(partial_, is_over);
  for (const PartitionId& id : delta.partitions) {
    if (partial_.contains(id) && is_over(id)) partial_.erase(id);
  }
  const bool is_empty = partial_.empty();
  if (!is_empty && partial_.size() + stored_ / kStaleShareMax >= stored_) return;
  const std::string text = TextToStore();
  lock.Unlock();
  // If a line stays, the next start only distrusts its replica until that is in sync again.
  if (!is_empty) return storage::ReplaceFile(files_, metadata_path_, kPartialCopiesName, text).IgnoreError();
  if (files_->Remove(storage::JoinPath(metadata_path_, kPartialCopiesName)).ok())
    files_->SyncDirectory(metadata_path_).IgnoreError();
}

bool PartialCopies::Contains(const PartitionId& id) const {
  const MutexLock lock(mutex_);
  return partial_.contains(id);
}

bool PartialCopies::MayBeElsewhere(const PartitionId& id) const {
  const MutexLock lock(mutex_);
  return had_list_ && (!is_added_ || partial_.contains(id));
}

}  // namespace quorate::node
