// File: broker/groups/consumer/consumer_heartbeat.h
//
// Handles ConsumerGroupHeartbeat, the only membership request of the KIP-848 protocol. The error messages use Kafka's
// wording, so that users can find them with a web search.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_HEARTBEAT_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_HEARTBEAT_H_

#include <optional>

#include "broker/groups/consumer/consumer_epochs.h"
#include "broker/groups/consumer/consumer_members.h"
#include "broker/groups/requests.h"

namespace quorate::groups {

// Runs the checks that don't depend on the group. Returns an error response if the request is invalid, or else nullopt.
std::optional<wire::ConsumerGroupHeartbeatResponse> RefuseHeartbeat(const Options& options, const Caller& caller,
                                                                    const wire::ConsumerGroupHeartbeatRequest& request);

// Handles a heartbeat. RefuseHeartbeat must have found the request valid, and its member id must not be empty.
wire::ConsumerGroupHeartbeatResponse HandleHeartbeat(ConsumerMembers& members, ConsumerEpochs& epochs, Event* event,
                                                     const Caller& caller,
                                                     const wire::ConsumerGroupHeartbeatRequest& request);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_HEARTBEAT_H_
