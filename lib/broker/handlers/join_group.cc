// JoinGroup: a member on the classic protocol joins its group's next generation. In a classic group, the response is
// delayed until the join phase ends (broker/groups/classic/classic_group.cc). In a KIP-848 group,
// broker/groups/consumer/consumer_group.cc handles the request instead.
#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {

void ServeJoinGroup(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::JoinGroupRequest>({.needs = OnGroup<kRead>, .bounds = {.waits_for_other_clients = true}},
                                       ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
