// File: broker/group_refusal.h
//
// The responses to group requests when there is no coordinator. Each makes the client take the right next step.
//
// Pure functions; any thread.
#ifndef QUORATE_BROKER_GROUP_REFUSAL_H_
#define QUORATE_BROKER_GROUP_REFUSAL_H_

#include <cstdint>

#include "groups/requests.h"
#include "wire/errors.h"

namespace quorate::broker {

// The parts of a request that RefuseGroupRequest needs, without the subscriptions and assignments, which may be large.
groups::Request OutlineOf(const groups::Request& request);

// Like groups::Refuse. While the groups are loading, members get Kafka's substitutes for COORDINATOR_LOAD_IN_PROGRESS,
// which some clients don't expect there.
groups::Response RefuseGroupRequest(const groups::Request& request, int16_t version, wire::ErrorCode error);

// Whether the request only writes. Such a request is refused at once while too few replicas are in sync.
bool OnlyWrites(const groups::Request& request);

// Whether the response says that another member has the caller's group.instance.id. Clients end on that.
[[nodiscard]] bool FencesInstance(const groups::Response& response);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_GROUP_REFUSAL_H_
