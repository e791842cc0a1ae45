#include "controller/configs.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/utf8.h"
#include "config/group_settings.h"
#include "config/kafka_keys.h"
#include "config/keys.h"
#include "config/security_keys.h"
#include "config/topic_settings.h"
#include "controller/bounds.h"
#include "controller/errors.h"
#include "controller/imports.h"
#include "metadata/default_replicas.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/min_isr.h"
#include "metadata/raft_groups.h"
#include "quorate/limits.h"
#include "quorate/migration.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

using metadata::ConfigResource;
using metadata::ConfigResourceType;
using metadata::kMinIsrKey;
using Change = AlterConfigsRequest::Change;

absl::Status InvalidConfig(absl::string_view message) { return MakeKafkaError(wire::kInvalidConfig, message); }
absl::Status InvalidRequest(absl::string_view message) { return MakeKafkaError(kInvalidRequest, message); }

absl::Status CheckLengths(const ConfigMap& values) {
  for (const auto& [key, value] : values) {
    if (value.size() <= limits::kConfigValueBytesMax) continue;
    return InvalidConfig(absl::StrCat("The value of ", key, " has ", value.size(), " bytes; at most ",
                                      limits::kConfigValueBytesMax, " are allowed."));
  }
  return absl::OkStatus();
}

// Validates the resource's name, and returns the resource's configs. The map is empty if the resource doesn't exist.
absl::StatusOr<ConfigMap> PresentConfigs(const ConfigResource& resource, const MetadataImage& image) {
  if (resource.type == ConfigResourceType::kTopic) {
    if (resource.name.empty()) return InvalidRequest("Default topic resources are not allowed.");
    return image.TopicConfigs(resource.name);
  }
  const std::optional<NodeId> broker = metadata::BrokerOf(resource);
  if (!broker.has_value()) return InvalidRequest("Unable to parse broker name as a base 10 number.");
  return *broker == kNoNode ? image.ClusterConfigs() : image.BrokerConfigs(*broker);
}

// Checks that the topic or broker exists. Call this function after validating the values. That order matches Kafka,
// which reports an invalid value even if the resource doesn't exist.
absl::Status CheckExists(const ConfigResource& resource, const MetadataImage& image) {
  if (resource.type == ConfigResourceType::kTopic) {
    if (image.FindTopic(resource.name).has_value()) return absl::OkStatus();
    return MakeKafkaError(kUnknownTopicOrPartition, absl::StrCat("The topic '", resource.name, "' does not exist."));
  }
  const NodeId broker = metadata::BrokerOf(resource).value_or(kNoNode);
  if (broker == kNoNode || image.FindBroker(broker) != nullptr) return absl::OkStatus();
  return MakeKafkaError(kBrokerIdNotRegistered, absl::StrCat("No node with id ", broker.value(), " found."));
}

// Appends each item that the list doesn't have yet. A request can hold very many items, so a hash set finds them.
std::vector<std::string> ListWith(std::vector<std::string> items, const std::vector<std::string>& added) {
  absl::flat_hash_set<std::string> known(items.begin(), items.end());
  for (const std::string& item : added) {
    if (known.insert(item).second) items.push_back(item);
  }
  return items;
}

// Each entry of `removed` removes only the first remaining occurrence of that item, as in Kafka.
std::vector<std::string> ListWithout(const std::vector<std::string>& items, const std::vector<std::string>& removed) {
  absl::flat_hash_map<absl::string_view, size_t> removals;
  for (const std::string& item : removed) ++removals[item];
  std::vector<std::string> kept;
  for (const std::string& item : items) {
    size_t& left = removals[item];
    if (left == 0) {
      kept.push_back(item);
    } else {
      --left;
    }
  }
  return kept;
}

// Applies APPEND or SUBTRACT. If the list isn't set, the change starts from the key's default (KIP-339).
absl::Status ChangeList(const Change& change, config::Resource kind, ConfigMap& values) {
  const bool append = change.operation == ConfigOperation::kAppend;
  const config::Key* key = config::FindKey(kind, change.key);
  if (key == nullptr || key->type != config::KeyType::kList) {
    return InvalidConfig(absl::StrCat("Can't ", append ? "APPEND" : "SUBTRACT", " to key ", change.key,
                                      " because its type is not LIST."));
  }
  const auto present = values.find(change.key);
  const std::vector<std::string> old = SplitList(present == values.end() ? key->value.value_or("") : present->second);
  const std::vector<std::string> named = SplitList(*change.value);
  const std::vector<std::string> items = append ? ListWith(old, named) : ListWithout(old, named);
  values.insert_or_assign(change.key, absl::StrJoin(items, ","));
  return absl::OkStatus();
}

