#include "cluster/requests/describe_configs.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/memory_budget.h"
#include "cluster/requests/shared_retention.h"
#include "config/group_settings.h"
#include "config/option_fields.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/min_isr.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::requests {
namespace {

using metadata::ConfigResourceType;

bool IsWanted(const std::vector<std::string>& keys, absl::string_view name) {
  return keys.empty() || std::find(keys.begin(), keys.end(), name) != keys.end();
}

// `settings` has the key's values from all sources, highest precedence first.
ConfigState StateOf(const config::Key& key, std::optional<std::string> value, std::vector<config::Setting> settings) {
  ConfigState state;
  state.key = std::string(key.name);
  if (value.has_value() && !settings.empty()) state.source = settings.front().source;
  state.read_only = key.update == config::Update::kReadOnly;
  state.sensitive = config::IsSensitive(&key);
  state.type = key.type;
  state.documentation = std::string(key.documentation);
  if (!key.idle.empty()) absl::StrAppend(&state.documentation, " It has no effect here: ", key.idle, ".");
  state.synonyms = std::move(settings);
  if (state.sensitive) {
    for (config::Setting& setting : state.synonyms) setting.value.clear();
  } else {
    state.value = std::move(value);
  }
  return state;
}

std::vector<ConfigState> OfTopic(const std::vector<std::string>& keys, const config::Layers& layers) {
  std::vector<ConfigState> configs;
  for (const config::Key& key : config::Keys(config::Resource::kTopic)) {
    if (!IsWanted(keys, key.name)) continue;
    // Tools copy a topic's configs to Apache Kafka, which refuses these keys.
    if ((key.name == kDataPlaneKey || key.name == kLeaseKey) && KindIn(*layers.topic) == TopicKind::kRecords) continue;
    if (key.name == (KindIn(*layers.topic) == TopicKind::kRaft ? kLeaseKey : kRaftRestoreKey)) continue;
    configs.push_back(StateOf(key, config::ValueOf(key.name, layers), config::SettingsOf(key.name, layers)));
  }
  return configs;
}

std::vector<ConfigState> OfGroup(const std::vector<std::string>& keys, const config::Values& group,
                                 const config::Values& file) {
  std::vector<ConfigState> configs;
  for (const config::Key& key : config::Keys(config::Resource::kGroup)) {
    if (!IsWanted(keys, key.name)) continue;
    std::vector<config::Setting> settings;
    if (const auto own = group.find(key.name); own != group.end())
      settings.push_back({own->first, own->second, config::Source::kGroup});
    const config::Key* const of_broker = config::BrokerKeyOfGroupKey(key.name);
    const std::string inherited(of_broker == nullptr ? key.name : of_broker->name);
    if (const auto set = file.find(inherited); set != file.end())
      settings.push_back({inherited, set->second, config::Source::kFile});
    settings.push_back({inherited, std::string(*key.value), config::Source::kDefault});
    std::string value = settings.front().value;
    configs.push_back(StateOf(key, std::move(value), std::move(settings)));
  }
  return configs;
}

// Returns `name`, followed by its synonyms of lower precedence. For example, log.retention.ms is followed by
// log.retention.minutes and log.retention.hours.
std::vector<absl::string_view> NamesFrom(absl::string_view name) {
  std::vector<absl::string_view> names;
  for (const config::Key& key : config::Keys(config::Resource::kTopic)) {
    for (const config::BrokerKey& known : config::BrokerKeysOf(key.name)) {
      if (known.name == name || !names.empty()) names.push_back(known.name);
    }
    if (!names.empty()) return names;
  }
  return {name};
}

std::vector<ConfigState> OfBroker(const std::vector<std::string>& keys, const config::Layers& layers) {
  const std::pair<const config::Values*, config::Source> places[] = {{layers.broker, config::Source::kBroker},
                                                                     {layers.cluster, config::Source::kCluster},
                                                                     {layers.file, config::Source::kFile}};
  std::vector<ConfigState> configs;
  for (const config::Key& key : config::Keys(config::Resource::kBroker)) {
    if (!IsWanted(keys, key.name)) continue;
    std::vector<config::Setting> settings;
    for (const absl::string_view name : NamesFrom(key.name)) {
      for (const auto& [values, source] : places) {
        if (const auto set = values->find(name); set != values->end()) {
          settings.push_back({set->first, set->second, source});
        }
      }
      const config::Key* const known = config::FindKey(config::Resource::kBroker, name);
      if (known != nullptr && known->value.has_value()) {
        settings.push_back({std::string(name), std::string(*known->value), config::Source::kDefault});
      }
    }
    // Report a value only if it was set under this key's own name. A synonym's value may be in a different unit, such
    // as hours instead of milliseconds.
    std::optional<std::string> value;
    if (!settings.empty() && settings.front().name == key.name) value = settings.front().value;
    configs.push_back(StateOf(key, std::move(value), std::move(settings)));
  }
  std::map<std::string, std::vector<config::Setting>> unlisted;
  for (const auto& [values, source] : places) {
    for (const auto& [name, value] : *values) {
      if (source == config::Source::kFile || config::FindKey(config::Resource::kBroker, name) != nullptr) continue;
      if (IsWanted(keys, name)) unlisted[name].push_back({name, value, source});
    }
  }
  for (const auto& [name, settings] : unlisted) {
    const config::Key* const key = config::FindUnlistedKey(name);
    if (key != nullptr) configs.emplace_back(StateOf(*key, settings.front().value, settings)).key = name;
  }
  return configs;
}

// Describes the cluster-wide broker defaults that were set at run time.
std::vector<ConfigState> OfAllBrokers(const std::vector<std::string>& keys, const config::Values& cluster) {
  std::vector<ConfigState> configs;
  for (const auto& [name, value] : cluster) {
    const config::Key* key = config::FindKey(config::Resource::kBroker, name);
    if (key == nullptr) key = config::FindUnlistedKey(name);
    if (key == nullptr || !IsWanted(keys, name)) continue;  // null if this release doesn't know `name`
    configs.emplace_back(StateOf(*key, value, {{name, value, config::Source::kCluster}})).key = name;
  }
  return configs;
}

// Replaces the table's default of a key whose real default depends on the cluster.
void ShowDefault(absl::string_view key, absl::FunctionRef<int64_t()> value, std::vector<ConfigState>* configs) {
  const auto config = std::ranges::find_if(*configs, [key](const ConfigState& one) { return one.key == key; });
  if (config == configs->end() || config->synonyms.empty()) return;
  config->synonyms.back().value = absl::StrCat(value());
  if (config->source == config::Source::kDefault) config->value = config->synonyms.back().value;
}

// The partitions differ while the topic grows or is reassigned. The lowest minimum is the one that all of them keep.
int32_t DefaultMinIsrOfTopic(const DescribeConfigsRequest::Resource& requested, const MetadataImage& image,
                             TopicKind kind) {
  size_t fewest = requested.as_if.has_value() ? requested.as_if_replicas : SIZE_MAX;
  if (!requested.as_if.has_value()) {
    const auto count = [&fewest](const metadata::PartitionState& partition) {
      const size_t adding = partition.is_reassigning() ? partition.Unpack().adding_replicas.size() : 0;
      fewest = std::min(fewest, partition.replica_count() - adding);
    };
    image.state().topics().ForEachState(image.FindTopic(requested.resource.name)->id, count);
  }
  return MinIsrFor(metadata::DefaultMinIsr(image.quorate_version(), kind), fewest);
}

// A broker shows what a new Kafka topic would get.
void ShowDefaultsOfNewTopic(const MetadataImage& image, const config::Values& file, std::vector<ConfigState>* configs) {
  constexpr absl::string_view kFactorKey = "default.replication.factor";
  const auto unnamed = static_cast<int64_t>(
      std::clamp<size_t>(metadata::CountHosts(image, TopicKind::kRecords), 1, metadata::kUnnamedFactorMax));
  const int64_t named = config::BrokerNumber(file, kFactorKey);
  const int32_t setting = metadata::DefaultMinIsr(image.quorate_version(), TopicKind::kRecords);
  const int32_t min_isr = MinIsrFor(setting, static_cast<size_t>(named > 0 ? named : unnamed));
  ShowDefault(
      kFactorKey, [&] { return unnamed; }, configs);
  ShowDefault(
      metadata::kMinIsrKey, [&] { return min_isr; }, configs);
}

// Drops the parts of `config` that weren't requested, and weighs the rest.
void TrimAndWeigh(const DescribeConfigsRequest& request, ConfigState* config, MessageWeight* weight) {
  if (!request.with_synonyms) config->synonyms.clear();
  if (!request.with_documentation) config->documentation.clear();
  weight->AddBytes(sizeof(ConfigState) + config->synonyms.size() * sizeof(config::Setting));
  weight->AddText(config->key.size() + config->documentation.size());
  if (config->value.has_value()) weight->AddText(config->value->size());
  for (const config::Setting& setting : config->synonyms) weight->AddText(setting.name.size() + setting.value.size());
}

}  // namespace

