// File: multiraft/budgets/sparing_files.h
//
// A file system that holds few descriptors, however many files are open. Thousands of groups may load, send or receive
// a snapshot at the same time.
//
// The first files keep their descriptor. A further one is opened for each call, and a write to it is synced at once,
// because a later descriptor might not learn of its failure. Such a file takes a descriptor for good before its name is
// removed or replaced, so it behaves like any open file.
//
// Thread-safe. It outlives its files.
#ifndef QUORATE_MULTIRAFT_BUDGETS_SPARING_FILES_H_
#define QUORATE_MULTIRAFT_BUDGETS_SPARING_FILES_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "quorate/file_system.h"

namespace quorate::multiraft {

class SparingFiles final : public FileSystem {
 public:
  SparingFiles(FileSystem* files, size_t descriptors) : files_(files), spare_(descriptors) {}

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& path) override;

  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override { return files_->List(path); }
  absl::StatusOr<bool> Exists(const std::string& path) override { return files_->Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return files_->IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return files_->CreateDirectories(path); }
  absl::Status SyncDirectory(const std::string& path) override { return files_->SyncDirectory(path); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override { return files_->FreeBytes(path); }
  absl::StatusOr<PathInfo> Describe(const std::string& path) override { return files_->Describe(path); }

 private:
  class Handle;

  // Gives each open file of that name its descriptor.
  absl::Status Pin(const std::string& path);

  FileSystem* const files_;
  Mutex mutex_;
  size_t spare_ QUORATE_GUARDED_BY(mutex_);
  std::multimap<std::string, Handle*> unpinned_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_BUDGETS_SPARING_FILES_H_
