// File: metadata/topics_state.h
//
// All topics and partitions in the metadata, their indexes, and the operations that change them. Copies of a
// TopicsState share their data, so making a copy only increments a few reference counts. The cost of changing a copy
// depends on the size of the change, not on the size of the state.
//
// Topics and partitions live in two vectors. A slot is a 4-byte position in one of them, and the indexes refer to
// entries by slot. Partitions that are created together get consecutive slots (an Extent). The slots of deleted
// topics are reused, lowest first. Two nodes with equal metadata may number their slots differently. So slot numbers
// are never sent to another node, and no decision, listing or digest (checksum) depends on them.
//
// Each broker has one index, `replicates`, which lists the partitions that have a replica on that broker. There is no
// index of a broker's leaderships or ISR memberships. A query finds them by filtering `replicates`, which takes
// nanoseconds per partition. The controller makes such a query when it fences a broker. Separate indexes for leaders
// and ISRs would triple the memory for the indexes, and wouldn't make fencing noticeably faster. The state does count
// each broker's leaderships and ISR memberships, because the controller needs these counts for every broker heartbeat.
//
// Thread contract: any thread may call the const methods.
#ifndef QUORATE_METADATA_TOPICS_STATE_H_
#define QUORATE_METADATA_TOPICS_STATE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "metadata/partition_state.h"
#include "metadata/persistent_map.h"
#include "metadata/persistent_vector.h"
#include "metadata/ref.h"
#include "metadata/slot_set.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// A range of one topic's partitions that occupy consecutive slots. Partition number `first` is stored in `slot`. The
// range ends where the topic's next extent begins.
struct Extent {
  int32_t first = 0;
  Slot slot = 0;
};

struct TopicState {
  TopicId id;
  SharedString name;
  int32_t partition_count = 0;
  Slot home = 0;             // the slot of partition 0
  std::vector<Extent> more;  // the extents after the first; usually empty
  MetadataDigest digest;     // the sum of the partitions' hashes, so that a deletion needn't rehash them

  [[nodiscard]] Slot SlotOf(int32_t partition) const;  // 0 <= partition < partition_count
};

// The partitions of one broker. An unregistered broker may have partitions too, because replica lists can still name
// it.
struct Holdings {
  SlotSet replicates;   // the partitions that have a replica on the broker
  uint32_t in_isr = 0;  // how many of those partitions have the broker in their ISR
  uint32_t leads = 0;   // how many of those partitions the broker leads
};

struct NameLess {
  using is_transparent = void;
  static absl::string_view View(const SharedString& s) { return s.view(); }
  static absl::string_view View(absl::string_view s) { return s; }
  template <typename A, typename B>
  bool operator()(const A& a, const B& b) const {
    return View(a) < View(b);
  }
};

static_assert(limits::kTopicsMax <= SlotSet::kSlotEnd && limits::kPartitionsMax <= SlotSet::kSlotEnd);

struct TopicsState {
  PersistentVector<TopicState> topics;          // indexed by topic slot
  PersistentVector<PartitionState> partitions;  // indexed by partition slot
  SlotSet free_topics;
  SlotSet free_partitions;
  PersistentMap<TopicId, Slot> topic_by_id;
  PersistentMap<SharedString, Slot, NameLess> topic_by_name;
  // Maps CollisionKey(name) to the topic's slot, for each topic whose name contains '.' or '_'.
  PersistentMap<SharedString, Slot, NameLess> topic_by_collision;
  PersistentMap<NodeId, Holdings> holdings;
  SlotSet leaderless;
  size_t partition_count = 0;
  MetadataDigest digest_sum;

  // Queries. An argument of type Slot must refer to an existing topic.
  [[nodiscard]] std::optional<Slot> FindTopicSlot(const TopicId& id) const;
  [[nodiscard]] const PartitionState* FindState(const PartitionId& id) const;  // null if there is no such partition
  [[nodiscard]] TopicInfo InfoOf(Slot topic) const;
  [[nodiscard]] PartitionId IdOf(const PartitionState& partition) const;
  // Calls visit(const PartitionState&) for each partition of an existing topic, by index.
  template <typename Visit>
  void ForEachState(const TopicId& id, const Visit& visit) const {
    const TopicState& topic = topics[*FindTopicSlot(id)];
    for (int32_t p = 0; p < topic.partition_count; ++p) visit(partitions[topic.SlotOf(p)]);
  }

  // Modifiers. A method that fails leaves the state unchanged.
  absl::Status AddTopic(const TopicId& id, absl::string_view name);
  absl::Status RemoveTopic(const TopicId& id);
  absl::Status AddPartition(Slot topic, const PartitionId& id, const PartitionInfo& info);
  absl::Status ChangePartition(const PartitionId& id, const PartitionInfo& info);
  // Replaces the state of the partition in `slot`. `now` must describe the same partition, with the same replica list.
  void ReplacePartition(Slot slot, const PartitionState& now);

 private:
  absl::StatusOr<Slot> TakePartitionSlot(TopicState& topic);
  // Join adds a partition to its brokers' `replicates` indexes, and Leave removes it. Count adds the partition to the
  // other derived data (the per-broker counts, `leaderless` and the digests), and Discount removes it.
  void Join(Slot slot, const PartitionState& partition);
  void Leave(Slot slot, const PartitionState& partition);
  void RemovePartitions(Slot first, Slot end);  // the slots must belong to one topic
  void Count(Slot slot, const PartitionState& partition);
  void Discount(Slot slot, const PartitionState& partition);
  // Replaces one partition's hash in the topic's digest and in `digest_sum`.
  void Rehash(Slot topic, const MetadataDigest& old, const MetadataDigest& now);
};

// Returns `name` with each '.' replaced by '_', because Kafka treats two topic names as colliding if they differ only
// in those characters. Returns an empty string if the name has neither character, and so can't collide.
std::string CollisionKey(absl::string_view name);

MetadataDigest HashTopic(const TopicId& id, absl::string_view name);
// Both overloads give the same value. The second hashes a PartitionState without unpacking it.
MetadataDigest HashPartition(const PartitionId& id, const PartitionInfo& info);
MetadataDigest HashPartition(const PartitionId& id, const PartitionState& partition);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_TOPICS_STATE_H_
