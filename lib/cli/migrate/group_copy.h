// File: cli/migrate/group_copy.h
//
// Gives a quorate cluster the offsets of Kafka's consumer groups and share groups. All of the source's topics wait for
// their import there, so no consumer has used an offset that these functions replace.
//
// The functions block, and keep no state.
#ifndef QUORATE_CLI_MIGRATE_GROUP_COPY_H_
#define QUORATE_CLI_MIGRATE_GROUP_COPY_H_

#include <vector>

#include "absl/status/status.h"
#include "cli/migrate/source_cluster.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

// Finds what CopyOffsets would be refused for. It asks no coordinator, because that would create __consumer_offsets.
absl::Status CheckGroups(AdminClient& admin, const SourceCluster& source, const std::vector<BrokerVersions>& brokers);

// Deletes the offsets that an earlier run copied, and that Kafka no longer has. If Kafka's topic was created again
// meanwhile, such an offset would skip its records. CopyOffsets must follow, because a share group loses whole topics.
absl::Status DropStaleOffsets(AdminClient& admin, const SourceCluster& source);
absl::Status CopyOffsets(AdminClient& admin, const SourceCluster& source);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MIGRATE_GROUP_COPY_H_
