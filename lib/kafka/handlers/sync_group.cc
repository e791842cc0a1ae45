// SyncGroup: the leader of a classic group sends the assignments, and each member receives its own assignment
// (groups/classic/classic_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeSyncGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::SyncGroupRequest, wire::SyncGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
