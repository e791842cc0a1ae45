// File: cli/migrate/source_cluster.h
//
// Reads everything that `quorate migrate` copies from Kafka. A part that can't be read fails the whole call, so nothing
// is left behind unnoticed.
//
// The functions keep no state, and only read from the cluster.
#ifndef QUORATE_CLI_MIGRATE_SOURCE_CLUSTER_H_
#define QUORATE_CLI_MIGRATE_SOURCE_CLUSTER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

struct SourceTopic {
  struct Setting {
    std::string value;
    ConfigSource source = ConfigSource::kDefault;
  };
  std::vector<std::vector<NodeId>> replicas = {};  // of each partition
  int32_t leader_epoch = 0;                        // the highest of all partitions
  std::map<std::string, Setting> settings = {};    // all that are in force
};

struct SourceGroups {
  std::map<std::string, std::vector<OffsetWithMetadata>> offsets = {};  // only of the topics that move
  std::vector<std::string> active = {};                                 // the groups that have members
  std::vector<std::string> share_groups = {};
};

struct SourceCluster {
  std::map<std::string, SourceTopic> topics = {};
  SourceGroups groups = {};
  std::optional<std::vector<AclBinding>> acls = {};  // nullopt if Kafka has no authorizer
  std::vector<ClientQuota> quotas = {};
  std::vector<ScramUserDescription> users = {};
};

absl::StatusOr<SourceCluster> ReadSourceCluster(AdminClient& kafka, const std::vector<std::string>& excluded_topics);

// Returns the groups that have got members or committed since `source` was read. A consumer that assigns its own
// partitions is no member, so only its commits show that it runs.
absl::StatusOr<std::vector<std::string>> FindMovingGroups(AdminClient& kafka, const SourceCluster& source);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MIGRATE_SOURCE_CLUSTER_H_
