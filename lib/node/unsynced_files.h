// File: node/unsynced_files.h
//
// Real files that are never synced, for data that must survive the process but not the machine. New files aren't filled
// with zeros either.
//
// Thread-safe.
#ifndef QUORATE_NODE_UNSYNCED_FILES_H_
#define QUORATE_NODE_UNSYNCED_FILES_H_

#include <memory>
#include <string>
#include <vector>

#include "quorate/file_system.h"

namespace quorate::node {

class UnsyncedFiles final : public FileSystem {
 public:
  // `files` outlives this object, which outlives the files that it opens.
  explicit UnsyncedFiles(FileSystem* files) : files_(files) {}

  absl::StatusOr<std::string> AbsolutePath(const std::string& path) override { return files_->AbsolutePath(path); }
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& directory) override {
    return files_->List(directory);
  }
  absl::StatusOr<bool> Exists(const std::string& path) override { return files_->Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return files_->IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return files_->CreateDirectories(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override { return files_->Rename(from, to); }
  absl::Status Remove(const std::string& path) override { return files_->Remove(path); }
  absl::Status SyncDirectory(const std::string& /*path*/) override { return absl::OkStatus(); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override { return files_->FreeBytes(path); }
  absl::StatusOr<uint64_t> TotalBytes(const std::string& path) override { return files_->TotalBytes(path); }
  absl::Status SyncAll(const std::string& /*directory*/) override { return absl::OkStatus(); }

 private:
  FileSystem* const files_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_UNSYNCED_FILES_H_
