// File: storage/lost_tail.h
//
// Detects whether a log's invalid last batch was written completely and corrupted later.
//
// The log stores each batch in a frame, which adds a header. Recovery treats a bad frame at the very end as a torn
// write. It truncates the frame, which is safe because a torn write was never acknowledged. But the last batch
// may also have been synced and acknowledged, and corrupted afterwards. The disk may have no record of that sync,
// because a sync is recorded only by a later write.
//
// The kind of damage distinguishes the two cases. After a power cut, whole sectors are missing or contain garbage. If
// only a single byte is wrong, the batch must have been written completely. The batch's CRC shows whether exactly one
// byte is wrong.
//
// A corrupt batch may have been committed, so a member first asks its peers for a copy
// (quorum/state/repair/start_repair.h). If it can't ask, recovery truncates the batch in both cases, and this replica
// must remember the loss. Before truncating, recovery saves the log end in a small file. Two restrictions then apply:
// this replica doesn't campaign, and it doesn't vote for a candidate whose log lacks the batch (R-05,
// raft/lost_records.cc). The restrictions end when this replica's log reaches the saved end again, or when all other
// voters confirm that they lack the batch too.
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

// Returns the batch that `damaged` probably was, if one wrong byte explains its checksum. Garbage does that too, with a
// chance that grows with its size. So the result only identifies the batch, and never replaces it.
std::optional<Batch> ReconstructBatch(absl::string_view damaged);

// Returns the log end that RememberLostEnd saved in an earlier run, or nullopt. Fails with kCorruption if the file
// is damaged.
absl::StatusOr<std::optional<LogPosition>> LoadLostEnd(FileSystem* files, const std::string& directory,
                                                       DirectoryId directory_id);
// Saves `end` in a file. The file is durable when this function returns OK.
absl::Status RememberLostEnd(FileSystem* files, const std::string& directory, DirectoryId directory_id,
                             LogPosition end);
absl::Status ForgetLostEnd(FileSystem* files, const std::string& directory);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_LOST_TAIL_H_
