#include "simulator/cluster/disk.h"

#include <algorithm>
#include <cerrno>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/file_errors.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/file_names.h"
#include "testing/sim_direct_io.h"

namespace quorate::cluster_simulator {

bool IsJournalFile(const std::string& path) { return absl::StrContains(path, "/quorate-journal."); }

bool IsSharedFile(const std::string& path) {
  return IsJournalFile(path) || absl::StrContains(path, "/quorate-catalog.");
}

class Disk::WatchedFile final : public File {
 public:
  WatchedFile(Disk* disk, const std::string& path, std::unique_ptr<File> file)
      : disk_(disk), path_(path), is_journal_(IsJournalFile(path)), file_(std::move(file)) {}

  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    ++disk_->writes_;
    const std::string bytes = absl::StrJoin(pieces, "");
    if (LacksSpaceUpTo(offset + bytes.size())) return ErrnoError("write", path_, ENOSPC);
    absl::Status written = file_->WriteAt(offset, pieces);
    if (written.ok()) disk_->OnWrite(path_, is_journal_ ? bytes : HeaderBefore(offset) + bytes);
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
    if (synced.ok() && is_journal_) disk_->copies_.OnJournalSync(path_);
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
  // SimDirectIo skips the leading bytes that the file holds already, such as the zeros of a batch's base offset.
  std::string HeaderBefore(uint64_t offset) {
    std::string bytes;
    const uint64_t length = std::min<uint64_t>(offset, wire::kBatchLengthEnd);
    if (disk_->watcher_ != nullptr) file_->ReadAt(offset - length, length, &bytes).IgnoreError();
    return bytes;
  }

  bool LacksSpaceUpTo(uint64_t end) {
    return IsIn(disk_->full_, path_) && end > std::max(allocated_, file_->Size().value_or(0));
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
    StepTrap(info.path);
    const bool transfers =
        info.call == FileCall::kWrite || info.call == FileCall::kRead || info.call == FileCall::kSync;
    if (!transfers || !IsIn(failing_, info.path)) return absl::OkStatus();
    return ErrnoError(ToString(info.call), info.path, EIO);
  });
}

void Disk::StepTrap(const std::string& path) {
  if (!trap_.has_value() || trap_->calls == 0 || !DataDirectoryOf(path).has_value()) return;
  if (!absl::StrContains(path, trap_->first_file)) return;
  trap_->first_file.clear();
  if (--trap_->calls == 0 && trap_->freezes) Freeze();
}

absl::StatusOr<std::unique_ptr<File>> Disk::Open(const std::string& path, OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file = files_.Open(path, mode);
  if (!file.ok()) return file.status();
  return std::make_unique<WatchedFile>(this, path, *std::move(file));
}

bool Disk::IsIn(unsigned mask, const std::string& path) {
  const std::optional<size_t> directory = mask == 0 ? std::nullopt : DataDirectoryOf(path);
  return directory.has_value() && (mask & MaskOf(directory)) != 0;
}

// The simulated file system renames only within a directory. No crash comes between the steps of this copy.
absl::Status Disk::MoveTree(const std::string& from, const std::string& to) {
  const absl::StatusOr<bool> is_directory = files_.IsDirectory(from);
  if (!is_directory.ok()) return is_directory.status();
  absl::Status status =
      *is_directory ? files_.CreateDirectories(to) : files_.Open(to, OpenMode::kOpenOrCreate).status();
  if (status.ok() && !*is_directory) files_.SetContents(to, files_.Contents(from));
  for (const std::string& name : files_.List(from).value_or(std::vector<std::string>())) {
    if (status.ok()) status = MoveTree(absl::StrCat(from, "/", name), absl::StrCat(to, "/", name));
  }
  if (!status.ok()) return status;
  RemoveTree(from);
  return files_.SyncDirectory(to.substr(0, to.rfind('/')));
}

