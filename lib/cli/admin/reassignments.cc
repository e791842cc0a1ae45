#include "cli/admin/reassignments.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/common/batches.h"
#include "cli/common/context.h"
#include "cli/common/hidden_topics.h"
#include "cli/common/topic_kind.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

constexpr char kLeaderRateKey[] = "leader.replication.throttled.rate";
constexpr char kFollowerRateKey[] = "follower.replication.throttled.rate";
constexpr char kMoveRateKey[] = "replica.alter.log.dirs.io.max.bytes.per.second";

std::vector<NodeId> WithoutReplicas(std::vector<NodeId> replicas, const std::vector<NodeId>& others) {
  std::erase_if(replicas, [&](NodeId replica) { return std::ranges::count(others, replica) > 0; });
  return replicas;
}

ConfigResource ResourceOfBroker(NodeId broker) { return {ConfigResource::Type::kBroker, absl::StrCat(broker.value())}; }

// A broker accepts no new replicas if it is cordoned (by cordoned.log.dirs), or if its configuration couldn't be read.
bool AcceptsReplicas(const ResourceDescription& broker) { return broker.status.ok() && !HasCordon(broker); }

absl::Status ReadBrokers(AdminClient& admin, Cordons cordons, ClusterPlacement* placement) {
  absl::StatusOr<ClusterDescription> cluster = admin.DescribeCluster();
  if (!cluster.ok()) return cluster.status();
  if (cluster->stale) {
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                     "the node can't reach a majority of the controllers, so its metadata may be outdated");
  }
  std::ranges::sort(cluster->brokers, {}, &BrokerDescription::id);
  std::vector<ConfigResource> resources;
  for (const BrokerDescription& broker : cluster->brokers) {
    placement->layout.brokers.push_back({broker.id, broker.rack, false});
    if (broker.fenced || broker.in_controlled_shutdown) continue;
    placement->running.insert(broker.id);
    resources.push_back(ResourceOfBroker(broker.id));
  }
  if (resources.empty() || cordons == Cordons::kSkip) return absl::OkStatus();
  const absl::StatusOr<std::vector<ResourceDescription>> configs = admin.DescribeConfigs(std::move(resources));
  if (!configs.ok()) return configs.status();
  // Fail if the user may not read the brokers' configurations. Otherwise all brokers would seem cordoned, and a
  // rebalance would find nothing to move.
  if (std::ranges::any_of(*configs, &IsAccessDenied, &ResourceDescription::status)) {
    return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                          "this user needs DESCRIBE_CONFIGS on the cluster, to see which brokers are cordoned");
  }
  for (Layout::Broker& broker : placement->layout.brokers) {
    const auto found = std::ranges::find(*configs, ResourceOfBroker(broker.id), &ResourceDescription::resource);
    broker.accepts = found != configs->end() && AcceptsReplicas(*found);
    if (found == configs->end()) continue;
    const auto hosted = std::ranges::find(found->configs, kHostedTopicsKey, &ConfigDescription::key);
    broker.hosts_applications = hosted != found->configs.end();
    broker.hosts_records = !broker.hosts_applications || hosted->value != "application";
  }
  return absl::OkStatus();
}

struct DescribedPartition : PartitionDescription {
  TopicKind kind = TopicKind::kRecords;
};
using PartitionsByName = std::map<PartitionName, DescribedPartition>;

absl::StatusOr<PartitionsByName> ReadAllPartitions(AdminClient& admin) {
  absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::nullopt);
  if (!topics.ok()) return OfRead(topics.status());
  PartitionsByName partitions;
  for (TopicDescription& topic : *topics) {
    const TopicKind kind = KindOf(topic);
    for (PartitionDescription& partition : topic.partitions) {
      const PartitionName name{topic.name, partition.partition};
      partitions.emplace(name, DescribedPartition{std::move(partition), kind});
    }
  }
  return partitions;
}

