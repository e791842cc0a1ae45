// DeleteGroups: deletes empty groups together with their committed offsets. groups/coordinator.cc does the work.
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeDeleteGroups(const Backend& backend, ApiTable* table) {
  using wire::DeleteGroupsRequest;
  using wire::DeleteGroupsResponse;
  table->Serve<DeleteGroupsRequest, DeleteGroupsResponse>(
      {}, [backend](const Call& call, const DeleteGroupsRequest& request, Reply<DeleteGroupsResponse> reply) {
        // A repeated name gets one result, as in Kafka. A second deletion would report the deleted group as not found.
        DeleteGroupsRequest distinct;
        absl::flat_hash_set<absl::string_view> seen;
        for (const std::string& name : request.groups_names) {
          if (seen.insert(name).second) distinct.groups_names.push_back(name);
        }
        RouteEach(backend, call, std::move(distinct), &DeleteGroupsRequest::groups_names,
                  &DeleteGroupsResponse::results, std::move(reply));
      });
}

}  // namespace quorate::kafka
