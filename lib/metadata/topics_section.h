// File: metadata/topics_section.h
//
// Which topics and partitions there are, who leads each and which replicas are in sync. The data are those of
// TopicsState; what records do to them is here.
//
// Thread contract: section.h.
#ifndef QUORATE_METADATA_TOPICS_SECTION_H_
#define QUORATE_METADATA_TOPICS_SECTION_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "metadata/topics_state.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// Makes the list what MetadataDelta::partitions promises: in order, each once.
void SortUnique(std::vector<PartitionId>& partitions);

class TopicsSection final : public TopicsState {
 public:
  using Applied = RecordTypes<TopicRecord, RemoveTopicRecord, PartitionRecord, PartitionChangeRecord>;
  using Written = RecordTypes<TopicRecord, PartitionRecord>;

  struct Changes {
    std::vector<MetadataDelta::Topic> created;
    std::vector<MetadataDelta::Topic> deleted;
    std::vector<PartitionId> partitions;
    void Describe(const ImageState& after, MetadataDelta* delta);  // moves its lists out
  };

  // By name, each topic followed by its partitions. Between two records it holds nothing but a place.
  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);
    // The same into a record that is used again. False: the next record isn't a partition's.
    bool NextPartition(const ImageState& image, PartitionRecord& record);

   private:
    std::optional<Slot> topic_;  // given last
    int32_t partition_ = 0;      // of it, to come next
  };

  absl::Status Apply(const TopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RemoveTopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const PartitionRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const PartitionChangeRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const MetadataDigest& digest() const { return digest_sum; }

 private:
  // Records of one topic come in a row.
  std::optional<Slot> SlotOf(const TopicId& id);

  TopicId last_topic_;  // zero: none
  Slot last_slot_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_TOPICS_SECTION_H_
