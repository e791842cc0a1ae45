// SyncGroup: the leader of a classic group sends the assignments, and each member receives its own assignment.
// The response to a member is delayed until the leader's request arrives (groups/classic/classic_group.cc). In a
// KIP-848 group, groups/consumer/consumer_group.cc handles the request instead.
#include "kafka/handlers/group_routing.h"
#include "kafka/ruling.h"

namespace quorate::kafka {

void ServeSyncGroup(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::SyncGroupRequest>({.needs = OnGroup<kRead>, .bounds = {.waits_for_other_clients = true}},
                                       ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
