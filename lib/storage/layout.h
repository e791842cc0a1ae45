// What lies in a data directory, and the few moves by which files come and go.
//
//   meta.properties           who it belongs to; written last by format: its presence means "formatted"
//   bootstrap.checkpoint      the voter set that the quorum starts with, if any
//   quorum-state              epoch and vote, two slots                    docs/internals/formats/election-state.md
//   checkpoint                how far the log is durable, two slots        docs/internals/formats/checkpoint.md
//   <20 digits>.log           segments, named by their first offset        docs/internals/formats/segment.md
//   *.checkpoint, *.part      snapshots (see below)                docs/internals/formats/snapshot.md
//   starts                    how the last starts ended                    start_ledger.h
//   lost-tail                 where the log ended before it lost records   lost_tail.h
//   accept-loss               an operator gives up damaged records         docs/internals/repair.md
//   *.log.cut-at-<offset>     the segments as they were before damaged records were given up
//   scram-users, tls-stores   what a start needs of the metadata, if any   cluster/auth/scram_users.h,
//   cluster/auth/node_tls.h scram-listed              the configured users' credentials, if any
//   cluster/auth/listed_users.h log-dirs                  the data directories of the last start node/former_log_dirs.h
//   pending-restore/          a backup, until the first snapshot has it    quorum/admin/recovery/prepared_restore.h
//   role-*, own-log           who has written the directory                directory_marks.h
//   .lock                     held while the directory is in use
//   *.tmp                     files under construction: worthless after a crash, removed at the next start
//   quorate-*                 not ours: records of partitions may lie in the same directory, and are in use already
//
// Everything but *.tmp, snapshots, `starts` and `lost-tail` exists from format on; a file that is missing later is a
// fault and never a reason to start afresh (rules M-39, F-D15).
#ifndef QUORATE_STORAGE_LAYOUT_H_
#define QUORATE_STORAGE_LAYOUT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/file_system.h"
#include "quorate/storage.h"
#include "quorate/types.h"

namespace quorate::storage {

inline constexpr absl::string_view kMetaPropertiesName = "meta.properties";
inline constexpr absl::string_view kBootstrapName = "bootstrap.checkpoint";
inline constexpr absl::string_view kElectionStateName = "quorum-state";
inline constexpr absl::string_view kCheckpointName = "checkpoint";
inline constexpr absl::string_view kLockName = ".lock";
inline constexpr absl::string_view kStartsName = "starts";
inline constexpr absl::string_view kLostTailName = "lost-tail";
inline constexpr absl::string_view kAcceptLossName = "accept-loss";
inline constexpr absl::string_view kPreparedSegmentName = "next-segment.tmp";
inline constexpr absl::string_view kTemporarySuffix = ".tmp";
inline constexpr absl::string_view kSpareSegmentSuffix = ".spare.tmp";  // follows a trimmed segment's name
inline constexpr absl::string_view kRecordsPrefix = "quorate-";
inline constexpr absl::string_view kSegmentSuffix = ".log";
inline constexpr absl::string_view kSnapshotTemporarySuffix = ".checkpoint.tmp";

// Headers and slots fill whole blocks of this size, so that writing one can't tear its neighbour.
inline constexpr size_t kBlockBytes = 4096;

std::string JoinPath(absl::string_view directory, absl::string_view name);
std::string SegmentName(Offset base);
// nullopt for a name that isn't a segment's.
std::optional<Offset> ParseSegmentName(absl::string_view name);

// kCorruption. `what` is a clause: "the CRC is 1, the header says 2". The remedy is appended.
absl::Status CorruptionError(absl::string_view path, absl::string_view what);

// The whole file. `size_max` bounds what is read from a disk that may hold anything.
absl::StatusOr<std::string> ReadFile(FileSystem* files, const std::string& path, uint64_t size_max);
// Like ReadFile, but a missing file is empty. Any other failure stays one, so that it doesn't switch a guard off.
absl::StatusOr<std::string> ReadFileIfPresent(FileSystem* files, const std::string& path, uint64_t size_max);
// Makes `path` hold `contents`, durably; not atomic, and the name isn't synced.
absl::Status WriteFile(FileSystem* files, const std::string& path, absl::string_view contents);
// Replaces (or creates) `name` atomically and durably: temporary, sync, rename, sync of the directory.
absl::Status ReplaceFile(FileSystem* files, const std::string& directory, absl::string_view name,
                         absl::string_view contents);

// ---- Snapshot names -------------------------------------------------------------------------------------------------
//
// The names of snapshots in a data directory. They carry all that must be known before a file is read.
//
//   00000000000000001000-0000000007.checkpoint          finished; Kafka's form: end offset, then epoch (KIP-630)
//   00000000000000001000-0000000007.3.checkpoint.tmp    this node's own, being written: worthless after a crash
//   00000000000000001000-0000000007-0000000000010000-6c40df5f0b497347.part
//                                                       being received: end, epoch, size and digest of the whole
//
// What is expected of a file that is being received stands in its name, because a name comes into being with its
// file and can't be torn, and a second file beside it could be lost or be another one's.

inline constexpr absl::string_view kSnapshotSuffix = ".checkpoint";
inline constexpr absl::string_view kPartialSuffix = ".part";

std::string SnapshotName(LogPosition id);
// `number` tells attempts of one life of the process apart.
std::string TemporarySnapshotName(LogPosition id, uint64_t number);
std::string PartialSnapshotName(const SnapshotInfo& info);

// nullopt for anything that the above don't write.
std::optional<LogPosition> ParseSnapshotName(absl::string_view name);
std::optional<SnapshotInfo> ParsePartialSnapshotName(absl::string_view name);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_LAYOUT_H_
