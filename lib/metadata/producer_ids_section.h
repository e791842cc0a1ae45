// File: metadata/producer_ids_section.h
//
// Tracks the allocated producer ids. Brokers take them in blocks (KIP-730), and each block is allocated once.
//
// Thread contract: section.h.
#ifndef QUORATE_METADATA_PRODUCER_IDS_SECTION_H_
#define QUORATE_METADATA_PRODUCER_IDS_SECTION_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "metadata/records.h"
#include "metadata/section.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

class ProducerIdsSection {
 public:
  using Applied = RecordTypes<ProducerIdsRecord>;
  using Written = RecordTypes<ProducerIdsRecord>;

  struct Changes {
    bool any = false;
    void Describe(const ImageState& after, MetadataDelta* delta) const;
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool done_ = false;
  };

  absl::Status Apply(const ProducerIdsRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] int64_t next() const { return next_; }  // 0: none was allocated
  [[nodiscard]] MetadataDigest digest() const;

 private:
  int64_t next_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_PRODUCER_IDS_SECTION_H_
