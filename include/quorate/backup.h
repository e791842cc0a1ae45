// File: quorate/backup.h
//
// Backups of an embedded quorum's state, for a StateMachine with snapshots or a DiskStateMachine
// (docs/manual/backup.md).
//
//   member->Backup("/backups/tuesday");                                     // on any running member
//   quorate::Restore("/backups/tuesday", {.path = "/var/lib/counter"});     // offline, on one member
//
// After Restore, start all members with their usual options. They found a new quorum that has the backup's state.
//
// A member takes one backup at a time, and needs to reach a leader for it. For `quorate backup create`, it keeps the
// backup in its folder outgoing-backup until the command has fetched it. A backup to the log's disk fails with
// kDiskFull below 1.5 times QuorumOptions::disk_reserve_bytes.
//
// Link quorate::quorum. The functions block, and never change the backup.
#ifndef QUORATE_BACKUP_H_
#define QUORATE_BACKUP_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/file_system.h"
#include "quorate/history.h"
#include "quorate/types.h"

namespace quorate {

struct BackupInfo {
  ClusterId cluster_id = {};
  HistoryId history = {};
  LogPosition position = {};  // the backup has the effects of all records below it
  absl::Time created = {};
  bool is_database = false;  // it has the files of a checkpoint, and so needs a DiskStateMachine
  uint64_t bytes = 0;
  uint64_t digest = 0;  // a checksum of the state
  // A program that restores it needs this QuorumOptions::host_version, and so many migrations.
  int32_t host_version = 0;
  int32_t migrations = 0;
  // A majority of the voters had the same state just before (DiskStateMachine::CaptureDatabaseDigest). False if none
  // answered or agreed in time, and for a sole voter or a state without that digest.
  bool is_confirmed = false;
  friend bool operator==(const BackupInfo&, const BackupInfo&) = default;
};

// Reads the whole backup. Fails with kCorruption and the cause if it is incomplete or damaged. `files` may be null for
// PosixFileSystem().
absl::StatusOr<BackupInfo> VerifyBackup(const std::string& backup, FileSystem* files = nullptr);

struct RestoreOptions {
  std::string path = {};  // the member's FileStorageOptions::path; missing, empty, or formatted and never used
  // If set, a backup of another cluster fails with kWrongCluster. Otherwise only the member's start refuses it.
  std::string cluster_name = {};
  FileSystem* files = nullptr;  // null: PosixFileSystem()
};

// Verifies the backup, and copies it into the directory. A refusal changes nothing. Repeat a call that was interrupted.
//
// The member's database must be empty. Every other member must be empty too, or prepared from the same backup.
// The copy takes up room until the member's first snapshot. Writes wait until a majority has the state, and the time in
// records starts from the voters' clocks again.
//
// A node with its own snapshot store has no restore. Restore its backup into a QuorumMember whose cluster_name is the
// cluster's id, and copy the data from there.
absl::StatusOr<BackupInfo> Restore(const std::string& backup, const RestoreOptions& options);

}  // namespace quorate

#endif  // QUORATE_BACKUP_H_
