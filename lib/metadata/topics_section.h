// File: metadata/topics_section.h
//
// The part of the metadata image that holds topics and partitions, with their leaders and ISRs. The base class
// TopicsState holds the data, and TopicsSection applies metadata records to that data.
//
// Thread contract: any thread may call the const methods.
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

// Sorts the list and removes duplicates. MetadataDelta::partitions must be in this form.
void SortUnique(std::vector<PartitionId>& partitions);

class TopicsSection final : public TopicsState {
 public:
  using Applied = RecordTypes<TopicRecord, RemoveTopicRecord, PartitionRecord, PartitionChangeRecord, RecoveryRecord,
                              NewTermsRecord>;
  using Written = RecordTypes<TopicRecord, PartitionRecord>;

  struct Changes {
    std::vector<MetadataDelta::Topic> created;
    std::vector<MetadataDelta::Topic> deleted;
    std::vector<TopicId> transient;  // topics that were created and then deleted again
    std::vector<PartitionId> partitions;
    void Describe(const ImageState& after, MetadataDelta* delta);  // moves the lists above into `delta`
  };

  // Iterates over the records to write to a snapshot: the topics in name order, each followed by its partitions. The
  // cursor stores only its position, and copies no data in advance.
  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);
    // Like Next, but stores the result in `record`, so that the caller can reuse one object. Returns false if the next
    // record isn't a PartitionRecord.
    bool NextPartition(const ImageState& image, PartitionRecord& record);

   private:
    std::optional<Slot> topic_;  // the last topic returned
    int32_t partition_ = 0;      // the next partition of `topic_` to return
  };

  absl::Status Apply(const TopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RemoveTopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const PartitionRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const PartitionChangeRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RecoveryRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const NewTermsRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const MetadataDigest& digest() const { return digest_sum; }

 private:
  // Returns the topic's index in `topics`. Caches the last result, because a topic's records are usually consecutive.
  std::optional<Slot> SlotOf(const TopicId& id);

  TopicId last_topic_;  // the topic that SlotOf has cached, or the all-zero id if none is cached
  Slot last_slot_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_TOPICS_SECTION_H_
