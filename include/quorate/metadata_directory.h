// File: quorate/metadata_directory.h
//
// These functions find the directory that holds a node's metadata log, and read the metadata from that directory.
// Node::Create finds the directory in the same way.
//
// The functions block, and any thread may call them.
#ifndef QUORATE_METADATA_DIRECTORY_H_
#define QUORATE_METADATA_DIRECTORY_H_

#include <string>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"
#include "quorate/storage_adapters.h"

namespace quorate {

// Normally returns options.metadata_dir(). The function changes nothing and takes no lock. Two cases are special.
// * metadata.log.dir isn't set, and the first entry of log.dirs has never held the metadata log. If another entry holds
//   the log, the function returns that entry. If several entries hold a log, the function fails.
// * metadata.log.dir is set and has no log, but an entry of log.dirs has a log. If this node is the only voter, the
//   function fails, because the node would otherwise start a new, empty cluster.
absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files);

// Reads the metadata of a stopped node. The result includes records that may not be committed. Fails with kInUse if the
// node is running.
absl::StatusOr<MetadataImagePtr> ReadMetadataDirectory(FileStorageOptions storage);

}  // namespace quorate

#endif  // QUORATE_METADATA_DIRECTORY_H_
