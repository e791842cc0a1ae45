#include "controller/factor.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "controller/configs.h"
#include "controller/placement.h"
#include "metadata/default_replicas.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/placement_section.h"
#include "quorate/limits.h"

namespace quorate::controller {
namespace {

using metadata::FactorChoice;
using metadata::kUnnamedFactorMax;

// A broker that is down or stopping counts, or a topic that is created during a restart would get fewer replicas.
std::vector<PlacementBroker> UncordonedHosts(const MetadataImage& image, TopicKind kind, absl::string_view topic) {
  std::vector<PlacementBroker> hosts;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (metadata::CanHost(broker, kind, topic) && !IsCordoned(image, broker.id))
      hosts.push_back({broker.id, broker.rack, !broker.active()});
    return true;
  });
  return hosts;
}

// An instance that the members don't list may be a passing one, on which no majority should come to depend. So the
// list decides for an application's topic. 0 in a cluster without ClusterMembers.
size_t ListedMembers(const MetadataImage& image) {
  return static_cast<size_t>(metadata::DefaultOfBrokers(image, metadata::kListedMembersFeature));
}

size_t FactorToGrowTo(const ControllerConfig& config, const MetadataImage& image, const TopicInfo& topic) {
  const std::array<int32_t, kInternalTopics.size()> of_internal = {
      config.offsets_replication_factor, config.transactions_replication_factor, config.share_state_replication_factor};
  for (size_t i = 0; i < kInternalTopics.size(); ++i) {
    if (topic.name == kInternalTopics[i]) return static_cast<size_t>(of_internal[i]);
  }
  // Restored metadata may have forgotten an operator's choice.
  if (metadata::FactorChoiceOf(image, topic.id) != FactorChoice::kCluster || image.has_unconfirmed_recovery()) return 0;
  if (const int32_t declared = DeclaredFactor(image, topic); declared > 0) return static_cast<size_t>(declared);
  const size_t listed = image.KindOf(topic.id) == TopicKind::kRecords ? 0 : ListedMembers(image);
  return listed > 0 ? listed : kUnnamedFactorMax;
}

// One request may move all partitions of a topic. An operator's choice among them outweighs the cluster's.
void NoteChoice(const TopicId& topic, FactorChoice choice, Draft& draft) {
  const auto is_noted = [&](const metadata::Record& record) {
    const auto* const factor = std::get_if<metadata::FactorRecord>(&record);
    return factor != nullptr && factor->topic == topic && factor->factor >= choice;
  };
  if (std::ranges::none_of(draft.records(), is_noted)) draft.Add(metadata::FactorRecord{topic, choice});
}

}  // namespace

bool IsInternal(absl::string_view topic) { return std::ranges::count(kInternalTopics, topic) > 0; }

int32_t NamedDefaultFactor(const ControllerConfig& config, const MetadataImage& image, TopicKind kind) {
  if (config.default_replication_factor != -1 || kind != TopicKind::kRecords) return config.default_replication_factor;
  const int32_t of_brokers = metadata::DefaultOfBrokers(image, metadata::kNamedFactorFeature);
  return of_brokers > 0 ? of_brokers : -1;
}

int32_t DeclaredFactor(const MetadataImage& image, const TopicInfo& topic) {
  const bool is_kafka = image.KindOf(topic.id) == TopicKind::kRecords;
  return metadata::DefaultOfBrokers(
      image, absl::StrCat(is_kafka ? metadata::kKafkaTopicFeaturePrefix : metadata::kTopicFeaturePrefix, topic.name));
}

