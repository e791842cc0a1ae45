// File: quorate/stopped_host.h
//
// What `quorate member inspect`, `member recover` and `backup restore` do to the directory of a QuorumHost that doesn't
// run. Each call concerns one group, and leaves the host's other groups as they are.
//
// Link quorate::multiraft. The methods block. One thread at a time.
#ifndef QUORATE_STOPPED_HOST_H_
#define QUORATE_STOPPED_HOST_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/backup.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate {

// Whether a QuorumHost has run with this storage.path. `files` may be null for PosixFileSystem().
[[nodiscard]] bool IsHostDirectory(const std::string& path, FileSystem* files = nullptr);

struct StoredReplica {
  ClusterId group = {};
  uint32_t generation = 0;
  LogPosition log_end = {};  // of the newest generation's replicas, recover the one with the highest
};

struct GroupRestoreOptions {
  bool replace = false;  // erases this host's replica of the group, if it has one
  // It must be above the group's generation on all hosts. Unset: one above that of this host's replica,
  // without which the call is refused.
  std::optional<uint32_t> generation = {};
};

class StoppedHost {
 public:
  // Locks the directory, and recovers its log as a start does. Fails with kInUse while the host runs.
  static absl::StatusOr<std::unique_ptr<StoppedHost>> Open(const std::string& path, FileSystem* files = nullptr);
  virtual ~StoppedHost() = default;

  [[nodiscard]] virtual NodeId id() const = 0;
  [[nodiscard]] virtual const std::string& cluster_name() const = 0;
  [[nodiscard]] virtual std::vector<StoredReplica> Replicas() const = 0;  // sorted by group

  // QuorumHost::RecoverGroup. Returns the first epoch of the recovered group.
  virtual absl::StatusOr<Epoch> RecoverGroup(ClusterId group, bool accept_loss = false) = 0;
  // Sets aside a replica that the recovery with this first epoch has left behind, so that its group can add this host
  // again. Returns the path of a member's directory with the old log and snapshots, which may hold the last copy of
  // some writes. A database isn't copied.
  virtual absl::StatusOr<std::string> RejoinGroup(ClusterId group, Epoch epoch) = 0;
  // Makes this host the only voter of a new generation of the group, which begins with the backup's state. The group's
  // database must be empty. A host that is then added drops its older replica. Returns the generation. Repeat a call
  // that was interrupted.
  virtual absl::StatusOr<uint32_t> RestoreGroup(ClusterId group, const std::string& backup,
                                                const GroupRestoreOptions& options = {}) = 0;
};

}  // namespace quorate

#endif  // QUORATE_STOPPED_HOST_H_
