// Heartbeat: a member on the classic protocol extends its session, and learns of rebalances.
// groups/classic/classic_group.cc does the work, or groups/consumer/consumer_group.cc if the member is in a KIP-848
// group.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeHeartbeat(const Backend& backend, ApiTable* table) {
  ServeOne<wire::HeartbeatRequest, wire::HeartbeatResponse>(backend, table);
}

}  // namespace quorate::kafka
