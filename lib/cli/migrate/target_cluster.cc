#include "cli/migrate/target_cluster.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cli/common/batches.h"
#include "cli/migrate/group_copy.h"
#include "cli/migrate/names.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

// Kafka keeps electing leaders until its last broker has stopped, so this cluster's epochs begin far above Kafka's.
constexpr int64_t kLeaderEpochMargin = 100'000;

NewTopic WaitingTopic(const std::string& name, const SourceTopic& source) {
  NewTopic topic{.name = name, .assignments = source.replicas};
  topic.configs[std::string(kImportLeaderEpochKey)] = absl::StrCat(source.leader_epoch + kLeaderEpochMargin);
  // These settings delete records. The topic has them from the start, so no node's default ever applies.
  for (const char* key : {"cleanup.policy", "retention.ms", "retention.bytes"}) {
    if (const auto found = source.settings.find(key); found != source.settings.end())
      topic.configs[key] = found->second.value;
  }
  return topic;
}

const char* NounOf(ConfigResource::Type type) { return type == ConfigResource::Type::kTopic ? "topic" : "group"; }

std::map<std::string, SourceSettings> SettingsOfTopics(const SourceCluster& source) {
  std::map<std::string, SourceSettings> settings;
  for (const auto& [name, topic] : source.topics) settings[name] = topic.settings;
  return settings;
}

}  // namespace

absl::Status TargetCluster::Check() {
  absl::Status status = CheckAcls();
  if (status.ok()) status = CheckBrokers();
  if (status.ok()) status = FindNewTopics();
  if (status.ok()) status = CheckNoneRevoked();
  if (status.ok()) status = CreateTopics(/*validate_only=*/true);
  if (status.ok()) status = CheckGroups(admin_, source_, brokers_);
  if (status.ok()) status = CopyQuotas(/*validate_only=*/true);
  return status.ok() ? status : OfRead(status);
}

absl::Status TargetCluster::WarnOfLostSettings() {
  Settings waiting = SettingsOfTopics(source_);
  // A topic that doesn't exist can't be altered, so each distinct value is tried in the dry run of a creation.
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> users;
  for (const NewTopic& topic : new_topics_) {
    for (const auto& [key, setting] : waiting[topic.name]) {
      if (setting.source != ConfigSource::kDefault) users[{key, setting.value}].push_back(topic.name);
    }
    waiting.erase(topic.name);
  }
  for (const auto& [setting, topics] : users) {
    NewTopic trial{.name = topics.front(), .partitions = 1, .replication_factor = 1};
    trial.configs.insert(setting);
    const auto results = admin_.CreateTopics({trial}, /*validate_only=*/true);
    if (!results.ok()) return results.status();
    if (results->empty() || KafkaErrorOf(results->front().status) != kafka_errors::kInvalidConfig) continue;
    Warn(context_,
         absl::StrCat("these topics lose a setting: ", SomeNames(topics), ": ", results->front().status.message()));
  }
  absl::Status status = CopySettings(waiting, ConfigResource::Type::kTopic, /*validate_only=*/true);
  if (status.ok()) status = CopySettings(source_.group_settings, ConfigResource::Type::kGroup, /*validate_only=*/true);
  return status;
}

absl::Status TargetCluster::Fill() {
  absl::Status status = CreateTopics(/*validate_only=*/false);
  for (const BrokerVersions& broker : brokers_) {
    if (status.ok()) status = AwaitTopics(broker);
  }
  if (status.ok())
    status = CopySettings(SettingsOfTopics(source_), ConfigResource::Type::kTopic, /*validate_only=*/false);
  if (status.ok()) status = CopySettings(source_.group_settings, ConfigResource::Type::kGroup, /*validate_only=*/false);
  if (status.ok()) status = DropStaleOffsets(admin_, source_);
  if (status.ok()) status = CopyOffsets(admin_, source_);
  if (status.ok()) status = StoreTopicIds();
  // Quotas and ACLs come last, because they may apply to this command's own user.
  if (status.ok()) status = CopyQuotas(/*validate_only=*/false);
  if (status.ok()) status = CopyAcls();
  return status;
}