// During a reassignment, a partition lists both its old and its new replicas, and only ListReassignments tells them
// apart. A reassignment may start or complete between two calls. So a partition that ListReassignments leaves out is
// accepted only if it has the same replicas before and after that call. Otherwise it waits for the next round.
absl::Status ReadPartitionPlacement(AdminClient& admin, ClusterPlacement* placement) {
  constexpr int kRoundsMax = 10;
  absl::StatusOr<PartitionsByName> first = ReadAllPartitions(admin);
  if (!first.ok()) return first.status();
  PartitionsByName pending = *std::move(first);
  for (int round = 0; round < kRoundsMax; ++round) {
    const absl::StatusOr<std::vector<ReassignmentDescription>> ongoing = admin.ListReassignments();
    if (!ongoing.ok()) return OfRead(ongoing.status());
    for (const ReassignmentDescription& one : *ongoing) {
      if (round == 0 || pending.contains(one.partition)) placement->ongoing.emplace(one.partition, one);
    }
    const absl::StatusOr<PartitionsByName> later = ReadAllPartitions(admin);
    if (!later.ok()) return later.status();
    PartitionsByName changed;
    for (const auto& [name, partition] : *later) {
      const auto earlier = pending.find(name);
      if (earlier == pending.end()) continue;
      const auto found = placement->ongoing.find(name);
      const bool is_moving = found != placement->ongoing.end();
      if (!is_moving && partition.replicas != earlier->second.replicas) {
        changed.emplace(name, partition);
        continue;
      }
      const ReassignmentDescription state =
          is_moving ? found->second : ReassignmentDescription{name, partition.replicas};
      placement->layout.partitions.push_back(
          {name, WithoutReplicas(state.replicas, state.removing), partition.isr, partition.kind});
      placement->present.emplace(name, WithoutReplicas(state.replicas, state.adding));
    }
    if (changed.empty()) return absl::OkStatus();
    pending = std::move(changed);
  }
  return Bad(absl::StrCat("the replicas of ", TopicAndIndex(pending.begin()->first), " keep changing; try again"));
}

// An older cluster has neither declared topics nor pins.
absl::Status ReadApplicationPlacement(AdminClient& admin, ClusterPlacement* placement) {
  const auto is_kafkas = [](const Layout::Partition& partition) { return partition.kind == TopicKind::kRecords; };
  if (std::ranges::all_of(placement->layout.partitions, is_kafkas)) return absl::OkStatus();
  const absl::StatusOr<PlacementDescription> described = admin.DescribePlacement();
  if (!described.ok()) return IsTooOld(described.status()) ? absl::OkStatus() : described.status();
  placement->pinned = described->pinned;
  placement->pins = described->pins;
  for (Layout::Broker& broker : placement->layout.brokers) {
    const auto declared = described->declared_topics.find(broker.id);
    if (declared != described->declared_topics.end()) broker.declared_topics = declared->second;
  }
  return absl::OkStatus();
}

// Checks that the user may make all the changes, without applying any. Otherwise a missing permission could stop
// ChangeThrottles after it has applied only some of them.
absl::Status CheckThrottleRights(AdminClient& admin, const std::vector<ResourceChange>& changes) {
  for (const std::vector<ResourceChange>& batch : InBatches(changes)) {
    const absl::StatusOr<std::vector<ResourceResult>> results = admin.AlterConfigs(batch, /*validate_only=*/true);
    if (!results.ok()) return results.status();
    const auto denied = std::ranges::find_if(*results, &IsAccessDenied, &ResourceResult::status);
    if (denied == results->end()) continue;
    const bool is_topic = denied->resource.type == ConfigResource::Type::kTopic;
    return MakeKafkaError(KafkaErrorOf(denied->status),
                          absl::StrCat("to change throttles, this user needs ALTER_CONFIGS on ",
                                       is_topic ? "the topic " + denied->resource.name : "the cluster"));
  }
  return absl::OkStatus();
}

