// File: broker/journal/import/unsettled_writes.h
//
// Tells whether a partition's own directory is complete without the journal beside it. A broker that stops gracefully
// copies all batches from its journal into the partitions' segments. In the directory of a crashed broker, or in a
// snapshot of a running one, the newest acknowledged records may be only in the journal.
//
// The function blocks, and changes no file.
#ifndef QUORATE_BROKER_JOURNAL_IMPORT_UNSETTLED_WRITES_H_
#define QUORATE_BROKER_JOURNAL_IMPORT_UNSETTLED_WRITES_H_

#include <string>

#include "absl/status/statusor.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

// Returns whether the journal in the data directory `path` has writes of the partition that its segments may lack.
// Returns false if `path` has no journal, as with Kafka's directories.
absl::StatusOr<bool> HasUnsettledWrites(FileSystem* files, const std::string& path, DirectoryId id,
                                        const PartitionKey& key);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_IMPORT_UNSETTLED_WRITES_H_
