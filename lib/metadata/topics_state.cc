#include "metadata/topics_state.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "metadata/digest.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::metadata {
namespace {

absl::Status TooMany(absl::string_view what, size_t limit) {
  return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                   absl::StrCat("The cluster can't hold another ", what, ": the limit is ", limit, "."));
}

// Begins a partition's hash with its id and replica list, which stay the same when the leader or ISR changes.
// HashLeadership adds the remaining fields.
EntryHash HashReplicas(const PartitionId& id, const PartitionState& partition) {
  EntryHash hash(EntryKind::kPartition);
  hash.Add(id.topic.value()).Add(static_cast<uint64_t>(id.partition)).Add(partition.replica_count());
  for (size_t i = 0; i < partition.replica_count(); ++i) hash.Add(static_cast<uint64_t>(partition.replica(i).value()));
  return hash;
}

// Hashes the fields that were added after release 0.2. Call it only for a partition that uses those fields
// (IsExtended). All other partitions must hash to the same value as in release 0.2.
void HashExtension(EntryHash& hash, const PartitionInfo& info) {
  for (const ReplicaList* members : {&info.elr, &info.adding_replicas, &info.removing_replicas}) {
    hash.Add(members->size());
    for (const NodeId member : *members) hash.Add(static_cast<uint64_t>(member.value()));
  }
  hash.Add(static_cast<uint64_t>(info.lossy_leader_epoch));
}

MetadataDigest HashLeadership(EntryHash hash, const PartitionState& partition) {
  size_t isr_size = 0;
  for (size_t i = 0; i < partition.replica_count(); ++i) isr_size += partition.in_isr(i) ? 1 : 0;
  hash.Add(isr_size);
  for (size_t i = 0; i < partition.replica_count(); ++i) {
    if (partition.in_isr(i)) hash.Add(static_cast<uint64_t>(partition.replica(i).value()));
  }
  hash.Add(static_cast<uint64_t>(partition.leader().value())).Add(static_cast<uint64_t>(partition.leader_epoch()));
  hash.Add(static_cast<uint64_t>(partition.partition_epoch())).Add(static_cast<uint64_t>(partition.recovery()));
  if (partition.is_extended()) HashExtension(hash, partition.Unpack());
  return hash.Finish();
}

}  // namespace

std::string CollisionKey(absl::string_view name) {
  if (name.find_first_of("._") == absl::string_view::npos) return {};
  std::string key(name);
  std::replace(key.begin(), key.end(), '.', '_');
  return key;
}

Slot TopicState::SlotOf(int32_t partition) const {
  if (more.empty() || partition < more.front().first) return home + static_cast<Slot>(partition);
  auto after = std::upper_bound(more.begin(), more.end(), partition,
                                [](int32_t p, const Extent& extent) { return p < extent.first; });
  const Extent& extent = *(after - 1);
  return extent.slot + static_cast<Slot>(partition - extent.first);
}

std::optional<Slot> TopicsState::FindTopicSlot(const TopicId& id) const {
  const Slot* slot = topic_by_id.Find(id);
  return slot == nullptr ? std::nullopt : std::optional<Slot>(*slot);
}

const PartitionState* TopicsState::FindState(const PartitionId& id) const {
  const std::optional<Slot> slot = FindTopicSlot(id.topic);
  if (!slot.has_value()) return nullptr;
  const TopicState& topic = topics[*slot];
  return id.partition < 0 || id.partition >= topic.partition_count ? nullptr : &partitions[topic.SlotOf(id.partition)];
}

TopicInfo TopicsState::InfoOf(Slot topic) const {
  if (!QUORATE_INVARIANT(topic < topics.size() && !free_topics.Contains(topic), "slot=", topic)) return {};
  const TopicState& state = topics[topic];
  return {state.id, state.name.view(), state.partition_count};
}

PartitionId TopicsState::IdOf(const PartitionState& partition) const {
  return {topics[partition.topic()].id, partition.partition()};
}

absl::Status TopicsState::AddTopic(const TopicId& id, absl::string_view name) {
  if (id.is_zero() || name.empty()) return Contradiction("a topic without an id or name is created");
  if (topic_by_id.Contains(id)) {
    return Contradiction(absl::StrCat("topic ", name, " is created with the id ", id.ToString(), ", which is in use"));
  }
  if (topic_by_name.Contains(name)) return Contradiction(absl::StrCat("topic ", name, " is created a second time"));
  Slot slot = static_cast<Slot>(topics.size());
  if (!free_topics.empty()) {
    slot = free_topics.First();
    free_topics.Erase(slot);
  } else {
    if (slot >= limits::kTopicsMax) return TooMany("topic", limits::kTopicsMax);
    topics.PushBack({});
  }
  const SharedString shared(name);
  TopicState& topic = topics.Mutable(slot);
  topic.id = id;
  topic.name = shared;
  topic_by_id.Set(id, slot);
  topic_by_name.Set(shared, slot);
  if (std::string key = CollisionKey(name); !key.empty()) {
    SharedString shared_key = key == name ? shared : SharedString(key);
    if (!topic_by_collision.Contains(key)) topic_by_collision.Set(shared_key, slot);
  }
  AddTo(digest_sum, HashTopic(id, name));
  return absl::OkStatus();
}

