// ListGroups: lists the groups that this broker coordinates. Each partition of __consumer_offsets has a coordinator,
// which builds its own list (broker/groups/coordinator.cc). This file merges the lists.
#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

// Collects the groups of every __consumer_offsets partition that this broker leads. An error in one partition fails the
// whole response, so that no client mistakes a partial list for a complete one. Clients retry after such an error.
void ListGroups(const Backend& backend, const Call& call, const wire::ListGroupsRequest& request,
                Reply<wire::ListGroupsResponse> reply) {
  broker::GroupCoordinators* const coordinators = backend.groups;
  const std::vector<int32_t> partitions = coordinators->Led();
  const auto parts = std::make_shared<std::vector<wire::ListGroupsResponse>>(partitions.size());
  const auto pending = broker::PendingResponse<wire::ListGroupsResponse>::Make(
      [parts, reply = std::move(reply)](wire::ListGroupsResponse response) mutable {
        for (wire::ListGroupsResponse& part : *parts) {
          // Skip the partition if this broker has just stopped being its leader. The new leader lists that partition's
          // groups.
          if (part.error_code == wire::kNotCoordinator) continue;
          if (part.error_code != wire::kNone) response.error_code = part.error_code;
          std::move(part.groups.begin(), part.groups.end(), std::back_inserter(response.groups));
        }
        if (response.error_code != wire::kNone) response.groups.clear();
        std::move(reply)(std::move(response));
      });
  for (size_t i = 0; i < partitions.size(); ++i) {
    pending->Expect();
    coordinators->Handle(partitions[i], CallerOf(call), request, [pending, parts, i](groups::Response response) {
      (*parts)[i] = std::get<wire::ListGroupsResponse>(std::move(response));
      pending->Done();
    });
  }
  pending->Done();
}

void Authorize(Ruling<wire::ListGroupsRequest>& r) {
  if (r.HasOnCluster(kDescribe)) return;
  r.Amend([access = r.access](wire::ListGroupsResponse& response) {
    std::erase_if(response.groups,
                  [&](const auto& group) { return !access.Allows(kDescribe, Resource::Group(group.group_id)); });
  });
}

}  // namespace

void ServeListGroups(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::ListGroupsRequest>(
      {.needs = Authorize, .bounds = {.is_copied = true}},
      [backend](const Call& call, const wire::ListGroupsRequest& request, Reply<wire::ListGroupsResponse> reply) {
        ListGroups(backend, call, request, std::move(reply));
      });
}

}  // namespace quorate::kafka
