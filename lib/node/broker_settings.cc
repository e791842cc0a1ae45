#include "node/broker_settings.h"

#include <algorithm>
#include <cstdint>

#include "base/memory_budget.h"
#include "cluster/reports/broker_probes.h"
#include "config/option_fields.h"
#include "metadata/min_isr.h"

namespace quorate::node {

controller::ControllerConfig ControllerConfigOf(const NodeOptions& options, const ClusterId& cluster_id,
                                                std::vector<ScramUser> first_users) {
  controller::ControllerConfig config;
  config.cluster_id = cluster_id;
  config.bootstrap_users = std::move(first_users);
  config.self = options.id;
  config.controller_listeners = options.controller_listener_names;
  config.broker_session_timeout = options.broker_session_timeout;
  config.default_partitions = options.num_partitions;
  config.default_replication_factor = options.default_replication_factor;
  config.delete_topic_enable = options.delete_topics;
  config.unclean_leader_election_enable = options.unclean_leader_election;
  config.quorate_version_max = options.quorate_version_max;
  const auto number = [&](absl::string_view key) { return config::BrokerNumber(options.properties, key); };
  if (options.properties.contains(metadata::kMinIsrKey))
    config.min_insync_replicas = static_cast<int32_t>(number(metadata::kMinIsrKey));
  config.is_broker = options.is_broker;
  config.offsets_replication_factor = options.broker.offsets_topic_replication_factor;
  config.transactions_replication_factor = options.broker.transaction_log_replication_factor;
  config.replace_absent_replicas_after = options.replace_absent_replicas_after;
  config.leader_balance_interval = number("auto.leader.rebalance.enable") == 0
                                       ? absl::InfiniteDuration()
                                       : absl::Seconds(number("leader.imbalance.check.interval.seconds"));
  config.share_state_replication_factor =
      static_cast<int32_t>(number("share.coordinator.state.topic.replication.factor"));
  config.properties = options.properties;
  return config;
}

broker::ReplicasOptions ReplicasOptionsOf(const NodeOptions& options, const config::Values& properties) {
  broker::ReplicasOptions replicas;
  replicas.self = options.id;
  // Any non-empty value means the rack-aware selector, because config validation rejects every other selector class.
  const auto selector = properties.find("replica.selector.class");
  replicas.rack_aware_reads = selector != properties.end() && !selector->second.empty();
  replicas.replica_lag_time_max = options.broker.replica_lag_time_max;
  replicas.silence = SilenceBoundsOf(options);
  // Enforce a minimum wait and size. Otherwise the leader responds at once, and an idle follower spins.
  replicas.fetch_wait_max = std::max(options.broker.replica_fetch_wait_max, absl::Milliseconds(10));
  replicas.fetch_backoff = options.broker.replica_fetch_backoff;
  replicas.fetch_min_bytes = std::max<int32_t>(options.broker.replica_fetch_bytes_min, 1);
  replicas.fetch_response_max_bytes = std::max<int32_t>(options.broker.replica_fetch_response_bytes_max, 1);
  replicas.fetch_partition_max_bytes = options.broker.replica_fetch_bytes_max;
  replicas.client_fetch_max_bytes = options.broker.fetch_bytes_max;
  replicas.producer_id_expiration = options.broker.producer_id_expiration;
  replicas.producer_state_bytes =
      static_cast<uint64_t>(config::BrokerNumber(properties, "quorate.producer.state.bytes"));
  if (replicas.producer_state_bytes == 0) replicas.producer_state_bytes = MemoryBudget::OfProcess().producers();
  replicas.coordinator_state_bytes =
      static_cast<uint64_t>(config::BrokerNumber(properties, "quorate.coordinator.state.bytes"));
  if (replicas.coordinator_state_bytes == 0)
    replicas.coordinator_state_bytes = MemoryBudget::OfProcess().coordinators();
  replicas.transactional_id_eviction =
      absl::Milliseconds(config::BrokerNumber(properties, "quorate.transactional.id.eviction.ms"));
  replicas.producer_retry_window =
      absl::Milliseconds(config::BrokerNumber(properties, "quorate.producer.retry.window.ms"));
  replicas.fetch_sessions_max = static_cast<size_t>(options.broker.fetch_sessions_max);
  replicas.fetch_sessions_bytes_max = MemoryBudget::OfProcess().one_message();  // a session keeps its request
  replicas.retention_check_interval = options.broker.retention_check_interval;
  replicas.compaction_check_interval = options.broker.compaction_check_interval;
  replicas.groups_commit_timeout = options.broker.offsets_commit_timeout;
  replicas.transaction_timeout_max = options.broker.transaction_timeout_max;
  replicas.transactional_id_expiration = options.broker.transactional_id_expiration;
  replicas.share_defaults = config::GroupDefaults(properties);
  replicas.share_sessions_max = config::BrokerNumber(properties, "group.share.max.share.sessions");
  replicas.share_write_timeout =
      absl::Milliseconds(config::BrokerNumber(properties, "share.coordinator.write.timeout.ms"));
  const int64_t stray_delay_ms = config::BrokerNumber(properties, "quorate.stray.delete.delay.ms");
  replicas.stray_delete_delay = stray_delay_ms < 0 ? absl::InfiniteDuration() : absl::Milliseconds(stray_delay_ms);
  return replicas;
}

std::vector<FeatureRange> SupportedFeatures() {
  return {{std::string(kMetadataVersionFeature), kMetadataVersionMin, kMetadataVersionMax},
          {std::string(kQuorateVersionFeature), kQuorateVersionMin, kQuorateVersionMax}};
}

}  // namespace quorate::node
