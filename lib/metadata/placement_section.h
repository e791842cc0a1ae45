// File: metadata/placement_section.h
//
// What the controller remembers about the placement of applications' partitions (docs/internals/placer.md). The section
// also lists the applications' topics, so that nobody has to search them among Kafka's.
//
// Thread contract: any thread may call the const methods.
#ifndef QUORATE_METADATA_PLACEMENT_SECTION_H_
#define QUORATE_METADATA_PLACEMENT_SECTION_H_

#include <optional>

#include "absl/status/status.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class PlacementSection {
 public:
  using Applied = RecordTypes<PinRecord, RefusalsRecord, NodeHistoryRecord, RaftGroupRecord, FactorRecord, TopicRecord,
                              ConfigRecord, RemoveTopicRecord>;
  using Written = RecordTypes<PinRecord, RefusalsRecord, NodeHistoryRecord, RaftGroupRecord, FactorRecord>;

  // Publishers act only on the Raft groups, and the topics section names their partitions.
  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    // The last key that was returned of each map.
    std::optional<PartitionId> pin_;
    std::optional<PartitionId> refusals_;
    std::optional<NodeId> history_;
    std::optional<PartitionId> group_;
    std::optional<TopicId> factor_;
  };

  absl::Status Apply(const PinRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RefusalsRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const NodeHistoryRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RaftGroupRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const FactorRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const TopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const ConfigRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RemoveTopicRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const PersistentMap<TopicId, TopicKind>& topics() const { return topics_; }
  [[nodiscard]] const PersistentMap<PartitionId, PinRecord>& pins() const { return pins_; }
  [[nodiscard]] const PersistentMap<PartitionId, RefusalsRecord>& refusals() const { return refusals_; }
  [[nodiscard]] const PersistentMap<NodeId, NodeHistoryRecord>& histories() const { return histories_; }
  [[nodiscard]] const PersistentMap<PartitionId, RaftGroupRecord>& groups() const { return groups_; }
  [[nodiscard]] const PersistentMap<TopicId, FactorRecord>& factors() const { return factors_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  void SetFactor(const TopicId& topic, FactorChoice choice);

  PersistentMap<TopicId, TopicKind> topics_;  // derived from the configs, and so not in the digest
  PersistentMap<PartitionId, PinRecord> pins_;
  PersistentMap<PartitionId, RefusalsRecord> refusals_;
  PersistentMap<NodeId, NodeHistoryRecord> histories_;
  PersistentMap<PartitionId, RaftGroupRecord> groups_;
  PersistentMap<TopicId, FactorRecord> factors_;  // of Kafka's topics too
  MetadataDigest digest_;
};

const PlacementSection& PlacementOf(const MetadataImage& image);
FactorChoice FactorChoiceOf(const MetadataImage& image, const TopicId& topic);

// A partition moves on without a pause after this many resignations, which also happen in a healthy cluster.
inline constexpr int32_t kHarmlessRefusals = 2;

// Whether an operator should hear of the partition: its leader can't serve it, or one leader after another couldn't.
bool KeepsFailing(const MetadataImage& image, const RefusalsRecord& refusals);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_PLACEMENT_SECTION_H_
