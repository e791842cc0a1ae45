// File: quorate/cluster_name.h
//
// As in Kafka, a cluster id may be any text, such as "my-cluster". An id printed by `quorate storage random-uuid` is
// used unchanged. Any other text is called a cluster name, and is mapped deterministically to a UUID. The nodes
// exchange only the UUID. Users still see the name that they typed, because meta.properties stores it.
//
//   auto id = quorate::ParseClusterId("my-cluster");
//   FormatDirectory(files, path, {.cluster_id = *id, …}, "my-cluster");
//
// Only the functions that take a FileSystem or a Random have side effects.
#ifndef QUORATE_CLUSTER_NAME_H_
#define QUORATE_CLUSTER_NAME_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/storage_adapters.h"
#include "quorate/types.h"

namespace quorate {

// Fails with kInvalidArgument if the text is blank, isn't printable UTF-8, or is longer than 255 bytes.
absl::StatusOr<ClusterId> ParseClusterId(absl::string_view text);

// Whether the id was derived from a cluster name. Derived ids are UUIDs of version 8, and random ids have version 4.
[[nodiscard]] inline bool IsMadeFromText(const ClusterId& id) {
  constexpr uint64_t kVersionMask = 0xF000, kVersion8 = 0x8000;
  return (id.value().high() & kVersionMask) == kVersion8;
}

// Returns an id for storage that starts empty. Draw a new one each time, so that the quorum notices a lost disk.
[[nodiscard]] DirectoryId NewDirectoryId(Random& random);

// Like FormatDirectory in storage_adapters.h, but also stores the cluster name. `identity.cluster_id` must equal
// ParseClusterId(cluster_name).
absl::Status FormatDirectory(FileSystem* files, const std::string& path, const DirectoryIdentity& identity,
                             const std::string& cluster_name);

// Returns the cluster name stored in a formatted directory, or the id as text if there is none. Fails with
// kNotFormatted, or with an error of ReadDirectoryIdentity.
absl::StatusOr<std::string> ReadClusterName(FileSystem* files, const std::string& path);

}  // namespace quorate

#endif  // QUORATE_CLUSTER_NAME_H_
