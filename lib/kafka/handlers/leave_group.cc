// LeaveGroup: members leave a classic group, or a tool removes them (groups/classic/classic_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeLeaveGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::LeaveGroupRequest, wire::LeaveGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
