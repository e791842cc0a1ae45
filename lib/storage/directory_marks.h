// File: storage/directory_marks.h
//
// The empty files by which a data directory says who has written it, and that it has been through a recovery.
// Earlier releases neither write nor mind them, so a directory without a mark is judged by its contents.
//
// The functions block, and any thread may call them.
#ifndef QUORATE_STORAGE_DIRECTORY_MARKS_H_
#define QUORATE_STORAGE_DIRECTORY_MARKS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "quorate/batch.h"
#include "quorate/file_system.h"
#include "quorate/history.h"

namespace quorate::storage {

inline constexpr absl::string_view kMemberRoleName = "role-member";
inline constexpr absl::string_view kClusterRoleName = "role-cluster";
inline constexpr absl::string_view kOwnLogName = "own-log";
// The folder of an instance's Raft partitions, and their mark in it (cluster/sharded_state/recovery_marks.h).
inline constexpr absl::string_view kRaftFolderName = "quorate-raft";
inline constexpr absl::string_view kRecoveredName = "recovered";

[[nodiscard]] bool HasMark(FileSystem* files, const std::string& directory, absl::string_view name);
absl::Status LeaveMark(FileSystem* files, const std::string& directory, absl::string_view name);

// The readable batches at the beginning of the oldest segment. Unlike a log store, it changes no file.
std::vector<Batch> PeekAtLog(FileSystem* files, const std::string& directory);

// Fails if the directory's log is in the other kind of store. Call it before the log is opened.
absl::Status CheckKindOfLog(FileSystem* files, const std::string& directory, bool is_own,
                            const StoredStanding& standing);

// M-205. Says that any of the directory's Raft partitions, if it has some, may be an older copy.
absl::Status MarkRaftPartitions(FileSystem* files, const std::string& directory);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_DIRECTORY_MARKS_H_
