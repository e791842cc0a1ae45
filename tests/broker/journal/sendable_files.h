// A file system wrapper whose files report a fake descriptor. If a file has a descriptor, a journal read returns a
// file range (meant for sendfile), not the bytes. A test reads such a range with ReadAt. The wrapper must outlive its
// files, because each file decrements the wrapper's count of open files when it closes.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_SENDABLE_FILES_H_
#define QUORATE_TESTS_BROKER_JOURNAL_SENDABLE_FILES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/file_system.h"

namespace quorate::journal {

class SendableFile final : public File {
 public:
  SendableFile(std::unique_ptr<File> file, size_t* open) : file_(std::move(file)), open_(open) {}
  ~SendableFile() override { --*open_; }
  SendableFile(const SendableFile&) = delete;
  SendableFile& operator=(const SendableFile&) = delete;
  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    return file_->WriteAt(offset, pieces);
  }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    return file_->ReadAt(offset, length, out);
  }
  absl::Status Sync() override { return file_->Sync(); }
  absl::Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  absl::Status ZeroFill(uint64_t offset, uint64_t length) override { return file_->ZeroFill(offset, length); }
  absl::StatusOr<uint64_t> Size() override { return file_->Size(); }
  absl::Status TryLock() override { return file_->TryLock(); }
  [[nodiscard]] int descriptor() const override { return 1 << 20; }

 private:
  const std::unique_ptr<File> file_;
  size_t* const open_;
};

class SendableFiles final : public FileSystem {
 public:
  explicit SendableFiles(FileSystem* files) : files_(files) {}
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, mode);
    if (!file.ok()) return file.status();
    most_open_ = std::max(most_open_, ++open_);
    return std::make_unique<SendableFile>(*std::move(file), &open_);
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override { return files_->List(path); }
  absl::StatusOr<bool> Exists(const std::string& path) override { return files_->Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return files_->IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return files_->CreateDirectories(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override { return files_->Rename(from, to); }
  absl::Status Remove(const std::string& path) override { return files_->Remove(path); }
  absl::Status SyncDirectory(const std::string& path) override { return files_->SyncDirectory(path); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override { return files_->FreeBytes(path); }
  absl::StatusOr<std::unique_ptr<DirectIo>> NewDirectIo() override { return files_->NewDirectIo(); }
  bool IsOnlyName(const std::string& path) override { return !has_links && files_->IsOnlyName(path); }
  absl::Status SyncAll(const std::string& path) override {
    return common_sync ? files_->SyncAll(path) : absl::UnimplementedError("switched off");
  }
  absl::StatusOr<PathInfo> Describe(const std::string& path) override {
    return PathInfo{.device = path == on_other_disk ? 1u : 0u, .modified_ms = modified_ms};
  }

  [[nodiscard]] size_t open() const { return open_; }
  [[nodiscard]] size_t most_open() const { return most_open_; }

  bool common_sync = true;
  std::string on_other_disk;  // the directory that appears to lie on another file system
  bool has_links = false;     // every file appears to have another hard link
  int64_t modified_ms = -1;   // of every file

 private:
  FileSystem* const files_;
  size_t open_ = 0;
  size_t most_open_ = 0;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_SENDABLE_FILES_H_
