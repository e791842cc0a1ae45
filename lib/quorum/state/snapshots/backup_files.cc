#include "quorum/state/snapshots/backup_files.h"

#include <atomic>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "storage/directory_hold.h"
#include "storage/identity_files.h"
#include "storage/layout.h"

namespace quorate {

namespace quorum {
namespace {

constexpr absl::string_view kManifestName = "manifest";
constexpr absl::string_view kBackupStateName = "state";
constexpr uint64_t kManifestBytesMax = 64u << 10;
constexpr size_t kBackupStepBytes = 1u << 20;
constexpr absl::Duration kBackupStepTime = absl::Milliseconds(20);  // Shutdown waits for the running step
constexpr size_t kBackupPartBytes = 512u << 10;
// Few dirty pages keep the log's own syncs quick.
constexpr uint64_t kBackupSyncBytes = 16u << 20;

template <typename... Parts>
absl::Status BadBackup(const std::string& directory, const Parts&... parts) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat(directory, " is no usable backup: ", parts...));
}

class BackupStateFile final : public SnapshotWriter, public SnapshotReader {
 public:
  static absl::StatusOr<std::unique_ptr<BackupStateFile>> Open(FileSystem* files, const std::string& directory,
                                                               OpenMode mode) {
    absl::StatusOr<std::unique_ptr<File>> file = files->Open(storage::JoinPath(directory, kBackupStateName), mode);
    if (!file.ok()) return file.status();
    const absl::StatusOr<uint64_t> size = (*file)->Size();
    if (!size.ok()) return size.status();
    return std::make_unique<BackupStateFile>(*std::move(file), *size);
  }
  BackupStateFile(std::unique_ptr<File> file, uint64_t size) : file_(std::move(file)), size_(size) {}

  [[nodiscard]] uint64_t size() const override { return size_; }
  absl::Status ReadAt(uint64_t position, size_t length, std::string* out) override {
    return file_->ReadAt(position, length, out);
  }
  absl::Status Append(absl::string_view bytes) override {
    const uint64_t at = std::exchange(size_, size_ + bytes.size());
    const absl::Status written = file_->WriteAt(at, {bytes});
    return written.ok() && at / kBackupSyncBytes != size_ / kBackupSyncBytes ? file_->Sync() : written;
  }
  absl::Status Finish() override { return file_->Sync(); }

 private:
  const std::unique_ptr<File> file_;
  uint64_t size_;
};

absl::Status WriteManifest(FileSystem* files, const std::string& directory, const BackupInfo& info) {
  // The state's name is durable first.
  if (absl::Status synced = files->SyncDirectory(directory); !synced.ok()) return synced;
  // An earlier release would ignore the keys, and let any program restore the backup.
  const bool has_versions = info.host_version > 0 || info.migrations > 0;
  const std::string lines = absl::StrCat(
      has_versions ? absl::StrCat("version=2\nhost.version=", info.host_version, "\nmigrations=", info.migrations)
                   : "version=1",
      "\ncluster.id=", info.cluster_id.ToString(), "\nhistory=", info.history.ToString(),
      "\nepoch=", info.position.epoch.value(), "\noffset=", info.position.end.value(),
      "\ncreated.ms=", absl::ToUnixMillis(info.created), "\nkind=", info.is_database ? "database" : "snapshot",
      "\nbytes=", info.bytes, "\ndigest=", info.digest, info.is_confirmed ? "\nconfirmed=true\n" : "\n");
  return storage::ReplaceFile(files, directory, kManifestName, SealedManifest(lines));
}

absl::StatusOr<BackupInfo> ReadManifest(FileSystem* files, const std::string& directory) {
  const absl::StatusOr<std::string> text =
      storage::ReadFile(files, storage::JoinPath(directory, kManifestName), kManifestBytesMax);
  if (absl::IsNotFound(text.status()))
    return BadBackup(directory, "it has no manifest, so it was interrupted, or the path is wrong");
  if (!text.ok()) return text.status();
  const std::string lines = text->substr(0, text->rfind('#'));
  if (SealedManifest(lines) != *text) return BadBackup(directory, "its manifest is damaged or truncated");
  std::map<std::string, std::string> values = absl::StrSplit(lines, absl::ByAnyChar("=\n"));
  if (values["version"] == "1") {
    values["host.version"] = values["migrations"] = "0";
  } else if (values["version"] != "2") {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat("a later version of quorate wrote the backup ", directory, ": use that version"));
  }
  const absl::StatusOr<ClusterId> cluster = ClusterId::Parse(values["cluster.id"]);
  const absl::StatusOr<HistoryId> history = HistoryId::Parse(values["history"]);
  int32_t epoch = 0, host_version = 0, migrations = 0;
  int64_t offset = 0, created_ms = 0;
  uint64_t bytes = 0, digest = 0;
  if (!cluster.ok() || !history.ok() || !absl::SimpleAtoi(values["epoch"], &epoch) ||
      !absl::SimpleAtoi(values["offset"], &offset) || !absl::SimpleAtoi(values["created.ms"], &created_ms) ||
      !absl::SimpleAtoi(values["bytes"], &bytes) || !absl::SimpleAtoi(values["digest"], &digest) ||
      !absl::SimpleAtoi(values["host.version"], &host_version) ||
      !absl::SimpleAtoi(values["migrations"], &migrations)) {
    return BadBackup(directory, "its manifest lacks a valid field");
  }
  return BackupInfo{*cluster,
                    *history,
                    {Epoch(epoch), Offset(offset)},
                    absl::FromUnixMillis(created_ms),
                    values["kind"] == "database",
                    bytes,
                    digest,
                    host_version,
                    migrations,
                    values["confirmed"] == "true"};
}

