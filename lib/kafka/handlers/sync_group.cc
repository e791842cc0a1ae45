// SyncGroup: the leader of a classic group sends the assignments, and each member receives its own assignment.
// groups/classic/classic_group.cc parks a member's request until the leader's request arrives. In a KIP-848 group,
// groups/consumer/consumer_group.cc handles the request instead.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeSyncGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::SyncGroupRequest, wire::SyncGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
