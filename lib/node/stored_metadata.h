// File: node/stored_metadata.h
//
// What a node that doesn't run knows of its cluster: the newest snapshot on its disk, and the log behind it. The last
// records of that log may not be committed; the next start will show. Whoever goes by them must be able to bear that.
//
// Blocking.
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

// The records of a batch take effect in `builder`, until its work is above `work_max`. kCorruption: one can't be
// applied.
absl::Status ReplayBatch(const Batch& batch, metadata::ImageBuilder* builder, size_t work_max = SIZE_MAX);

// `directory` is open, and no store has been made of it yet.
absl::StatusOr<MetadataImagePtr> ReadStoredMetadata(DataDirectory* directory, LogSink* log_sink);

}  // namespace quorate::node

#endif  // QUORATE_NODE_STORED_METADATA_H_
