// Heartbeat: a member on the classic protocol extends its session, and learns of rebalances. Such a member can belong
// to a classic group or to a KIP-848 group. broker/groups/classic/classic_group.cc handles the request for classic
// groups, and broker/groups/consumer/consumer_group.cc handles it for KIP-848 groups.
#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {

void ServeHeartbeat(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::HeartbeatRequest>({.needs = OnGroup<kRead>}, ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
