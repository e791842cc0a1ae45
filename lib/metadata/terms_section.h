// File: metadata/terms_section.h
//
// The *ending terms* of an application's partitions: leader epochs that are over, but whose leases may still hold. No
// node begins a term while an ending one may have the same keys (docs/internals/shards.md). At rest there are none.
//
// The section derives them from the records that end a leader epoch, so no kind of election can forget one. Only a
// TermRecord removes one. In an old log, the section begins with level 10 of quorate.version.
//
// Thread contract: any thread may call the const methods.
#ifndef QUORATE_METADATA_TERMS_SECTION_H_
#define QUORATE_METADATA_TERMS_SECTION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "metadata/topics_state.h"

namespace quorate::metadata {

// 0 for a topic without leases, such as one of Kafka's.
int32_t LeaseMsIn(const ConfigMap& topic_configs);
// -1 for a topic that doesn't exist.
int32_t HighestLeaderEpoch(const TopicsState& topics, const TopicId& topic);

class TermsSection {
 public:
  using Applied = RecordTypes<TermRecord, NewTermsRecord, TokenFloorRecord, PartitionChangeRecord, RemoveTopicRecord,
                              RecoveryRecord, FeatureLevelRecord>;
  using Written = RecordTypes<TermRecord, TokenFloorRecord>;

  // A reader compares the digests instead.
  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool has_begun_ = false;
    TermId last_{{}, -1};
  };

  // A topic that was deleted before the section began. Neither snapshots nor digests have it, so it may be forgotten.
  struct EarlyDeletion {
    int32_t token_floor = 0;
    int32_t lease_ms = 0;
  };

  absl::Status Apply(const TermRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const NewTermsRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const TokenFloorRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const PartitionChangeRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RemoveTopicRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RecoveryRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const FeatureLevelRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const PersistentMap<TermId, TermRecord>& ending() const { return ending_; }
  // Whether an ending term may have keys of any partition of the topic with this name.
  [[nodiscard]] bool Covers(const std::string& name) const { return covered_.Contains(name); }
  // Whether an ending term may have keys of this partition.
  [[nodiscard]] bool Blocks(const std::string& name, const PartitionId& id) const;
  // Whether this registration has a term of its own left to release.
  [[nodiscard]] bool AwaitsReleaseBy(NodeId broker, BrokerEpoch epoch) const;
  [[nodiscard]] int32_t token_floor() const { return token_floor_; }
  [[nodiscard]] const EarlyDeletion* FindEarlyDeletion(const std::string& name) const { return early_.Find(name); }

  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }
  // The same, computed from the contents.
  [[nodiscard]] MetadataDigest DeriveDigest() const;

 private:
  void Put(const TermRecord& term);
  bool Erase(const TermId& id);
  void RaiseFloor(int32_t floor);
  void EndAllTerms(const ImageState& image, const TopicState& topic);

  bool is_in_use_ = false;
  PersistentMap<TermId, TermRecord> ending_;
  PersistentMap<std::string, size_t> covered_;  // how many terms have this covered_name
  int32_t token_floor_ = 0;                     // one for all names, so that deleted topics take no room
  PersistentMap<std::string, EarlyDeletion> early_;
  MetadataDigest digest_;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_TERMS_SECTION_H_
