#include "cluster_simulator/disk.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/file_errors.h"
#include "testing/sim_direct_io.h"

namespace quorate::cluster_simulator {

namespace {
constexpr absl::string_view kMarkerPrefix = "<record ";
constexpr size_t kMarkerDigits = 7;
}  // namespace

std::string MarkerOf(RecordId id) { return absl::StrFormat("%s%07d>", kMarkerPrefix, id); }

std::vector<RecordId> MarkersIn(absl::string_view bytes) {
  std::vector<RecordId> ids;
  for (size_t at = bytes.find(kMarkerPrefix); at != absl::string_view::npos; at = bytes.find(kMarkerPrefix, at + 1)) {
    const absl::string_view digits = bytes.substr(at + kMarkerPrefix.size(), kMarkerDigits);
    RecordId id = 0;
    if (digits.size() == kMarkerDigits && absl::SimpleAtoi(digits, &id)) ids.push_back(id);
  }
  return ids;
}

class Disk::WatchedFile final : public File {
 public:
  WatchedFile(Disk* disk, const std::string& path, std::unique_ptr<File> file)
      : disk_(disk), path_(path), is_journal_(absl::StrContains(path, "quorate-journal.")), file_(std::move(file)) {}

  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    ++disk_->writes_;
    const std::string bytes = absl::StrJoin(pieces, "");
    if (LacksSpaceUpTo(offset + bytes.size())) return ErrnoError("write", path_, ENOSPC);
    absl::Status written = file_->WriteAt(offset, pieces);
    if (!written.ok()) return written;
    for (const RecordId id : MarkersIn(bytes)) {
      if (disk_->records_.insert(id).second) disk_->unsynced_records_.push_back(id);
    }
    return written;
  }
  absl::Status Sync() override {
    // A real journal (write-ahead log) file has preallocated zeros after its data. A simulated file lacks them, because
    // ZeroFill below skips them to save time. If such a file ends exactly at a block boundary, the journal concludes
    // that the file was truncated. Append one zero byte to prevent that.
    if (const uint64_t size = file_->Size().value_or(UINT64_MAX); size < allocated_ && size % 4096 == 0) {
      file_->ZeroFill(size, 1).IgnoreError();
    }
    absl::Status synced = file_->Sync();
    if (synced.ok() && is_journal_) disk_->unsynced_records_.clear();
    return synced;
  }
  absl::Status ZeroFill(uint64_t offset, uint64_t length) override {
    if (LacksSpaceUpTo(offset + length)) return ErrnoError("write", path_, ENOSPC);
    // Writing the zeros that preallocate a journal file would dominate the run time. So only remember where the
    // preallocated range ends.
    if (is_journal_ && offset >= file_->Size().value_or(UINT64_MAX)) {
      allocated_ = offset + length;
      return absl::OkStatus();
    }
    return file_->ZeroFill(offset, length);
  }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    return file_->ReadAt(offset, length, out);
  }
  absl::Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  absl::StatusOr<uint64_t> Size() override { return file_->Size(); }
  absl::Status TryLock() override { return file_->TryLock(); }

 private:
  bool LacksSpaceUpTo(uint64_t end) {
    return disk_->full_ && absl::StartsWith(path_, kDataPath) && end > std::max(allocated_, file_->Size().value_or(0));
  }

  Disk* const disk_;
  const std::string path_;
  const bool is_journal_;
  const std::unique_ptr<File> file_;
  uint64_t allocated_ = 0;
};

Disk::Disk(uint64_t seed) : files_(seed) {
  files_.SetHook([this](const testing::FileCallInfo& info) {
    using testing::FileCall;
    const bool transfers =
        info.call == FileCall::kWrite || info.call == FileCall::kRead || info.call == FileCall::kSync;
    if (!failing_ || !transfers || !absl::StartsWith(info.path, kDataPath)) return absl::OkStatus();
    return ErrnoError(ToString(info.call), info.path, EIO);
  });
}

absl::StatusOr<std::unique_ptr<File>> Disk::Open(const std::string& path, OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file = files_.Open(path, mode);
  if (!file.ok()) return file.status();
  return std::make_unique<WatchedFile>(this, path, *std::move(file));
}

absl::StatusOr<uint64_t> Disk::FreeBytes(const std::string& path) {
  return full_ && absl::StartsWith(path, kDataPath) ? 0 : uint64_t{1} << 40;
}

// WatchedFile finds a marker such as "<record 0000042>" only within a single write. A large buffer keeps markers from
// being split between two writes.
absl::StatusOr<std::unique_ptr<DirectIo>> Disk::NewDirectIo() {
  return std::make_unique<testing::SimDirectIo>(/*blocks=*/1024);
}

void Disk::Thaw(testing::Survival survival) {
  files_.Restart(survival);
  if (survival == testing::Survival::kAll) return;
  for (const RecordId id : std::exchange(unsynced_records_, {})) records_.erase(id);
}

std::vector<std::string> Disk::FilesBelow(const std::string& path) {
  std::vector<std::string> found;
  for (const std::string& name : files_.List(path).value_or(std::vector<std::string>())) {
    const std::string child = absl::StrCat(path, "/", name);
    if (files_.IsDirectory(child).value_or(false)) {
      for (std::string& file : FilesBelow(child)) found.push_back(std::move(file));
    } else if (!files_.Contents(child).empty()) {
      found.push_back(child);
    }
  }
  return found;
}

void Disk::FlipBit(const std::string& path, uint64_t choice) {
  // Every fourth flip hits the first batch's base offset, which no CRC covers.
  const uint64_t bits = files_.Contents(path).size() * 8;
  files_.FlipBit(path, (choice / 4) % (choice % 4 == 0 ? std::min<uint64_t>(bits, 64) : bits));
}

Disk::Copy Disk::Save() const {
  Copy copy{files_.SaveDisk(), records_};
  copy.files.SyncAll();
  return copy;
}

void Disk::Load(const Copy& copy) {
  files_.LoadDisk(copy.files);
  records_ = copy.records;
  unsynced_records_.clear();
}

void Disk::RemoveTree(const std::string& path) {
  for (const std::string& name : files_.List(path).value_or(std::vector<std::string>())) {
    RemoveTree(absl::StrCat(path, "/", name));
  }
  files_.Remove(path).IgnoreError();
  files_.SyncDirectory(path.substr(0, std::max<size_t>(path.rfind('/'), 1))).IgnoreError();
}

}  // namespace quorate::cluster_simulator
