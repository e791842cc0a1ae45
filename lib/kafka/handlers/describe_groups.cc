// DescribeGroups: returns the state and members of classic groups. groups/classic/classic_group.cc builds each group's
// description.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeDescribeGroups(const Backend& backend, ApiTable* table) {
  ServeEach(backend, &wire::DescribeGroupsRequest::groups, &wire::DescribeGroupsResponse::groups, table);
}

}  // namespace quorate::kafka
