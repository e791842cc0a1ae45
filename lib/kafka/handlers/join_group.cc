// JoinGroup: a member on the classic protocol joins its group's next generation. groups/classic/classic_group.cc parks
// the request until the join phase ends. In a KIP-848 group, groups/consumer/consumer_group.cc handles the request
// instead.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeJoinGroup(const Backend& backend, ApiTable* table) {
  ServeOne<wire::JoinGroupRequest, wire::JoinGroupResponse>(backend, table);
}

}  // namespace quorate::kafka