absl::Status Disk::Rename(const std::string& from, const std::string& to) {
  if (absl::EndsWith(from, ".restore") || absl::EndsWith(to, ".restore")) return MoveTree(from, to);
  if (absl::EndsWith(from, journal::kSpareSuffix)) ++recycled_segments_;
  absl::Status renamed = files_.Rename(from, to);
  // A moved segment may be hit before it gets its final name.
  for (FileDamage& damage : copies_.damage()) {
    if (renamed.ok() && damage.path == from && absl::EndsWith(from, ".cleaned")) damage.path = to;
  }
  return renamed;
}

absl::StatusOr<uint64_t> Disk::FreeBytes(const std::string& path) {
  if (has_quota_) return files_.FreeBytes(path);
  return IsIn(full_, path) ? 0 : uint64_t{1} << 40;
}

void Disk::LeaveFree(std::optional<uint64_t> bytes) {
  has_quota_ = bytes.has_value();
  files_.SetQuotaBytes(has_quota_ ? files_.TotalBytes() + *bytes : UINT64_MAX);
}

// WatchedFile finds a marker such as "<record 0000042>" only within a single write. A large buffer keeps markers from
// being split between two writes.
absl::StatusOr<std::unique_ptr<DirectIo>> Disk::NewDirectIo() {
  return std::make_unique<testing::SimDirectIo>(/*blocks=*/1024);
}

