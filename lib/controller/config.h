// File: controller/config.h
//
// What the controller is told once. The comments give Kafka's configuration keys.
#ifndef QUORATE_CONTROLLER_CONFIG_H_
#define QUORATE_CONTROLLER_CONFIG_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/time/time.h"
#include "base/min_isr_rule.h"
#include "config/node_defaults.h"
#include "config/property_defaults.h"
#include "quorate/broker_options.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"
#include "quorate/scram.h"
#include "quorate/types.h"

namespace quorate::controller {

struct ControllerConfig {
  ClusterId cluster_id;
  absl::Duration broker_session_timeout = config::NodeDefaults().broker_session_timeout;   // broker.session.timeout.ms
  int32_t default_partitions = config::NodeDefaults().num_partitions;                      // num.partitions
  int32_t default_replication_factor = config::NodeDefaults().default_replication_factor;  // default.replication.factor
  bool delete_topic_enable = config::NodeDefaults().delete_topics;                         // delete.topic.enable
  // unclean.leader.election.enable
  bool unclean_leader_election_enable = config::NodeDefaults().unclean_leader_election;
  int32_t min_insync_replicas = kUnsetMinIsr;  // min.insync.replicas (controller/configs.h)
  // offsets.topic.replication.factor
  int32_t offsets_replication_factor = BrokerOptions{}.offsets_topic_replication_factor;
  // transaction.state.log.replication.factor
  int32_t transactions_replication_factor = BrokerOptions{}.transaction_log_replication_factor;
  // leader.imbalance.check.interval.seconds; infinite: auto.leader.rebalance.enable is off.
  absl::Duration leader_balance_interval = config::defaults::kLeaderBalanceInterval;
  int16_t bootstrap_metadata_version = kMetadataVersionMax;  // of a new cluster
  int16_t quorate_version_max = kQuorateVersionMax;          // quorate.version.max: it is raised no further
  size_t slice_records = 500;                                // of partitions, in one decision (controller/bounds.h)
  NodeId self = kNoNode;                               // node.id: a broker in the same process is no second witness
  std::vector<ScramUser> bootstrap_users = {};         // of a new cluster: storage format --add-scram
  std::vector<std::string> controller_listeners = {};  // controller.listener.names
  size_t acls_max = limits::kAclsMax;
  size_t scram_credentials_max = limits::kScramCredentialsMax;
  size_t quota_entities_max = limits::kQuotaEntitiesMax;
  // share.coordinator.state.topic.replication.factor
  int32_t share_state_replication_factor = config::defaults::kShareStateReplicationFactor;
  ConfigMap properties = {};  // NodeOptions::properties, which bound the settings of groups
  absl::Duration replace_absent_replicas_after = config::NodeDefaults().replace_absent_replicas_after;
  bool is_broker = false;  // process.roles has both roles
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_CONFIG_H_
