// File: metadata/deleted_topics_section.h
//
// The tombstones of deleted topics that had an application's data (controller/deleted_topics.h). A new topic of the
// same name removes its tombstone.
//
// Thread contract: any thread may call the const methods.
#ifndef QUORATE_METADATA_DELETED_TOPICS_SECTION_H_
#define QUORATE_METADATA_DELETED_TOPICS_SECTION_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// In a request to create a topic, this setting says that a declaration asks, not an operator. It isn't stored, and
// needs kQuorateVersionSafeDefaults.
inline constexpr absl::string_view kDeclaredKey = "quorate.declared";

class DeletedTopicsSection {
 public:
  using Applied = RecordTypes<DeletedTopicRecord, TopicRecord>;
  using Written = RecordTypes<DeletedTopicRecord>;

  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    std::string last_;  // no topic has the empty name
  };

  absl::Status Apply(const DeletedTopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const TopicRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const PersistentMap<std::string, DeletedTopicRecord>& by_name() const { return by_name_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  void Erase(const std::string& name);

  PersistentMap<std::string, DeletedTopicRecord> by_name_;
  MetadataDigest digest_;
};

const DeletedTopicsSection& DeletedTopicsOf(const MetadataImage& image);
// Null if the name has no tombstone.
const DeletedTopicRecord* FindDeletedTopic(const MetadataImage& image, const std::string& name);
// The registered nodes whose replicas of the topic may still serve.
ReplicaList UnawareOf(const DeletedTopicRecord& deleted, const MetadataImage& image);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_DELETED_TOPICS_SECTION_H_