// Applies the config changes, and returns the brokers that were skipped because they are down. Ignores errors for
// topics that have been deleted in the meantime.
absl::StatusOr<std::vector<ConfigResource>> ChangeThrottles(AdminClient& admin, const Context& context,
                                                            const std::vector<ResourceChange>& changes) {
  if (absl::Status allowed = CheckThrottleRights(admin, changes); !allowed.ok()) return allowed;
  std::vector<ConfigResource> skipped;
  for (const std::vector<ResourceChange>& batch : InBatches(changes)) {
    const absl::StatusOr<std::vector<ResourceResult>> results = admin.AlterConfigs(batch, false);
    if (!results.ok()) return results.status();
    for (const auto& [resource, status] : *results) {
      if (KafkaErrorOf(status) == kafka_errors::kBrokerNotAvailable) {
        Warn(context, absl::StrCat("broker ", resource.name, " isn't running, so its throttles are unchanged"));
        skipped.push_back(resource);
      } else if (!status.ok() && KafkaErrorOf(status) != kafka_errors::kUnknownTopicOrPartition) {
        return status;
      }
    }
  }
  return skipped;
}

// Returns the config change that sets `key` to the list of throttled replicas. If the list is too long for a config
// value, the change uses "*", which means all replicas. Listing all replicas is safe, because a throttle slows only
// replicas outside the ISR.
ConfigChange ThrottledReplicas(const char* key, const std::set<std::string>& replicas) {
  const std::string list = absl::StrJoin(replicas, ",");
  return {key, ConfigChange::Operation::kSet, list.size() > limits::kConfigValueBytesMax ? "*" : list};
}

absl::Status SendReassignments(AdminClient& admin, const std::vector<NewReassignment>& all, bool allow_factor_change) {
  std::vector<std::string> refused;
  std::string cause;
  for (const std::vector<NewReassignment>& batch : InBatches(all)) {
    const auto results = admin.AlterReassignments(batch, allow_factor_change);
    if (!results.ok()) return results.status();
    for (const ReassignmentResult& result : *results) {
      if (result.status.ok()) continue;
      if (refused.empty()) cause = std::string(result.status.message());
      refused.push_back(TopicAndIndex(result.partition));
    }
  }
  return refused.empty() ? absl::OkStatus() : Bad(absl::StrCat("the cluster refused ", ListSome(refused), ": ", cause));
}

}  // namespace

bool IsTooOld(const absl::Status& status) {
  return ReasonOf(status) == Reason::kUnsupportedVersion || KafkaErrorOf(status) == kafka_errors::kUnsupportedVersion;
}

bool HasCordon(const ResourceDescription& broker) {
  return std::ranges::any_of(broker.configs, [](const ConfigDescription& config) {
    return config.key == kCordonKey && config.source == ConfigSource::kBroker &&
           absl::StripAsciiWhitespace(config.value.value_or("")) == "*";
  });
}

absl::StatusOr<ClusterPlacement> ReadPlacement(AdminClient& admin, Cordons cordons) {
  ClusterPlacement placement;
  if (absl::Status read = ReadBrokers(admin, cordons, &placement); !read.ok()) return OfRead(read);
  if (absl::Status read = ReadPartitionPlacement(admin, &placement); !read.ok()) return read;
  if (absl::Status read = ReadApplicationPlacement(admin, &placement); !read.ok()) return OfRead(read);
  std::ranges::sort(placement.layout.partitions, {}, &Layout::Partition::name);
  return placement;
}

