// File: quorate/metadata_directory.h
//
// These functions find the directory that holds a node's metadata log, and read the metadata from that directory.
// Node::Create finds the directory in the same way.
//
// The functions block, and any thread may call them.
#ifndef QUORATE_METADATA_DIRECTORY_H_
#define QUORATE_METADATA_DIRECTORY_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"
#include "quorate/node_options.h"
#include "quorate/storage_adapters.h"

namespace quorate {

// Normally returns options.metadata_dir(), which is metadata.log.dir or, by default, the first entry of log.dirs. The
// function changes nothing and takes no lock.
//
// If options.metadata_dir() has no metadata log but another directory in log.dirs has one, the result depends on
// metadata.log.dir:
// * If it isn't set, the function returns the directory that has the log. It fails if several directories have a log.
// * If it is set, the function still returns metadata.log.dir, and the node fetches the log from the voters. But the
//   function fails if this node is the only voter, because the node would start a new, empty cluster.
absl::StatusOr<std::string> FindMetadataDirectory(const NodeOptions& options, FileSystem* files);

// Returns whether a node has written a metadata log in `path`, or in an own log store that belongs to it. A missing or
// newly formatted directory has none.
absl::StatusOr<bool> HasMetadataLog(FileSystem* files, const std::string& path);

// Returns options.advertised_listeners as a node uses them on the metadata directory with this identity. Controller
// listeners without a host get the node's address in controller.quorum.voters, or else in the initial voters.
std::vector<Endpoint> AdvertisedListeners(const NodeOptions& options, const DirectoryIdentity& identity);

// Call it after FormatScramUsers, with the same path and users. It notes which of them come from
// quorate.sasl.scram.listed.users, so that the node follows an edit of that list even before its first start.
absl::Status NoteListedUsers(FileSystem* files, const std::string& path, const NodeOptions& options,
                             const std::vector<ScramUser>& users);

// Reads the metadata of a stopped node. The result includes records that may not be committed. Fails with kInUse if the
// node is running.
absl::StatusOr<MetadataImagePtr> ReadMetadataDirectory(FileStorageOptions storage);

}  // namespace quorate

#endif  // QUORATE_METADATA_DIRECTORY_H_
