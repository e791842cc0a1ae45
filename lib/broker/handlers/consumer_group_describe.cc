// ConsumerGroupDescribe: returns the state and members of groups that use the consumer protocol (KIP-848).
// broker/groups/consumer/consumer_group.cc builds each group's description.
#include "broker/handlers/group_routing.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

bool HasHiddenTopic(const Access& access, const wire::ConsumerGroupDescribeResponse::DescribedGroup& group) {
  for (const auto& member : group.members) {
    for (const auto* assignment : {&member.assignment, &member.target_assignment}) {
      for (const auto& topic : assignment->topic_partitions) {
        if (!access.Demand(kDescribe, Resource::Topic(topic.topic_name))) return true;
      }
    }
  }
  return false;
}

void Authorize(Ruling<wire::ConsumerGroupDescribeRequest>& r) {
  r.EachName(kDescribe, AclResourceType::kGroup, &wire::ConsumerGroupDescribeRequest::group_ids,
             &wire::ConsumerGroupDescribeResponse::groups);
  r.Amend([access = r.access](wire::ConsumerGroupDescribeResponse& response) {
    for (auto& group : response.groups) {
      Narrow(access, Resource::Group(group.group_id), &group.authorized_operations);
      if (HasHiddenTopic(access, group)) HideGroup(&group);
    }
  });
}

void DropRepeatedItems(wire::ConsumerGroupDescribeRequest* request) { DropRepeatsOfLongList(&request->group_ids); }

}  // namespace

void ServeConsumerGroupDescribe(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::ConsumerGroupDescribeRequest>(
      {.needs = Authorize, .drop_repeats = DropRepeatedItems},
      ToEachGroupCoordinator(backend, &wire::ConsumerGroupDescribeRequest::group_ids,
                             &wire::ConsumerGroupDescribeResponse::groups));
}

}  // namespace quorate::kafka
