// File: multiraft/groups/group_catalog.h
//
// Which groups a host has: it creates, lists and deletes their replicas, hands out their stores, and tells the
// application's watcher.
//
// Each life of a replica has a directory id of its own. To its group, a replica that is deleted and comes back is
// therefore a lost disk, which the rules of raft/history.h cover.
//
// Thread-safe. Callbacks run once, on any thread, possibly inside the call.
#ifndef QUORATE_MULTIRAFT_GROUPS_GROUP_CATALOG_H_
#define QUORATE_MULTIRAFT_GROUPS_GROUP_CATALOG_H_

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/stoppable_executor.h"
#include "multiraft/budgets/sparing_files.h"
#include "multiraft/log/shared_log.h"
#include "quorate/quorum_host.h"

namespace quorate::multiraft {

using Done = absl::AnyInvocable<void(absl::Status) &&>;

class GroupCatalog {
 public:
  // All pointers outlive the catalog. The lanes stop before it is destroyed.
  struct Parts {
    SharedLog* log = nullptr;
    NodeId self = kNoNode;
    FileStorageOptions storage = {};  // with nothing null
    Random* random = nullptr;
    StoppableExecutor* disk = nullptr;
    StoppableExecutor* application = nullptr;
  };
  struct Stores {
    Definition definition;
    std::string folder;
    std::unique_ptr<LogStore> log;
    std::unique_ptr<ElectionStateStore> votes;
    std::unique_ptr<SnapshotStore> snapshots;
  };
  static constexpr absl::string_view kFolder = "groups";
  static constexpr absl::string_view kCheckpointFolder = "checkpoints";  // in a replica's folder, by default

  explicit GroupCatalog(Parts parts);

  // After the log is open. It finishes the deletions that a crash has interrupted. Blocks.
  absl::Status Open();

  // Without a directory id in `definition`, each replica gets a random one. An id may serve only a group's first
  // replica on this host.
  void Create(absl::Span<const ClusterId> groups, const Definition& definition, Done done);
  // Another host wants this one in its group. A deleted replica comes back only as an observer.
  void Accept(const ClusterId& group, const Definition& definition);
  // With `generation`, it refuses a replica of any other.
  void Delete(const ClusterId& group, Done done, std::optional<uint32_t> generation = std::nullopt);
  // The group still wants this host, but gave the seat to another disk. Delete then replaces the replica by a new one.
  void NoteDisplaced(DirectoryId replica);
  // `reached` is an epoch that the group is known to have had. With it, `accept_loss` also allows an empty replica.
  void Recover(const ClusterId& group, bool accept_loss, Done done, std::optional<Epoch> reached = std::nullopt);
  // Fails with kChangePending while earlier changes of the group aren't durable yet; see Sync.
  absl::StatusOr<Stores> TakeStores(const ClusterId& group, bool accepts_loss = false);
  void Sync(Done done);

  // A backup waits beside the groups' folders until its founder exists. KeepRestore moves the folder `backup` there.
  // PlaceRestore hands it to a replica that is about to open. These block.
  absl::Status KeepRestore(const ClusterId& group, const std::string& backup);
  [[nodiscard]] bool HasRestore(const ClusterId& group) const;
  absl::Status PlaceRestore(const ClusterId& group, const Stores& stores);
  [[nodiscard]] std::vector<ClusterId> ListRestores() const;
  absl::Status DropRestore(const ClusterId& group);

  [[nodiscard]] std::optional<Definition> Find(const ClusterId& group) const;  // also a tombstone
  [[nodiscard]] LogPosition LogEndOf(const ClusterId& group) const;
  [[nodiscard]] std::vector<ClusterId> Groups() const;
  [[nodiscard]] std::string FolderOf(const ClusterId& group, const DirectoryId& directory) const;
  // The end of the replica's log, with the newest epoch that it has stored. Zero if it has stored nothing.
  [[nodiscard]] LogPosition Reach(const ClusterId& group) const;
  void Watch(absl::AnyInvocable<void(const GroupEvent&)> watcher);
  // Only for the watcher: the replica that its event is about. The group may have a newer one by now.
  [[nodiscard]] DirectoryId ToldOf(const ClusterId& group) const { return told_.at(group).directory; }
  void Announce(GroupEvent event, DirectoryId directory);
  void StopWatching() { is_stopping_ = true; }  // a call under way goes on

 private:
  struct Told {
    DirectoryId directory;
    GroupEvent::Kind kind = GroupEvent::Kind::kAdded;
  };

  [[nodiscard]] std::string RestoreOf(const ClusterId& group) const;
  void Define(SharedLog::Change& change, const ClusterId& group, Definition definition);
  absl::Status RemoveFolder(const ClusterId& group, const DirectoryId& replica);  // blocks
  void Tell(GroupEvent event, const DirectoryId& directory);

  const Parts parts_;
  const std::string folder_;
  SparingFiles files_;
  std::atomic<bool> is_stopping_{false};
  // The log's lock guards these.
  size_t live_groups_ = 0;
  std::set<DirectoryId> displaced_;

  // The application's lane has these.
  absl::AnyInvocable<void(const GroupEvent&)> watcher_;
  std::map<ClusterId, Told> told_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_GROUP_CATALOG_H_
