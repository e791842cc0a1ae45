// File: quorum/state/snapshots/incoming_checkpoint.h
//
// Writes a peer's checkpoint straight into the database's files, and resumes after a crash.
//
// The files are synced in steps. After each step, a journal gets the position and the new framing
// (docs/internals/formats/snapshot.md). Each whole entry of the journal therefore describes durable bytes.
//
// All calls block, and come from one thread at a time. After an error the object must be discarded.
#ifndef QUORATE_QUORUM_STATE_SNAPSHOTS_INCOMING_CHECKPOINT_H_
#define QUORATE_QUORUM_STATE_SNAPSHOTS_INCOMING_CHECKPOINT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorum/state/snapshots/checkpoint_layout.h"
#include "storage/snapshot_format.h"

namespace quorate::quorum {

class IncomingCheckpoint {
 public:
  IncomingCheckpoint(std::shared_ptr<OwnedFolder> folder, const SnapshotInfo& info);

  // One of these two comes first. Resume fails with kCorruption or NotFound if the folder is of no use.
  absl::Status Begin(uint64_t session_records);
  absl::Status Resume(uint64_t bytes_max);

  // All is durable once the last byte is appended.
  absl::Status Append(absl::string_view bytes);
  // Reads up to `bytes_max` bytes back. True: all are read, and have the sender's digest (M-23).
  absl::StatusOr<bool> CheckSome(uint64_t bytes_max);

  [[nodiscard]] const SnapshotInfo& info() const { return info_; }
  [[nodiscard]] std::shared_ptr<const CheckpointLayout> layout() const { return layout_; }

 private:
  void MakeLayout(uint64_t session_records);
  absl::Status OpenJournal(OpenMode mode);
  absl::Status ReplayJournal(uint64_t bytes_max);
  absl::Status CheckSizes() const;
  absl::Status RemoveStrays() const;
  absl::Status Create(const CheckpointLayout::Entry& entry);
  absl::Status Write(absl::string_view bytes);
  absl::Status EndStep();

  const std::shared_ptr<OwnedFolder> folder_;
  FileSystem* const files_;
  const SnapshotInfo info_;
  std::shared_ptr<CheckpointLayout> layout_;
  std::unique_ptr<File> journal_;
  uint64_t journal_bytes_ = 0;
  uint64_t durable_bytes_ = 0;
  size_t durable_framing_ = 0;
  std::unique_ptr<File> file_;  // of the last entry; null if it has no unsynced change
  std::set<std::string> unsynced_directories_;
  storage::SnapshotDigest digest_;
  uint64_t checked_bytes_ = 0;
  std::unique_ptr<SnapshotReader> reader_;
  std::string piece_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SNAPSHOTS_INCOMING_CHECKPOINT_H_
