// File: groups/mixed_group.h
//
// Members that speak the classic protocol in a group of KIP-848, so that a group can be updated one member after the
// other (K-G9). The broker assigns for them, too. They hear of it as they are used to: their heartbeat says that there
// is a rebalance, they join again, say what they still read, and fetch their assignment. There is no leader, and nobody
// waits for the others.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_MIXED_GROUP_H_
#define QUORATE_GROUPS_MIXED_GROUP_H_

#include <cstdint>
#include <optional>
#include <string>

#include "groups/consumer_epochs.h"
#include "groups/consumer_members.h"
#include "groups/records.h"

namespace quorate::groups {

wire::JoinGroupResponse JoinClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                    const Caller& caller, const wire::JoinGroupRequest& request);
wire::SyncGroupResponse SyncClassic(ConsumerMembers& members, Event* event, const wire::SyncGroupRequest& request);
int16_t BeatClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                    const wire::HeartbeatRequest& request);
wire::LeaveGroupResponse LeaveClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                      const Caller& caller, const wire::LeaveGroupRequest& request);

// Kafka's error unless this is a member of the classic protocol in its present epoch.
[[nodiscard]] int16_t CheckClassic(const ConsumerMembers& members, const std::string& member_id,
                                   const std::optional<std::string>& instance_id, int32_t generation);

// A new group goes on with the members of a classic one. False: that can't be, and nothing has happened.
bool AdoptClassic(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event, const GroupValue& classic);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_MIXED_GROUP_H_
