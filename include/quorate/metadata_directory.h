// File: quorate/metadata_directory.h
//
// Finds the directory of a node's metadata log, as Node::Create does, and reads the metadata in it.
//
// Blocking; any thread.
#ifndef QUORATE_METADATA_DIRECTORY_H_
#define QUORATE_METADATA_DIRECTORY_H_

#include <string>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"
#include "quorate/storage_adapters.h"

namespace quorate {

// Returns options.metadata_dir(), unless metadata.log.dir isn't set, the first of log.dirs has never held the log, and
// another one holds it. Fails if the choice is ambiguous, or if the node would bootstrap a new cluster beside the log
// of its old one. It changes nothing and takes no lock.
absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files);

// The metadata of a stopped node, including records that may be uncommitted. kInUse: the node is running.
absl::StatusOr<MetadataImagePtr> ReadMetadataDirectory(FileStorageOptions storage);

}  // namespace quorate

#endif  // QUORATE_METADATA_DIRECTORY_H_
