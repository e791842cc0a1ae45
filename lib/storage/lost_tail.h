// File: storage/lost_tail.h
//
// Detects whether a log's invalid last batch was written completely and corrupted later.
//
// Recovery treats a bad frame at the very end as a torn write, and truncates it, since a torn write was never
// acknowledged. But the last batch may also have been synced and acknowledged, and corrupted afterwards. The
// disk may have no record of that sync, because a sync is recorded only by a later write. The kind of damage
// distinguishes the two cases. A write that a power cut has torn lacks whole sectors, or has garbage in them. A batch
// with a single wrong byte was written completely. The CRC shows whether one wrong byte explains the mismatch.
//
// Recovery truncates a corrupt batch too. But this replica must remember that the batch existed, because the batch may
// have been committed. So recovery first saves the old log end in a small file. Until its log reaches that
// position again, this replica doesn't campaign, and refuses its vote to candidates that lack the batch (R-05,
// raft/lost_records.cc). These restrictions also end if all other voters confirm that they lack the batch too.
#ifndef QUORATE_STORAGE_LOST_TAIL_H_
#define QUORATE_STORAGE_LOST_TAIL_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorate/batch.h"
#include "quorate/file_system.h"
#include "quorate/types.h"
#include "storage/segment_format.h"

namespace quorate::storage {

// Examines the invalid bytes at `position`. `chain` describes the valid frames before that position. If the bytes are a
// complete frame that was corrupted later, returns the log's end including that frame.
std::optional<LogPosition> FindLostBatch(const Bytes& contents, const FrameCodec& codec, uint64_t position,
                                         const ChainEnd& chain);

// Returns the log end that RememberLostEnd saved in an earlier run, or nullopt. Fails with kCorruption if the file
// can't be read.
absl::StatusOr<std::optional<LogPosition>> LoadLostEnd(FileSystem* files, const std::string& directory,
                                                       DirectoryId directory_id);
// Durable when it returns OK.
absl::Status RememberLostEnd(FileSystem* files, const std::string& directory, DirectoryId directory_id,
                             LogPosition end);
absl::Status ForgetLostEnd(FileSystem* files, const std::string& directory);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_LOST_TAIL_H_
