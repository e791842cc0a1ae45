#include "cluster/health/topic_queries.h"

#include <cstddef>
#include <cstdint>
#include <optional>

#include "metadata/image_state.h"
#include "metadata/placement_section.h"

namespace quorate::http {
namespace {

bool IsInSync(const metadata::PartitionState& partition) {
  for (size_t i = 0; i < partition.replica_count(); ++i) {
    if (!partition.in_isr(i)) return false;
  }
  return partition.leader() != kNoNode;
}

// The holdings include those of unregistered brokers, which ForEachBroker would miss.
bool AreAllInSync(const MetadataImage& image) {
  bool in_sync = image.leaderless_count() == 0;
  image.state().topics().holdings.ForEach([&in_sync](NodeId /*broker*/, const metadata::Holdings& held) {
    in_sync = in_sync && held.in_isr == held.replicates.size();
    return in_sync;
  });
  return in_sync;
}

}  // namespace

void ForEachTopicOutOfSync(const MetadataImage& image, MetadataImage::TopicVisitor visit) {
  if (AreAllInSync(image)) return;
  const metadata::TopicsState& state = image.state().topics();
  state.topic_by_name.ForEach([&](const metadata::SharedString& /*name*/, metadata::Slot slot) {
    const metadata::TopicState& topic = state.topics[slot];
    for (int32_t index = 0; index < topic.partition_count; ++index) {
      if (!IsInSync(state.partitions[topic.SlotOf(index)])) return visit(state.InfoOf(slot));
    }
    return true;
  });
}

bool HasRaftTopic(const MetadataImage& image) {
  bool found = false;
  metadata::PlacementOf(image).topics().ForEach([&found](const TopicId& /*id*/, TopicKind kind) {
    found = kind == TopicKind::kRaft;
    return !found;
  });
  return found;
}

bool HasSoleReplica(const MetadataImage& image, absl::string_view topic) {
  const std::optional<TopicInfo> info = image.FindTopic(topic);
  if (!info.has_value()) return false;
  bool found = false;
  image.state().topics().ForEachState(info->id, [&found](const metadata::PartitionState& partition) {
    found = found || (partition.replica_count() == 1 && partition.leader() != kNoNode);
  });
  return found;
}

}  // namespace quorate::http
