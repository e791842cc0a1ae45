#include "groups/requests.h"

#include <utility>

#include "base/overloaded.h"

namespace quorate::groups {
namespace {

using wire::OffsetFetchRequest;
using wire::OffsetFetchResponse;

const std::string& First(const std::vector<std::string>& groups) {
  static const auto* const kNone = new std::string;
  return groups.empty() ? *kNone : groups.front();
}

template <typename CommitResponse, typename CommitRequest>
CommitResponse RefuseCommit(const CommitRequest& request, wire::ErrorCode error) {
  CommitResponse response;
  for (const auto& topic : request.topics) {
    auto& refused = response.topics.emplace_back();
    refused.name = topic.name;
    refused.topic_id = topic.topic_id;
    for (const auto& partition : topic.partitions) {
      refused.partitions.push_back({.partition_index = partition.partition_index, .error_code = error});
    }
  }
  return response;
}

// Builds an OffsetFetch response that reports `error`. Versions 0 and 1 have an error code for each partition. Versions
// 2 to 7 have a single error code for the whole response. Later versions have an error code for each group.
OffsetFetchResponse RefuseFetch(const OffsetFetchRequest& request, int16_t version, wire::ErrorCode error) {
  OffsetFetchResponse response;
  if (version >= 8) {
    for (const auto& group : request.groups) {
      response.groups.push_back({.group_id = group.group_id, .topics = {}, .error_code = error});
    }
    return response;
  }
  response.error_code = error;
  if (version >= 2 || !request.topics.has_value()) return response;
  for (const auto& topic : *request.topics) {
    auto& refused = response.topics.emplace_back();
    refused.name = topic.name;
    for (const int32_t index : topic.partition_indexes) {
      refused.partitions.push_back({.partition_index = index,
                                    .committed_offset = -1,
                                    .committed_leader_epoch = -1,
                                    .metadata = "",
                                    .error_code = error});
    }
  }
  return response;
}

template <typename Message>
Message WithError(wire::ErrorCode error) {
  Message response;
  response.error_code = error;
  return response;
}

}  // namespace

const std::string& GroupOf(const Request& request) {
  return std::visit(
      Overloaded{[](const OffsetFetchRequest& r) -> const std::string& {
                   return r.groups.empty() ? r.group_id : r.groups.front().group_id;
                 },
                 [](const wire::DescribeGroupsRequest& r) -> const std::string& { return First(r.groups); },
                 [](const wire::DeleteGroupsRequest& r) -> const std::string& { return First(r.groups_names); },
                 [](const wire::ConsumerGroupDescribeRequest& r) -> const std::string& { return First(r.group_ids); },
                 [](const wire::ListGroupsRequest&) -> const std::string& { return First({}); },
                 [](const MarkerRequest&) -> const std::string& { return First({}); },
                 [](const auto& r) -> const std::string& { return r.group_id; }},
      request);
}

Response Refuse(const Request& request, int16_t version, wire::ErrorCode error) {
  return std::visit(
      Overloaded{
          [&](const wire::JoinGroupRequest& r) -> Response {
            auto response = WithError<wire::JoinGroupResponse>(error);
            response.member_id = r.member_id;
            return response;
          },
          [&](const wire::SyncGroupRequest&) -> Response { return WithError<wire::SyncGroupResponse>(error); },
          [&](const wire::HeartbeatRequest&) -> Response { return WithError<wire::HeartbeatResponse>(error); },
          [&](const wire::LeaveGroupRequest&) -> Response { return WithError<wire::LeaveGroupResponse>(error); },
          [&](const wire::OffsetCommitRequest& r) -> Response {
            return RefuseCommit<wire::OffsetCommitResponse>(r, error);
          },
          [&](const wire::TxnOffsetCommitRequest& r) -> Response {
            return RefuseCommit<wire::TxnOffsetCommitResponse>(r, error);
          },
          [&](const MarkerRequest&) -> Response { return MarkerResponse{error}; },
          [&](const OffsetFetchRequest& r) -> Response { return RefuseFetch(r, version, error); },
          [&](const wire::OffsetDeleteRequest&) -> Response { return WithError<wire::OffsetDeleteResponse>(error); },
          [&](const wire::ListGroupsRequest&) -> Response { return WithError<wire::ListGroupsResponse>(error); },
          [&](const wire::DescribeGroupsRequest& r) -> Response {
            wire::DescribeGroupsResponse response;
            for (const std::string& id : r.groups) {
              auto& group = response.groups.emplace_back();
              group.error_code = error;
              group.group_id = id;
            }
            return response;
          },
          [&](const wire::DeleteGroupsRequest& r) -> Response {
            wire::DeleteGroupsResponse response;
            for (const std::string& id : r.groups_names) {
              response.results.push_back({.group_id = id, .error_code = error, .error_message = std::nullopt});
            }
            return response;
          },
          [&](const wire::ConsumerGroupHeartbeatRequest&) -> Response {
            return WithError<wire::ConsumerGroupHeartbeatResponse>(error);
          },
          [&](const wire::ConsumerGroupDescribeRequest& r) -> Response {
            wire::ConsumerGroupDescribeResponse response;
            for (const std::string& id : r.group_ids) {
              auto& group = response.groups.emplace_back();
              group.error_code = error;
              group.group_id = id;
            }
            return response;
          }},
      request);
}

}  // namespace quorate::groups
