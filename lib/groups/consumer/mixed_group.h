// File: groups/consumer/mixed_group.h
//
// Members on the classic protocol in a KIP-848 group, so that a group can be upgraded one member at a time (K-G9). The
// broker assigns their partitions, too. They follow the usual steps: a heartbeat response announces a rebalance, they
// rejoin with their owned partitions, and they fetch their assignment. There is no leader, and no member waits for the
// others.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_CONSUMER_MIXED_GROUP_H_
#define QUORATE_GROUPS_CONSUMER_MIXED_GROUP_H_

#include <cstdint>
#include <optional>
#include <string>

#include "groups/consumer/consumer_epochs.h"
#include "groups/consumer/consumer_members.h"
#include "groups/records.h"
#include "wire/errors.h"

namespace quorate::groups {

wire::JoinGroupResponse JoinClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                    const Caller& caller, const wire::JoinGroupRequest& request);
wire::SyncGroupResponse SyncClassic(ConsumerMembers& members, Event* event, const wire::SyncGroupRequest& request);
wire::ErrorCode HeartbeatClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                 const wire::HeartbeatRequest& request);
wire::LeaveGroupResponse LeaveClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                      const Caller& caller, const wire::LeaveGroupRequest& request);

// Returns an error code unless this is a classic-protocol member in its current epoch.
[[nodiscard]] wire::ErrorCode CheckClassic(const ConsumerMembers& members, const std::string& member_id,
                                           const std::optional<std::string>& instance_id, int32_t generation);

// Imports the members of a classic group into a new group. False: that is impossible, and nothing has changed.
bool ImportClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event, const GroupValue& classic);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_MIXED_GROUP_H_
