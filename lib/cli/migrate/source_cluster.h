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
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

struct SourceSetting {
  std::string value;
  ConfigSource source = ConfigSource::kDefault;
};
using SourceSettings = std::map<std::string, SourceSetting>;

struct SourceTopic {
  Uuid id = {};
  std::vector<std::vector<NodeId>> replicas = {};  // of each partition
  int32_t leader_epoch = 0;                        // the highest of all partitions
  SourceSettings settings = {};                    // all that are in force
};

struct SourceGroups {
  std::map<std::string, std::vector<OffsetWithMetadata>> offsets = {};  // only of the topics that move
  std::vector<std::string> active = {};                                 // the groups that have members
  std::set<std::string> share_groups = {};                              // their offsets are start offsets
  std::map<std::string, std::vector<std::string>> without_start = {};   // their partitions that lack one
};

struct SourceCluster {
  std::map<std::string, SourceTopic> topics = {};
  SourceGroups groups = {};
  std::map<std::string, SourceSettings> group_settings = {};
  std::optional<std::vector<AclBinding>> acls = {};  // nullopt if Kafka has no authorizer
  std::vector<ClientQuota> quotas = {};
  std::vector<ScramUserDescription> users = {};
};

inline bool IsShareGroup(const GroupListing& group) { return group.protocol_type == "share"; }
inline bool HasMembers(const GroupListing& group) { return group.state != "Empty" && group.state != "Dead"; }
// Returns the committed offsets, or a share group's start offsets.
absl::StatusOr<std::vector<OffsetWithMetadata>> ReadOffsetsOf(AdminClient& admin, const GroupListing& group);

absl::StatusOr<SourceCluster> ReadSourceCluster(AdminClient& kafka, const std::vector<std::string>& excluded_topics);

// Returns the groups that have got members or committed since `source` was read. A consumer that assigns its own
// partitions is no member, so only its commits show that it runs.
absl::StatusOr<std::vector<std::string>> FindMovingGroups(AdminClient& kafka, const SourceCluster& source);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MIGRATE_SOURCE_CLUSTER_H_
