#include "quorum/state/snapshots/incoming_checkpoint.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/hard_links.h"
#include "base/little_endian.h"
#include "base/simulation.h"
#include "quorate/status.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

// A crash costs one step, and each step waits for the disk.
constexpr uint64_t kIncomingSteps = 16;
constexpr uint64_t kIncomingStepBytesMin = 256u << 10;
constexpr uint64_t kIncomingStepBytesMax = 32u << 20;
constexpr uint64_t kIncomingCheckBytes = 256u << 10;

std::string FolderAbove(const std::string& path) { return path.substr(0, std::max<size_t>(path.rfind('/'), 1)); }

absl::Status UselessIncoming(absl::string_view path, absl::string_view why) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat(path, ": ", why));
}

}  // namespace

IncomingCheckpoint::IncomingCheckpoint(std::shared_ptr<OwnedFolder> folder, const SnapshotInfo& info)
    : folder_(std::move(folder)), files_(folder_->files()), info_(info) {}

void IncomingCheckpoint::MakeLayout(uint64_t session_records) {
  layout_ = std::make_shared<CheckpointLayout>(folder_, storage::JoinPath(folder_->path(), "files"), session_records);
}

absl::Status IncomingCheckpoint::OpenJournal(OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file =
      OpenUnshared(files_, storage::JoinPath(folder_->path(), "journal"), mode);
  if (!file.ok()) return file.status();
  journal_ = *std::move(file);
  return absl::OkStatus();
}

absl::Status IncomingCheckpoint::Begin(uint64_t session_records) {
  MakeLayout(session_records);
  if (absl::Status made = files_->CreateDirectories(layout_->directory()); !made.ok()) return made;
  const std::string incoming = FolderAbove(folder_->path());
  const std::string checkpoints = FolderAbove(incoming);
  unsynced_directories_ = {folder_->path(), incoming, checkpoints};
  // The checkpoint directory may be new as well. If not, its parent needn't be readable.
  files_->SyncDirectory(FolderAbove(checkpoints)).IgnoreError();
  return OpenJournal(OpenMode::kCreate);
}

// ---- Resuming ----

absl::Status IncomingCheckpoint::Resume(uint64_t bytes_max) {
  absl::Status status = OpenJournal(OpenMode::kReadWrite);
  if (status.ok()) status = ReplayJournal(std::min(bytes_max, info_.bytes));
  if (status.ok()) status = CheckSizes();
  if (status.ok()) status = RemoveStrays();
  if (status.ok()) status = journal_->Truncate(journal_bytes_);
  return status.ok() ? journal_->Sync() : status;
}

absl::Status IncomingCheckpoint::ReplayJournal(uint64_t bytes_max) {
  const absl::StatusOr<uint64_t> size = journal_->Size();
  std::string bytes;
  if (absl::Status read = size.ok() ? journal_->ReadAt(0, *size, &bytes) : size.status(); !read.ok()) return read;
  for (ByteReader in(bytes); !in.AtEnd();) {
    const absl::string_view body = in.TakeString<uint32_t>(bytes.size());
    if (in.Take<uint32_t>() != Crc32c(body) || !in.ok() || body.size() < 2 * sizeof(uint64_t)) break;
    const auto end = ReadLittleEndian<uint64_t>(body.data() + sizeof(uint64_t));
    if (end > bytes_max) break;
    if (layout_ == nullptr) MakeLayout(ReadLittleEndian<uint64_t>(body.data()));
    durable_bytes_ = end;
    if (absl::Status fits = layout_->Replay(body.substr(2 * sizeof(uint64_t)), durable_bytes_); !fits.ok()) return fits;
    durable_framing_ = layout_->framing().size();
    journal_bytes_ += body.size() + 2 * sizeof(uint32_t);
  }
  return layout_ == nullptr ? UselessIncoming(folder_->path(), "nothing was synced") : absl::OkStatus();
}

absl::Status IncomingCheckpoint::CheckSizes() const {
  for (const CheckpointLayout::Entry& entry : layout_->entries()) {
    if (entry.is_directory) continue;
    const absl::StatusOr<std::unique_ptr<File>> file = files_->Open(entry.path, OpenMode::kRead);
    const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
    if (!size.ok()) return size.status();
    const bool may_be_longer = durable_bytes_ < info_.bytes && &entry == &layout_->entries().back();
    if (may_be_longer ? *size < entry.bytes : *size != entry.bytes) {
      return UselessIncoming(entry.path, absl::StrCat("it has ", *size, " bytes, and ", entry.bytes, " were received"));
    }
  }
  return absl::OkStatus();
}

