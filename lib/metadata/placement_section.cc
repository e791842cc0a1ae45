#include "metadata/placement_section.h"

#include "absl/strings/str_cat.h"
#include "metadata/digest.h"
#include "metadata/image_state.h"
#include "metadata/record_codec.h"

namespace quorate::metadata {
namespace {

// A record has only one encoding.
MetadataDigest HashPlacement(const Record& record) {
  return EntryHash(EntryKind::kPlacement).Add(EncodeRecord(record)).Finish();
}

template <typename Key, typename R>
void StorePlacement(const Key& key, const R& record, PersistentMap<Key, R>& map, MetadataDigest& digest) {
  if (const R* old = map.Find(key)) TakeFrom(digest, HashPlacement(*old));
  if (record.removes()) {
    map.Erase(key);
    return;
  }
  AddTo(digest, HashPlacement(record));
  map.Set(key, record);
}

template <typename R>
absl::Status StoreForPartition(const R& record, const TopicsState& topics, PersistentMap<PartitionId, R>& map,
                               MetadataDigest& digest) {
  const std::optional<Slot> topic = topics.FindTopicSlot(record.id.topic);
  if (!topic || record.id.partition < 0 || record.id.partition >= topics.topics[*topic].partition_count) {
    return Contradiction(absl::StrCat("partition ", record.id.partition, " of topic ", record.id.topic.ToString(),
                                      " is placed, but doesn't exist"));
  }
  StorePlacement(record.id, record, map, digest);
  return absl::OkStatus();
}

template <typename R>
void ErasePlacementsOf(const TopicId& topic, PersistentMap<PartitionId, R>& map, MetadataDigest& digest) {
  const PersistentMap<PartitionId, R> before = map;
  before.ForEachFrom(PartitionId{topic, 0}, [&](const PartitionId& id, const R&) {
    if (id.topic == topic) StorePlacement(id, R{id}, map, digest);
    return id.topic == topic;
  });
}

template <typename Key, typename R>
const R* PlacementAfter(std::optional<Key>& last, const PersistentMap<Key, R>& map) {
  const R* next = nullptr;
  const auto take = [&](const Key& key, const R& record) {
    if (last == key) return true;
    last = key;
    next = &record;
    return false;
  };
  if (last.has_value()) {
    map.ForEachFrom(Key(*last), take);
  } else {
    map.ForEach(take);
  }
  return next;
}

}  // namespace

absl::Status PlacementSection::Apply(const PinRecord& record, const ImageState& image, Changes*) {
  return StoreForPartition(record, image.topics(), pins_, digest_);
}

absl::Status PlacementSection::Apply(const RefusalsRecord& record, const ImageState& image, Changes*) {
  return StoreForPartition(record, image.topics(), refusals_, digest_);
}

absl::Status PlacementSection::Apply(const NodeHistoryRecord& record, const ImageState&, Changes*) {
  StorePlacement(record.node, record, histories_, digest_);
  return absl::OkStatus();
}

absl::Status PlacementSection::Apply(const RaftGroupRecord& record, const ImageState& image, Changes*) {
  return StoreForPartition(record, image.topics(), groups_, digest_);
}

void PlacementSection::SetFactor(const TopicId& topic, FactorChoice choice) {
  if (const FactorRecord* old = factors_.Find(topic)) {
    TakeFrom(digest_, HashPlacement(*old));
    factors_.Erase(topic);
  }
  if (choice == FactorChoice::kUnknown) return;
  const FactorRecord record{topic, choice};
  AddTo(digest_, HashPlacement(record));
  factors_.Set(topic, record);
}

absl::Status PlacementSection::Apply(const FactorRecord& record, const ImageState& image, Changes*) {
  if (!image.topics().FindTopicSlot(record.topic).has_value())
    return Contradiction(absl::StrCat("topic ", record.topic.ToString(), " gets a factor, but doesn't exist"));
  SetFactor(record.topic, record.factor);
  return absl::OkStatus();
}

absl::Status PlacementSection::Apply(const TopicRecord& record, const ImageState&, Changes*) {
  SetFactor(record.id, record.factor);
  return absl::OkStatus();
}

absl::Status PlacementSection::Apply(const ConfigRecord& record, const ImageState& image, Changes*) {
  if (record.resource.type != ConfigResourceType::kTopic || record.key != kDataPlaneKey) return absl::OkStatus();
  const Slot* const slot = image.topics().topic_by_name.Find(absl::string_view(record.resource.name));
  const TopicKind kind = KindIn({{record.key, record.value.value_or("")}});
  if (slot != nullptr && kind != TopicKind::kRecords) topics_.Set(image.topics().topics[*slot].id, kind);
  return absl::OkStatus();
}

absl::Status PlacementSection::Apply(const RemoveTopicRecord& record, const ImageState&, Changes*) {
  topics_.Erase(record.id);
  SetFactor(record.id, FactorChoice::kUnknown);
  ErasePlacementsOf(record.id, pins_, digest_);
  ErasePlacementsOf(record.id, refusals_, digest_);
  ErasePlacementsOf(record.id, groups_, digest_);
  return absl::OkStatus();
}

std::optional<Record> PlacementSection::Cursor::Next(const ImageState& image) {
  const auto& section = std::get<PlacementSection>(image.sections);
  if (const PinRecord* pin = PlacementAfter(pin_, section.pins())) return *pin;
  if (const RefusalsRecord* refusals = PlacementAfter(refusals_, section.refusals())) return *refusals;
  if (const NodeHistoryRecord* history = PlacementAfter(history_, section.histories())) return *history;
  if (const RaftGroupRecord* group = PlacementAfter(group_, section.groups())) return *group;
  if (const FactorRecord* factor = PlacementAfter(factor_, section.factors())) return *factor;
  return std::nullopt;
}

const PlacementSection& PlacementOf(const MetadataImage& image) {
  return std::get<PlacementSection>(image.state().sections);
}

FactorChoice FactorChoiceOf(const MetadataImage& image, const TopicId& topic) {
  const FactorRecord* const record = PlacementOf(image).factors().Find(topic);
  return record == nullptr ? FactorChoice::kUnknown : record->factor;
}

bool KeepsFailing(const MetadataImage& image, const RefusalsRecord& refusals) {
  if (!refusals.is_recent) return false;
  return refusals.count > kHarmlessRefusals ||
         image.FindPartition(refusals.id.topic, refusals.id.partition)->leader_epoch == refusals.leader_epoch;
}

}  // namespace quorate::metadata