void Disk::Thaw(testing::Survival survival) {
  files_.Restart(survival);
  if (survival != testing::Survival::kAll) copies_.OnPowerLoss();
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

std::vector<std::string> Disk::SegmentsIn(const std::string& directory) {
  std::vector<std::string> paths = FilesBelow(directory);
  std::erase_if(paths, [](const std::string& path) { return !absl::EndsWith(path, journal::kLogSuffix); });
  return paths;
}

std::string Disk::PathOf(const std::string& partition) {
  for (const char* root : kDataPaths) {
    std::string path = absl::StrCat(root, "/", partition);
    if (files_.Exists(path).value_or(false)) return path;
  }
  return "";
}

void Disk::OnWrite(const std::string& path, absl::string_view bytes) {
  // A move's copy counts only from Copies::OnMoved on.
  if (!DataDirectoryOf(path).has_value() || absl::StrContains(path, journal::kMoveDraftName)) return;
  copies_.OnWrite(path, MarkersIn(bytes));
  if (watcher_ == nullptr) return;
  const std::vector<RecordId> batches = watcher_->Identify(path, bytes);
  copies_.OnWrite(path, batches);
  for (const RecordId id : batches) watcher_->OnStored(broker_, id);
}

std::vector<RecordId> Disk::RecordsIn(const std::string& path, absl::string_view bytes) {
  std::vector<RecordId> ids = watcher_ == nullptr ? std::vector<RecordId>() : watcher_->Identify(path, bytes);
  for (const RecordId id : MarkersIn(bytes)) ids.push_back(id);
  return ids;
}

FileDamage Disk::DamageTo(const std::string& path, const std::string& partition) {
  FileDamage damage{path, partition};
  for (const absl::string_view suffix :
       {journal::kIndexSuffix, journal::kTimeIndexSuffix, journal::kProducerSnapshotSuffix, journal::kSpareSuffix}) {
    if (absl::EndsWith(path, suffix)) damage.reach = FileDamage::Reach::kListed;
  }
  if (!absl::EndsWith(path, journal::kLogSuffix)) return damage;
  const std::vector<std::string> segments = SegmentsIn(path.substr(0, path.rfind('/')));
  const bool is_newest = path == segments.back();
  damage.reach = is_newest ? FileDamage::Reach::kUnlisted : FileDamage::Reach::kListed;
  for (const std::string& segment : segments) {
    if ((segment == path) == is_newest) continue;
    for (const RecordId id : RecordsIn(segment, files_.Contents(segment))) damage.records.insert(id);
  }
  return damage;
}

// A flipped bit hits one batch. A damaged header also hides where the next batch begins, and which offsets precede it.
// A reader finds both again, unless the segment has gaps in its offsets or further damage.
FileDamage Disk::DamageToByte(const std::string& path, const std::string& partition, size_t position) {
  const bool is_damaged = std::ranges::count(copies_.damage(), path, &FileDamage::path) > 0;
  if (!absl::EndsWith(path, journal::kLogSuffix) || is_damaged) return DamageTo(path, partition);
  FileDamage damage{path, partition, FileDamage::Reach::kBatch};
  const std::string bytes = files_.Contents(path);
  std::optional<int64_t> next_offset;
  bool has_gaps = false;
  bool hits_header = false;
  for (absl::string_view rest = bytes; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
    has_gaps |= next_offset.value_or(batch->header.base_offset) != batch->header.base_offset;
    next_offset = batch->header.next_offset();
    const auto begin = static_cast<size_t>(batch->bytes.data() - bytes.data());
    if (position < begin || position >= begin + batch->bytes.size()) continue;
    hits_header = position < begin + wire::kBatchHeaderBytes;
    for (const RecordId id : RecordsIn(path, batch->bytes)) damage.records.insert(id);
  }
  return hits_header && has_gaps ? DamageTo(path, partition) : damage;
}

void Disk::FlipBit(const std::string& path, const std::string& partition, uint64_t choice) {
  // Every fourth flip hits the first batch's base offset, which no CRC covers.
  const uint64_t bits = files_.Contents(path).size() * 8;
  const uint64_t bit = (choice / 4) % (choice % 4 == 0 ? std::min<uint64_t>(bits, 64) : bits);
  FileDamage damage = DamageToByte(path, partition, bit / 8);
  files_.FlipBit(path, bit);
  damage.flipped_at = bit / 8;
  damage.flipped_to = files_.Contents(path)[bit / 8];
  copies_.Add(std::move(damage));
}

void Disk::RemoveFile(const std::string& path, const std::string& partition) {
  copies_.Add(DamageTo(path, partition));
  RemoveTree(path);
}

void Disk::RemovePartition(const std::string& partition) {
  const std::string directory = PathOf(partition);
  copies_.Add({directory, partition});
  for (const std::string& segment : SegmentsIn(directory)) copies_.Add(DamageTo(segment, partition));
  RemoveTree(directory);
}

bool Disk::Shows(const FileDamage& damage) {
  const absl::StatusOr<std::unique_ptr<File>> file = files_.Open(damage.path, OpenMode::kRead);
  if (!damage.flipped_at.has_value()) return absl::IsNotFound(file.status());
  std::string byte;
  return file.ok() && (!(*file)->ReadAt(*damage.flipped_at, 1, &byte).ok() || byte == std::string{damage.flipped_to});
}

Disk::Copy Disk::Save() const {
  Copy copy{files_.SaveDisk(), copies_};
  copy.files.SyncAll();
  for (const char* root : kDataPaths) copy.copies.OnJournalSync(root);
  return copy;
}

void Disk::Load(const Copy& copy) {
  files_.LoadDisk(copy.files);
  copies_ = copy.copies;
}

void Disk::RollBackRecords(const Copy& copy) {
  const auto other_files = [this] {
    std::vector<std::string> paths = FilesBelow("");
    std::erase_if(paths, [](const std::string& path) {
      return DataDirectoryOf(path).has_value() && (IsSharedFile(path) || std::ranges::count(path, '/') > 2);
    });
    return paths;
  };
  std::map<std::string, std::string> kept;
  for (const std::string& path : other_files()) kept[path] = files_.Contents(path);
  Load(copy);
  for (const std::string& path : other_files()) files_.Remove(path).IgnoreError();
  for (auto& [path, bytes] : kept) {
    if (files_.Open(path, OpenMode::kOpenOrCreate).ok()) files_.SetContents(path, std::move(bytes));
  }
  files_.SyncAll("/").IgnoreError();
}

void Disk::RemoveTree(const std::string& path) {
  for (const std::string& name : files_.List(path).value_or(std::vector<std::string>())) {
    RemoveTree(absl::StrCat(path, "/", name));
  }
  files_.Remove(path).IgnoreError();
  files_.SyncDirectory(path.substr(0, std::max<size_t>(path.rfind('/'), 1))).IgnoreError();
}

}  // namespace quorate::cluster_simulator
