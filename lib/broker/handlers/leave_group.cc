// LeaveGroup: removes members from a group. The sender is a member on the classic protocol, or an admin tool. A classic
// group handles the request in broker/groups/classic/classic_group.cc. A KIP-848 group handles it in
// broker/groups/consumer/consumer_group.cc.
#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {

void ServeLeaveGroup(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::LeaveGroupRequest>({.needs = OnGroup<kRead>}, ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
