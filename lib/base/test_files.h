// File: base/test_files.h
//
// The temporary files of a TestCluster or a TestQuorum.
#ifndef QUORATE_BASE_TEST_FILES_H_
#define QUORATE_BASE_TEST_FILES_H_

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/file_system.h"
#include "quorate/system.h"

namespace quorate {

// Returns an unused path in TMPDIR. The caller creates the directory.
inline std::string NewTestDirectoryName() {
  const char* parent = std::getenv("TMPDIR");
  return absl::StrCat(parent == nullptr || *parent == '\0' ? "/tmp" : parent, "/quorate-test-",
                      absl::Hex(SystemRandom()->Next()));
}

// A file system that writes real files but never syncs them. The data survives a crash of the process, but not a crash
// of the machine. ZeroFill extends a file without writing zeros.
class UnsyncedFiles final : public FileSystem {
 public:
  // `files` must outlive this object, and this object must outlive the files that it opens.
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
  absl::StatusOr<PathInfo> Describe(const std::string& path) override { return files_->Describe(path); }
  absl::Status SyncAll(const std::string& /*directory*/) override { return absl::OkStatus(); }

 private:
  FileSystem* const files_;
};

class UnsyncedFile final : public File {
 public:
  explicit UnsyncedFile(std::unique_ptr<File> file) : file_(std::move(file)) {}

  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> parts) override {
    return file_->WriteAt(offset, parts);
  }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    return file_->ReadAt(offset, length, out);
  }
  absl::Status Sync() override { return absl::OkStatus(); }
  absl::Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  absl::Status ZeroFill(uint64_t offset, uint64_t length) override {
    const absl::StatusOr<uint64_t> size = file_->Size();
    if (!size.ok()) return size.status();
    // Extend the file without writing: the resulting hole reads as zeros.
    if (offset >= *size) return file_->Truncate(offset + length);
    return file_->ZeroFill(offset, length);
  }
  absl::StatusOr<uint64_t> Size() override { return file_->Size(); }
  void CopyOnWrite(const std::string& path) override { file_->CopyOnWrite(path); }
  absl::Status TryLock() override { return file_->TryLock(); }
  [[nodiscard]] int descriptor() const override { return file_->descriptor(); }

 private:
  const std::unique_ptr<File> file_;
};

inline absl::StatusOr<std::unique_ptr<File>> UnsyncedFiles::Open(const std::string& path, OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, mode);
  if (!file.ok()) return file.status();
  return std::make_unique<UnsyncedFile>(*std::move(file));
}

}  // namespace quorate

#endif  // QUORATE_BASE_TEST_FILES_H_
