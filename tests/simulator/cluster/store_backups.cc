#include "simulator/cluster/store_backups.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/state/snapshots/backup_files.h"
#include "simulator/cluster/store_recoveries.h"

namespace quorate::cluster_simulator {

wire::RaftReplicasRequest StoreBackups::NewRequest(int8_t action, const PartitionId& id) {
  wire::RaftReplicasRequest request;
  request.action = action;
  request.topic_id = id.topic.value();
  request.partition = id.partition;
  request.transfer = static_cast<int64_t>(random_.Next());
  return request;
}

// The command asks the leader of its metadata, which may be any former one.
bool StoreBackups::Download(const PartitionId& id, const std::string& folder) {
  const std::optional<PartitionInfo> partition = store_.image().FindPartition(id.topic, id.partition);
  if (!partition.has_value()) return false;
  const bool is_outdated = partition->leader == kNoNode || random_.Below(2) == 0;
  const NodeId source =
      is_outdated ? partition->replicas[random_.Below(partition->replicas.size())] : partition->leader;
  wire::RaftReplicasRequest request = NewRequest(wire::kDownloadBackup, id);
  absl::Status status = files_.CreateDirectories(folder);
  const Instant end = cluster_.scheduler().Now() + absl::Seconds(5);
  for (bool is_complete = false; status.ok() && !is_complete;) {
    if (report_.failed() || cluster_.scheduler().Now() >= end) return false;
    const auto response = AskInstance<wire::RaftReplicasResponse>(cluster_, source.value(), request);
    if (!response.has_value()) return false;
    is_complete = response->complete;
    quorum::BackupPart part{response->data};
    if (is_complete) part.manifest = response->manifest;
    status = quorum::WriteBackupPart(&files_, folder, static_cast<uint64_t>(request.position), part);
    request.position += std::ssize(part.state);
    if (part.state.empty()) cluster_.RunFor(absl::Milliseconds(100));
  }
  if (status.ok()) status = VerifyBackup(folder, &files_).status();
  return store_.At(source.value()).Check("backs-up", status);
}

bool StoreBackups::TryBackUp() {
  store_.Observe();
  const std::vector<PartitionId> ids = store_.Partitions();
  std::vector<Copy> copies;
  copies.reserve(ids.size());
  for (const PartitionId& id : ids)
    copies.push_back({absl::StrCat("/backup-", ++last_name_), {.least = store_.ledger().At(id).answered}});
  for (const PartitionId& id : ids) {
    Copy& copy = copies[static_cast<size_t>(id.partition)];
    if (!Download(id, copy.folder)) return false;
    copy.writes.most = store_.ledger().At(id).writes.size();
  }
  if (copies.empty()) return false;
  report_.Trace("the topic is backed up");
  report_.Count("topics backed up");
  backup_ = std::move(copies);
  return true;
}

bool StoreBackups::Upload(const PartitionId& id, NodeId founder) {
  const std::string& folder = backup_[static_cast<size_t>(id.partition)].folder;
  for (wire::RaftReplicasRequest request = NewRequest(wire::kUploadBackup, id);;) {
    auto part = quorum::ReadBackupPart(&files_, folder, static_cast<uint64_t>(request.position));
    if (!store_.At(founder.value()).Check("restores", part.status())) return false;
    request.data = std::move(part->state);
    request.manifest = std::move(part->manifest);
    const auto response = AskInstance<wire::RaftReplicasResponse>(cluster_, founder.value(), request);
    if (!response.has_value() || response->complete || request.manifest.has_value()) return response.has_value();
    request.position += std::ssize(request.data);
  }
}

void StoreBackups::MaybeInterrupt(NodeId node) {
  if (interruptions_left_ == 0 || random_.Below(3) != 0) return;
  --interruptions_left_;
  report_.Count("restores interrupted");
  cluster_.RunFor(absl::Milliseconds(Pick(random_, {0, 5, 50, 500})));
  store_.End(store_.At(node.value()), Pick(random_, {HostState::kProcessGone, HostState::kPoweredOff}));
}

// As the manual says: repeat the restore, and delete the topic first if it is another one, or an instance is gone.
std::string StoreBackups::StepRestore(const std::string& mark) {
  const std::vector<PartitionId> ids = store_.Partitions();
  const std::string key(kRaftRestoreKey);
  if (ids.empty()) {
    FreeTopicName(cluster_, store_);
    admin_.CreateTopicWith(kStoreTopic, static_cast<int32_t>(backup_.size()), 3,
                           {{std::string(kDataPlaneKey), "raft"}, {key, mark}});
    return "the topic can't be created";
  }
  const ConfigMap configs = store_.image().TopicConfigs(ids.front().topic);
  std::vector<PartitionInfo> partitions;
  partitions.reserve(ids.size());
  for (const PartitionId& id : ids) partitions.push_back(*store_.image().FindPartition(id.topic, id.partition));
  const auto has_lost_founder = [this](const PartitionInfo& partition) {
    return std::ranges::any_of(partition.replicas, [this](NodeId node) { return store_.At(node.value()).is_gone(); });
  };
  if (!configs.contains(key) || configs.at(key) != mark || std::ranges::any_of(partitions, has_lost_founder)) {
    admin_.DeleteTopic(kStoreTopic);
    return "the topic can't be deleted";
  }
  for (const PartitionId& id : ids) store_.ledger().OnRestoring(id, backup_[static_cast<size_t>(id.partition)].writes);
  std::string left;
  for (const PartitionId& id : ids) {
    const PartitionInfo& partition = partitions[static_cast<size_t>(id.partition)];
    if (partition.leader == kNoNode || 2 * partition.isr.size() <= partition.replicas.size())
      left = absl::StrCat("partition ", id.partition, " hasn't loaded its backup");
    if (partition.leader_epoch > 0) continue;
    for (const NodeId founder : partition.replicas) {
      if (!Upload(id, founder)) return absl::StrCat("host ", founder.value(), " takes no backup");
      MaybeInterrupt(founder);
    }
  }
  return left;
}

void StoreBackups::Restore() {
  store_.AwaitControllers();
  if (backup_.empty()) {
    store_.AwaitAssignments();
    const auto needs_operator = [this](const PartitionId& id) {
      return store_.ledger().At(id).is_topic_deleted || store_.HasLostMajority(id);
    };
    if (store_.Partitions().empty() || std::ranges::any_of(store_.Partitions(), needs_operator)) return;
    store_.Require("backs-up", [this] { return TryBackUp() ? "" : "a healthy topic can't be backed up"; });
    cluster_.RunFor(absl::Milliseconds(Pick(random_, {0, 2000})));
  }
  interruptions_left_ = Pick(random_, {0, 1, 3});
  store_.Require("restores", [this, mark = absl::StrCat("restore-", ++last_name_)] { return StepRestore(mark); });
  // A late creation would wait for a backup that nobody uploads.
  cluster_.network().DropAbandonedRequests();
  report_.Count("topics restored");
}

}  // namespace quorate::cluster_simulator