absl::Status TargetCluster::CheckAcls() {
  if (!source_.acls.has_value()) return absl::OkStatus();
  const auto present = admin_.DescribeAcls({});
  if (KafkaErrorOf(present.status()) == kafka_errors::kSecurityDisabled) {
    return Bad(
        "Kafka checks ACLs, but this cluster has no authorizer and would allow everything. Set "
        "authorizer.class.name on all nodes, or add --skip-acls");
  }
  if (!present.ok()) return present.status();
  std::set<AclBinding> all(present->begin(), present->end());
  for (const AclBinding& acl : *source_.acls) {
    if (const absl::Status bad = CheckImportedAcl(acl); !bad.ok())
      return ErrorAbout(absl::StrCat("the ACL of ", acl.principal, " on ", acl.resource_name), bad);
    all.insert(acl);
  }
  if (all.size() <= limits::kAclsMax) return absl::OkStatus();
  return Bad(absl::StrCat("this cluster would have ", all.size(), " ACLs, but can have at most ", limits::kAclsMax));
}

// An earlier run may have copied a right that Kafka has revoked since. Nothing tells that ACL from one that an operator
// has added here, so the command doesn't remove it.
absl::Status TargetCluster::CheckNoneRevoked() {
  const bool is_repetition = new_topics_.size() < source_.topics.size();
  if (!source_.acls.has_value() || !is_repetition) return absl::OkStatus();
  const auto present = admin_.DescribeAcls({});
  if (!present.ok()) return present.status();
  const std::set<AclBinding> in_kafka(source_.acls->begin(), source_.acls->end());
  std::set<std::string> revoked;
  for (const AclBinding& acl : *present) {
    if (acl.permission == AclPermission::kAllow && !in_kafka.contains(acl))
      revoked.insert(absl::StrCat(acl.principal, " on ", acl.resource_name));
  }
  if (revoked.empty()) return absl::OkStatus();
  return Bad(absl::StrCat("this cluster grants rights that Kafka lacks, or has revoked since an earlier run: ",
                          SomeNames(std::vector(revoked.begin(), revoked.end())),
                          ". Remove them with quorate acls --remove, and repeat the command. To leave this cluster's "
                          "ACLs as they are, add --skip-acls"));
}

absl::Status TargetCluster::CheckBrokers() {
  auto brokers = admin_.DescribeBrokerVersions();
  if (!brokers.ok()) return brokers.status();
  brokers_ = *std::move(brokers);
  std::set<NodeId> needed;
  for (const auto& [name, topic] : source_.topics) {
    for (const std::vector<NodeId>& replicas : topic.replicas) needed.insert(replicas.begin(), replicas.end());
  }
  for (const BrokerVersions& broker : brokers_) needed.erase(broker.id);
  if (needed.empty()) return absl::OkStatus();
  return Bad(absl::StrCat("Kafka's replicas need broker ", needed.begin()->value(),
                          ", which doesn't run in this cluster. Start "
                          "one broker for each of Kafka's. If their ids differ, pair them with --broker-map"));
}