absl::Status TopicsState::RemoveTopic(const TopicId& id) {
  std::optional<Slot> slot = FindTopicSlot(id);
  if (!slot) return Contradiction(absl::StrCat("topic ", id.ToString(), " can't be deleted: it doesn't exist"));
  const TopicState topic = topics[*slot];
  for (int32_t first = 0; first < topic.partition_count;) {
    const auto next = std::find_if(topic.more.begin(), topic.more.end(),
                                   [first](const Extent& extent) { return extent.first > first; });
    const int32_t end = next == topic.more.end() ? topic.partition_count : next->first;
    const Slot place = topic.SlotOf(first);
    RemovePartitions(place, place + static_cast<Slot>(end - first));
    first = end;
  }
  partition_count -= static_cast<size_t>(topic.partition_count);
  TakeFrom(digest_sum, topic.digest);
  topic_by_id.Erase(id);
  topic_by_name.Erase(topic.name.view());
  if (std::string key = CollisionKey(topic.name.view()); !key.empty()) {
    const Slot* holder = topic_by_collision.Find(key);
    if (holder != nullptr && *holder == *slot) topic_by_collision.Erase(key);
  }
  TakeFrom(digest_sum, HashTopic(id, topic.name.view()));
  topics.Mutable(*slot) = TopicState();
  free_topics.Insert(*slot);
  return absl::OkStatus();
}

// Takes the slot right after the topic's last one if that is free, so that the topic stays contiguous. Otherwise takes
// the lowest free one, which starts a new extent.
absl::StatusOr<Slot> TopicsState::TakePartitionSlot(TopicState& topic) {
  const Slot end = static_cast<Slot>(partitions.size());
  Slot slot = free_partitions.empty() ? end : free_partitions.First();
  bool extends = false;
  if (topic.partition_count > 0) {
    const Slot next = topic.SlotOf(topic.partition_count - 1) + 1;
    if (next == end || free_partitions.Contains(next)) {
      slot = next;
      extends = true;
    }
  }
  if (slot >= limits::kPartitionsMax) return TooMany("partition", limits::kPartitionsMax);
  if (slot == end) {
    partitions.PushBack({});
  } else {
    free_partitions.Erase(slot);
  }
  if (topic.partition_count == 0) {
    topic.home = slot;
  } else if (!extends) {
    topic.more.push_back({topic.partition_count, slot});
  }
  ++topic.partition_count;
  return slot;
}

absl::Status TopicsState::AddPartition(Slot topic, const PartitionId& id, const PartitionInfo& info) {
  if (id.partition != topics[topic].partition_count) {
    return Contradiction(absl::StrCat("partition ", id.partition, " of topic ", id.topic.ToString(),
                                      " can't be created: the next partition must be ", topics[topic].partition_count));
  }
  absl::StatusOr<PartitionState> packed = PartitionState::Pack(topic, id.partition, info);
  if (!packed.ok()) return packed.status();
  absl::StatusOr<Slot> slot = TakePartitionSlot(topics.Mutable(topic));
  if (!slot.ok()) return slot.status();
  partitions.Mutable(*slot) = *packed;
  Join(*slot, *packed);
  Count(*slot, *packed);
  ++partition_count;
  return absl::OkStatus();
}

absl::Status TopicsState::ChangePartition(const PartitionId& id, const PartitionInfo& info) {
  std::optional<Slot> topic_slot = FindTopicSlot(id.topic);
  if (!topic_slot || id.partition < 0 || id.partition >= topics[*topic_slot].partition_count) {
    return Contradiction(
        absl::StrCat("partition ", id.partition, " of topic ", id.topic.ToString(), " is changed and doesn't exist"));
  }
  absl::StatusOr<PartitionState> packed = PartitionState::Pack(*topic_slot, id.partition, info);
  if (!packed.ok()) return packed.status();
  const Slot slot = topics[*topic_slot].SlotOf(id.partition);
  const PartitionState old = partitions[slot];
  if (old.SameReplicas(*packed)) {
    ReplacePartition(slot, *packed);
    return absl::OkStatus();
  }
  Discount(slot, old);
  Leave(slot, old);
  Join(slot, *packed);
  partitions.Mutable(slot) = *packed;
  Count(slot, *packed);
  return absl::OkStatus();
}

