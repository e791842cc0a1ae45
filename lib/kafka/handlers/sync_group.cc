// SyncGroup: the leader of a classic group sends the assignments, and each member receives its own assignment.
// The response to a member is delayed until the leader's request arrives (groups/classic/classic_group.cc). In a
// KIP-848 group, groups/consumer/consumer_group.cc handles the request instead.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeSyncGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::SyncGroupRequest, wire::SyncGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
