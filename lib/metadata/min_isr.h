// File: metadata/min_isr.h
//
// min.insync.replicas, as the controller, the leaders and the health checks all derive it. A *setting* is a value that
// somebody has set, or kUnsetMinIsr. The number of a partition's replicas turns a setting into that partition's
// minimum.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_MIN_ISR_H_
#define QUORATE_METADATA_MIN_ISR_H_

#include <algorithm>
#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/string_view.h"
#include "base/min_isr_rule.h"
#include "metadata/default_replicas.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

inline constexpr absl::string_view kMinIsrKey = "min.insync.replicas";

inline int32_t MinIsrOfPartition(int32_t setting, const PartitionInfo& partition) {
  return MinIsrFor(setting, partition.replicas.size() - partition.adding_replicas.size());
}

// The setting of a topic for which nobody has set the key. A leader of release 1.1 would commit records alone, and the
// other kinds of topics have no ISR that commits.
inline int32_t DefaultMinIsr(int16_t level, TopicKind kind) {
  const bool has_log = kind == TopicKind::kRecords || kind == TopicKind::kReplicated;
  return has_log && level >= kQuorateVersionSafeDefaults ? kUnsetMinIsr : 1;
}

// The topic's own setting, or else the cluster's, or else the default.
inline int32_t MinIsrSettingOf(const MetadataImage& image, const TopicId& topic) {
  const ConfigMap& own = image.TopicConfigs(topic);
  for (const ConfigMap* values : {&own, &image.ClusterConfigs()}) {
    const auto found = values->find(kMinIsrKey);
    if (int32_t value = 1; found != values->end() && absl::SimpleAtoi(found->second, &value)) return std::max(value, 1);
  }
  return DefaultMinIsr(image.quorate_version(), KindIn(own));
}

// The setting while `leader` leads. A 1 in that broker's own file is obeyed. Higher values need no such rule, because
// they become the cluster's setting (controller/configs.h).
inline int32_t MinIsrUnder(int32_t setting, const MetadataImage& image, NodeId leader) {
  const BrokerInfo* const broker = setting == kUnsetMinIsr ? image.FindBroker(leader) : nullptr;
  return broker != nullptr && DefaultOfBroker(*broker, kDefaultMinIsrFeature) == 1 ? 1 : setting;
}

inline int32_t MinIsrOfLeader(const MetadataImage& image, const TopicId& topic, NodeId leader) {
  return MinIsrUnder(MinIsrSettingOf(image, topic), image, leader);
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_MIN_ISR_H_