// Updates the per-broker counts in `holdings` only for replicas that join or leave the ISR, or that gain or lose the
// leadership. A change usually affects just one or two replicas.
void TopicsState::ReplacePartition(Slot slot, const PartitionState& now) {
  PartitionState& place = partitions.Mutable(slot);
  const PartitionState old = std::exchange(place, now);
  for (size_t i = 0; i < now.replica_count(); ++i) {
    const NodeId replica = now.replica(i);
    const int joins = int{now.in_isr(i)} - int{old.in_isr(i)};
    const int leads = int{now.leader() == replica} - int{old.leader() == replica};
    if (joins == 0 && leads == 0) continue;
    Holdings& held = holdings.Mutable(replica);
    held.in_isr += static_cast<uint32_t>(joins);
    held.leads += static_cast<uint32_t>(leads);
  }
  if (now.leader() == kNoNode) {
    leaderless.Insert(slot);
  } else if (old.leader() == kNoNode) {
    leaderless.Erase(slot);
  }
  const EntryHash replicas = HashReplicas(IdOf(now), now);
  Rehash(now.topic(), HashLeadership(replicas, old), HashLeadership(replicas, now));
}

void TopicsState::Rehash(Slot topic, const MetadataDigest& old, const MetadataDigest& now) {
  for (MetadataDigest* sum : {&digest_sum, &topics.Mutable(topic).digest}) {
    TakeFrom(*sum, old);
    AddTo(*sum, now);
  }
}

void TopicsState::RemovePartitions(Slot first, Slot end) {
  struct Counts {
    uint32_t in_isr = 0;
    uint32_t leads = 0;
  };
  absl::flat_hash_map<NodeId, Counts> held;
  for (Slot slot = first; slot < end; ++slot) {
    PartitionState& partition = partitions.Mutable(slot);
    const NodeId leader = partition.leader();
    for (size_t i = 0; i < partition.replica_count(); ++i) {
      const NodeId replica = partition.replica(i);
      Counts& of_replica = held[replica];
      if (partition.in_isr(i)) ++of_replica.in_isr;
      if (leader == replica) ++of_replica.leads;
    }
    partition = PartitionState();
  }
  for (const auto& [broker, of_replica] : held) {
    Holdings& rest = holdings.Mutable(broker);
    rest.in_isr -= of_replica.in_isr;
    rest.leads -= of_replica.leads;
    rest.replicates.EraseRange(first, end);
    if (rest.replicates.empty()) holdings.Erase(broker);
  }
  leaderless.EraseRange(first, end);
  free_partitions.InsertRange(first, end);
}

void TopicsState::Join(Slot slot, const PartitionState& partition) {
  for (size_t i = 0; i < partition.replica_count(); ++i) holdings.Mutable(partition.replica(i)).replicates.Insert(slot);
}

void TopicsState::Leave(Slot slot, const PartitionState& partition) {
  for (size_t i = 0; i < partition.replica_count(); ++i) {
    Holdings& held = holdings.Mutable(partition.replica(i));
    held.replicates.Erase(slot);
    if (held.replicates.empty()) holdings.Erase(partition.replica(i));
  }
}

void TopicsState::Count(Slot slot, const PartitionState& partition) {
  for (size_t i = 0; i < partition.replica_count(); ++i) {
    if (!partition.in_isr(i)) continue;
    Holdings& held = holdings.Mutable(partition.replica(i));
    ++held.in_isr;
    if (partition.leader() == partition.replica(i)) ++held.leads;
  }
  if (partition.leader() == kNoNode) leaderless.Insert(slot);
  Rehash(partition.topic(), {}, HashPartition(IdOf(partition), partition));
}

void TopicsState::Discount(Slot slot, const PartitionState& partition) {
  for (size_t i = 0; i < partition.replica_count(); ++i) {
    if (!partition.in_isr(i)) continue;
    Holdings& held = holdings.Mutable(partition.replica(i));
    --held.in_isr;
    if (partition.leader() == partition.replica(i)) --held.leads;
  }
  if (partition.leader() == kNoNode) leaderless.Erase(slot);
  Rehash(partition.topic(), HashPartition(IdOf(partition), partition), {});
}

MetadataDigest HashTopic(const TopicId& id, absl::string_view name) {
  return EntryHash(EntryKind::kTopic).Add(id.value()).Add(name).Finish();
}

MetadataDigest HashPartition(const PartitionId& id, const PartitionInfo& info) {
  EntryHash hash(EntryKind::kPartition);
  hash.Add(id.topic.value()).Add(static_cast<uint64_t>(id.partition)).Add(info.replicas.size());
  for (NodeId replica : info.replicas) hash.Add(static_cast<uint64_t>(replica.value()));
  hash.Add(info.isr.size());
  for (NodeId member : info.isr) hash.Add(static_cast<uint64_t>(member.value()));
  hash.Add(static_cast<uint64_t>(info.leader.value())).Add(static_cast<uint64_t>(info.leader_epoch));
  hash.Add(static_cast<uint64_t>(info.partition_epoch)).Add(static_cast<uint64_t>(info.recovery));
  if (IsExtended(info)) HashExtension(hash, info);
  return hash.Finish();
}

MetadataDigest HashPartition(const PartitionId& id, const PartitionState& partition) {
  return HashLeadership(HashReplicas(id, partition), partition);
}

}  // namespace quorate::metadata
