// DescribeGroups: returns the state and members of classic groups. broker/groups/classic/classic_group.cc builds each
// group's description.
#include "broker/handlers/group_routing.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::DescribeGroupsRequest>& r) {
  r.EachName(kDescribe, AclResourceType::kGroup, &wire::DescribeGroupsRequest::groups,
             &wire::DescribeGroupsResponse::groups);
  r.Amend([access = r.access](wire::DescribeGroupsResponse& response) {
    for (auto& group : response.groups) Narrow(access, Resource::Group(group.group_id), &group.authorized_operations);
  });
}

void DropRepeatedItems(wire::DescribeGroupsRequest* request) { DropRepeatsOfLongList(&request->groups); }

}  // namespace

void ServeDescribeGroups(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::DescribeGroupsRequest>(
      {.needs = Authorize, .drop_repeats = DropRepeatedItems},
      ToEachGroupCoordinator(backend, &wire::DescribeGroupsRequest::groups, &wire::DescribeGroupsResponse::groups));
}

}  // namespace quorate::kafka
