// File: metadata/replay_batch.h
//
// Decodes a batch of the metadata log, and applies its records to an image under construction.
#ifndef QUORATE_METADATA_REPLAY_BATCH_H_
#define QUORATE_METADATA_REPLAY_BATCH_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "metadata/image_builder.h"
#include "quorate/batch.h"

namespace quorate::metadata {

// Applies a batch's records to `builder`. builder->work() measures how much work the builder has done so far. Once that
// value exceeds `work_max`, the remaining records are skipped. Fails with kCorruption if a record can't be applied.
absl::Status ReplayBatch(const Batch& batch, ImageBuilder* builder, size_t work_max = SIZE_MAX);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_REPLAY_BATCH_H_
