// File: storage/directory_use.h
//
// Whether a data directory is in use, and whether its metadata log was ever written to.
//
// Blocking; any thread.
#ifndef QUORATE_STORAGE_DIRECTORY_USE_H_
#define QUORATE_STORAGE_DIRECTORY_USE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate::storage {

// Takes the lock, which is held while the file is open, and writes the holder into it. Fails with kInUse, naming the
// holder, if the lock is taken.
absl::StatusOr<std::unique_ptr<File>> LockDirectory(FileSystem* files, const std::string& directory, Clock* clock);
// Whether any segment of the metadata log was ever written to. If so, the directory isn't a half-finished format.
absl::StatusOr<bool> HoldsLog(FileSystem* files, const std::string& directory);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_DIRECTORY_USE_H_
