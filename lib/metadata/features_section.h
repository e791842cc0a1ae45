// File: metadata/features_section.h
//
// The finalized features and their levels (KIP-584).
//
// Thread contract: section.h.
#ifndef QUORATE_METADATA_FEATURES_SECTION_H_
#define QUORATE_METADATA_FEATURES_SECTION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "metadata/persistent_map.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class FeaturesSection {
 public:
  using Applied = RecordTypes<FeatureLevelRecord>;
  using Written = RecordTypes<FeatureLevelRecord>;

  struct Changes {
    bool any = false;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  // Returns metadata.version first, because a reader needs it before anything that depends on it. The other features
  // follow by name.
  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool begun_ = false;
    std::vector<FeatureLevelRecord> rest_;  // the remaining records, in reverse order
  };

  absl::Status Apply(const FeatureLevelRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] const PersistentMap<std::string, int16_t>& levels() const { return levels_; }
  [[nodiscard]] const MetadataDigest& digest() const { return digest_; }

 private:
  PersistentMap<std::string, int16_t> levels_;
  MetadataDigest digest_;
};

MetadataDigest HashFeature(absl::string_view name, int16_t level);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_FEATURES_SECTION_H_
