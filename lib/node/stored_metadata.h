// File: node/stored_metadata.h
//
// Reads the metadata of a stopped node: the newest snapshot on its disk, and the log after it. The last records of that
// log may be uncommitted, and the caller must tolerate that.
// The functions block.
#ifndef QUORATE_NODE_STORED_METADATA_H_
#define QUORATE_NODE_STORED_METADATA_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "metadata/image_builder.h"
#include "quorate/batch.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {

// Applies a batch's records to `builder`. builder->work() measures how much work the builder has done so far. Once that
// value exceeds `work_max`, the remaining records are skipped. Fails with kCorruption if a record can't be applied.
absl::Status ReplayBatch(const Batch& batch, metadata::ImageBuilder* builder, size_t work_max = SIZE_MAX);

// `directory` must be open. This function creates the directory's log, election and snapshot stores, so the caller must
// not have created any of them.
absl::StatusOr<MetadataImagePtr> ReadStoredMetadata(DataDirectory* directory, LogSink* log_sink);

}  // namespace quorate::node

#endif  // QUORATE_NODE_STORED_METADATA_H_
