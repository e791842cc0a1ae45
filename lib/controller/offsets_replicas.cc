#include "controller/offsets_replicas.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "controller/partition_change.h"
#include "metadata/image_state.h"
#include "quorate/limits.h"

namespace quorate::controller {
namespace {

constexpr absl::string_view kOffsetsTopicName = "__consumer_offsets";

// An active broker without a replica of the partition, in a rack without one if possible; kNoNode if there is none.
NodeId ChooseNewReplica(const MetadataImage& image, const metadata::PartitionState& partition) {
  ReplicaList in_new_rack;
  ReplicaList in_used_rack;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (!broker.active() || partition.HasReplica(broker.id)) return true;
    bool is_used = false;
    for (size_t i = 0; i < partition.replica_count(); ++i) {
      const BrokerInfo* replica = image.FindBroker(partition.replica(i));
      is_used = is_used || (replica != nullptr && replica->rack == broker.rack);
    }
    (is_used ? in_used_rack : in_new_rack).push_back(broker.id);
    return true;
  });
  const ReplicaList& candidates = in_new_rack.empty() ? in_used_rack : in_new_rack;
  return candidates.empty() ? kNoNode : candidates[static_cast<size_t>(partition.partition()) % candidates.size()];
}

// Calls `visit` with each partition that can get a further replica, and that replica, until it returns false.
void ForEachMissingReplica(const ControllerConfig& config, const MetadataImage& image,
                           absl::FunctionRef<bool(const PartitionId&, NodeId)> visit) {
  const std::optional<TopicInfo> topic = image.FindTopic(kOffsetsTopicName);
  if (!topic.has_value() || image.quorate_version() < kQuorateVersionElr) return;
  const size_t wanted = std::min(
      {static_cast<size_t>(config.offsets_replication_factor), image.broker_count(), size_t{limits::kReplicasMax}});
  const metadata::TopicsState& topics = image.state().topics();
  const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(topic->id)];
  for (int32_t p = 0; p < state.partition_count; ++p) {
    const metadata::PartitionState& partition = topics.partitions[state.SlotOf(p)];
    // Without a leader there is nothing to copy, and a recovery would have one more replica to wait for.
    if (partition.replica_count() >= wanted || partition.leader() == kNoNode) continue;
    const NodeId replica = ChooseNewReplica(image, partition);
    if (replica != kNoNode && !visit({topic->id, p}, replica)) return;
  }
}

}  // namespace

bool OffsetsNeedReplicas(const ControllerConfig& config, const MetadataImage& image) {
  bool found = false;
  ForEachMissingReplica(config, image, [&found](const PartitionId&, NodeId) {
    found = true;
    return false;
  });
  return found;
}

void AddOffsetsReplicas(const ControllerConfig& config, Draft& draft) {
  const MetadataImage& image = draft.image();
  ForEachMissingReplica(config, image, [&](const PartitionId& id, NodeId replica) {
    const PartitionInfo current = *image.FindPartition(id.topic, id.partition);
    ReplicaList target = current.replicas;
    target.push_back(replica);
    draft.Add(BeginReassignment(id, current, target));
    return draft.size() < config.slice_records;
  });
}

}  // namespace quorate::controller
