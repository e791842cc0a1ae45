#include "cli/migrate/source_cluster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/common/batches.h"
#include "cli/common/context.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/output.h"
#include "cli/migrate/names.h"
#include "quorate/kafka_errors.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

absl::Status ReadSourceTopics(AdminClient& kafka, const std::vector<std::string>& excluded, SourceCluster* source) {
  const absl::Status visible = RequireAllTopicsVisible(kafka);
  if (IsAccessDenied(visible)) return Bad(absl::StrCat(visible.message(), ". ", kDescribeAllRemedy));
  if (!visible.ok()) return visible;
  const auto moves = kafka.ListReassignments();
  if (!moves.ok()) return moves.status();
  if (!moves->empty()) {
    return Bad(absl::StrCat("the topic ", moves->front().partition.topic,
                            " is being reassigned: wait for that, or cancel it"));
  }
  const auto topics = kafka.DescribeTopics(std::nullopt);
  if (!topics.ok()) return topics.status();
  for (const std::string& name : excluded) {
    if (std::ranges::count(*topics, name, &TopicDescription::name) == 0)
      return Bad(absl::StrCat("there is no topic ", name, ", which --exclude-topic names"));
  }
  for (const TopicDescription& described : *topics) {
    if (StaysInKafka(described.name) || std::ranges::count(excluded, described.name) > 0) continue;
    if (!described.status.ok()) return ErrorAbout(absl::StrCat("topic ", described.name), described.status);
    SourceTopic& topic = source->topics[described.name];
    topic.id = described.topic_id;
    for (const PartitionDescription& partition : described.partitions) {
      topic.replicas.push_back(partition.replicas);
      topic.leader_epoch = std::max(topic.leader_epoch, partition.leader_epoch);
    }
  }
  return absl::OkStatus();
}

