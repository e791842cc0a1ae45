// Heartbeat: a member on the classic protocol extends its session, and learns of rebalances. Such a member can belong
// to a classic group or to a KIP-848 group. groups/classic/classic_group.cc handles the request for classic groups, and
// groups/consumer/consumer_group.cc handles it for KIP-848 groups.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::HeartbeatRequest, wire::HeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
