#include "controller/partition_counts.h"

#include <algorithm>
#include <cstdint>

#include "metadata/image_state.h"
#include "metadata/raft_groups.h"

namespace quorate::controller {
namespace {

// A smaller topic is counted about as quickly as it is compared.
constexpr int32_t kKeptPartitionsMin = 256;

bool HasSameSlots(const metadata::TopicState& a, const metadata::TopicState& b) {
  const auto is_same = [](const metadata::Extent& x, const metadata::Extent& y) {
    return x.first == y.first && x.slot == y.slot;
  };
  return a.partition_count == b.partition_count && a.home == b.home && std::ranges::equal(a.more, b.more, is_same);
}

}  // namespace

void PartitionCounts::ForEach(const MetadataImage& image, const TopicId& topic, Visit visit) {
  const metadata::TopicsState& now = image.state().topics();
  const metadata::TopicState& state = now.topics[*now.FindTopicSlot(topic)];
  if (state.partition_count < kKeptPartitionsMin)
    return now.ForEachState(topic, [&](const metadata::PartitionState& partition) { visit(Read(partition), 1); });
  Counted& counted = topics_[topic];
  if (HasSameSlots(counted.topic, state)) {
    metadata::Extent extent{0, state.home};
    for (const metadata::Extent& next : state.more) {
      CountChanges(now, extent.slot, next.first - extent.first, counted);
      extent = next;
    }
    CountChanges(now, extent.slot, state.partition_count - extent.first, counted);
  } else {
    counted.topic = state;
    counted.layouts.clear();
    now.ForEachState(topic, [&](const metadata::PartitionState& partition) { Add(partition, 1, counted); });
  }
  counted.partitions = now.partitions;
  for (const auto& [layout, partitions] : counted.layouts) visit(layout, partitions);
}

void PartitionCounts::ForgetDeleted(const MetadataImage& image) {
  std::erase_if(topics_, [&](const auto& entry) { return !image.FindTopic(entry.first).has_value(); });
}

// A leaf that two vectors share is the same in both, because a write copies it first.
void PartitionCounts::CountChanges(const metadata::TopicsState& now, metadata::Slot first, int32_t count,
                                   Counted& counted) {
  constexpr size_t kLeaf = decltype(now.partitions)::kFanout;
  for (size_t slot = first; slot < first + static_cast<size_t>(count); ++slot) {
    const metadata::PartitionState& before = counted.partitions[slot];
    const metadata::PartitionState& after = now.partitions[slot];
    if (&before == &after) {
      slot += kLeaf - 1 - slot % kLeaf;
    } else if (before.leader() != after.leader() || !before.SameReplicas(after) || before.is_reassigning() ||
               after.is_reassigning()) {
      Add(before, -1, counted);
      Add(after, 1, counted);
    }
  }
}

void PartitionCounts::Add(const metadata::PartitionState& partition, int sign, Counted& counted) {
  const auto at = counted.layouts.try_emplace(Read(partition), 0).first;
  at->second += sign;
  if (at->second == 0) counted.layouts.erase(at);
}

const PartitionCounts::Layout& PartitionCounts::Read(const metadata::PartitionState& partition) {
  ++reads_;
  read_.leader = partition.leader();
  read_.replicas.clear();
  for (size_t i = 0; i < partition.replica_count(); ++i) read_.replicas.push_back(partition.replica(i));
  if (partition.is_reassigning()) {
    read_.staying = metadata::StayingReplicas(partition.Unpack());
  } else {
    read_.staying = read_.replicas;
  }
  return read_;
}

}  // namespace quorate::controller