absl::Status SetThrottles(AdminClient& admin, const Context& context, const ClusterPlacement& placement,
                          const ReplicaAssignments& targets, int64_t rate) {
  ReplicaAssignments all = targets;
  for (const auto& [name, one] : placement.ongoing) all.emplace(name, one.replicas);
  // Maps each topic to its throttled replicas on the leader side and on the follower side.
  std::map<std::string, std::pair<std::set<std::string>, std::set<std::string>>> topics;
  std::set<NodeId> brokers;
  for (const auto& [name, target] : all) {
    const auto present = placement.present.find(name);
    if (present == placement.present.end()) continue;
    const std::vector<NodeId> added = WithoutReplicas(target, present->second);
    if (added.empty()) continue;
    auto& [leaders, followers] = topics[name.topic];
    for (const NodeId source : present->second) leaders.insert(absl::StrCat(name.partition, ":", source.value()));
    for (const NodeId copy : added) followers.insert(absl::StrCat(name.partition, ":", copy.value()));
    brokers.insert(present->second.begin(), present->second.end());
    brokers.insert(added.begin(), added.end());
  }
  std::vector<ResourceChange> changes;
  for (const Layout::Broker& broker : placement.layout.brokers) {
    if (!brokers.contains(broker.id)) continue;
    changes.push_back({ResourceOfBroker(broker.id),
                       {{kLeaderRateKey, ConfigChange::Operation::kSet, absl::StrCat(rate)},
                        {kFollowerRateKey, ConfigChange::Operation::kSet, absl::StrCat(rate)}}});
  }
  for (const auto& [topic, replicas] : topics) {
    changes.push_back({{ConfigResource::Type::kTopic, topic},
                       {ThrottledReplicas(kLeaderReplicasKey, replicas.first),
                        ThrottledReplicas(kFollowerReplicasKey, replicas.second)}});
  }
  return ChangeThrottles(admin, context, changes).status();
}

absl::Status SetMoveThrottle(AdminClient& admin, const Context& context, const std::set<NodeId>& brokers,
                             int64_t rate) {
  std::vector<ResourceChange> changes;
  changes.reserve(brokers.size());
  for (const NodeId broker : brokers)
    changes.push_back({ResourceOfBroker(broker), {{kMoveRateKey, ConfigChange::Operation::kSet, absl::StrCat(rate)}}});
  return ChangeThrottles(admin, context, changes).status();
}

absl::StatusOr<std::vector<NodeId>> ClearThrottles(AdminClient& admin, const Context& context,
                                                   const ClusterPlacement& placement,
                                                   const std::set<std::string>& topics) {
  const auto deletion = [](const char* first, const char* second) {
    return std::vector<ConfigChange>{{first, ConfigChange::Operation::kDelete},
                                     {second, ConfigChange::Operation::kDelete}};
  };
  std::vector<ResourceChange> changes;
  for (const Layout::Broker& broker : placement.layout.brokers) {
    changes.push_back({ResourceOfBroker(broker.id), deletion(kLeaderRateKey, kFollowerRateKey)});
    changes.back().changes.push_back({kMoveRateKey, ConfigChange::Operation::kDelete});
  }
  for (const std::string& topic : topics) {
    changes.push_back({{ConfigResource::Type::kTopic, topic}, deletion(kLeaderReplicasKey, kFollowerReplicasKey)});
  }
  const absl::StatusOr<std::vector<ConfigResource>> skipped = ChangeThrottles(admin, context, changes);
  if (!skipped.ok()) return skipped.status();
  std::vector<NodeId> cleared;
  for (const Layout::Broker& broker : placement.layout.brokers) {
    if (std::ranges::count(*skipped, ResourceOfBroker(broker.id)) == 0) cleared.push_back(broker.id);
  }
  return cleared;
}

absl::Status StartReassignments(AdminClient& admin, const ReplicaAssignments& targets, bool allow_factor_change) {
  std::vector<NewReassignment> all;
  for (const auto& [name, replicas] : targets) all.push_back({name, replicas});
  return SendReassignments(admin, all, allow_factor_change);
}

absl::Status CancelReassignments(AdminClient& admin, const std::vector<PartitionName>& partitions) {
  std::vector<NewReassignment> all;
  for (const PartitionName& name : partitions) all.push_back({name, std::nullopt});
  return SendReassignments(admin, all, true);
}

std::string TopicAndIndex(const PartitionName& partition) {
  return absl::StrCat(partition.topic, "-", partition.partition);
}

std::string ListSome(const std::vector<std::string>& items) {
  constexpr ptrdiff_t kListedMax = 20;
  if (std::ssize(items) <= kListedMax) return absl::StrJoin(items, ", ");
  return absl::StrCat(absl::StrJoin(items.begin(), items.begin() + kListedMax, ", "), " and ",
                      std::ssize(items) - kListedMax, " more");
}

}  // namespace quorate::cli
