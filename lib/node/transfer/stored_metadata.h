// File: node/transfer/stored_metadata.h
//
// Reads the metadata of a stopped node: the newest snapshot on its disk, and the log after it. The last records of that
// log may be uncommitted, and the caller must tolerate that.
// The functions block.
#ifndef QUORATE_NODE_TRANSFER_STORED_METADATA_H_
#define QUORATE_NODE_TRANSFER_STORED_METADATA_H_

#include "absl/status/statusor.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {

// `directory` must be open. This function creates the directory's log, election and snapshot stores, so the caller must
// not have created any of them.
absl::StatusOr<MetadataImagePtr> ReadStoredMetadata(DataDirectory* directory, LogSink* log_sink);

}  // namespace quorate::node

#endif  // QUORATE_NODE_TRANSFER_STORED_METADATA_H_
