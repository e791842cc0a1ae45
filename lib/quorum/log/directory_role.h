// File: quorum/log/directory_role.h
//
// Keeps each kind of member out of the others' directories. Their files have the same formats, so it would otherwise
// write its records into a log that another state machine reads. A QuorumHost has its own check, and its own layout.
//
// Null for `files` means PosixFileSystem(). The functions block, and any thread may call them.
#ifndef QUORATE_QUORUM_LOG_DIRECTORY_ROLE_H_
#define QUORATE_QUORUM_LOG_DIRECTORY_ROLE_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/file_system.h"

namespace quorate {
namespace quorum {

// In a member's directory: the backup from which the next start restores it (prepared_restore.h).
inline constexpr absl::string_view kRestoreFolder = "pending-restore";

}  // namespace quorum

// A Node may become a ClusterMember, so the two have one role.
enum class DirectoryRole : uint8_t { kMember, kCluster };

// Fails if the directory's mark, or else its contents, show another role. It changes nothing.
absl::Status CheckDirectoryRole(FileSystem* files, const std::string& path, DirectoryRole role);

// Call it while holding the directory's lock. A disk that takes no file only postpones the mark.
void MarkDirectoryRole(FileSystem* files, const std::string& path, DirectoryRole role);

}  // namespace quorate

#endif  // QUORATE_QUORUM_LOG_DIRECTORY_ROLE_H_
