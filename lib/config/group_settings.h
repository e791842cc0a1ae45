// File: config/group_settings.h
//
// The settings that one consumer group or share group can have (Kafka's resource type 32). A group key that the group
// doesn't set takes the value of the broker key with the prefix "group.", if there is one:
//
//   const GroupSettings settings = ResolveGroup(GroupDefaults(properties), image.GroupConfigs("mail"));
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_CONFIG_GROUP_SETTINGS_H_
#define QUORATE_CONFIG_GROUP_SETTINGS_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "config/keys.h"
#include "config/property_defaults.h"

namespace quorate::config {

struct MembershipTimes {
  absl::Duration session_timeout = defaults::kGroupSessionTimeout;
  absl::Duration heartbeat_interval = defaults::kGroupHeartbeatInterval;
  absl::Duration assignment_interval = defaults::kGroupAssignmentInterval;
};

struct GroupSettings {
  MembershipTimes consumer;  // of a group on the consumer protocol (KIP-848)
  MembershipTimes share;
  // A share group begins with the first record of at most this age. Zero means the log's end, and infinite its start.
  absl::Duration reset_age = absl::ZeroDuration();
  bool read_committed = false;
  bool may_renew = true;
  absl::Duration lock_duration = defaults::kShareLockDuration;
  int32_t delivery_count_limit = defaults::kShareDeliveryCountLimit;
  int32_t record_locks_max = defaults::kShareRecordLocksMax;
  std::shared_ptr<const Values> file = nullptr;  // the broker's static configuration, which has the bounds; may be null
};

// `file` holds a broker's static configuration.
GroupSettings GroupDefaults(const Values& file);
// Ignores an unknown key or an invalid value, which another release may have accepted. As in Kafka, a number is
// capped by the bounds in `defaults.file`, which may have narrowed since it was set.
GroupSettings ResolveGroup(GroupSettings defaults, const Values& group);

// Returns the broker key that supplies the group key's default, or null.
const Key* BrokerKeyOfGroupKey(absl::string_view name);
// Checks a group's configuration. `file` supplies the bounds, such as group.share.max.session.timeout.ms.
absl::Status CheckGroupConfigs(const Values& values, const Values& file);

// Parses a value of share.auto.offset.reset into GroupSettings::reset_age.
std::optional<absl::Duration> ParseOffsetReset(absl::string_view text);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_GROUP_SETTINGS_H_
