// File: controller/config.h
//
// What the controller is told once. The comments give Kafka's configuration keys.
#ifndef QUORATE_CONTROLLER_CONFIG_H_
#define QUORATE_CONTROLLER_CONFIG_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/time/time.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"
#include "quorate/scram.h"
#include "quorate/types.h"

namespace quorate::controller {

struct ControllerConfig {
  ClusterId cluster_id;
  absl::Duration broker_session_timeout = absl::Seconds(9);  // broker.session.timeout.ms
  int32_t default_partitions = 1;                            // num.partitions
  int32_t default_replication_factor = 1;                    // default.replication.factor
  bool delete_topic_enable = true;                           // delete.topic.enable
  bool unclean_leader_election_enable = false;               // unclean.leader.election.enable
  int32_t min_insync_replicas = 1;                           // min.insync.replicas (controller/configs.h)
  int32_t offsets_replication_factor = 3;                    // offsets.topic.replication.factor
  int32_t transactions_replication_factor = 3;               // transaction.state.log.replication.factor
  // leader.imbalance.check.interval.seconds; infinite: auto.leader.rebalance.enable is off.
  absl::Duration leader_balance_interval = absl::Minutes(1);
  int16_t bootstrap_metadata_version = kMetadataVersionMax;  // of a new cluster
  int16_t quorate_version_max = kQuorateVersionMax;          // quorate.version.max: it is raised no further
  size_t slice_records = 500;                                // of partitions, in one decision (controller/bounds.h)
  NodeId self = kNoNode;                        // node.id: a broker in the same process is no second witness
  std::vector<ScramUser> bootstrap_users = {};  // of a new cluster: storage format --add-scram
  size_t acls_max = limits::kAclsMax;
  size_t scram_credentials_max = limits::kScramCredentialsMax;
  size_t quota_entities_max = limits::kQuotaEntitiesMax;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_CONFIG_H_
