// Heartbeat: a member of a classic group extends its session, and learns of rebalances
// (groups/classic/classic_group.h).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::HeartbeatRequest, wire::HeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
