// LeaveGroup: removes members from a group. The sender is a member on the classic protocol, or an admin tool. A classic
// group handles the request in groups/classic/classic_group.cc. A KIP-848 group handles it in
// groups/consumer/consumer_group.cc.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeLeaveGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::LeaveGroupRequest, wire::LeaveGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