absl::Status TargetCluster::FindNewTopics() {
  const auto present = admin_.DescribeTopics(std::nullopt);
  if (!present.ok()) return present.status();
  std::set<std::string> waiting;
  std::vector<std::string> abandoned;
  for (const TopicDescription& topic : *present) {
    if (topic.stale) return StaleError();
    const auto source = source_.topics.find(topic.name);
    if (source == source_.topics.end()) {
      if (std::ranges::any_of(topic.partitions, AwaitsImport<PartitionDescription>)) abandoned.push_back(topic.name);
      continue;
    }
    // This also keeps a late repetition from rewinding the groups.
    if (!std::ranges::all_of(topic.partitions, AwaitsImport<PartitionDescription>)) {
      return Bad(absl::StrCat("the topic ", topic.name,
                              " is already in service in this cluster. Move into a new cluster, "
                              "or leave the topic out with --exclude-topic"));
    }
    const auto has_replicas = [](const PartitionDescription& partition, const std::vector<NodeId>& replicas) {
      return std::ranges::is_permutation(partition.replicas, replicas);
    };
    const std::vector<std::vector<NodeId>>& wanted = source->second.replicas;
    if (!std::equal(topic.partitions.begin(), topic.partitions.end(), wanted.begin(), wanted.end(), has_replicas)) {
      return Bad(absl::StrCat("an earlier run created the topic ", topic.name,
                              " with other partitions or replicas than "
                              "Kafka has now. Delete it in this cluster, and repeat the command"));
    }
    waiting.insert(topic.name);
  }
  if (!abandoned.empty()) {
    return Bad(absl::StrCat("an earlier run created topics that Kafka no longer has, or that are now excluded: ",
                            SomeNames(abandoned), ". Delete them in this cluster, and repeat the command"));
  }
  for (const auto& [name, topic] : source_.topics) {
    if (!waiting.contains(name)) new_topics_.push_back(WaitingTopic(name, topic));
  }
  return absl::OkStatus();
}

absl::Status TargetCluster::CreateTopics(bool validate_only) {
  constexpr size_t kPartitionsPerRequest = 1000;
  for (auto next = new_topics_.begin(); next != new_topics_.end();) {
    std::vector<NewTopic> batch;
    for (size_t partitions = 0; next != new_topics_.end(); ++next) {
      partitions += next->assignments.size();
      if (!batch.empty() && partitions > kPartitionsPerRequest) break;
      batch.push_back(*next);
    }
    const auto results = admin_.CreateTopics(std::move(batch), validate_only);
    if (!results.ok()) return results.status();
    for (const TopicResult& result : *results) {
      if (!result.status.ok()) return ErrorAbout(absl::StrCat("topic ", result.name), result.status);
    }
  }
  return absl::OkStatus();
}

// A broker must know the topics before it accepts offsets for them, and before it stops for the import.
absl::Status TargetCluster::AwaitTopics(const BrokerVersions& broker) {
  absl::StatusOr<AdminClientOptions> options = ResolveConnection(context_, connection_);
  if (!options.ok()) return options.status();
  options->servers = {broker.endpoint};
  const Instant deadline = context_.clock->Now() + options->timeout;
  const auto admin = context_.make_admin(*std::move(options));
  if (!admin.ok()) return admin.status();
  for (; context_.clock->Now() < deadline; absl::SleepFor(absl::Milliseconds(100))) {
    const absl::StatusOr<TopicList> listed = (*admin)->ListTopics();
    if (!listed.ok()) return listed.status();
    const auto known =
        std::ranges::count_if(listed->names, [&](const std::string& name) { return source_.topics.contains(name); });
    if (std::cmp_equal(known, source_.topics.size())) return absl::OkStatus();
  }
  return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                   absl::StrCat("broker ", broker.id.value(), " doesn't list the new topics yet"));
}

// A topic or group gets its own settings, and those of Kafka's defaults that differ in this cluster.
absl::Status TargetCluster::CopySettings(const Settings& settings, ConfigResource::Type type, bool validate_only) {
  std::vector<ConfigResource> resources;
  for (const auto& [name, values] : settings) resources.push_back({type, name});
  std::map<std::string, std::vector<std::string>> unknown;  // the users of each key
  for (const std::vector<ConfigResource>& batch : InBatches(resources)) {
    const auto described = admin_.DescribeConfigs(batch);
    if (!described.ok()) return described.status();
    for (const ResourceDescription& one : *described) {
      const auto source = settings.find(one.resource.name);
      if (source == settings.end()) continue;
      ResourceChange change{one.resource};
      for (const auto& [key, theirs] : source->second) {
        const auto ours = std::ranges::find(one.configs, key, &ConfigDescription::key);
        const bool is_own = theirs.source == ConfigSource::kTopic || theirs.source == ConfigSource::kGroup;
        if (ours == one.configs.end()) {
          if (theirs.source != ConfigSource::kDefault) unknown[key].push_back(source->first);
        } else if (ours->value != theirs.value || (is_own && ours->source != theirs.source)) {
          change.changes.push_back({.key = key, .value = theirs.value});
        }
      }
      const absl::Status status = one.status.ok() ? AlterSettings(change, validate_only) : one.status;
      if (!status.ok()) return ErrorAbout(absl::StrCat("the settings of ", NounOf(type), " ", source->first), status);
    }
  }
  for (const auto& [key, names] : unknown) {
    Warn(context_,
         absl::StrCat("quorate has no setting ", key, ", so these ", NounOf(type), "s lose it: ", SomeNames(names)));
  }
  return absl::OkStatus();
}

