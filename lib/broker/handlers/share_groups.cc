// The requests for a share group's coordinator (KIP-932). broker/groups/share/share_group.cc manages the members, and
// broker/share_delivery/share_offsets.cc the offsets. A heartbeat or a reset creates __share_group_state if it is
// missing.
#include <algorithm>
#include <string>
#include <utility>

#include "broker/handlers/group_routing.h"
#include "cluster/server/handlers/auto_create.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

using wire::AlterShareGroupOffsetsRequest;
using wire::DeleteShareGroupOffsetsRequest;
using wire::DescribeShareGroupOffsetsRequest;
using wire::DescribeShareGroupOffsetsResponse;
using wire::ShareGroupDescribeRequest;
using wire::ShareGroupDescribeResponse;

// Like ToGroupCoordinator, for a request that can create a share group.
auto ToNewShareGroup(const Backend& backend) {
  return [backend]<typename Request, typename Response>(const Call& call, Request request, Reply<Response> reply) {
    const MetadataImagePtr image = backend.requests->Image();
    if (image->FindTopic(broker::kShareStateTopic).has_value())
      return RouteOne<Response>(backend, call, std::move(request), std::move(reply));
    CreateTopicsAndThen(backend, call, ShareStateTopic(PropertiesOf(backend), *image),
                        [backend, &call, request = std::move(request), reply = std::move(reply)](
                            const MetadataImage& /*now*/, const RefusedTopics& /*refused*/) mutable {
                          RouteOne<Response>(backend, call, std::move(request), std::move(reply));
                        });
  };
}

void AuthorizeShareHeartbeat(Ruling<wire::ShareGroupHeartbeatRequest>& r) {
  r.Need(kRead, Resource::Group(r.request.group_id));
  if (!r.request.subscribed_topic_names.has_value()) return;
  for (const std::string& topic : *r.request.subscribed_topic_names) r.Need(kDescribe, Resource::Topic(topic));
}

void AuthorizeShareDescription(Ruling<ShareGroupDescribeRequest>& r) {
  r.EachName(kDescribe, AclResourceType::kGroup, &ShareGroupDescribeRequest::group_ids,
             &ShareGroupDescribeResponse::groups);
  r.Amend([access = r.access](ShareGroupDescribeResponse& response) {
    const auto has_hidden_topic = [&](const ShareGroupDescribeResponse::Member& member) {
      return std::ranges::any_of(member.assignment.topic_partitions, [&](const auto& topic) {
        return !access.Demand(kDescribe, Resource::Topic(topic.topic_name));
      });
    };
    for (auto& group : response.groups) {
      Narrow(access, Resource::Group(group.group_id), &group.authorized_operations);
      if (std::ranges::any_of(group.members, has_hidden_topic)) HideGroup(&group);
    }
  });
}

void AuthorizeShareOffsets(Ruling<DescribeShareGroupOffsetsRequest>& r) {
  r.Each(&DescribeShareGroupOffsetsRequest::groups, &DescribeShareGroupOffsetsResponse::groups,
         [&](const auto& group) { return r.Judge(kDescribe, Resource::Group(group.group_id)); });
  r.call.context.topic_filter = r.access.Quiet().FilterFor(kDescribe);
}

template <AclOperation kOnGroup, typename Request>
void AuthorizeShareChange(Ruling<Request>& r) {
  r.Need(kOnGroup, Resource::Group(r.request.group_id));
  r.Each(&Request::topics, &Request::Response::responses,
         [&](const auto& topic) { return r.Judge(kRead, Resource::Topic(topic.topic_name)); });
}

void DropRepeatedShareGroups(ShareGroupDescribeRequest* request) { DropRepeatsOfLongList(&request->group_ids); }

void DropRepeatedShareOffsets(DescribeShareGroupOffsetsRequest* request) {
  DropRepeatsOfLongList(&request->groups, &DescribeShareGroupOffsetsRequest::Group::group_id);
}

}  // namespace

void ServeShareGroups(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr || backend.shares == nullptr) return;
  table->Serve<wire::ShareGroupHeartbeatRequest>({.needs = AuthorizeShareHeartbeat}, ToNewShareGroup(backend));
  table->Serve<ShareGroupDescribeRequest>(
      {.needs = AuthorizeShareDescription, .drop_repeats = DropRepeatedShareGroups},
      ToEachGroupCoordinator(backend, &ShareGroupDescribeRequest::group_ids, &ShareGroupDescribeResponse::groups));
  table->Serve<DescribeShareGroupOffsetsRequest>(
      {.needs = AuthorizeShareOffsets, .drop_repeats = DropRepeatedShareOffsets},
      ToEachGroupCoordinator(backend, &DescribeShareGroupOffsetsRequest::groups,
                             &DescribeShareGroupOffsetsResponse::groups));
  table->Serve<AlterShareGroupOffsetsRequest>({.needs = AuthorizeShareChange<kRead>}, ToNewShareGroup(backend));
  table->Serve<DeleteShareGroupOffsetsRequest>({.needs = AuthorizeShareChange<kDelete>}, ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
