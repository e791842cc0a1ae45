#include "broker/coordinator/coordinator_kinds.h"

#include <algorithm>
#include <variant>

#include "base/overloaded.h"

namespace quorate::broker {

groups::Request OfGroups::OutlineOf(const groups::Request& request) {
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
                               [](const wire::ConsumerGroupHeartbeatRequest& heartbeat) -> groups::Request {
                                 wire::ConsumerGroupHeartbeatRequest outline;
                                 outline.group_id = heartbeat.group_id;
                                 outline.member_id = heartbeat.member_id;
                                 return outline;
                               },
                               [](const auto& other) -> groups::Request { return other; }},
                    request);
}

groups::Response OfGroups::Refuse(const groups::Request& request, int16_t version, wire::ErrorCode error) {
  if (error == wire::kCoordinatorLoadInProgress) {
    // A rebalance in progress doesn't survive a reload of the coordinator, so the SyncGroup response tells the member
    // to rejoin. A Heartbeat gets no error, so that the member stays in its group.
    if (std::holds_alternative<wire::SyncGroupRequest>(request)) error = wire::kRebalanceInProgress;
    if (std::holds_alternative<wire::HeartbeatRequest>(request)) error = wire::kNone;
  }
  return groups::Refuse(request, version, error);
}

bool OfGroups::FencesInstance(const groups::Response& response) {
  const auto fences = [](const auto& part) {
    return part.error_code == wire::kFencedInstanceId || part.error_code == wire::kUnreleasedInstanceId;
  };
  const auto fences_commit = [&](const auto* commit) {
    return commit != nullptr && std::ranges::any_of(commit->topics, [&](const auto& topic) {
             return std::ranges::any_of(topic.partitions, fences);
           });
  };
  if (fences_commit(std::get_if<wire::OffsetCommitResponse>(&response)) ||
      fences_commit(std::get_if<wire::TxnOffsetCommitResponse>(&response))) {
    return true;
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

bool OfGroups::OnlyWrites(const groups::Request& request) {
  return std::holds_alternative<wire::OffsetCommitRequest>(request) ||
         std::holds_alternative<wire::OffsetDeleteRequest>(request) ||
         std::holds_alternative<wire::TxnOffsetCommitRequest>(request) ||
         std::holds_alternative<groups::MarkerRequest>(request) ||
         std::holds_alternative<wire::DeleteGroupsRequest>(request);
}

bool OfTransactions::OnlyWrites(const Request& request) {
  return !std::holds_alternative<transactions::DescribeRequest>(request) &&
         !std::holds_alternative<wire::ListTransactionsRequest>(request);
}

}  // namespace quorate::broker
