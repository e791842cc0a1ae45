// File: node/log_dirs.h
//
// Checks and locks a broker's log.dirs.
//
// Blocks. Call it once for each start of the node, while holding the metadata directory's lock.
#ifndef QUORATE_NODE_LOG_DIRS_H_
#define QUORATE_NODE_LOG_DIRS_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"
#include "quorate/types.h"

namespace quorate::node {

struct LogDirs {
  struct Directory {
    std::string path;
    DirectoryId id;
  };
  struct Unavailable {
    std::string path;
    absl::Status cause;  // with a remedy
  };
  std::vector<Directory> directories;        // never empty
  std::vector<Unavailable> unavailable;      // missing, unformatted, or on a disk that fails
  std::vector<std::unique_ptr<File>> locks;  // of all but the metadata directory
};

// Each available directory must be formatted for `cluster` and this node. An error names the directory and the remedy.
absl::StatusOr<LogDirs> LockLogDirs(const NodeOptions& options, ClusterId cluster, DirectoryId metadata_directory,
                                    FileSystem* files, Clock* clock);

}  // namespace quorate::node

#endif  // QUORATE_NODE_LOG_DIRS_H_
