// File: quorate/metadata_directory.h
//
// Finds the directory of a node's metadata log, as Node::Create does. It changes nothing and takes no lock.
//
// Blocking; any thread.
#ifndef QUORATE_METADATA_DIRECTORY_H_
#define QUORATE_METADATA_DIRECTORY_H_

#include <string>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"

namespace quorate {

// Returns options.metadata_dir(), unless metadata.log.dir isn't set, the first of log.dirs has never held the log, and
// another one holds it. Fails if the choice is ambiguous, or if the node would bootstrap a new cluster beside the log
// of its old one.
absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files);

}  // namespace quorate

#endif  // QUORATE_METADATA_DIRECTORY_H_