absl::Status ReadSourceSettings(AdminClient& kafka, SourceCluster* source) {
  std::vector<ConfigResource> resources;
  for (const auto& [name, topic] : source->topics) resources.push_back({ConfigResource::Type::kTopic, name});
  for (const std::vector<ConfigResource>& batch : InBatches(resources)) {
    const auto described = kafka.DescribeConfigs(batch);
    if (!described.ok()) return described.status();
    for (const ResourceDescription& topic : *described) {
      const std::string& name = topic.resource.name;
      if (!topic.status.ok()) return ErrorAbout(absl::StrCat("the settings of topic ", name), topic.status);
      for (const ConfigDescription& config : topic.configs) {
        if (config.key == "remote.storage.enable" && config.value == "true") {
          return Bad(absl::StrCat("the topic ", name,
                                  " uses tiered storage, so the brokers' disks lack its older records. "
                                  "Leave it out with --exclude-topic, and copy it with MirrorMaker 2"));
        }
        // Throttles belong to a past reassignment, and name Kafka's brokers.
        if (config.value.has_value() && !absl::EndsWith(config.key, ".throttled.replicas"))
          source->topics[name].settings[config.key] = {*config.value, config.source};
      }
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<SourceGroups> ReadSourceGroups(AdminClient& kafka, const std::map<std::string, SourceTopic>& topics) {
  const auto listed = kafka.ListGroups();
  if (!listed.ok()) return listed.status();
  SourceGroups groups;
  for (const GroupListing& group : *listed) {
    if (IsShareGroup(group)) groups.share_groups.insert(group.group);
    if (HasMembers(group)) groups.active.push_back(group.group);
    const auto offsets = ReadOffsetsOf(kafka, group);
    if (!offsets.ok()) return ErrorAbout(absl::StrCat("group ", group.group), offsets.status());
    for (const auto& [offset, text] : *offsets) {
      const auto topic = topics.find(offset.partition.topic);
      if (topic == topics.end() || std::cmp_greater_equal(offset.partition.partition, topic->second.replicas.size()))
        continue;
      if (!offset.status.ok()) return ErrorAbout(absl::StrCat("group ", group.group), offset.status);
      if (offset.offset >= 0) {
        groups.offsets[group.group].push_back({offset, text});
      } else {
        groups.without_start[group.group].push_back(ToText(offset.partition));
      }
    }
  }
  return groups;
}

absl::Status ReadSourceGroupSettings(AdminClient& kafka, SourceCluster* source) {
  const auto configured = kafka.ListConfiguredGroups();
  if (ReasonOf(configured.status()) == Reason::kUnsupportedVersion) return absl::OkStatus();  // Kafka before 4.1
  if (!configured.ok()) return ErrorAbout("the settings of groups", configured.status());
  std::set<std::string> names = source->groups.share_groups;
  names.insert(configured->begin(), configured->end());
  std::vector<ConfigResource> resources;
  for (const std::string& name : names) resources.push_back({ConfigResource::Type::kGroup, name});
  for (const std::vector<ConfigResource>& batch : InBatches(resources)) {
    const auto described = kafka.DescribeConfigs(batch);
    if (!described.ok()) return described.status();
    for (const ResourceDescription& group : *described) {
      const std::string& name = group.resource.name;
      if (!group.status.ok()) return ErrorAbout(absl::StrCat("the settings of group ", name), group.status);
      for (const ConfigDescription& config : group.configs) {
        // A share group also keeps the brokers' defaults, because they decide when a record is given up.
        const bool moves = config.source == ConfigSource::kGroup ||
                           (source->groups.share_groups.contains(name) && absl::StartsWith(config.key, "share."));
        if (moves && config.value.has_value())
          source->group_settings[name][config.key] = {*config.value, config.source};
      }
    }
  }
  return absl::OkStatus();
}

absl::Status ReadSourceSecurity(AdminClient& kafka, SourceCluster* source) {
  auto acls = kafka.DescribeAcls({});
  if (acls.ok()) {
    source->acls = *std::move(acls);
  } else if (KafkaErrorOf(acls.status()) != kafka_errors::kSecurityDisabled) {
    return ErrorAbout("ACLs", acls.status());
  }
  auto quotas = kafka.DescribeClientQuotas({});
  if (!quotas.ok()) return ErrorAbout("quotas", quotas.status());
  source->quotas = *std::move(quotas);
  auto users = kafka.DescribeScramUsers({});
  // In KRaft mode, Kafka before 3.5 has no SCRAM users, and lacks the request.
  if (ReasonOf(users.status()) == Reason::kUnsupportedVersion) return absl::OkStatus();
  if (!users.ok()) return ErrorAbout("SCRAM users", users.status());
  source->users = *std::move(users);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<OffsetWithMetadata>> ReadOffsetsOf(AdminClient& admin, const GroupListing& group) {
  if (!IsShareGroup(group)) return admin.ListGroupOffsetsWithMetadata(group.group);
  const auto listed = admin.ListShareGroupOffsets(group.group);
  if (!listed.ok()) return listed.status();
  std::vector<OffsetWithMetadata> offsets;
  for (const ShareGroupOffset& offset : *listed) offsets.push_back({offset.start});
  return offsets;
}

absl::StatusOr<SourceCluster> ReadSourceCluster(AdminClient& kafka, const std::vector<std::string>& excluded_topics) {
  SourceCluster source;
  absl::Status status = ReadSourceTopics(kafka, excluded_topics, &source);
  if (status.ok()) status = ReadSourceSettings(kafka, &source);
  if (status.ok()) status = ReadSourceSecurity(kafka, &source);
  if (!status.ok()) return status;
  absl::StatusOr<SourceGroups> groups = ReadSourceGroups(kafka, source.topics);
  if (!groups.ok()) return groups.status();
  source.groups = *std::move(groups);
  if (status = ReadSourceGroupSettings(kafka, &source); !status.ok()) return status;
  return source;
}

absl::StatusOr<std::vector<std::string>> FindMovingGroups(AdminClient& kafka, const SourceCluster& source) {
  const absl::StatusOr<SourceGroups> now = ReadSourceGroups(kafka, source.topics);
  if (!now.ok()) return now.status();
  if (!now->active.empty()) return now->active;
  const auto is_same = [](const OffsetWithMetadata& a, const OffsetWithMetadata& b) {
    return a.position.partition == b.position.partition && a.position.offset == b.position.offset;
  };
  std::vector<std::string> moving;
  for (const auto& [group, offsets] : now->offsets) {
    const auto before = source.groups.offsets.find(group);
    if (before == source.groups.offsets.end() || !std::ranges::equal(offsets, before->second, is_same))
      moving.push_back(group);
  }
  return moving;
}

}  // namespace quorate::cli
