#include "cli/migrate/group_copy.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/common/batches.h"
#include "cli/common/context.h"
#include "cli/migrate/names.h"
#include "quorate/kafka_errors.h"
#include "quorate/metadata.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

absl::Status FirstOffsetError(const absl::StatusOr<std::vector<PartitionOffset>>& results) {
  absl::Status status = results.status();
  for (size_t i = 0; status.ok() && i < results->size(); ++i) status = (*results)[i].status;
  return status;
}

absl::Status CheckCoordinatorKey(const ConfigDescription& config, const SourceGroups& groups, size_t brokers) {
  size_t number = 0;
  if (!absl::SimpleAtoi(config.value.value_or(""), &number)) return absl::OkStatus();
  const bool counts_replicas =
      config.key == "offsets.topic.replication.factor" ||
      (config.key == "share.coordinator.state.topic.replication.factor" && !groups.share_groups.empty());
  // The default adapts to the number of brokers.
  if (counts_replicas && config.source != ConfigSource::kDefault && number > brokers) {
    return Bad(absl::StrCat("this cluster can't store offsets, because ", config.key, " is ", number, ", and it has ",
                            brokers, " broker(s)"));
  }
  if (config.key != "offset.metadata.max.bytes") return absl::OkStatus();
  for (const auto& [group, offsets] : groups.offsets) {
    for (const OffsetWithMetadata& offset : offsets) {
      if (offset.metadata.size() <= number) continue;
      return Bad(absl::StrCat("an offset of group ", group, " has ", offset.metadata.size(),
                              " bytes of metadata. Raise ", config.key, " in this cluster"));
    }
  }
  return absl::OkStatus();
}

absl::Status DropOffsets(AdminClient& admin, const GroupListing& group, const std::vector<TopicPartition>& partitions) {
  absl::Status status;
  if (IsShareGroup(group)) {
    std::set<std::string> topics;
    for (const TopicPartition& partition : partitions) topics.insert(partition.topic);
    for (const std::string& topic : topics) {
      if (status.ok()) status = admin.DeleteShareGroupOffsets(group.group, topic);
    }
    return status;
  }
  for (const std::vector<TopicPartition>& batch : InBatches(partitions)) {
    if (status.ok()) status = FirstOffsetError(admin.DeleteGroupOffsets(group.group, batch));
  }
  return status;
}

// Long metadata can make a commit larger than the coordinator's largest batch.
absl::Status CommitInHalves(AdminClient& admin, const std::string& group, const std::vector<OffsetWithMetadata>& all) {
  absl::Status status = FirstOffsetError(admin.AlterGroupOffsetsWithMetadata(group, all));
  if (KafkaErrorOf(status) != kafka_errors::kInvalidCommitOffsetSize || all.size() == 1) return status;
  const auto middle = all.begin() + std::ssize(all) / 2;
  status = CommitInHalves(admin, group, std::vector(all.begin(), middle));
  return status.ok() ? CommitInHalves(admin, group, std::vector(middle, all.end())) : status;
}

absl::Status SetStartOffsets(AdminClient& admin, const std::string& group, const std::vector<OffsetWithMetadata>& all) {
  std::vector<PartitionOffset> starts(all.size());
  std::ranges::transform(all, starts.begin(), &OffsetWithMetadata::position);
  return FirstOffsetError(admin.AlterShareGroupOffsets(group, starts));
}

}  // namespace

absl::Status CheckGroups(AdminClient& admin, const SourceCluster& source, const std::vector<BrokerVersions>& brokers) {
  const SourceGroups& groups = source.groups;
  if (groups.offsets.empty()) return absl::OkStatus();
  const auto present = admin.ListGroups();
  if (!present.ok()) return present.status();
  for (const GroupListing& group : *present) {
    if (!groups.offsets.contains(group.group)) continue;
    if (HasMembers(group))
      return Bad(absl::StrCat("the group ", group.group, " has members in this cluster. Stop them"));
    if (IsShareGroup(group) != groups.share_groups.contains(group.group))
      return Bad(absl::StrCat("the group ", group.group, " has another type in this cluster. Delete it here"));
  }
  std::vector<ConfigResource> resources;
  for (const BrokerVersions& broker : brokers)
    resources.push_back({ConfigResource::Type::kBroker, absl::StrCat(broker.id.value())});
  const auto described = admin.DescribeConfigs(resources);
  if (!described.ok()) return described.status();
  absl::Status status;
  for (const ResourceDescription& broker : *described) {
    for (const ConfigDescription& config : broker.configs)
      status.Update(CheckCoordinatorKey(config, groups, brokers.size()));
  }
  return status;
}

absl::Status DropStaleOffsets(AdminClient& admin, const SourceCluster& source) {
  const auto groups = admin.ListGroups();
  if (!groups.ok()) return groups.status();
  for (const GroupListing& listed : *groups) {
    const std::string subject = absl::StrCat("the offsets of group ", listed.group);
    const auto present = ReadOffsetsOf(admin, listed);
    if (!present.ok()) return ErrorAbout(subject, present.status());
    std::set<TopicPartition> stale;
    for (const auto& [position, text] : *present) {
      if (position.offset >= 0 && source.topics.contains(position.partition.topic)) stale.insert(position.partition);
    }
    if (const auto kept = source.groups.offsets.find(listed.group); kept != source.groups.offsets.end()) {
      for (const OffsetWithMetadata& offset : kept->second) stale.erase(offset.position.partition);
    }
    const absl::Status status = DropOffsets(admin, listed, std::vector(stale.begin(), stale.end()));
    if (!status.ok()) return ErrorAbout(subject, status);
  }
  return absl::OkStatus();
}

absl::Status CopyOffsets(AdminClient& admin, const SourceCluster& source) {
  for (const auto& [group, offsets] : source.groups.offsets) {
    const auto copy = source.groups.share_groups.contains(group) ? &SetStartOffsets : &CommitInHalves;
    for (const std::vector<OffsetWithMetadata>& batch : InBatches(offsets)) {
      const absl::Status status = copy(admin, group, batch);
      if (!status.ok()) return ErrorAbout(absl::StrCat("the offsets of group ", group), status);
    }
  }
  return absl::OkStatus();
}

}  // namespace quorate::cli
