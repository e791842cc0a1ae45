// SyncGroup: a classic group's leader distributes the assignment, and each member gets its own
// (groups/classic/classic_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeSyncGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::SyncGroupRequest, wire::SyncGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