absl::Status VerifyBackupState(FileSystem* files, const std::string& directory, const BackupInfo& info) {
  const absl::StatusOr<std::unique_ptr<SnapshotFileReader>> in = OpenBackup(files, directory, info);
  if (!in.ok()) return in.status();
  while ((*in)->Next().value_or(std::nullopt).has_value()) {
  }
  if (ReasonOf((*in)->status()) == Reason::kCorruption)
    return BadBackup(directory, "its state is damaged: ", (*in)->status().message());
  if (!(*in)->status().ok() || (*in)->info().digest == info.digest) return (*in)->status();
  return BadBackup(directory, "its state belongs to another manifest");
}

}  // namespace

std::string SealedManifest(absl::string_view lines) {
  return absl::StrCat(lines, storage::kCrcKey, absl::Hex(Crc32c(lines), absl::kZeroPad8), "\n");
}

absl::StatusOr<BackupPart> ReadBackupPart(FileSystem* files, const std::string& directory, uint64_t position) {
  const auto state = BackupStateFile::Open(files, directory, OpenMode::kRead);
  if (!state.ok()) return state.status();
  BackupPart part;
  if (absl::Status read = (*state)->ReadAt(position, kBackupPartBytes, &part.state); !read.ok()) return read;
  if (position + part.state.size() < (*state)->size()) return part;
  auto manifest = storage::ReadFile(files, storage::JoinPath(directory, kManifestName), kManifestBytesMax);
  if (!manifest.ok()) return manifest.status();
  part.manifest = *std::move(manifest);
  return part;
}

absl::Status WriteBackupPart(FileSystem* files, const std::string& directory, uint64_t position,
                             const BackupPart& part) {
  if (absl::Status made = position == 0 ? storage::CreateDirectoryDurably(files, directory) : absl::OkStatus();
      !made.ok())
    return made;
  const auto state = BackupStateFile::Open(files, directory, OpenMode::kOpenOrCreate);
  if (!state.ok()) return state.status();
  if (position > (*state)->size()) return BadBackup(directory, "a part of its state is missing");
  absl::Status status = position == (*state)->size() ? (*state)->Append(part.state) : absl::OkStatus();
  if (!status.ok() || !part.manifest.has_value()) return status;
  status = (*state)->Finish();
  if (status.ok()) status = files->SyncDirectory(directory);
  return status.ok() ? storage::ReplaceFile(files, directory, kManifestName, *part.manifest) : status;
}

BackupWriter::BackupWriter(FileSystem* files, Clock* clock, std::string directory, const BackupInfo& info,
                           std::unique_ptr<SnapshotSource> source, uint64_t message_records)
    : files_(files),
      clock_(clock),
      directory_(std::move(directory)),
      info_(info),
      source_(std::move(source)),
      message_records_(message_records) {
  info_.created = absl::FromUnixMillis(absl::ToUnixMillis(info.created));
}

BackupWriter::~BackupWriter() {
  if (out_ != nullptr && !is_complete_) files_->Remove(storage::JoinPath(directory_, kBackupStateName)).IgnoreError();
}

absl::StatusOr<bool> BackupWriter::Step() {
  const absl::Status status = out_ == nullptr ? Begin() : in_ == nullptr ? WriteSome() : VerifySome();
  if (!status.ok()) return status;
  return is_complete_;
}

