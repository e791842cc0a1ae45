// File: metadata/losses_section.h
//
// The partitions that have had a lossy election (controller/lossy_elections.h): where their logs were cut, and whether
// an operator has yet to confirm that.
//
// Thread contract: any thread may call the const methods.
#ifndef QUORATE_METADATA_LOSSES_SECTION_H_
#define QUORATE_METADATA_LOSSES_SECTION_H_

#include <optional>

#include "absl/status/status.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class LossesSection {
 public:
  using Applied = RecordTypes<LossRecord, RemoveTopicRecord>;
  using Written = RecordTypes<LossRecord>;

  // Readers compare the digests.
  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    PartitionId next_;
  };

  absl::Status Apply(const LossRecord& record, const ImageState& image, Changes* changes);
  absl::Status Apply(const RemoveTopicRecord& record, const ImageState& image, Changes* changes);

  // Null if the partition has no entry.
  [[nodiscard]] const LossRecord* Find(const PartitionId& id) const { return losses_.Find(id); }

  // The values mean nothing.
  [[nodiscard]] const PersistentMap<PartitionId, bool>& unconfirmed() const { return unconfirmed_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  void Erase(const PartitionId& id);

  PersistentMap<PartitionId, LossRecord> losses_;
  PersistentMap<PartitionId, bool> unconfirmed_;
  MetadataDigest digest_;
};

const LossesSection& LossesOf(const MetadataImage& image);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_LOSSES_SECTION_H_
