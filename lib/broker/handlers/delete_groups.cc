// DeleteGroups: deletes empty groups together with their committed offsets. broker/groups/coordinator.cc does the work.
#include "broker/handlers/group_routing.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::DeleteGroupsRequest>& r) {
  r.EachName(kDelete, AclResourceType::kGroup, &wire::DeleteGroupsRequest::groups_names,
             &wire::DeleteGroupsResponse::results);
}

// A second deletion would report the deleted group as not found.
void DropRepeatedItems(wire::DeleteGroupsRequest* request) { KeepFirstOfEach(&request->groups_names); }

}  // namespace

void ServeDeleteGroups(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::DeleteGroupsRequest>(
      {.needs = Authorize, .drop_repeats = DropRepeatedItems},
      ToEachGroupCoordinator(backend, &wire::DeleteGroupsRequest::groups_names, &wire::DeleteGroupsResponse::results));
}

}  // namespace quorate::kafka
