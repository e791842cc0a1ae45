#include "broker/quorum_admin/outgoing_backup.h"

#include <utility>

#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/snapshots/checkpoint_stream.h"

namespace quorate::commands {
namespace {

// A command asks for the next part as soon as it has stored one.
constexpr absl::Duration kAbandonedAfter = absl::Seconds(30);

}  // namespace

OutgoingBackup::OutgoingBackup(FileSystem* files, const std::string& directory,
                               std::shared_ptr<StoppableExecutor> executor)
    : files_(files), folder_(directory + "/outgoing-backup"), executor_(std::move(executor)) {}

absl::StatusOr<uint64_t> OutgoingBackup::Begin(Take take) {
  if (exists_) {
    return MakeError(Reason::kInUse, Outcome::kNotApplied,
                     "another backup is under way here. An interrupted one is dropped 30 s after it was taken");
  }
  if (absl::Status removed = quorum::RemoveTree(files_, folder_); !removed.ok()) return removed;
  exists_ = true;
  result_.reset();
  asked_at_ = SystemClock()->Now();
  take(folder_, [this, executor = executor_, number = ++number_](const absl::StatusOr<BackupInfo>& taken) {
    executor->Post([this, number, status = taken.status()] {
      result_ = status;
      RemoveIfAbandoned(number);
    });
  });
  return number_;
}

absl::StatusOr<std::optional<quorum::BackupPart>> OutgoingBackup::Read(uint64_t number, uint64_t position) {
  if (!exists_ || number != number_)
    return MakeError(Reason::kRefused, Outcome::kNotApplied, "the server has dropped the backup: repeat the command");
  asked_at_ = SystemClock()->Now();
  if (!result_.has_value()) return std::nullopt;
  absl::StatusOr<quorum::BackupPart> part =
      result_->ok() ? quorum::ReadBackupPart(files_, folder_, position) : *result_;
  if (!part.ok() || part->manifest.has_value()) Remove();
  if (!part.ok()) return part.status();
  return *std::move(part);
}

void OutgoingBackup::Remove() {
  exists_ = false;
  quorum::RemoveTree(files_, folder_).IgnoreError();  // the next backup tries again
}

void OutgoingBackup::RemoveIfAbandoned(uint64_t number) {
  if (!exists_ || number != number_) return;
  if (SystemClock()->Now() >= asked_at_ + kAbandonedAfter) return Remove();
  executor_->PostAt(asked_at_ + kAbandonedAfter, [this, number] { RemoveIfAbandoned(number); });
}

}  // namespace quorate::commands
