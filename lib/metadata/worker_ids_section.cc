#include "metadata/worker_ids_section.h"

#include <utility>

#include "metadata/digest.h"
#include "metadata/image_state.h"

namespace quorate::metadata {

absl::Status WorkerIdsSection::Apply(const WorkerIdsRecord& record, const ImageState&, Changes*) {
  if (record.used <= used_) return Contradiction("a worker's id is assigned twice");
  used_ = record.used;
  return absl::OkStatus();
}

std::optional<Record> WorkerIdsSection::Cursor::Next(const ImageState& image) {
  if (std::exchange(done_, true) || image.worker_ids().used() == 0) return std::nullopt;
  return WorkerIdsRecord{image.worker_ids().used()};
}

// Before the first worker, the digest equals that of the releases that lack this section.
MetadataDigest WorkerIdsSection::digest() const {
  if (used_ == 0) return {};
  return EntryHash(EntryKind::kWorkerIds).Add(static_cast<uint64_t>(used_)).Finish();
}

}  // namespace quorate::metadata
