#include "metadata/replay_batch.h"

#include "absl/strings/str_cat.h"
#include "metadata/record_codec.h"
#include "quorate/status.h"

namespace quorate::metadata {

absl::Status ReplayBatch(const Batch& batch, ImageBuilder* builder, size_t work_max) {
  if (batch.kind() != BatchKind::kData) return absl::OkStatus();
  Offset offset = batch.base_offset();
  for (absl::string_view bytes : batch.Records()) {
    if (builder->work() > work_max) break;
    const absl::StatusOr<Record> record = DecodeRecord(bytes);
    const absl::Status applied = record.ok() ? builder->Replay(*record) : record.status();
    if (!applied.ok()) {
      return MakeError(
          Reason::kCorruption, Outcome::kUnknown,
          absl::StrCat("the metadata record at offset ", offset.value(), " can't be applied: ", applied.message()));
    }
    ++offset;
  }
  return absl::OkStatus();
}

}  // namespace quorate::metadata
