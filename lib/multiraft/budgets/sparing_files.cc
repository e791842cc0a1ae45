#include "multiraft/budgets/sparing_files.h"

#include <utility>

#include "base/file_errors.h"

namespace quorate::multiraft {

class SparingFiles::Handle final : public File {
 public:
  Handle(SparingFiles* owner, std::string path, OpenMode mode, std::unique_ptr<File> file)
      : owner_(*owner), path_(std::move(path)), mode_(mode == OpenMode::kRead ? mode : OpenMode::kReadWrite) {
    const MutexLock lock(owner_.mutex_);
    is_counted_ = owner_.spare_ > 0;
    if (is_counted_) {
      --owner_.spare_;
      file_ = std::move(file);
    } else {
      listed_ = owner_.unpinned_.emplace(path_, this);
    }
  }

  ~Handle() override {
    const MutexLock lock(owner_.mutex_);
    if (is_counted_) {
      ++owner_.spare_;
    } else {
      owner_.unpinned_.erase(listed_);
    }
  }

  absl::Status Pin() {
    const MutexLock lock(mutex_);
    if (file_ != nullptr) return absl::OkStatus();
    absl::StatusOr<std::unique_ptr<File>> opened = owner_.files_->Open(path_, mode_);
    if (!opened.ok()) return IsMissingFile(opened.status()) ? absl::OkStatus() : opened.status();
    file_ = *std::move(opened);
    return absl::OkStatus();
  }

  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    return Use(kChanges, [&](File& file) { return file.WriteAt(offset, pieces); });
  }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    return Use(!kChanges, [&](File& file) { return file.ReadAt(offset, length, out); });
  }
  absl::Status Sync() override {
    return Use(!kChanges, [](File& file) { return file.Sync(); });
  }
  absl::Status Truncate(uint64_t size) override {
    return Use(kChanges, [&](File& file) { return file.Truncate(size); });
  }
  absl::Status ZeroFill(uint64_t offset, uint64_t length) override {
    return Use(kChanges, [&](File& file) { return file.ZeroFill(offset, length); });
  }
  absl::Status StartWriteOut(uint64_t offset, uint64_t length) override {
    return Use(!kChanges, [&](File& file) { return file.StartWriteOut(offset, length); });
  }
  absl::StatusOr<uint64_t> Size() override {
    absl::StatusOr<uint64_t> size;
    const absl::Status used = Use(!kChanges, [&](File& file) { return (size = file.Size()).status(); });
    return used.ok() ? size : used;
  }
  absl::Status TryLock() override { return absl::UnimplementedError("a file without a descriptor can't be locked"); }
  // A counted handle's file never changes, so this needs no lock.
  [[nodiscard]] int descriptor() const override { return is_counted_ ? file_->descriptor() : -1; }
  void CopyOnWrite(const std::string& /*path*/) override { is_unshared_ = true; }

 private:
  static constexpr bool kChanges = true;

  absl::Status Use(bool changes, absl::FunctionRef<absl::Status(File&)> call) {
    const MutexLock lock(mutex_);
    std::unique_ptr<File> borrowed;
    if (file_ == nullptr) {
      absl::StatusOr<std::unique_ptr<File>> opened = owner_.files_->Open(path_, mode_);
      if (!opened.ok()) return opened.status();
      borrowed = *std::move(opened);
    }
    File& file = borrowed != nullptr ? *borrowed : *file_;
    if (changes && std::exchange(is_unshared_, false)) file.CopyOnWrite(path_);
    const absl::Status status = call(file);
    return status.ok() && changes && borrowed != nullptr ? file.Sync() : status;
  }

  SparingFiles& owner_;
  const std::string path_;
  const OpenMode mode_;
  bool is_counted_ = false;
  bool is_unshared_ = false;  // the next change must leave the file's other links alone
  std::multimap<std::string, Handle*>::iterator listed_;
  Mutex mutex_;
  std::unique_ptr<File> file_;  // guarded by mutex_
};

absl::StatusOr<std::unique_ptr<File>> SparingFiles::Open(const std::string& path, OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, mode);
  if (!file.ok()) return file;
  return std::make_unique<Handle>(this, path, mode, *std::move(file));
}

absl::Status SparingFiles::Pin(const std::string& path) {
  const MutexLock lock(mutex_);
  absl::Status status;
  for (auto [at, end] = unpinned_.equal_range(path); at != end; ++at) status.Update(at->second->Pin());
  return status;
}

absl::Status SparingFiles::Rename(const std::string& from, const std::string& to) {
  absl::Status pinned = Pin(from);
  pinned.Update(Pin(to));
  return pinned.ok() ? files_->Rename(from, to) : pinned;
}

absl::Status SparingFiles::Remove(const std::string& path) {
  const absl::Status pinned = Pin(path);
  return pinned.ok() ? files_->Remove(path) : pinned;
}

}  // namespace quorate::multiraft