absl::Status CheckChanges(const std::vector<Change>& changes) {
  absl::btree_set<absl::string_view> keys;
  std::vector<absl::string_view> without_value;
  for (const Change& change : changes) {
    if (!keys.insert(change.key).second) return InvalidRequest("Error due to duplicate config keys");
    if (!change.value.has_value() && change.operation != ConfigOperation::kDelete) without_value.push_back(change.key);
  }
  if (without_value.empty()) return absl::OkStatus();
  return InvalidRequest(absl::StrCat("Null value not supported for : ", absl::StrJoin(without_value, ", ")));
}

absl::Status Apply(const std::vector<Change>& changes, config::Resource kind, ConfigMap& values) {
  for (const Change& change : changes) {
    switch (change.operation) {
      case ConfigOperation::kSet:
        values.insert_or_assign(change.key, *change.value);
        break;
      case ConfigOperation::kDelete:
        values.erase(change.key);
        break;
      case ConfigOperation::kAppend:
      case ConfigOperation::kSubtract:
        if (absl::Status bad = ChangeList(change, kind, values); !bad.ok()) return bad;
        break;
    }
  }
  return absl::OkStatus();
}

absl::Status CheckValues(const ConfigResource& resource, ConfigMap values) {
  if (absl::Status bad = CheckLengths(values); !bad.ok()) return bad;
  if (resource.type != ConfigResourceType::kTopic) return config::CheckBrokerConfigs(values, resource.name.empty());
  if (absl::Status bad = TakeImportTopicId(values); !bad.ok()) return bad;
  return config::CheckTopicConfigs(values);
}

absl::Status CheckCordon(const ConfigMap& values) {
  const auto found = values.find(kCordonKey);
  const absl::string_view text = found == values.end() ? "" : absl::StripAsciiWhitespace(found->second);
  if (text == "*" || std::ranges::count(SplitList(text), "*") == 0) return absl::OkStatus();
  return InvalidConfig("cordoned.log.dirs must be either * or a list of directories.");
}

// Refuses a new limit for a listener that none of the resource's brokers has, because it would restrict nobody. A
// stored one may outlive its listener.
absl::Status CheckLimitedListeners(const ConfigResource& resource, const ConfigMap& present, const ConfigMap& values,
                                   const ControllerConfig& config, const MetadataImage& image) {
  if (resource.type != ConfigResourceType::kBroker) return absl::OkStatus();
  const NodeId only = metadata::BrokerOf(resource).value_or(kNoNode);
  for (const auto& [key, value] : values) {
    const std::optional<config::ListenerKeyParts> parts = config::SplitListenerKey(key);
    if (!parts.has_value() || parts->key != "max.connections") continue;
    if (const auto old = present.find(key); old != present.end() && old->second == value) continue;
    absl::btree_set<std::string> names;
    image.ForEachBroker([&](const BrokerInfo& broker) {
      if (only != kNoNode && broker.id != only) return true;
      for (const BrokerEndpoint& endpoint : broker.endpoints)
        names.insert(absl::AsciiStrToUpper(endpoint.address.listener));
      return true;
    });
    if (names.empty()) continue;  // the brokers are still to come
    for (const std::string& name : config.controller_listeners) names.insert(absl::AsciiStrToUpper(name));
    if (names.contains(parts->listener)) continue;
    return InvalidRequest(absl::StrCat(key, " names no listener; there are: ", absl::StrJoin(names, ", ")));
  }
  return absl::OkStatus();
}

// `present` is null for a new topic. A successor waits for its predecessor's lease, and takes that to be no longer than
// its own. So a lease can't shrink.
absl::Status CheckDataPlane(const ConfigMap* present, const ConfigMap& values) {
  const TopicKind kind = KindIn(values);
  if (present != nullptr && KindIn(*present) != kind)
    return InvalidConfig(absl::StrCat(kDataPlaneKey, " is fixed when the topic is created."));
  if (!metadata::HasShards(kind) && values.contains(kLeaseKey))
    return InvalidConfig(absl::StrCat(kLeaseKey, " needs a topic with ", kDataPlaneKey, "=ownership or replicated."));
  if (kind == TopicKind::kRaft) {
    if (present != nullptr &&
        config::Resolve({.topic = &values}).raft_restore != config::Resolve({.topic = present}).raft_restore)
      return InvalidConfig(absl::StrCat(kRaftRestoreKey, " is fixed when the topic is created."));
    return absl::OkStatus();
  }
  if (values.contains(kRaftRestoreKey))
    return InvalidConfig(absl::StrCat(kRaftRestoreKey, " needs a topic with ", kDataPlaneKey, "=raft."));
  if (!values.contains(kDataPlaneKey)) return absl::OkStatus();
  if (present != nullptr && config::Resolve({.topic = &values}).lease_ms < config::Resolve({.topic = present}).lease_ms)
    return InvalidConfig(absl::StrCat(kLeaseKey, " can't be lowered, because an owner may still hold a longer lease."));
  return absl::OkStatus();
}