absl::StatusOr<std::vector<ReplicaList>> PlaceUnnamed(Draft& draft, TopicKind kind, absl::string_view topic,
                                                      int32_t partitions, Random& random) {
  const MetadataImage& image = draft.image();
  const auto one_each = [](size_t hosts) {
    return static_cast<int32_t>(std::clamp<size_t>(hosts, 1, kUnnamedFactorMax));
  };
  if (kind == TopicKind::kOwnership) return PlaceTopic(draft, kind, topic, partitions, 1, random);
  if (kind != TopicKind::kRecords) {
    const size_t listed = ListedMembers(image);
    const int32_t factor = one_each(listed > 0 ? listed : UsableBrokers(image, kind, topic).size());
    return PlaceTopic(draft, kind, topic, partitions, factor, random);
  }
  // Members know how many brokers will come, so their first topics are refused until then, and never have one copy.
  const int32_t awaited = metadata::DefaultOfBrokers(image, metadata::kDefaultReplicasFeature);
  if (std::cmp_less(metadata::CountHosts(image, kind), awaited))
    return PlaceTopic(draft, kind, topic, partitions, awaited, random);
  const std::vector<PlacementBroker> hosts = UncordonedHosts(image, kind, topic);
  if (hosts.empty()) return PlaceTopic(draft, kind, topic, partitions, 1, random);  // its refusal names the cause
  return PlaceReplicas(hosts, partitions, one_each(hosts.size()), random);
}

FactorChoice ChoiceForNewTopic(const MetadataImage& image, TopicKind kind, bool is_named, size_t replicas) {
  if (image.quorate_version() < kQuorateVersionSafeDefaults || kind == TopicKind::kOwnership)
    return FactorChoice::kUnknown;
  if (is_named) return replicas == 1 ? FactorChoice::kOperator : FactorChoice::kUnknown;
  return replicas < kUnnamedFactorMax ? FactorChoice::kCluster : FactorChoice::kUnknown;
}

void NoteOperatorsChoice(const TopicId& topic, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (image.quorate_version() < kQuorateVersionSafeDefaults || image.KindOf(topic) == TopicKind::kOwnership ||
      metadata::FactorChoiceOf(image, topic) == FactorChoice::kOperator) {
    return;
  }
  NoteChoice(topic, FactorChoice::kOperator, draft);
}

void NoteEvacuation(const TopicId& topic, size_t former, size_t replicas, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (former < kUnnamedFactorMax || replicas >= kUnnamedFactorMax ||
      image.quorate_version() < kQuorateVersionSafeDefaults || image.KindOf(topic) == TopicKind::kOwnership ||
      metadata::FactorChoiceOf(image, topic) != FactorChoice::kUnknown) {
    return;
  }
  NoteChoice(topic, FactorChoice::kCluster, draft);
}

size_t ReplicasWanted(const ControllerConfig& config, const MetadataImage& image, const TopicInfo& topic) {
  const size_t factor = std::min<size_t>(FactorToGrowTo(config, image, topic), limits::kReplicasMax);
  return factor == 0 ? 0 : std::min(factor, UncordonedHosts(image, image.KindOf(topic.id), topic.name).size());
}

void ForEachGrowing(const ControllerConfig& config, const MetadataImage& image, const TopicInfo& topic,
                    GrowingVisitor visit) {
  const size_t wanted = ReplicasWanted(config, image, topic);
  if (wanted < 2) return;
  image.state().topics().ForEachState(topic.id, [&](const metadata::PartitionState& partition) {
    // A partition that is being moved counts too, or the brokers would stop reporting before its turn has come.
    const size_t removing = partition.is_reassigning() ? partition.Unpack().removing_replicas.size() : 0;
    const bool grows = partition.replica_count() - removing < wanted || (partition.is_reassigning() && removing == 0);
    if (grows) visit({topic.id, partition.partition()}, partition);
  });
}

void ForEachGrowing(const ControllerConfig& config, const MetadataImage& image, GrowingVisitor visit) {
  if (image.broker_count() < 2) return;
  for (const absl::string_view name : kInternalTopics) {
    if (const std::optional<TopicInfo> topic = image.FindTopic(name)) ForEachGrowing(config, image, *topic, visit);
  }
  metadata::PlacementOf(image).factors().ForEach([&](const TopicId& id, const metadata::FactorRecord& record) {
    if (record.factor != FactorChoice::kCluster) return true;
    if (const TopicInfo topic = *image.FindTopic(id); !IsInternal(topic.name))
      ForEachGrowing(config, image, topic, visit);
    return true;
  });
}

}  // namespace quorate::controller
