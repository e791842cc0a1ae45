#include "broker/groups/requests.h"

#include <utility>

#include "absl/strings/str_cat.h"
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

template <typename Message>
Message RefuseEachGroup(const std::vector<std::string>& ids, wire::ErrorCode error) {
  Message response;
  for (const std::string& id : ids) {
    auto& group = response.groups.emplace_back();
    group.error_code = error;
    group.group_id = id;
  }
  return response;
}

wire::AlterShareGroupOffsetsResponse RefuseShareReset(const wire::AlterShareGroupOffsetsRequest& request,
                                                      wire::ErrorCode error) {
  auto response = WithError<wire::AlterShareGroupOffsetsResponse>(error);
  for (const auto& topic : request.topics) {
    response.responses.push_back({topic.topic_name, {}, {}});
    for (const auto& partition : topic.partitions)
      response.responses.back().partitions.push_back({partition.partition_index, error, {}});
  }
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
                 [](const wire::ShareGroupDescribeRequest& r) -> const std::string& { return First(r.group_ids); },
                 [](const wire::DescribeShareGroupOffsetsRequest& r) -> const std::string& {
                   return r.groups.empty() ? First({}) : r.groups.front().group_id;
                 },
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
            return RefuseEachGroup<wire::DescribeGroupsResponse>(r.groups, error);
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
            return RefuseEachGroup<wire::ConsumerGroupDescribeResponse>(r.group_ids, error);
          },
          [&](const wire::ShareGroupHeartbeatRequest&) -> Response {
            return WithError<wire::ShareGroupHeartbeatResponse>(error);
          },
          [&](const wire::ShareGroupDescribeRequest& r) -> Response {
            return RefuseEachGroup<wire::ShareGroupDescribeResponse>(r.group_ids, error);
          },
          [&](const wire::DescribeShareGroupOffsetsRequest& r) -> Response {
            wire::DescribeShareGroupOffsetsResponse response;
            for (const auto& group : r.groups) response.groups.push_back({group.group_id, {}, error, {}});
            return response;
          },
          [&](const wire::AlterShareGroupOffsetsRequest& r) -> Response { return RefuseShareReset(r, error); },
          [&](const wire::DeleteShareGroupOffsetsRequest& r) -> Response {
            auto response = WithError<wire::DeleteShareGroupOffsetsResponse>(error);
            for (const auto& topic : r.topics) response.responses.push_back({topic.topic_name, {}, error, {}});
            return response;
          }},
      request);
}

Response Refuse(const Request& request, int16_t version, wire::ErrorCode error, absl::string_view message) {
  Response response = Refuse(request, version, error);
  std::visit(
      [&](auto& refusal) {
        if constexpr (requires { refusal.error_message; }) {
          refusal.error_message = std::string(message);
        } else if constexpr (requires { refusal.groups.front().error_message; }) {
          for (auto& group : refusal.groups) group.error_message = std::string(message);
        }
      },
      response);
  return response;
}

wire::DescribeGroupsResponse DescribeDeadGroup(const std::string& id, int16_t version, absl::string_view why) {
  constexpr int16_t kDescribeWithErrors = 6;
  const bool has_errors = version >= kDescribeWithErrors;
  auto response =
      RefuseEachGroup<wire::DescribeGroupsResponse>({id}, has_errors ? wire::kGroupIdNotFound : wire::kNone);
  response.groups.front().group_state = "Dead";
  if (has_errors) response.groups.front().error_message = absl::StrCat("Group ", id, " ", why, ".");
  return response;
}

}  // namespace quorate::groups