// If min.insync.replicas changes, empties the affected partitions' lists of eligible leader replicas (ELR). An ELR
// member is outside the ISR but has all committed records, because the leader commits nothing while the ISR is smaller
// than min.insync.replicas. Under the new value, the leader might commit records that the member lacks.
absl::Status PrepareMinIsr(const ConfigResource& resource, const ConfigMap& present, const ConfigMap& values,
                           Draft& draft) {
  const auto value_in = [](const ConfigMap& map) {
    const auto found = map.find(kMinIsrKey);
    return found == map.end() ? absl::string_view() : absl::string_view(found->second);
  };
  if (value_in(present) == value_in(values)) return absl::OkStatus();
  if (resource.type == ConfigResourceType::kTopic || resource.name.empty()) {
    ClearElrs(resource.name, draft);
  } else if (values.contains(kMinIsrKey)) {
    return InvalidConfig("min.insync.replicas can't be set for one broker; set it for a topic or for all brokers.");
  }
  return absl::OkStatus();
}

void AddDifferences(const ConfigResource& resource, const ConfigMap& present, const ConfigMap& values, Draft& draft) {
  for (const auto& [key, value] : present) {
    if (!values.contains(key)) draft.Add(metadata::ConfigRecord{resource, key, std::nullopt});
  }
  for (const auto& [key, value] : values) {
    const auto old = present.find(key);
    if (old == present.end() || old->second != value) draft.Add(metadata::ConfigRecord{resource, key, value});
  }
}

// As in Kafka, a group's settings may precede the group, and outlive it.
absl::Status AlterGroup(const AlterConfigsRequest::Resource& requested, bool replace, const ControllerConfig& config,
                        Draft& draft) {
  const MetadataImage& image = draft.image();
  const std::string& name = requested.resource.name;
  if (absl::Status bad = CheckChanges(requested.changes); !bad.ok()) return bad;
  if (name.empty()) return InvalidRequest("Default group resources are not allowed.");
  if (name.size() > limits::kTopicNameBytesMax || !IsUtf8(name)) {
    return InvalidRequest(
        absl::StrCat("A group with settings needs a name of at most ", limits::kTopicNameBytesMax, " bytes of UTF-8."));
  }
  const ConfigMap present = image.GroupConfigs(name);
  ConfigMap values = replace ? ConfigMap() : present;
  absl::Status status = Apply(requested.changes, config::Resource::kGroup, values);
  if (status.ok()) status = CheckLengths(values);
  if (status.ok()) status = config::CheckGroupConfigs(values, config.properties);
  if (!status.ok()) return status;
  if (present.empty() && !values.empty() && image.state().configs().group_count() >= limits::kConfiguredGroupsMax) {
    return MakeKafkaError(kPolicyViolation,
                          absl::StrCat("At most ", limits::kConfiguredGroupsMax, " groups can have settings."));
  }
  AddDifferences(requested.resource, present, values, draft);
  return absl::OkStatus();
}