// They come from an unfinished step, or from an Install that a crash has interrupted.
absl::Status IncomingCheckpoint::RemoveStrays() const {
  std::set<std::string> known;
  std::vector<std::string> directories = {layout_->directory()};
  for (const CheckpointLayout::Entry& entry : layout_->entries()) {
    known.insert(entry.path);
    if (entry.is_directory) directories.push_back(entry.path);
  }
  for (const std::string& directory : directories) {
    const absl::StatusOr<std::vector<std::string>> names = files_->List(directory);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      const std::string path = storage::JoinPath(directory, name);
      if (known.contains(path)) continue;
      if (absl::Status removed = RemoveTree(files_, path); !removed.ok()) return removed;
    }
  }
  return absl::OkStatus();
}

// ---- Writing ----

absl::Status IncomingCheckpoint::Append(absl::string_view bytes) {
  if (bytes.empty()) return absl::OkStatus();
  if (bytes.size() > info_.bytes - layout_->size()) return UselessIncoming(folder_->path(), "too many bytes arrive");
  while (!bytes.empty()) {
    const size_t entries = layout_->entries().size();
    const absl::StatusOr<absl::string_view> contents = layout_->Take(&bytes);
    absl::Status status = contents.status();
    if (status.ok() && !contents->empty()) status = Write(*contents);
    if (status.ok() && layout_->entries().size() > entries) status = Create(layout_->entries().back());
    if (!status.ok()) return status;
  }
  const uint64_t step = QUORATE_BUGGIFY("tiny-checkpoint-step")
                            ? 1
                            : std::clamp(info_.bytes / kIncomingSteps, kIncomingStepBytesMin, kIncomingStepBytesMax);
  return layout_->size() >= std::min(durable_bytes_ + step, info_.bytes) ? EndStep() : absl::OkStatus();
}

absl::Status IncomingCheckpoint::Create(const CheckpointLayout::Entry& entry) {
  if (file_ != nullptr) {
    if (absl::Status synced = std::exchange(file_, nullptr)->Sync(); !synced.ok()) return synced;
  }
  unsynced_directories_.insert(FolderAbove(entry.path));
  if (entry.is_directory) return files_->CreateDirectories(entry.path);
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(entry.path, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  return absl::OkStatus();
}

absl::Status IncomingCheckpoint::Write(absl::string_view bytes) {
  const CheckpointLayout::Entry& entry = layout_->entries().back();
  if (file_ == nullptr) {
    absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files_, entry.path, OpenMode::kReadWrite);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
  }
  const uint64_t offset = entry.bytes - bytes.size();
  if (absl::Status written = file_->WriteAt(offset, {bytes}); !written.ok()) return written;
  // The disk works while the next pieces arrive. It gets only whole units, because a page that is written out twice
  // makes the second call wait.
  constexpr uint64_t kUnit = 2u << 20;
  const uint64_t begin = offset / kUnit * kUnit;
  const uint64_t end = entry.bytes / kUnit * kUnit;
  return begin < end ? file_->StartWriteOut(begin, end - begin) : absl::OkStatus();
}

absl::Status IncomingCheckpoint::EndStep() {
  absl::Status status = file_ == nullptr ? absl::OkStatus() : std::exchange(file_, nullptr)->Sync();
  for (const std::string& directory : std::exchange(unsynced_directories_, {})) {
    if (status.ok()) status = files_->SyncDirectory(directory);
  }
  if (!status.ok()) return status;
  std::string body;
  AppendLittleEndian(layout_->session_records(), &body);
  AppendLittleEndian(layout_->size(), &body);
  absl::StrAppend(&body, layout_->framing().substr(durable_framing_));
  std::string entry;
  AppendLittleEndian(static_cast<uint32_t>(body.size()), &entry);
  entry += body;
  AppendLittleEndian(Crc32c(body), &entry);
  if (status = journal_->WriteAt(journal_bytes_, {entry}); !status.ok()) return status;
  journal_bytes_ += entry.size();
  durable_bytes_ = layout_->size();
  durable_framing_ = layout_->framing().size();
  return journal_->Sync();
}

absl::StatusOr<bool> IncomingCheckpoint::CheckSome(uint64_t bytes_max) {
  if (durable_bytes_ < info_.bytes) return UselessIncoming(folder_->path(), "the checkpoint is incomplete");
  if (reader_ == nullptr) reader_ = CheckpointLayout::NewReader(layout_);
  for (uint64_t left = std::min(bytes_max, info_.bytes - checked_bytes_); left > 0; left -= piece_.size()) {
    absl::Status read = reader_->ReadAt(checked_bytes_, std::min(left, kIncomingCheckBytes), &piece_);
    if (!read.ok()) return read;
    digest_.Add(piece_);
    checked_bytes_ += piece_.size();
  }
  if (checked_bytes_ < info_.bytes) return false;
  if (digest_.value() != info_.digest) return UselessIncoming(folder_->path(), "the files differ from the sender's");
  if (absl::Status sized = CheckSizes(); !sized.ok()) return sized;
  return true;
}

}  // namespace quorate::quorum
