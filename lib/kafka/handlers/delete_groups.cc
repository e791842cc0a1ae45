// DeleteGroups: deletes empty groups together with their committed offsets. groups/coordinator.cc does the work.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeDeleteGroups(const Backend& backend, ApiTable* table) {
  ServeEach(backend, &wire::DeleteGroupsRequest::groups_names, &wire::DeleteGroupsResponse::results, table);
}

}  // namespace quorate::kafka
