#include "node/unsynced_files.h"

#include <utility>

namespace quorate::node {
namespace {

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
    // Beyond the end there is a hole, which reads as zeros.
    if (offset >= *size) return file_->Truncate(offset + length);
    return file_->ZeroFill(offset, length);
  }
  absl::StatusOr<uint64_t> Size() override { return file_->Size(); }
  absl::Status TryLock() override { return file_->TryLock(); }
  [[nodiscard]] int descriptor() const override { return file_->descriptor(); }

 private:
  const std::unique_ptr<File> file_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<File>> UnsyncedFiles::Open(const std::string& path, OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, mode);
  if (!file.ok()) return file.status();
  return std::make_unique<UnsyncedFile>(*std::move(file));
}

}  // namespace quorate::node
