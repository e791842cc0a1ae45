// File: metadata/worker_ids_section.h
//
// Counts the ids that the controller has assigned to workers (controller/workers.h).
//
// Thread contract: any thread may call the const methods.
#ifndef QUORATE_METADATA_WORKER_IDS_SECTION_H_
#define QUORATE_METADATA_WORKER_IDS_SECTION_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "metadata/section.h"

namespace quorate::metadata {

class WorkerIdsSection {
 public:
  using Applied = RecordTypes<WorkerIdsRecord>;
  using Written = RecordTypes<WorkerIdsRecord>;

  struct Changes {
    void Describe(const ImageState& /*after*/, MetadataDelta* /*delta*/) const {}
  };

  class Cursor {
   public:
    std::optional<Record> Next(const ImageState& image);

   private:
    bool done_ = false;
  };

  absl::Status Apply(const WorkerIdsRecord& record, const ImageState& image, Changes* changes);

  [[nodiscard]] int32_t used() const { return used_; }
  [[nodiscard]] MetadataDigest digest() const;

 private:
  int32_t used_ = 0;
};

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_WORKER_IDS_SECTION_H_
