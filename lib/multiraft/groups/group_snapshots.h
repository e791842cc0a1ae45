// File: multiraft/groups/group_snapshots.h
//
// A group's snapshots: the usual files, in a folder that exists only once the group needs it. The folder is named after
// the group and its replica's directory id, so a group that is created again never sees the files of its former life.
#ifndef QUORATE_MULTIRAFT_GROUPS_GROUP_SNAPSHOTS_H_
#define QUORATE_MULTIRAFT_GROUPS_GROUP_SNAPSHOTS_H_

#include <memory>
#include <string>

#include "quorate/storage.h"
#include "storage/file_snapshot_store.h"

namespace quorate::multiraft {

std::string FolderName(const ClusterId& group, const DirectoryId& directory);

// `place.directory` is the group's folder, which lies directly in `parent`.
std::unique_ptr<SnapshotStore> NewGroupSnapshots(storage::SnapshotPlace place, std::string parent, StoreOwner owner);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_GROUPS_GROUP_SNAPSHOTS_H_