absl::Status BackupWriter::Begin() {
  if (absl::Status made = storage::CreateDirectoryDurably(files_, directory_); !made.ok()) return made;
  absl::StatusOr<std::vector<std::string>> names = files_->List(directory_);
  if (!names.ok()) return names.status();
  std::erase(*names, "lost+found");
  if (!names->empty()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     absl::StrCat(directory_, " isn't empty: give each backup a new directory"));
  }
  auto file = BackupStateFile::Open(files_, directory_, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  const SnapshotHead head{info_.position,
                          0,
                          {kNoOffset, {}, {}},
                          message_records_,
                          info_.is_database ? SnapshotKind::kCheckpoint : SnapshotKind::kWhole};
  out_ = std::make_unique<SnapshotFileWriter>(*std::move(file), head, info_.cluster_id);
  return absl::OkStatus();
}

absl::Status BackupWriter::WriteSome() {
  const Instant until = clock_->Now() + kBackupStepTime;
  for (size_t bytes = 0;;) {
    if (bytes >= kBackupStepBytes || (bytes > 0 && clock_->Now() >= until)) return absl::OkStatus();
    const absl::StatusOr<std::optional<std::string>> record = source_->Next();
    if (!record.ok()) return record.status();
    if (!record->has_value()) break;
    bytes += (*record)->size() + 1;
    if (absl::Status added = out_->Add(**record); !added.ok()) return added;
  }
  source_.reset();
  if (absl::Status finished = out_->Finish(); !finished.ok()) return finished;
  absl::StatusOr<std::unique_ptr<SnapshotFileReader>> in = OpenBackup(files_, directory_, info_);
  if (!in.ok()) return in.status();
  in_ = *std::move(in);
  return absl::OkStatus();
}

absl::Status BackupWriter::VerifySome() {
  for (size_t bytes = 0; bytes < kBackupStepBytes;) {
    const absl::StatusOr<std::optional<absl::string_view>> record = in_->Next();
    if (!record.ok()) return record.status();
    if (!record->has_value()) {
      info_.bytes = in_->info().bytes;
      info_.digest = in_->info().digest;
      absl::Status written = WriteManifest(files_, directory_, info_);
      is_complete_ = written.ok();
      return written;
    }
    bytes += (*record)->size() + 1;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<SnapshotFileReader>> OpenBackup(FileSystem* files, const std::string& directory,
                                                               const BackupInfo& info) {
  auto file = BackupStateFile::Open(files, directory, OpenMode::kRead);
  if (absl::IsNotFound(file.status())) return BadBackup(directory, "its state is missing");
  if (!file.ok()) return file.status();
  if (const uint64_t size = (*file)->size(); info.bytes != 0 && size != info.bytes) {
    return BadBackup(directory, "its state is ", size < info.bytes ? "truncated" : "too long", ", with ", size,
                     " bytes instead of ", info.bytes);
  }
  auto in = SnapshotFileReader::Open(*std::move(file), info.position, info.cluster_id,
                                     storage::JoinPath(directory, kBackupStateName),
                                     std::make_shared<std::atomic<bool>>(false));
  if (ReasonOf(in.status()) == Reason::kCorruption)
    return BadBackup(directory, "its state is damaged: ", in.status().message());
  return in;
}

absl::Status CopyBackup(FileSystem* files, const std::string& from, const BackupInfo& info, const std::string& to) {
  absl::Status status = storage::CreateDirectoryDurably(files, to);
  for (const absl::string_view name : {kManifestName, kBackupStateName}) {
    if (status.ok()) status = RemoveTree(files, storage::JoinPath(to, name));
  }
  if (!status.ok()) return status;
  const auto in = BackupStateFile::Open(files, from, OpenMode::kRead);
  if (!in.ok()) return in.status();
  const auto out = BackupStateFile::Open(files, to, OpenMode::kCreate);
  if (!out.ok()) return out.status();
  std::string bytes;
  for (uint64_t at = 0; at < info.bytes && status.ok(); at += kBackupStepBytes) {
    status = (*in)->ReadAt(at, kBackupStepBytes, &bytes);
    if (status.ok()) status = (*out)->Append(bytes);
  }
  if (status.ok()) status = (*out)->Finish();
  if (status.ok()) status = VerifyBackupState(files, to, info);
  return status.ok() ? WriteManifest(files, to, info) : status;
}

}  // namespace quorum

absl::StatusOr<BackupInfo> VerifyBackup(const std::string& backup, FileSystem* files) {
  if (files == nullptr) files = PosixFileSystem();
  absl::StatusOr<BackupInfo> info = quorum::ReadManifest(files, backup);
  if (!info.ok()) return info;
  if (absl::Status intact = quorum::VerifyBackupState(files, backup, *info); !intact.ok()) return intact;
  return info;
}

}  // namespace quorate
