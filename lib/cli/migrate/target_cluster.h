// File: cli/migrate/target_cluster.h
//
// Gives a quorate cluster the topics, offsets, quotas and ACLs that were read from Kafka. The topics wait for their
// import (quorate/migration.h). While they wait, every step may be repeated.
//
// The methods block, and only one thread at a time may call them.
#ifndef QUORATE_CLI_MIGRATE_TARGET_CLUSTER_H_
#define QUORATE_CLI_MIGRATE_TARGET_CLUSTER_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "cli/migrate/source_cluster.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

class TargetCluster {
 public:
  // The arguments must outlive this object. The replicas in `source` have this cluster's broker ids.
  TargetCluster(const Context& context, const ConnectionArgs& connection, AdminClient& admin,
                const SourceCluster& source)
      : context_(context), connection_(connection), admin_(admin), source_(source) {}

  // Checks that the cluster can take everything, and changes nothing. Call it before Fill.
  absl::Status Check();
  // Gives a dry run the warnings that Fill would print.
  absl::Status WarnOfLostSettings();
  absl::Status Fill();

 private:
  using Settings = std::map<std::string, SourceSettings>;  // by topic or group

  absl::Status CheckAcls();
  absl::Status CheckBrokers();
  absl::Status FindNewTopics();
  absl::Status CheckNoneRevoked();  // after FindNewTopics
  absl::Status CreateTopics(bool validate_only);
  absl::Status AwaitTopics(const BrokerVersions& broker);
  absl::Status CopySettings(const Settings& settings, ConfigResource::Type type, bool validate_only);
  absl::Status AlterSettings(const ResourceChange& change, bool validate_only);
  absl::Status StoreTopicIds();
  absl::Status CopyQuotas(bool validate_only);
  absl::Status CopyAcls();

  const Context& context_;
  const ConnectionArgs& connection_;
  AdminClient& admin_;
  const SourceCluster& source_;
  std::vector<BrokerVersions> brokers_;
  std::vector<NewTopic> new_topics_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MIGRATE_TARGET_CLUSTER_H_
