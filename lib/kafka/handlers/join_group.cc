// JoinGroup: a member of a classic group joins the next generation (groups/classic/classic_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeJoinGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::JoinGroupRequest, wire::JoinGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
