// A FileSystem that forwards each call to another FileSystem, and counts the syncs.
//
// Thread-safe.
#ifndef QUORATE_BENCH_JOURNAL_COUNTING_FILES_H_
#define QUORATE_BENCH_JOURNAL_COUNTING_FILES_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quorate/file_system.h"

namespace quorate::bench {

class CountingFiles final : public FileSystem {
 public:
  explicit CountingFiles(FileSystem* files) : files_(files) {}
  // syncs() returns the number of File::Sync calls. common_syncs() returns the number of SyncAll calls, each of which
  // syncs all files at once.
  [[nodiscard]] uint64_t syncs() const { return syncs_; }
  [[nodiscard]] uint64_t common_syncs() const { return common_syncs_; }

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override { return files_->List(path); }
  absl::StatusOr<bool> Exists(const std::string& path) override { return files_->Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return files_->IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return files_->CreateDirectories(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override { return files_->Rename(from, to); }
  absl::Status Remove(const std::string& path) override { return files_->Remove(path); }
  absl::Status SyncDirectory(const std::string& path) override { return files_->SyncDirectory(path); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override { return files_->FreeBytes(path); }
  absl::Status SyncAll(const std::string& path) override {
    ++common_syncs_;
    return files_->SyncAll(path);
  }

 private:
  FileSystem* const files_;
  std::atomic<uint64_t> syncs_{0};
  std::atomic<uint64_t> common_syncs_{0};
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_JOURNAL_COUNTING_FILES_H_