absl::Status AlterOne(const AlterConfigsRequest::Resource& requested, bool replace, const ControllerConfig& config,
                      Draft& draft) {
  if (requested.resource.type == ConfigResourceType::kGroup) return AlterGroup(requested, replace, config, draft);
  const MetadataImage& image = draft.image();
  const config::Resource kind =
      requested.resource.type == ConfigResourceType::kTopic ? config::Resource::kTopic : config::Resource::kBroker;
  if (absl::Status bad = CheckChanges(requested.changes); !bad.ok()) return bad;
  const absl::StatusOr<ConfigMap> present = PresentConfigs(requested.resource, image);
  if (!present.ok()) return present.status();
  ConfigMap values = replace ? ConfigMap() : *present;
  if (absl::Status bad = Apply(requested.changes, kind, values); !bad.ok()) return bad;
  if (absl::Status bad = CheckValues(requested.resource, values); !bad.ok()) return bad;
  if (absl::Status bad = CheckCordon(values); !bad.ok()) return bad;
  if (absl::Status unknown = CheckExists(requested.resource, image); !unknown.ok()) return unknown;
  if (absl::Status bad = CheckLimitedListeners(requested.resource, *present, values, config, image); !bad.ok())
    return bad;
  if (absl::Status bad = CheckDataPlane(&*present, values); !bad.ok()) return bad;
  if (absl::Status bad = PrepareMinIsr(requested.resource, *present, values, draft); !bad.ok()) return bad;
  AddDifferences(requested.resource, *present, values, draft);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ConfigMap> ConfigsOfNewTopic(const CreateTopicsRequest::Topic& topic) {
  ConfigMap values;
  if (topic.configs.empty()) return values;
  std::vector<absl::string_view> without_value;
  for (const CreateTopicsRequest::Config& config : topic.configs) {
    if (config.key == kImportLeaderEpochKey) continue;  // see ImportEpochOf
    if (config.key == metadata::kRaftFormerIdKey || config.key == metadata::kDeclaredKey) continue;
    if (!config.value.has_value()) without_value.push_back(config.key);
    values.insert_or_assign(config.key, config.value.value_or(""));
  }
  if (!without_value.empty()) {
    return InvalidConfig(
        absl::StrCat("Null value not supported for topic configs: ", absl::StrJoin(without_value, ",")));
  }
  if (absl::Status bad = CheckValues({ConfigResourceType::kTopic, topic.name}, values); !bad.ok()) return bad;
  if (absl::Status bad = CheckDataPlane(nullptr, values); !bad.ok()) return bad;
  return values;
}

absl::StatusOr<AlterConfigsResponse> AlterConfigs(const AlterConfigsRequest& request, const ControllerConfig& config,
                                                  Draft& draft) {
  absl::btree_map<ConfigResource, int> times;
  for (const AlterConfigsRequest::Resource& requested : request.resources) ++times[requested.resource];
  AlterConfigsResponse response;
  for (const AlterConfigsRequest::Resource& requested : request.resources) {
    response.resources.push_back({requested.resource, times[requested.resource] > 1
                                                          ? InvalidRequest("Each resource must appear at most once.")
                                                          : AlterOne(requested, request.replace, config, draft)});
    if (draft.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  }
  return response;
}

std::vector<std::string> SplitList(absl::string_view list) {
  std::vector<std::string> items;
  for (absl::string_view item : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    items.emplace_back(absl::StripAsciiWhitespace(item));
  }
  return items;
}

bool IsCordoned(const MetadataImage& image, NodeId broker) {
  const ConfigMap& values = image.BrokerConfigs(broker);
  const auto found = values.find(kCordonKey);
  return found != values.end() && absl::StripAsciiWhitespace(found->second) == "*";
}

namespace {

// Returns kUnsetMinIsr if there is nothing to publish.
int32_t MinIsrToPublish(const ControllerConfig& config, const MetadataImage& image) {
  if (config.min_insync_replicas > 1) return config.min_insync_replicas;
  const int32_t of_brokers = metadata::DefaultOfBrokers(image, metadata::kDefaultMinIsrFeature);
  if (config.min_insync_replicas == kUnsetMinIsr) return of_brokers > 1 ? of_brokers : kUnsetMinIsr;
  // A published 1 would outlast the file's line, and hide a higher value there. So it is only for brokers that can't
  // learn it otherwise.
  const bool is_needed = image.quorate_version() >= kQuorateVersionSafeDefaults && of_brokers == 0 &&
                         !config.is_broker && image.broker_count() > 0;
  return is_needed ? 1 : kUnsetMinIsr;
}

}  // namespace

bool MustPublishMinIsr(const ControllerConfig& config, const MetadataImage& image) {
  return !image.ClusterConfigs().contains(kMinIsrKey) && MinIsrToPublish(config, image) != kUnsetMinIsr;
}

// Sets the cluster-wide min.insync.replicas for the first time.
//
// A value above 1 is at least the default, so no leader can commit what an eligible leader replica lacks.
void PublishMinIsr(const ControllerConfig& config, Draft& draft) {
  if (!MustPublishMinIsr(config, draft.image())) return;
  if (MinIsrToPublish(config, draft.image()) == 1) ClearElrs("", draft);
  draft.Add(metadata::ConfigRecord{metadata::ResourceOf(kNoNode), std::string(kMinIsrKey),
                                   absl::StrCat(MinIsrToPublish(config, draft.image()))});
}

void ClearElrs(absl::string_view topic, Draft& draft) {
  const MetadataImage& image = draft.image();
  const metadata::TopicsState& topics = image.state().topics();
  const auto clear = [&](const TopicInfo& info) {
    const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(info.id)];
    for (int32_t p = 0; p < state.partition_count; ++p) {
      if (!topics.partitions[state.SlotOf(p)].has_elr()) continue;
      metadata::PartitionChangeRecord record{{info.id, p}, {}, {}, {}, {}};
      record.elr.emplace();
      draft.Add(std::move(record));
    }
  };
  if (topic.empty()) {
    image.ForEachTopic([&](const TopicInfo& info) {
      if (!image.TopicConfigs(info.id).contains(kMinIsrKey)) clear(info);
      return true;
    });
  } else if (const std::optional<TopicInfo> info = image.FindTopic(topic)) {
    clear(*info);
  }
}

}  // namespace quorate::controller
