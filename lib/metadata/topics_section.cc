#include "metadata/topics_section.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/types/span.h"
#include "metadata/image_state.h"

namespace quorate::metadata {

PartitionInfo Changed(PartitionInfo partition, const PartitionChangeRecord& change) {
  if (change.replicas) partition.replicas = *change.replicas;
  if (change.isr) partition.isr = *change.isr;
  if (change.recovery) partition.recovery = *change.recovery;
  if (change.elr) partition.elr = *change.elr;
  if (change.adding_replicas) partition.adding_replicas = *change.adding_replicas;
  if (change.removing_replicas) partition.removing_replicas = *change.removing_replicas;
  if (change.lossy_leader_epoch) partition.lossy_leader_epoch = *change.lossy_leader_epoch;
  if (change.leader) {
    partition.leader = *change.leader;
    ++partition.leader_epoch;
  }
  ++partition.partition_epoch;
  return partition;
}

void SortUnique(std::vector<PartitionId>& partitions) {
  const auto out_of_order = [](const PartitionId& one, const PartitionId& next) { return !(one < next); };
  if (std::adjacent_find(partitions.begin(), partitions.end(), out_of_order) == partitions.end()) return;
  // Each topic's partitions are usually adjacent and already sorted. In that case, only the topics need sorting.
  std::vector<absl::Span<const PartitionId>> runs;
  for (size_t begin = 0, end = 0; begin < partitions.size(); begin = end) {
    while (end < partitions.size() && partitions[end].topic == partitions[begin].topic) ++end;
    runs.emplace_back(&partitions[begin], end - begin);
  }
  std::sort(runs.begin(), runs.end(), [](auto a, auto b) { return a.front() < b.front(); });
  std::vector<PartitionId> sorted;
  sorted.reserve(partitions.size());
  for (const auto run : runs) sorted.insert(sorted.end(), run.begin(), run.end());
  if (!std::is_sorted(sorted.begin(), sorted.end())) std::sort(sorted.begin(), sorted.end());
  sorted.erase(std::unique(sorted.begin(), sorted.end()), sorted.end());
  partitions = std::move(sorted);
}

void TopicsSection::Changes::Describe(const ImageState& after, MetadataDelta* delta) {
  SortUnique(partitions);
  // Drop the partitions of deleted topics. The list is sorted by topic, so each topic needs only one lookup.
  TopicId topic;
  bool exists = false;
  std::erase_if(partitions, [&](const PartitionId& id) {
    if (id.topic != topic) exists = after.topics().topic_by_id.Contains(topic = id.topic);
    return !exists;
  });
  delta->topics_created = std::move(created);
  delta->topics_deleted = std::move(deleted);
  delta->topics_transient = std::move(transient);
  delta->partitions = std::move(partitions);
}

absl::Status TopicsSection::Apply(const TopicRecord& record, const ImageState&, Changes* changes) {
  absl::Status status = AddTopic(record.id, record.name);
  if (status.ok() && changes != nullptr) changes->created.push_back({record.id, record.name});
  return status;
}

// `changes` collects the changes between two versions of the metadata. If a topic is both created and deleted between
// them, it is listed in `transient`, and not in `created` or `deleted`.
absl::Status TopicsSection::Apply(const RemoveTopicRecord& record, const ImageState&, Changes* changes) {
  std::optional<Slot> slot = FindTopicSlot(record.id);
  last_topic_ = TopicId();
  if (slot && changes != nullptr) {
    auto created = std::find_if(changes->created.begin(), changes->created.end(),
                                [&](const auto& topic) { return topic.id == record.id; });
    if (created != changes->created.end()) {
      changes->created.erase(created);
      changes->transient.push_back(record.id);
    } else {
      changes->deleted.push_back({record.id, std::string(InfoOf(*slot).name)});
    }
  }
  return RemoveTopic(record.id);
}

absl::Status TopicsSection::Apply(const PartitionRecord& record, const ImageState&, Changes* changes) {
  const std::optional<Slot> topic = SlotOf(record.id.topic);
  if (!topic) {
    return Contradiction(absl::StrCat("partition ", record.id.partition, " is created in topic ",
                                      record.id.topic.ToString(), ", which doesn't exist"));
  }
  if (changes != nullptr) changes->partitions.push_back(record.id);
  return AddPartition(*topic, record.id, record.info);
}

absl::Status TopicsSection::Apply(const PartitionChangeRecord& record, const ImageState&, Changes* changes) {
  const std::optional<Slot> topic = SlotOf(record.id.topic);
  if (!topic || record.id.partition < 0 || record.id.partition >= topics[*topic].partition_count) {
    return Contradiction(absl::StrCat("partition ", record.id.partition, " of topic ", record.id.topic.ToString(),
                                      " is changed, but doesn't exist"));
  }
  const Slot slot = topics[*topic].SlotOf(record.id.partition);
  if (changes != nullptr) changes->partitions.push_back(record.id);
  PartitionState changed = partitions[slot];
  const auto given = [](const auto& field) { return field.has_value() ? &*field : nullptr; };
  if (record.replicas || record.is_extended() ||
      !changed.Change(given(record.isr), given(record.leader), given(record.recovery))) {
    return ChangePartition(record.id, Changed(partitions[slot].Unpack(), record));
  }
  ReplacePartition(slot, changed);
  return absl::OkStatus();
}

absl::Status TopicsSection::Apply(const RecoveryRecord& record, const ImageState&, Changes* changes) {
  PartitionInfo info;
  for (Slot slot = 0; slot < partitions.size(); ++slot) {
    if (partitions[slot].free()) continue;
    const PartitionId id = IdOf(partitions[slot]);
    partitions[slot].UnpackInto(info);
    info.leader = kNoNode;
    info.isr.clear();
    info.elr.clear();
    info.recovery = LeaderRecoveryState::kRecovered;
    info.leader_epoch = info.lossy_leader_epoch = info.partition_epoch = record.leader_epoch;
    if (absl::Status status = ChangePartition(id, info); !status.ok()) return status;
    if (changes != nullptr) changes->partitions.push_back(id);
  }
  return absl::OkStatus();
}

absl::Status TopicsSection::Apply(const NewTermsRecord& record, const ImageState&, Changes* changes) {
  const std::optional<Slot> topic = SlotOf(record.topic);
  if (!topic || record.leader_epoch <= HighestLeaderEpoch(*this, record.topic)) {
    return Contradiction(absl::StrCat("topic ", record.topic.ToString(), " doesn't exist, or has had the leader epoch ",
                                      record.leader_epoch));
  }
  for (PartitionId id{record.topic, 0}; id.partition < topics[*topic].partition_count; ++id.partition) {
    PartitionInfo info = partitions[topics[*topic].SlotOf(id.partition)].Unpack();
    const int64_t elections = record.leader_epoch - std::exchange(info.leader_epoch, record.leader_epoch);
    info.partition_epoch = static_cast<int32_t>(info.partition_epoch + elections);
    if (absl::Status status = ChangePartition(id, info); !status.ok()) return status;
    if (changes != nullptr) changes->partitions.push_back(id);
  }
  return absl::OkStatus();
}

std::optional<Slot> TopicsSection::SlotOf(const TopicId& id) {
  if (id == last_topic_ && !id.is_zero()) return last_slot_;
  const std::optional<Slot> slot = FindTopicSlot(id);
  if (slot) {
    last_topic_ = id;
    last_slot_ = *slot;
  }
  return slot;
}

bool TopicsSection::Cursor::NextPartition(const ImageState& image, PartitionRecord& record) {
  if (!topic_.has_value()) return false;
  const TopicState& topic = image.topics().topics[*topic_];
  if (partition_ == topic.partition_count) return false;
  image.topics().partitions[topic.SlotOf(partition_)].UnpackInto(record.info);
  record.id = {topic.id, partition_++};
  return true;
}

std::optional<Record> TopicsSection::Cursor::Next(const ImageState& image) {
  if (PartitionRecord record; NextPartition(image, record)) return record;
  const TopicsSection& section = image.topics();
  std::optional<Slot> next;
  const auto take = [&](const SharedString&, Slot slot) {
    if (slot == topic_) return true;
    next = slot;
    return false;
  };
  if (topic_.has_value()) {
    section.topic_by_name.ForEachFrom(section.topics[*topic_].name.view(), take);
  } else {
    section.topic_by_name.ForEach(take);
  }
  if (!next.has_value()) return std::nullopt;
  topic_ = next;
  partition_ = 0;
  const TopicState& topic = section.topics[*topic_];
  return TopicRecord{topic.id, std::string(topic.name.view())};
}

}  // namespace quorate::metadata
