// Heartbeat: a member on the classic protocol extends its session, and learns of rebalances. Such a member can belong
// to either type of group. A classic group handles the request in groups/classic/classic_group.cc. A KIP-848 group
// handles it in groups/consumer/consumer_group.cc.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::HeartbeatRequest, wire::HeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
