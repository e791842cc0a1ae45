// DeleteGroups: deletes groups that have no members, and their committed offsets (groups/group_table.cc).
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeDeleteGroups(const Backend& backend, ApiTable* table) {
  ServeEach(backend, &wire::DeleteGroupsRequest::groups_names, &wire::DeleteGroupsResponse::results, table);
}

}  // namespace quorate::kafka
