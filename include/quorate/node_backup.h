// File: quorate/node_backup.h
//
// Backups of a stopped Node: a copy of its directories, with a checksum of each file (docs/manual/backup.md).
//
// A copy made of hard links (cp -al, with -L if a partition is a symbolic link) also stays independent of its original,
// because a node copies a shared file before it changes it, or begins a new segment. Stop the node first: links to a
// running node's files are no snapshot, and delay its writes while it copies its open files.
//
// Link quorate::node. The functions block, and never change the backup. `files` may be null for PosixFileSystem().
#ifndef QUORATE_NODE_BACKUP_H_
#define QUORATE_NODE_BACKUP_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"
#include "quorate/types.h"

namespace quorate {

struct NodeBackupInfo {
  ClusterId cluster_id = {};
  NodeId node = kNoNode;
  absl::Time created = {};
  int32_t directories = 0;  // the metadata log's, and the others of log.dirs
  uint64_t bytes = 0;
};

// Whether BackUpNode has begun to write `backup`.
[[nodiscard]] bool IsNodeBackup(const std::string& backup, FileSystem* files = nullptr);

// `backup` must be missing or empty. The result is durable and verified. Fails with kInUse while the node runs.
absl::StatusOr<NodeBackupInfo> BackUpNode(const NodeOptions& options, const std::string& backup,
                                          FileSystem* files = nullptr);

// Reads the whole backup. Fails with kCorruption and the cause if it is incomplete or damaged.
absl::StatusOr<NodeBackupInfo> VerifyNodeBackup(const std::string& backup, FileSystem* files = nullptr);

// Verifies the backup, and copies it into the node's directories. These must be as many as before, and missing or
// empty. The copy has forgotten votes and producer ids, so the node starts only after FormNewQuorum or RejoinQuorum.
absl::StatusOr<NodeBackupInfo> RestoreNode(const std::string& backup, const NodeOptions& options,
                                           FileSystem* files = nullptr);

}  // namespace quorate

#endif  // QUORATE_NODE_BACKUP_H_
