// File: broker/journal/import/log_copy.h
// Copies a partition's log from a Kafka broker that has shut down, so that the log can be imported (Journal::Import).
// Every batch is checked: its checksum, its offsets, its leader epoch. The copy has the same batches in the same
// segments, with new indexes. It is written to a directory that belongs to no partition yet. After a crash the copy
// starts over.
//
// The source's leader epochs belong to another cluster. The copy keeps them if this cluster's epochs begin above them
// (quorate/migration.h). Otherwise it sets every batch's epoch to 0, so that the epochs never decrease when this
// cluster's leaders append. The producer ids belong to the other cluster too. The copy adds 2^48 to each id, so that
// imported ids can't collide with the ids of this cluster's producers.
//
//   absl::StatusOr<CopiedLog> copy = CopyLog(job);
//   if (copy.ok()) journal->Import(key, *copy, done);
//
// The functions block. Any thread may call them, but only one copy at a time may run per data directory.
#ifndef QUORATE_BROKER_JOURNAL_IMPORT_LOG_COPY_H_
#define QUORATE_BROKER_JOURNAL_IMPORT_LOG_COPY_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/change.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_segment.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

struct LogCopy {
  FileSystem* files = nullptr;
  std::string from;                                                    // the partition's directory, as Kafka left it
  std::string data_directory;                                          // this node's data directory
  std::function<void(const wire::Batch& batch)> on_batch = {};         // for each batch, as it is copied
  std::function<void(uint64_t bytes, uint64_t all)> on_progress = {};  // about every 64 MiB, and at the end
  // Leaves out the empty batches without a producer, except in the last segment, where one may mark the log's end.
  bool drops_placeholders = false;
  bool keeps_epochs = false;
  // If set, returns the batch to store instead. That batch must cover the same offsets.
  std::function<absl::StatusOr<std::string>(const wire::Batch& batch)> rewrite = {};
};

struct CopiedLog {
  std::string directory;
  std::vector<LogSegment> segments;
  Offset start;  // the log start offset; the segments may still hold deleted records below it
  Offset end;
  uint64_t batches = 0;
  uint64_t bytes = 0;
  bool is_start_known = false;  // false if Kafka's checkpoint wasn't found; `start` is then the first segment's base
  // The number of offsets that are missing between one segment's last batch and the next segment's base offset. Either
  // compaction has removed those records, or a segment is lost.
  uint64_t offsets_between_segments = 0;
  // The number of offsets between the log start offset in Kafka's checkpoint file and the first segment.
  uint64_t offsets_before_segments = 0;
  // The number of offsets between the log's end and the high watermark in Kafka's checkpoint file.
  uint64_t offsets_after_segments = 0;
  Offset committed = kNoOffset;  // the high watermark in Kafka's checkpoint file, if it has one
  Epoch source_epoch = {};       // the source's newest leader epoch
  // With LogCopy::keeps_epochs, the log's epochs. Even an empty log then has one.
  std::vector<EpochStart> epochs = {};
};

// Fails with kInvalidArgument if the source isn't a partition's directory, wasn't shut down cleanly, or has undeleted
// records in a format from before Kafka 0.11. A kCorruption error names the damaged file and position.
absl::StatusOr<CopiedLog> CopyLog(const LogCopy& job);
// Returns the size of the segments in a partition's directory.
absl::StatusOr<uint64_t> SourceBytes(FileSystem* files, const std::string& directory);
// Returns the offset at which a copy of the partition's directory ends. Reads only the last segment.
absl::StatusOr<Offset> SourceEnd(FileSystem* files, const std::string& directory);
// Returns the id that the copy gives to a producer.
int64_t ImportedProducerId(int64_t id);
// Removes the files that CopyLog left behind, whether or not the copy was imported. Returns OK if there is nothing to
// remove.
absl::Status RemoveCopy(FileSystem* files, const std::string& data_directory);

// CopyLog writes the copy to this subdirectory of the data directory.
inline constexpr absl::string_view kCopyDirectoryName = "quorate-import";
// Imported segments get temporary names of the same form as a compaction's output: BASE.log.PASS.cleaned. PASS is
// normally the number of the compaction pass. This value of PASS is reserved for imports.
inline constexpr uint64_t kImportPass = 1;
inline constexpr Epoch kImportEpoch{0};

// Moves a copied log into the directory of the partition that imports it. At first, the segments have temporary names
// and aren't part of the partition's log. They become the partition's log when the caller writes the returned Change to
// the journal (the shared write-ahead log).
//
// A background cleanup deletes files that belong to no log, but it skips these segments while the import is running.
// If the node crashes before the Change is written, the partition stays empty. The cleanup then deletes the segments
// after the restart.
//
// The function blocks. It runs on the thread `quorate-settle`, which also does the cleanup.
absl::StatusOr<Change> PlaceCopy(FileSystem* files, const std::string& path, SharedCatalog* catalog,
                                 const PartitionKey& key, const CopiedLog& log, AppendTime now);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_IMPORT_LOG_COPY_H_
