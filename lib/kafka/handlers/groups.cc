// The consumer group APIs. The coordinator of a group handles each request about it. A request that names several
// groups, or none, is split, and the responses are merged in request order.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "broker/coordinator/group_coordinators.h"
#include "broker/replicas.h"
#include "kafka/handlers/backend.h"
#include "kafka/handlers/coordinator_key.h"
#include "kafka/handlers/listener_view.h"
#include "wire/errors.h"

namespace quorate::kafka {
namespace {

constexpr int16_t kOffsetFetchVersionWithSeveralGroups = 8;

// The client as coordinators see it: its host without the port, in Kafka's notation.
groups::Caller CallerOf(const Call& call) {
  absl::string_view host = call.context.client_address;
  host = host.substr(0, host.rfind(':'));
  absl::ConsumePrefix(&host, "[");
  absl::ConsumeSuffix(&host, "]");
  return {call.version(), call.context.client_id, absl::StrCat("/", host)};
}

// Sends the request to the coordinator of the group that it names.
template <typename Response, typename Request, typename Answer>
void AskOne(const Backend& backend, const Call& call, Request request, Answer reply) {
  groups::Request requested(std::move(request));
  const MetadataImagePtr image = backend.requests->Image();
  const std::optional<TopicInfo> topic = image->FindTopic(broker::kGroupsTopic);
  if (!topic.has_value()) {
    const groups::Response refused = groups::Refuse(requested, call.version(), wire::kCoordinatorNotAvailable);
    return std::move(reply)(std::get<Response>(refused));
  }
  const int32_t partition = CoordinatorPartition(groups::GroupOf(requested), topic->partition_count);
  backend.groups->Handle(partition, CallerOf(call), std::move(requested),
                         [reply = std::move(reply)](groups::Response response) mutable {
                           std::move(reply)(std::get<Response>(std::move(response)));
                         });
}

template <typename Request, typename Response>
void ServeOne(const Backend& backend, ApiTable* table) {
  table->Serve<Request, Response>({}, [backend](const Call& call, Request request, Reply<Response> reply) {
    AskOne<Response>(backend, call, std::move(request), std::move(reply));
  });
}

template <typename Message>
bool WantsOperations(const Message& request) {
  if constexpr (requires { request.include_authorized_operations; }) return request.include_authorized_operations;
  return false;
}

// `asked` is the list of groups in the request, and `told` the list of their results in the response.
template <typename Request, typename Response, typename Asked, typename Told>
void AskEach(const Backend& backend, const Call& call, Request request, std::vector<Asked> Request::*requested,
             std::vector<Told> Response::*reported, Reply<Response> reply) {
  const bool wants_operations = WantsOperations(request);
  std::vector<Asked> items = std::exchange(request.*requested, {});
  const auto pending = broker::PendingResponse<Response>::Make(std::move(reply));
  std::vector<Told>& results = pending->response.*reported;
  results.resize(items.size());
  for (size_t i = 0; i < items.size(); ++i) {
    Request part = request;
    (part.*requested).push_back(std::move(items[i]));
    pending->Expect();
    AskOne<Response>(backend, call, std::move(part), [=, slot = &results[i]](Response response) {
      std::vector<Told>& one = response.*reported;
      if (!one.empty()) *slot = std::move(one.front());
      if constexpr (requires { slot->authorized_operations; }) {
        if (wants_operations && slot->error_code == wire::kNone) slot->authorized_operations = kAllGroupOperations;
      }
      pending->Done();
    });
  }
  pending->Done();
}

template <typename Request, typename Response, typename Asked, typename Told>
void ServeEach(const Backend& backend, std::vector<Asked> Request::*requested, std::vector<Told> Response::*reported,
               ApiTable* table) {
  table->Serve<Request, Response>({}, [=](const Call& call, Request request, Reply<Response> reply) {
    AskEach(backend, call, std::move(request), requested, reported, std::move(reply));
  });
}

void ServeOffsetFetch(const Backend& backend, ApiTable* table) {
  using wire::OffsetFetchRequest;
  using wire::OffsetFetchResponse;
  table->Serve<OffsetFetchRequest, OffsetFetchResponse>(
      {}, [backend](const Call& call, OffsetFetchRequest request, Reply<OffsetFetchResponse> reply) {
        if (call.version() < kOffsetFetchVersionWithSeveralGroups) {
          return AskOne<OffsetFetchResponse>(backend, call, std::move(request), std::move(reply));
        }
        AskEach(backend, call, std::move(request), &OffsetFetchRequest::groups, &OffsetFetchResponse::groups,
                std::move(reply));
      });
}

// Collects the groups of every partition that this broker leads. An error in one partition fails the whole response, so
// that no client mistakes a partial list for a complete one. Clients retry.
void ListGroups(const Backend& backend, const Call& call, const wire::ListGroupsRequest& request,
                Reply<wire::ListGroupsResponse> reply) {
  broker::GroupCoordinators* const coordinators = backend.groups;
  const std::vector<int32_t> partitions = coordinators->Led();
  const auto parts = std::make_shared<std::vector<wire::ListGroupsResponse>>(partitions.size());
  const auto pending = broker::PendingResponse<wire::ListGroupsResponse>::Make(
      [parts, reply = std::move(reply)](wire::ListGroupsResponse response) mutable {
        for (wire::ListGroupsResponse& part : *parts) {
          // Another broker leads that partition by now, and lists its groups.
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

}  // namespace

void ServeGroups(const Backend& backend, ApiTable* table) {
  ServeOne<wire::JoinGroupRequest, wire::JoinGroupResponse>(backend, table);
  ServeOne<wire::SyncGroupRequest, wire::SyncGroupResponse>(backend, table);
  ServeOne<wire::HeartbeatRequest, wire::HeartbeatResponse>(backend, table);
  ServeOne<wire::LeaveGroupRequest, wire::LeaveGroupResponse>(backend, table);
  ServeOne<wire::OffsetCommitRequest, wire::OffsetCommitResponse>(backend, table);
  ServeOne<wire::OffsetDeleteRequest, wire::OffsetDeleteResponse>(backend, table);
  ServeOffsetFetch(backend, table);
  ServeEach(backend, &wire::DescribeGroupsRequest::groups, &wire::DescribeGroupsResponse::groups, table);
  ServeEach(backend, &wire::DeleteGroupsRequest::groups_names, &wire::DeleteGroupsResponse::results, table);
  table->Serve<wire::ListGroupsRequest, wire::ListGroupsResponse>(
      {}, [backend](const Call& call, const wire::ListGroupsRequest& request, Reply<wire::ListGroupsResponse> reply) {
        ListGroups(backend, call, request, std::move(reply));
      });
  ServeOne<wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupHeartbeatResponse>(backend, table);
  ServeEach(backend, &wire::ConsumerGroupDescribeRequest::group_ids, &wire::ConsumerGroupDescribeResponse::groups,
            table);
}

}  // namespace quorate::kafka
