// File: groups/consumer_heartbeat.h
//
// ConsumerGroupHeartbeat, the one request that members of KIP-848 need. The texts of refusals are Kafka's: people
// search for them.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_CONSUMER_HEARTBEAT_H_
#define QUORATE_GROUPS_CONSUMER_HEARTBEAT_H_

#include <optional>

#include "groups/consumer_epochs.h"
#include "groups/consumer_members.h"
#include "groups/requests.h"

namespace quorate::groups {

// The answer to a request that is wrong whatever group it is for; nothing: the group may look at it.
std::optional<wire::ConsumerGroupHeartbeatResponse> RefuseHeartbeat(const Caller& caller,
                                                                    const wire::ConsumerGroupHeartbeatRequest& request);

// For a request that RefuseHeartbeat has let through, and that has a member id.
wire::ConsumerGroupHeartbeatResponse AnswerHeartbeat(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                                     const Caller& caller,
                                                     const wire::ConsumerGroupHeartbeatRequest& request);

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_HEARTBEAT_H_
