#include "node/group_options.h"

#include "config/fields.h"

namespace quorate::node {

groups::Options GroupOptionsOf(const BrokerOptions& broker, const config::Values& properties) {
  groups::Options options;
  options.initial_rebalance_delay = broker.group_initial_rebalance_delay;
  options.session_timeout_min = broker.group_session_timeout_min;
  options.session_timeout_max = broker.group_session_timeout_max;
  options.members_max = broker.group_size_max;
  options.metadata_bytes_max = broker.offset_metadata_bytes_max;
  options.offsets_retention = broker.offsets_retention;
  options.offsets_check_interval = broker.offsets_retention_check_interval;
  const auto time = [&](absl::string_view name) { return absl::Milliseconds(config::BrokerNumber(properties, name)); };
  options.consumer_session_timeout = time("group.consumer.session.timeout.ms");
  options.consumer_heartbeat_interval = time("group.consumer.heartbeat.interval.ms");
  options.consumer_assignment_interval = time("group.consumer.assignment.interval.ms");
  options.consumer_members_max = static_cast<int32_t>(config::BrokerNumber(properties, "group.consumer.max.size"));
  const auto count = [&](absl::string_view name) {
    return static_cast<size_t>(config::BrokerNumber(properties, name));
  };
  options.total_groups_max = count("quorate.coordinator.groups.max");
  options.total_members_max = count("quorate.coordinator.members.max");
  options.total_offsets_max = count("quorate.coordinator.offsets.max");
  return options;
}

}  // namespace quorate::node
