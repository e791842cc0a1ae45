// File: quorum/checkpoint_stream.h
//
// Turns a checkpoint's directory into the records of a snapshot, and back (docs/internals/formats/snapshot.md). A
// checkpoint therefore travels like any snapshot, with its checksums, throttle and resumption.
//
// All calls block. Memory doesn't grow with the files' sizes.
#ifndef QUORATE_QUORUM_CHECKPOINT_STREAM_H_
#define QUORATE_QUORUM_CHECKPOINT_STREAM_H_

#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "quorate/file_system.h"
#include "quorate/state_machine.h"

namespace quorate::quorum {

// The source owns `directory`, and removes it when it is destroyed.
std::unique_ptr<SnapshotSource> ReadCheckpoint(FileSystem* files, std::string directory);

// Recreates the files in `directory`, which must be empty, and syncs them. Calls `progressed` after each sync.
absl::Status WriteCheckpoint(FileSystem* files, const std::string& directory, SnapshotRecords& records,
                             absl::FunctionRef<void()> progressed);

// Removes `path` and all below it, and follows no symbolic link. A missing path is no error.
absl::Status RemoveTree(FileSystem* files, const std::string& path);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CHECKPOINT_STREAM_H_
