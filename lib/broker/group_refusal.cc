#include "broker/group_refusal.h"

#include <algorithm>
#include <variant>

#include "base/overloaded.h"
#include "wire/errors.h"

namespace quorate::broker {

groups::Request OutlineOf(const groups::Request& request) {
  return std::visit(Overloaded{[](const wire::JoinGroupRequest& join) -> groups::Request {
                                 wire::JoinGroupRequest outline;
                                 outline.group_id = join.group_id;
                                 outline.member_id = join.member_id;
                                 return outline;
                               },
                               [](const wire::SyncGroupRequest& sync) -> groups::Request {
                                 wire::SyncGroupRequest outline;
                                 outline.group_id = sync.group_id;
                                 outline.member_id = sync.member_id;
                                 return outline;
                               },
                               [](const wire::ConsumerGroupHeartbeatRequest& beat) -> groups::Request {
                                 wire::ConsumerGroupHeartbeatRequest outline;
                                 outline.group_id = beat.group_id;
                                 outline.member_id = beat.member_id;
                                 return outline;
                               },
                               [](const auto& other) -> groups::Request { return other; }},
                    request);
}

groups::Response RefuseGroupRequest(const groups::Request& request, int16_t version, wire::ErrorCode error) {
  if (error == wire::kCoordinatorLoadInProgress) {
    // A rebalance in progress is forgotten, so its members have to rejoin. Members that send heartbeats stay members.
    if (std::holds_alternative<wire::SyncGroupRequest>(request)) error = wire::kRebalanceInProgress;
    if (std::holds_alternative<wire::HeartbeatRequest>(request)) error = wire::kNone;
  }
  return groups::Refuse(request, version, error);
}

bool FencesInstance(const groups::Response& response) {
  const auto fences = [](const auto& part) {
    return part.error_code == wire::kFencedInstanceId || part.error_code == wire::kUnreleasedInstanceId;
  };
  if (const auto* commit = std::get_if<wire::OffsetCommitResponse>(&response)) {
    return std::ranges::any_of(commit->topics,
                               [&](const auto& topic) { return std::ranges::any_of(topic.partitions, fences); });
  }
  return std::visit(
      [&](const auto& other) {
        if constexpr (requires { other.error_code; }) {
          return fences(other);
        } else {
          return false;
        }
      },
      response);
}

bool OnlyWrites(const groups::Request& request) {
  return std::holds_alternative<wire::OffsetCommitRequest>(request) ||
         std::holds_alternative<wire::OffsetDeleteRequest>(request) ||
         std::holds_alternative<wire::DeleteGroupsRequest>(request);
}

}  // namespace quorate::broker
