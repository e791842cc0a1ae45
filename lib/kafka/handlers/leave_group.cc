// LeaveGroup: members on the classic protocol leave their group, or a tool removes them.
// groups/classic/classic_group.cc does the work, or groups/consumer/consumer_group.cc if the members are in a KIP-848
// group.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeLeaveGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::LeaveGroupRequest, wire::LeaveGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
