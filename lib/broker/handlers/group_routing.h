// File: broker/handlers/group_routing.h
//
// Routes each group request to a coordinator on this broker (broker/coordinator/coordinators.h). The request's group id
// selects the coordinator. A request that names several groups is split, and the responses are merged in request order.
// Calls may come from any thread.
#ifndef QUORATE_BROKER_HANDLERS_GROUP_ROUTING_H_
#define QUORATE_BROKER_HANDLERS_GROUP_ROUTING_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "broker/coordinator/coordinators.h"
#include "broker/groups/requests.h"
#include "broker/replicas/replicas.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/listener_view.h"
#include "cluster/server/ruling.h"
#include "wire/coordinator_key.h"
#include "wire/errors.h"

namespace quorate::kafka {

template <typename Request>
concept GroupRequest = std::is_constructible_v<groups::Request, Request>;

template <GroupRequest Request>
struct Refuser<Request> {
  static typename Request::Response Refuse(const Request& request, int16_t version, wire::ErrorCode error) {
    return std::get<typename Request::Response>(groups::Refuse(request, version, error));
  }
};

// Returns a description of the client, for the coordinator. The client's host is formatted as in Kafka, with a leading
// slash and no port ("/127.0.0.1").
inline groups::Caller CallerOf(const Call& call) {
  absl::string_view host = call.context.client_address;
  host = host.substr(0, host.rfind(':'));
  absl::ConsumePrefix(&host, "[");
  absl::ConsumeSuffix(&host, "]");
  return {call.version(), call.context.client_id, absl::StrCat("/", host), call.context.topic_filter};
}

// Sends the request to the coordinator of the group that it names.
template <typename Response, typename Request, typename Callback>
void RouteOne(const Backend& backend, const Call& call, Request request, Callback reply) {
  groups::Request requested(std::move(request));
  const MetadataImagePtr image = backend.requests->Image();
  const std::optional<TopicInfo> topic = image->FindTopic(broker::kGroupsTopic);
  if (!topic.has_value()) {
    const groups::Response refused = groups::Refuse(requested, call.version(), wire::kCoordinatorNotAvailable);
    return std::move(reply)(std::get<Response>(refused));
  }
  const int32_t partition = wire::CoordinatorPartition(groups::GroupOf(requested), topic->partition_count);
  backend.groups->Handle(partition, CallerOf(call), std::move(requested),
                         [reply = std::move(reply)](groups::Response response) mutable {
                           std::move(reply)(std::get<Response>(std::move(response)));
                         });
}

// Returns the handler for an API whose request names one group.
inline auto ToGroupCoordinator(const Backend& backend) {
  return [backend]<typename Request, typename Response>(const Call& call, Request request, Reply<Response> reply) {
    RouteOne<Response>(backend, call, std::move(request), std::move(reply));
  };
}

// Replaces the description of a group that reads a topic which the client may not describe.
template <typename DescribedGroup>
void HideGroup(DescribedGroup* group) {
  DescribedGroup hidden;
  hidden.group_id = group->group_id;
  hidden.error_code = wire::kTopicAuthorizationFailed;
  hidden.error_message = "The group has described topic(s) that the client is not authorized to describe.";
  *group = std::move(hidden);
}

template <typename Message>
bool WantsOperations(const Message& request) {
  if constexpr (requires { request.include_authorized_operations; }) return request.include_authorized_operations;
  return false;
}

// Sends one request per group, and merges the responses. `requested` points to the request's list of groups. `reported`
// points to the response's list of results.
template <typename Request, typename Response, typename Item, typename Result>
void RouteEach(const Backend& backend, const Call& call, Request request, std::vector<Item> Request::*requested,
               std::vector<Result> Response::*reported, Reply<Response> reply) {
  const bool wants_operations = WantsOperations(request);
  std::vector<Item> items = std::exchange(request.*requested, {});
  const auto pending = broker::PendingResponse<Response>::Make(std::move(reply));
  std::vector<Result>& results = pending->response.*reported;
  results.resize(items.size());
  for (size_t i = 0; i < items.size(); ++i) {
    Request part = request;
    (part.*requested).push_back(std::move(items[i]));
    pending->Expect();
    RouteOne<Response>(backend, call, std::move(part), [=, slot = &results[i]](Response response) {
      std::vector<Result>& one = response.*reported;
      if (!one.empty()) *slot = std::move(one.front());
      if constexpr (requires { slot->authorized_operations; }) {
        if (wants_operations && slot->error_code == wire::kNone) slot->authorized_operations = kAllGroupOperations;
      }
      pending->Done();
    });
  }
  pending->Done();
}

// Returns the handler for an API whose request has a list of groups.
template <typename Request, typename Response, typename Item, typename Result>
auto ToEachGroupCoordinator(const Backend& backend, std::vector<Item> Request::*requested,
                            std::vector<Result> Response::*reported) {
  return [=](const Call& call, Request request, Reply<Response> reply) {
    RouteEach(backend, call, std::move(request), requested, reported, std::move(reply));
  };
}

}  // namespace quorate::kafka

#endif  // QUORATE_BROKER_HANDLERS_GROUP_ROUTING_H_
