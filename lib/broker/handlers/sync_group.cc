// SyncGroup: the leader of a classic group sends the assignments, and each member receives its own assignment.
// The response to a member is delayed until the leader's request arrives (broker/groups/classic/classic_group.cc). In a
// KIP-848 group, broker/groups/consumer/consumer_group.cc handles the request instead.
#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {

void ServeSyncGroup(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::SyncGroupRequest>({.needs = OnGroup<kRead>, .bounds = {.waits_for_other_clients = true}},
                                       ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
