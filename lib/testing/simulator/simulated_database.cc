#include "testing/simulator/simulated_database.h"

#include <cstdint>
#include <vector>

#include "base/crc32c.h"
#include "base/little_endian.h"
#include "testing/simulator/machine_watch.h"

namespace quorate::testing::simulator {
namespace {

// A checkpoint has a folder and an empty file too, as real ones do.
constexpr char kCommitsName[] = "/commits";
constexpr char kCheckpointFolder[] = "/tables";

void AppendSized(absl::string_view bytes, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(bytes.size()), out);
  out->append(bytes.data(), bytes.size());
}

absl::Status WriteNewFile(FileSystem* files, const std::string& path, absl::string_view bytes, bool syncs) {
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->Truncate(0);
  if (status.ok()) status = (*file)->WriteAt(0, {bytes});
  return status.ok() && syncs ? (*file)->Sync() : status;
}

}  // namespace

absl::StatusOr<std::unique_ptr<SnapshotSource>> SimulatedDatabase::CaptureSnapshot() {
  return keeps_whole_snapshots ? machine_->CaptureSnapshot() : DiskStateMachine::CaptureSnapshot();
}

absl::StatusOr<OpenedDatabase> SimulatedDatabase::Open() {
  absl::Status status = files_->CreateDirectories(directory_);
  if (status.ok()) status = files_->SyncDirectory("/");
  if (!status.ok()) return status;
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(directory_ + kCommitsName, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  const absl::StatusOr<uint64_t> size = file_->Size();
  std::string bytes;
  if (status = size.ok() ? file_->ReadAt(0, *size, &bytes) : size.status(); !status.ok()) return status;
  last_frame_.clear();
  size_ = 0;
  absl::string_view last;
  for (ByteReader in(bytes); !in.AtEnd();) {
    const absl::string_view body = in.TakeString<uint32_t>(bytes.size());
    if (in.Take<uint32_t>() != Crc32c(body) || !in.ok() || body.empty()) break;
    last = body;
    last_frame_ = bytes.substr(size_, body.size() + 2 * sizeof(uint32_t));
    size_ += last_frame_.size();
  }
  // Whole frames behind a torn one must not come back.
  if (status = size_ < bytes.size() ? Rewrite() : absl::OkStatus(); !status.ok()) return status;
  if (last.empty()) return OpenedDatabase();

  ByteReader in(last);
  const Offset end(in.Take<int64_t>());
  OpenedDatabase opened{std::string(in.TakeString<uint32_t>(last.size())), /*has_data=*/true};
  std::vector<std::string> records;
  while (!in.AtEnd()) records.emplace_back(in.TakeString<uint32_t>(last.size()));
  if (status = LoadRecords(machine_, records, {Epoch(), end}); !status.ok()) return status;
  return opened;
}

absl::Status SimulatedDatabase::Commit(absl::string_view note) {
  const absl::StatusOr<std::vector<std::string>> records = RecordsOf(machine_);
  if (!records.ok()) return records.status();
  std::string body;
  AppendLittleEndian(end_().value(), &body);
  AppendSized(note, &body);
  for (const std::string& record : *records) AppendSized(record, &body);
  last_frame_.clear();
  AppendSized(body, &last_frame_);
  AppendLittleEndian(Crc32c(body), &last_frame_);
  return file_->WriteAt(std::exchange(size_, size_ + last_frame_.size()), {last_frame_});
}

absl::Status SimulatedDatabase::Sync() { return Rewrite(); }

absl::Status SimulatedDatabase::Rewrite() {
  const std::string path = directory_ + kCommitsName;
  absl::Status status = WriteNewFile(files_, path + ".new", last_frame_, /*syncs=*/true);
  if (status.ok()) status = files_->Rename(path + ".new", path);
  if (status.ok()) status = files_->SyncDirectory(directory_);
  if (!status.ok()) return status;
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  size_ = last_frame_.size();
  return absl::OkStatus();
}

void SimulatedDatabase::Checkpoint(const std::string& directory, Done done) {
  if (instead_of_checkpoint) return instead_of_checkpoint(directory, std::move(done));
  CopyInto(directory, std::move(done));
}

void SimulatedDatabase::CopyInto(const std::string& directory, Done done) {
  const std::string folder = directory + kCheckpointFolder;
  absl::Status status = files_->CreateDirectories(folder);
  if (status.ok()) status = WriteNewFile(files_, directory + "/empty", "", /*syncs=*/false);
  if (status.ok()) status = WriteNewFile(files_, folder + kCommitsName, last_frame_, /*syncs=*/false);
  std::move(done)(status);
}

absl::Status SimulatedDatabase::Install(const std::string& directory) {
  if (before_install) before_install();
  if (!files_->Exists(directory + "/empty").value_or(false)) return absl::DataLossError("a file is missing");
  const auto file = files_->Open(directory + kCheckpointFolder + kCommitsName, OpenMode::kRead);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> size = (*file)->Size();
  const absl::Status read = size.ok() ? (*file)->ReadAt(0, *size, &last_frame_) : size.status();
  return read.ok() ? Rewrite() : read;
}

}  // namespace quorate::testing::simulator
