// File: cluster/replication/replicas_options.h
//
// The settings of a node's replicas. An application's shards obey those of the ISR rules.
#ifndef QUORATE_CLUSTER_REPLICATION_REPLICAS_OPTIONS_H_
#define QUORATE_CLUSTER_REPLICATION_REPLICAS_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/time/time.h"
#include "cluster/partition/adaptive_timeout.h"
#include "config/group_settings.h"
#include "config/property_defaults.h"
#include "quorate/broker_options.h"
#include "quorate/types.h"

namespace quorate {
class ResponseBudget;
}  // namespace quorate

namespace quorate::broker {

struct ReplicasOptions {
  NodeId self = kNoNode;
  bool rack_aware_reads = false;                         // replica.selector.class
  std::shared_ptr<ResponseBudget> response_budget = {};  // limits consumers' fetch responses; null means no limit
  absl::Duration request_timeout = absl::Seconds(30);    // for requests to the controller and other brokers
  absl::Duration replica_lag_time_max = BrokerOptions{}.replica_lag_time_max;
  partition::SilenceBounds silence = {};  // quorate.broker.silence.{min,max}.ms
  absl::Duration fetch_wait_max = BrokerOptions{}.replica_fetch_wait_max;
  absl::Duration fetch_backoff = BrokerOptions{}.replica_fetch_backoff;
  int32_t fetch_min_bytes = BrokerOptions{}.replica_fetch_bytes_min;
  int32_t fetch_response_max_bytes = BrokerOptions{}.replica_fetch_response_bytes_max;
  int32_t fetch_partition_max_bytes = BrokerOptions{}.replica_fetch_bytes_max;
  int32_t client_fetch_max_bytes = BrokerOptions{}.fetch_bytes_max;  // fetch.max.bytes: per response to a consumer
  absl::Duration producer_id_expiration = BrokerOptions{}.producer_id_expiration;
  absl::Duration retention_check_interval = BrokerOptions{}.retention_check_interval;
  absl::Duration compaction_check_interval = BrokerOptions{}.compaction_check_interval;
  size_t fetch_sessions_max = static_cast<size_t>(BrokerOptions{}.fetch_sessions_max);
  uint64_t fetch_sessions_bytes_max = UINT64_MAX;  // of all consumers' sessions
  uint64_t coordinator_state_bytes = UINT64_MAX;   // of all coordinators, and of share groups' sessions
  absl::Duration groups_commit_timeout = BrokerOptions{}.offsets_commit_timeout;
  absl::Duration transaction_timeout_max = BrokerOptions{}.transaction_timeout_max;
  absl::Duration transactional_id_expiration = BrokerOptions{}.transactional_id_expiration;
  absl::Duration transactional_id_eviction = config::defaults::kTransactionalIdEviction;
  // quorate.stray.delete.delay.ms; infinite means never
  absl::Duration stray_delete_delay = config::defaults::kStrayDeleteDelay;
  uint64_t producer_state_bytes = 256u << 20;  // quorate.producer.state.bytes
  absl::Duration producer_retry_window = config::defaults::kProducerRetryWindow;
  config::GroupSettings share_defaults = {};
  int64_t share_sessions_max = config::defaults::kShareSessionsMax;
  absl::Duration share_write_timeout = config::defaults::kShareWriteTimeout;
};

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REPLICATION_REPLICAS_OPTIONS_H_