DescribeConfigsResponse DescribeConfigs(const DescribeConfigsRequest& request, const MetadataImage& image, NodeId self,
                                        const config::Values& file, MessageWeight* weight) {
  MessageWeight own_weight(MemoryBudget::OfProcess().one_message());
  if (weight == nullptr) weight = &own_weight;
  DescribeConfigsResponse response;
  const config::Values peers = RetentionOfBrokers(image);
  const config::Layers node = {nullptr, &image.BrokerConfigs(self), &image.ClusterConfigs(), &file, &peers};
  for (const DescribeConfigsRequest::Resource& requested : request.resources) {
    DescribeConfigsResponse::Resource& to = response.resources.emplace_back();
    to.resource = requested.resource;
    const std::string& name = requested.resource.name;
    if (!weight->fits()) {
      to.status =
          MakeKafkaError(kafka_errors::kPolicyViolation, "The response is full; describe fewer resources at once.");
    } else if (requested.resource.type == ConfigResourceType::kTopic) {
      if (!requested.as_if.has_value() && !image.FindTopic(name).has_value()) {
        to.status = MakeKafkaError(kafka_errors::kUnknownTopicOrPartition, "");
        continue;
      }
      config::Layers layers = node;
      layers.topic = requested.as_if.has_value() ? &*requested.as_if : &image.TopicConfigs(name);
      to.configs = OfTopic(requested.keys, layers);
      const auto min_isr = [&] { return DefaultMinIsrOfTopic(requested, image, KindIn(*layers.topic)); };
      ShowDefault(metadata::kMinIsrKey, min_isr, &to.configs);
    } else if (requested.resource.type == ConfigResourceType::kGroup && name.empty()) {
      to.status = MakeKafkaError(kafka_errors::kInvalidRequest, "Group name must not be empty");
    } else if (requested.resource.type == ConfigResourceType::kGroup) {
      to.configs = OfGroup(requested.keys, image.GroupConfigs(name), file);
    } else if (requested.resource.type != ConfigResourceType::kBroker) {
      to.status = MakeKafkaError(
          kafka_errors::kInvalidRequest,
          absl::StrCat("Resource type ", static_cast<int>(requested.resource.type), " isn't supported."));
    } else if (name.empty()) {
      to.configs = OfAllBrokers(requested.keys, *node.cluster);
    } else if (name == absl::StrCat(self.value())) {
      to.configs = OfBroker(requested.keys, node);
      ShowDefaultsOfNewTopic(image, file, &to.configs);
    } else {
      int32_t id = 0;
      to.status = MakeKafkaError(
          kafka_errors::kInvalidRequest,
          absl::SimpleAtoi(name, &id)
              ? absl::StrCat("Unexpected broker id, expected ", self.value(), " or empty string, but received ", name)
              : absl::StrCat("Broker id must be an integer, but it is: ", name));
    }
    for (ConfigState& config : to.configs) TrimAndWeigh(request, &config, weight);
  }
  return response;
}

void AddOwnConfigs(absl::FunctionRef<config::Values()> own, const std::vector<std::string>& keys,
                   DescribeConfigsResponse::Resource* described) {
  const metadata::ConfigResource& resource = described->resource;
  if (!described->status.ok() || resource.type != ConfigResourceType::kBroker || resource.name.empty()) return;
  for (const auto& [name, value] : own()) {
    if (IsWanted(keys, name)) described->configs.push_back(StateOf(config::Key{.name = name}, value, {}));
  }
}

config::Values SharedTopicConfigs(const MetadataImage& image, NodeId self, const config::Values& file) {
  const config::Values peers = RetentionOfBrokers(image);
  const config::Layers layers = {nullptr, &image.BrokerConfigs(self), &image.ClusterConfigs(), &file, &peers};
  config::Values shared;
  for (const config::Key& key : config::Keys(config::Resource::kTopic)) {
    const std::vector<config::Setting> settings = config::SettingsOf(key.name, layers);
    if (settings.empty() || settings.front().source == config::Source::kDefault) continue;
    shared.emplace(key.name, config::ValueOf(key.name, layers));
  }
  return shared;
}

}  // namespace quorate::requests
