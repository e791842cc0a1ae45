// File: broker/group_refusal.h
//
// What becomes of requests to a group's coordinator when there is none: the answers that make clients do the right
// thing next.
//
// Pure functions; any thread.
#ifndef QUORATE_BROKER_GROUP_REFUSAL_H_
#define QUORATE_BROKER_GROUP_REFUSAL_H_

#include <cstdint>

#include "groups/requests.h"

namespace quorate::broker {

// As much of a request as RefuseGroupRequest needs: without what members tell each other, which may be large.
groups::Request OutlineOf(const groups::Request& request);

// Like groups::Refuse; while the groups are being read, members hear what Kafka tells them instead of 14, which some
// clients don't expect there.
groups::Response RefuseGroupRequest(const groups::Request& request, int16_t version, int16_t error);

// Whether the request does nothing but write. It had better be refused at once while too few replicas are in sync.
bool OnlyWrites(const groups::Request& request);

// Whether the response says that another member has the caller's group.instance.id. Clients end on that.
[[nodiscard]] bool FencesInstance(const groups::Response& response);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_GROUP_REFUSAL_H_
