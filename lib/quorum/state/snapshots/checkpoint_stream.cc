#include "quorum/state/snapshots/checkpoint_stream.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/file_errors.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

constexpr size_t kPieceBytes = 512u << 10;
// Few dirty pages keep the log's own syncs quick.
constexpr uint64_t kUnsyncedBytesMax = 16u << 20;

class FolderSource final : public CheckpointSource {
 public:
  FolderSource(FileSystem* files, std::string directory) : files_(files), directory_(std::move(directory)) {}

  [[nodiscard]] std::shared_ptr<OwnedFolder> folder() const override { return folder_; }

  absl::StatusOr<std::optional<std::string>> Next() override {
    if (!std::exchange(begun_, true)) {
      if (absl::Status listed = Enter(""); !listed.ok()) return listed;
      if (pending_.empty()) return absl::InvalidArgumentError("Checkpoint has left its directory empty");
    }
    if (file_ != nullptr) {
      const size_t length = QUORATE_BUGGIFY("tiny-checkpoint-piece") ? 16 : kPieceBytes;
      if (absl::Status read = file_->ReadAt(position_, length, &piece_); !read.ok()) return read;
      position_ += piece_.size();
      if (!piece_.empty()) return Record(kBytesRecord, piece_);
      file_.reset();
    }
    if (pending_.empty()) return std::nullopt;
    const std::string name = std::move(pending_.back());
    pending_.pop_back();
    return Begin(name);
  }

 private:
  static std::optional<std::string> Record(char type, absl::string_view body) {
    return absl::StrCat(absl::string_view(&type, 1), body);
  }

  absl::StatusOr<std::optional<std::string>> Begin(const std::string& name) {
    const std::string path = storage::JoinPath(directory_, name);
    const absl::StatusOr<bool> is_directory = files_->IsDirectory(path);
    if (!is_directory.ok()) return is_directory.status();
    if (*is_directory) {
      if (absl::Status listed = Enter(name); !listed.ok()) return listed;
      return Record(kDirectoryRecord, name);
    }
    absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, OpenMode::kRead);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    position_ = 0;
    return Record(kFileRecord, name);
  }

  absl::Status Enter(const std::string& folder) {
    const auto names = files_->List(folder.empty() ? directory_ : storage::JoinPath(directory_, folder));
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) pending_.push_back(folder.empty() ? name : storage::JoinPath(folder, name));
    return absl::OkStatus();
  }

  FileSystem* const files_;
  const std::string directory_;
  const std::shared_ptr<OwnedFolder> folder_ = std::make_shared<OwnedFolder>(files_, directory_);
  bool begun_ = false;
  std::vector<std::string> pending_;  // relative paths
  std::unique_ptr<File> file_;
  uint64_t position_ = 0;
  std::string piece_;
};

// A peer must not name a file outside the directory.
bool IsPathInside(absl::string_view path) {
  const std::vector<absl::string_view> parts = absl::StrSplit(path, '/');
  return std::ranges::none_of(parts, [](absl::string_view part) {
    return part.empty() || part == "." || part == ".." || part.find('\0') != absl::string_view::npos;
  });
}

class CheckpointWriter {
 public:
  CheckpointWriter(FileSystem* files, const std::string& directory, absl::FunctionRef<void()> progressed)
      : files_(files), directories_{directory}, progressed_(progressed) {}

  absl::Status Add(absl::string_view record) {
    const char type = record.empty() ? '\0' : record.front();
    const absl::string_view body = record.substr(std::min<size_t>(1, record.size()));
    if (type == kBytesRecord && file_ != nullptr) return Append(body);
    if (absl::Status valid = CheckNameRecord(record); !valid.ok()) return valid;
    if (absl::Status closed = CloseFile(); !closed.ok()) return closed;
    const std::string path = storage::JoinPath(directories_.front(), body);
    if (type == kDirectoryRecord) return files_->CreateDirectories(directories_.emplace_back(path));
    absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    size_ = synced_ = 0;
    return absl::OkStatus();
  }

  absl::Status Finish() {
    absl::Status status = CloseFile();
    for (const std::string& directory : directories_) {
      if (status.ok()) status = files_->SyncDirectory(directory);
    }
    return status;
  }

 private:
  absl::Status Append(absl::string_view bytes) {
    if (absl::Status written = file_->WriteAt(size_, {bytes}); !written.ok()) return written;
    if (absl::Status begun = file_->StartWriteOut(size_, bytes.size()); !begun.ok()) return begun;
    size_ += bytes.size();
    return size_ - synced_ < kUnsyncedBytesMax ? absl::OkStatus() : SyncFile();
  }

  absl::Status SyncFile() {
    synced_ = size_;
    progressed_();
    return file_->Sync();
  }

  absl::Status CloseFile() {
    absl::Status status = file_ == nullptr ? absl::OkStatus() : SyncFile();
    file_.reset();
    return status;
  }

  FileSystem* const files_;
  std::vector<std::string> directories_;  // the checkpoint's own comes first
  const absl::FunctionRef<void()> progressed_;
  std::unique_ptr<File> file_;
  uint64_t size_ = 0;
  uint64_t synced_ = 0;
};

}  // namespace

absl::Status CheckNameRecord(absl::string_view record) {
  const bool has_name = !record.empty() && (record.front() == kDirectoryRecord || record.front() == kFileRecord);
  if (has_name && IsPathInside(record.substr(1))) return absl::OkStatus();
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the checkpoint has the invalid record \"", absl::CEscape(record.substr(0, 80)), "\""));
}

OwnedFolder::~OwnedFolder() {
  if (!kept_) RemoveTree(files_, path_).IgnoreError();  // the next start tries again
}

std::unique_ptr<CheckpointSource> ReadCheckpoint(FileSystem* files, std::string directory) {
  return std::make_unique<FolderSource>(files, std::move(directory));
}

absl::Status WriteCheckpoint(FileSystem* files, const std::string& directory, SnapshotRecords& records,
                             absl::FunctionRef<void()> progressed) {
  CheckpointWriter writer(files, directory, progressed);
  while (true) {
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (!record.ok()) return record.status();
    const std::optional<absl::string_view>& next = *record;
    if (!next.has_value()) return writer.Finish();
    if (absl::Status added = writer.Add(*next); !added.ok()) return added;
  }
}

absl::Status RemoveTree(FileSystem* files, const std::string& path) {
  absl::Status removed = files->Remove(path);
  if (IsMissingFile(removed)) return absl::OkStatus();
  if (ErrnoOf(removed) != ENOTEMPTY && ErrnoOf(removed) != EEXIST) return removed;
  const absl::StatusOr<std::vector<std::string>> names = files->List(path);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (removed = RemoveTree(files, storage::JoinPath(path, name)); !removed.ok()) return removed;
  }
  return files->Remove(path);
}

}  // namespace quorate::quorum
