// File: metadata/hosting.h
//
// Which kinds of topics a broker can host. The controller places replicas only on such brokers.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_HOSTING_H_
#define QUORATE_METADATA_HOSTING_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// Whether an application's DataPlane serves such a topic, with terms and leases.
inline bool HasShards(TopicKind kind) { return kind == TopicKind::kOwnership || kind == TopicKind::kReplicated; }

// Registrations carry the numbers.
enum class Hosting : uint8_t { kRecords = 0, kBoth = 1, kApplication = 2 };

// A supported feature that is never finalized, for the reason that log_doubt.h gives. Without it, kRecords applies.
inline constexpr absl::string_view kHostingFeature = "quorate.hosting";

inline FeatureRange FeatureOf(Hosting hosting) {
  return {std::string(kHostingFeature), 0, static_cast<int16_t>(hosting)};
}

inline Hosting HostingIn(const std::vector<FeatureRange>& features) {
  for (const FeatureRange& feature : features) {
    if (feature.name == kHostingFeature) return static_cast<Hosting>(feature.max);
  }
  return Hosting::kRecords;
}

inline bool CanHost(Hosting hosting, TopicKind kind) {
  return hosting != (kind == TopicKind::kRecords ? Hosting::kApplication : Hosting::kRecords);
}

// A ClusterMember registers these as features too, so that a controller of release 0.4 accepts the registration. A
// broker with kDeclaringFeature hosts an application's topic only if it has a feature for it.
inline constexpr absl::string_view kWorkerFeature = "quorate.worker";
inline constexpr absl::string_view kDeclaringFeature = "quorate.declares.topics";
inline constexpr absl::string_view kTopicFeaturePrefix = "topic:";
// Every broker hosts a Kafka topic. Its declaration is registered only so that its deletion leaves a tombstone.
inline constexpr absl::string_view kKafkaTopicFeaturePrefix = "kafka:";

// The controller assigns the ids from here on to workers. A Node may have one too, so the id proves nothing.
inline constexpr NodeId kWorkerIdMin{1'000'000'000};

inline bool HasFeature(const std::vector<FeatureRange>& features, absl::string_view name) {
  return std::ranges::any_of(features, [name](const FeatureRange& feature) { return feature.name == name; });
}

// A worker has no disk, and its id ends with its process (controller/workers.h).
inline bool IsWorker(const BrokerInfo& broker) { return HasFeature(broker.features, kWorkerFeature); }

// True for every topic if the broker declares none, as a Node does. No broker registers Kafka topics.
inline bool TakesTopic(const std::vector<FeatureRange>& features, TopicKind kind, absl::string_view topic) {
  return kind == TopicKind::kRecords || !HasFeature(features, kDeclaringFeature) ||
         std::ranges::any_of(features, [topic](const FeatureRange& feature) {
           absl::string_view name = feature.name;
           return absl::ConsumePrefix(&name, kTopicFeaturePrefix) && name == topic;
         });
}

// A node with Raft groups registers the directory id of their log. The marks of its foundings are lost with that id.
inline constexpr absl::string_view kRaftDiskFeaturePrefix = "raft.disk:";

inline FeatureRange FeatureOfRaftDisk(const DirectoryId& directory) {
  return {std::string(kRaftDiskFeaturePrefix) + directory.ToString(), 0, 1};
}

inline std::optional<DirectoryId> RaftDiskIn(const std::vector<FeatureRange>& features) {
  for (const FeatureRange& feature : features) {
    absl::string_view name = feature.name;
    if (!absl::ConsumePrefix(&name, kRaftDiskFeaturePrefix)) continue;
    if (const auto id = Uuid::Parse(name); id.ok()) return DirectoryId(*id);
  }
  return std::nullopt;
}

inline bool CanHost(const BrokerInfo& broker, TopicKind kind) {
  if (kind == TopicKind::kRaft && !RaftDiskIn(broker.features).has_value()) return false;
  return CanHost(HostingIn(broker.features), kind) && (kind != TopicKind::kReplicated || !IsWorker(broker));
}
inline bool CanHost(const BrokerInfo& broker, TopicKind kind, absl::string_view topic) {
  return CanHost(broker, kind) && TakesTopic(broker.features, kind, topic);
}

// Counts fenced brokers too.
inline size_t CountHosts(const MetadataImage& image, TopicKind kind) {
  size_t count = 0;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (CanHost(broker, kind)) ++count;
    return true;
  });
  return count;
}

// Completes "the broker ..." for one that can't host `kind`.
inline absl::string_view WhyNotHosted(TopicKind kind) {
  if (kind == TopicKind::kRaft) return "has no state machines for Raft groups";
  return kind == TopicKind::kRecords ? "stores no Kafka records" : "has no application's data plane";
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_HOSTING_H_
