// File: metadata/waiting_partitions.h
//
// Finds the partitions whose leader can't begin until a lease has run out. An ordinary hand-over isn't among them,
// because its former owner stays unfenced until it has released the term.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_METADATA_WAITING_PARTITIONS_H_
#define QUORATE_METADATA_WAITING_PARTITIONS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

inline std::set<PartitionId> WaitingPartitions(const MetadataImage& image) {
  std::set<PartitionId> waiting;
  std::set<std::string> covered;
  const auto add = [&](const PartitionId& id) {
    const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
    if (partition.has_value() && partition->leader != kNoNode) waiting.insert(id);
  };
  image.state().terms().ending().ForEach([&](const TermId& id, const TermRecord& term) {
    const BrokerInfo* const holder = image.FindBroker(term.holder);
    if (holder != nullptr && holder->epoch == term.holder_epoch && !holder->fenced) return true;
    if (term.covered_name.empty()) {
      add(id.partition);
    } else {
      covered.insert(term.covered_name);
    }
    return true;
  });
  for (const std::string& name : covered) {
    const std::optional<TopicInfo> topic = image.FindTopic(name);
    if (!topic.has_value() || !HasShards(image.KindOf(topic->id))) continue;
    for (int32_t index = 0; index < topic->partition_count; ++index) add({topic->id, index});
  }
  return waiting;
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_WAITING_PARTITIONS_H_
