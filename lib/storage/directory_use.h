// File: storage/directory_use.h
//
// Whether a data directory is in use, and whether its metadata log was ever written to.
//
// Calls block, and any thread may make them.
#ifndef QUORATE_STORAGE_DIRECTORY_USE_H_
#define QUORATE_STORAGE_DIRECTORY_USE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate::storage {

// Locks the directory for as long as the returned file is open, and writes this process's identity into the lock file.
// Fails with kInUse, naming the holder, if the directory is already locked.
absl::StatusOr<std::unique_ptr<File>> LockDirectory(FileSystem* files, const std::string& directory, Clock* clock);
// Whether any segment of the metadata log was ever written to. If so, the directory isn't a half-finished format.
absl::StatusOr<bool> HoldsLog(FileSystem* files, const std::string& directory);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_DIRECTORY_USE_H_