// Kafka may allow values that this cluster refuses. The other settings are then copied one by one.
absl::Status TargetCluster::AlterSettings(const ResourceChange& change, bool validate_only) {
  if (change.changes.empty()) return absl::OkStatus();
  const auto results = admin_.AlterConfigs({change}, validate_only);
  absl::Status status = results.ok() && !results->empty() ? results->front().status : results.status();
  if (KafkaErrorOf(status) != kafka_errors::kInvalidConfig) return status;
  if (change.changes.size() == 1) {
    Warn(context_, absl::StrCat("the ", NounOf(change.resource.type), " ", change.resource.name,
                                " loses a setting: ", status.message()));
    return absl::OkStatus();
  }
  for (const ConfigChange& part : change.changes) {
    if (absl::Status one = AlterSettings({change.resource, {part}}, validate_only); !one.ok()) return one;
  }
  return absl::OkStatus();
}

// This step follows the offsets, so that an interrupted run doesn't vouch for those of an earlier topic.
absl::Status TargetCluster::StoreTopicIds() {
  std::vector<ResourceChange> changes;
  for (const auto& [name, topic] : source_.topics) {
    const ConfigChange id{.key = std::string(kImportTopicIdKey), .value = topic.id.ToString()};
    if (topic.id != Uuid()) changes.push_back({{ConfigResource::Type::kTopic, name}, {id}});
  }
  for (const std::vector<ResourceChange>& batch : InBatches(changes)) {
    const auto results = admin_.AlterConfigs(batch, /*validate_only=*/false);
    if (!results.ok()) return results.status();
    for (const auto& [topic, status] : *results) {
      if (!status.ok()) return ErrorAbout(absl::StrCat("topic ", topic.name), status);
    }
  }
  return absl::OkStatus();
}

absl::Status TargetCluster::CopyQuotas(bool validate_only) {
  std::vector<ClientQuotaChange> changes;
  for (const ClientQuota& quota : source_.quotas)
    changes.push_back({quota.entity, {quota.values.begin(), quota.values.end()}});
  for (const std::vector<ClientQuotaChange>& batch : InBatches(changes)) {
    const auto results = admin_.AlterClientQuotas(batch, validate_only);
    if (!results.ok()) return ErrorAbout("quotas", results.status());
    for (size_t i = 0; i < results->size(); ++i) {
      if (!(*results)[i].ok())
        return ErrorAbout(absl::StrCat("the quota of ", batch[i].entity.ToString()), (*results)[i]);
    }
  }
  return absl::OkStatus();
}

absl::Status TargetCluster::CopyAcls() {
  std::vector<AclBinding> acls = source_.acls.value_or(std::vector<AclBinding>());
  // The denials go first, so that an interrupted run grants nothing that Kafka denies.
  std::stable_partition(acls.begin(), acls.end(),
                        [](const AclBinding& acl) { return acl.permission == AclPermission::kDeny; });
  for (const std::vector<AclBinding>& batch : InBatches(acls)) {
    const auto results = admin_.CreateAcls(batch);
    if (!results.ok()) return ErrorAbout("ACLs", results.status());
    for (size_t i = 0; i < results->size(); ++i) {
      if ((*results)[i].ok()) continue;
      return ErrorAbout(absl::StrCat("the ACL of ", batch[i].principal, " on ", batch[i].resource_name), (*results)[i]);
    }
  }
  return absl::OkStatus();
}

}  // namespace quorate::cli
