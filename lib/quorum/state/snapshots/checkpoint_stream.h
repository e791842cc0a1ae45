// File: quorum/state/snapshots/checkpoint_stream.h
//
// Turns a checkpoint's directory into the records of a snapshot, and back (docs/internals/formats/snapshot.md). A
// checkpoint therefore travels like any snapshot, with its checksums, throttle and resumption.
//
// All calls block. Memory doesn't grow with the files' sizes.
#ifndef QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_STREAM_H_
#define QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_STREAM_H_

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/file_system.h"
#include "quorate/state_machine.h"

namespace quorate::quorum {

// The first byte of a record. A relative path follows, or the next bytes of the last file.
inline constexpr char kDirectoryRecord = 'D';
inline constexpr char kFileRecord = 'F';
inline constexpr char kBytesRecord = 'B';

// Fails unless the record names a directory or a file inside the checkpoint.
absl::Status CheckNameRecord(absl::string_view record);

// A directory that is removed with its last owner, unless it is kept for the next start. Thread-safe.
class OwnedFolder {
 public:
  OwnedFolder(FileSystem* files, std::string path) : files_(files), path_(std::move(path)) {}
  ~OwnedFolder();

  [[nodiscard]] FileSystem* files() const { return files_; }
  [[nodiscard]] const std::string& path() const { return path_; }
  void set_kept(bool kept) { kept_ = kept; }

 private:
  FileSystem* const files_;
  const std::string path_;
  std::atomic<bool> kept_{false};
};

class CheckpointSource : public SnapshotSource {
 public:
  [[nodiscard]] virtual std::shared_ptr<OwnedFolder> folder() const = 0;
};

// The source owns `directory`.
std::unique_ptr<CheckpointSource> ReadCheckpoint(FileSystem* files, std::string directory);

// Recreates the files in `directory`, which must be empty, and syncs them. Calls `progressed` after each sync.
absl::Status WriteCheckpoint(FileSystem* files, const std::string& directory, SnapshotRecords& records,
                             absl::FunctionRef<void()> progressed);

// Removes `path` and all below it, and follows no symbolic link. A missing path is no error.
absl::Status RemoveTree(FileSystem* files, const std::string& path);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_STREAM_H_
