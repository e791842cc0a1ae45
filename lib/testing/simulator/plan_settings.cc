#include "testing/simulator/plan_settings.h"

#include <algorithm>

namespace quorate::testing::simulator {

Latencies LatenciesOf(const SimulationConfig& config) {
  Latencies latencies;
  latencies.disk = absl::Microseconds(config.disk_us);
  latencies.disk_tail_permille = static_cast<uint32_t>(config.disk_tail_permille);
  latencies.apply = absl::Microseconds(config.apply_us);
  latencies.apply_tail_permille = static_cast<uint32_t>(config.apply_tail_permille);
  latencies.event = absl::Microseconds(config.event_us);
  return latencies;
}

NetworkConditions ConditionsOf(const SimulationConfig& config) {
  NetworkConditions conditions;
  conditions.delay = absl::Microseconds(config.delay_us);
  conditions.tail_permille = static_cast<uint32_t>(config.delay_tail_permille);
  conditions.loss_permille = static_cast<uint32_t>(config.loss_permille);
  conditions.duplicate_permille = static_cast<uint32_t>(config.duplicate_permille);
  conditions.tamper_permille = static_cast<uint32_t>(config.tamper_permille);
  conditions.reorder = config.reorder != 0;
  return conditions;
}

QuorumTimeouts TimeoutsOf(const SimulationConfig& config, int64_t factor) {
  QuorumTimeouts timeouts;
  timeouts.election = absl::Milliseconds(config.election_timeout * factor);
  timeouts.fetch = absl::Milliseconds(config.fetch_timeout * factor);
  timeouts.election_backoff_max = absl::Milliseconds(config.backoff_max * factor);
  timeouts.request = absl::Milliseconds(config.request_timeout * factor);
  timeouts.retry_backoff = absl::Milliseconds(config.retry_backoff * factor);
  timeouts.silence_min = absl::Milliseconds(config.silence_min * factor);
  timeouts.disk_stall = absl::Milliseconds(config.disk_stall_timeout * factor);
  return timeouts;
}

QuorumOptions CommonOptionsOf(const SimulationConfig& config) {
  QuorumOptions options;
  options.auto_join = config.auto_join != 0;
  if (config.sessions > 0) options.sessions_max = static_cast<uint32_t>(config.sessions);
  options.snapshots.log_bytes = static_cast<uint64_t>(config.snapshot_log_bytes);
  options.snapshots.interval = absl::Milliseconds(config.snapshot_interval);
  options.batch_bytes_max = static_cast<size_t>(config.batch_bytes);
  options.pending_bytes_max = std::max<size_t>(options.batch_bytes_max, 1u << 20);
  options.tail_cache_bytes = static_cast<size_t>(config.tail_cache_bytes);
  options.fetch_credit_bytes = static_cast<uint32_t>(config.fetch_credit_bytes);
  return options;
}

}  // namespace quorate::testing::simulator
