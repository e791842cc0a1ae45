// File: quorum/admin/recovery/replica_copy.h
//
// Sets a stopped replica's log aside, as a data directory that `quorate member inspect` and `member recover` take.
//
// All calls block.
#ifndef QUORATE_QUORUM_ADMIN_RECOVERY_REPLICA_COPY_H_
#define QUORATE_QUORUM_ADMIN_RECOVERY_REPLICA_COPY_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "quorate/storage_adapters.h"

namespace quorate::quorum {

inline constexpr size_t kRecoveryReadBytes = 4u << 20;

struct StoppedLog {
  LogPosition start;
  Offset end;
  absl::FunctionRef<absl::StatusOr<std::vector<Batch>>(Offset from)> read;
};

absl::Status VisitLog(const StoppedLog& log, absl::FunctionRef<absl::Status(const std::vector<Batch>&)> visit);

// A path in `directory` that doesn't exist yet: "before-recovery", then `suffix`, and a number if that is taken.
absl::StatusOr<std::string> PathForOldReplica(FileSystem* files, const std::string& directory,
                                              absl::string_view suffix = "");
// Copies those files that belong to a replica. A broker's partitions don't, and a database doesn't.
absl::Status CopyReplicaFiles(FileSystem* files, const std::string& from, const std::string& to);
// For a log in another store. `to` is a data directory with an unused log.
absl::Status CopyLogInto(FileStorageOptions to, const StoppedLog& log, const std::optional<ElectionState>& vote = {});

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_RECOVERY_REPLICA_COPY_H_
