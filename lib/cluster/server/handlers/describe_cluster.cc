// DescribeCluster, for admin clients. On a broker listener the response lists the brokers; on a controller listener it
// lists the controllers (KIP-919).
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "cluster/server/handlers/listener_view.h"
#include "cluster/server/ruling.h"
#include "wire/errors.h"
#include "wire/messages/cluster.h"

namespace quorate::kafka {
namespace {

using wire::DescribeClusterRequest;
using wire::DescribeClusterResponse;

enum EndpointType : int8_t { kBrokers = 1, kControllers = 2 };

void AddBroker(const BrokerInfo& broker, const Endpoint* address, DescribeClusterResponse* response) {
  DescribeClusterResponse::DescribeClusterBroker& shown = response->brokers.emplace_back();
  shown.broker_id = broker.id.value();
  if (address != nullptr) {
    shown.host = address->host;
    shown.port = address->port;
  }
  shown.rack = broker.rack;
  shown.is_fenced = broker.fenced;
}

void AddBrokers(const MetadataImage& image, const ListenerView& view, absl::string_view listener, bool fenced_too,
                DescribeClusterResponse* response) {
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (const ListenerView::Broker* reachable = view.Find(broker.id)) {
      AddBroker(broker, reachable->address, response);
    } else if (fenced_too && broker.fenced) {
      for (const BrokerEndpoint& endpoint : broker.endpoints) {
        if (endpoint.address.listener == listener) AddBroker(broker, &endpoint.address, response);
      }
    }
    return true;
  });
}

// Refuses a request for the wrong endpoint type. `ours` is the type of the listener that received the request.
DescribeClusterResponse Refuse(int8_t requested, EndpointType ours) {
  DescribeClusterResponse response;
  if (requested != kBrokers && requested != kControllers) {
    response.error_code = wire::kUnsupportedEndpointType;
    response.error_message = absl::StrCat("Unsupported endpoint type ", requested);
    return response;
  }
  response.error_code = wire::kMismatchedEndpointType;
  response.error_message =
      absl::StrCat("The request was sent to an endpoint of type ", ours == kBrokers ? "BROKER" : "CONTROLLER",
                   ", but we wanted an endpoint of type ", requested == kBrokers ? "BROKER" : "CONTROLLER");
  return response;
}

DescribeClusterResponse DescribeBrokers(const Backend& backend, const Call& call,
                                        const DescribeClusterRequest& request) {
  DescribeClusterResponse response;
  const MetadataImagePtr image = backend.requests->Image();
  const ListenerView view(*image, call);
  response.cluster_id = ClusterText(backend);
  response.controller_id = view.ControllerId(backend.self);
  AddBrokers(*image, view, call.context.listener, request.include_fenced_brokers, &response);
  if (request.include_cluster_authorized_operations) response.cluster_authorized_operations = kAllClusterOperations;
  return response;
}

// Lists the voters, each with its endpoint for `listener`. The request arrived on that listener.
DescribeClusterResponse DescribeControllers(const std::string& cluster_id, absl::string_view listener,
                                            const DescribeClusterRequest& request,
                                            const absl::StatusOr<QuorumDescription>& quorum) {
  DescribeClusterResponse response;
  response.endpoint_type = kControllers;
  response.cluster_id = cluster_id;
  if (!quorum.ok()) {
    response.error_code = ErrorCodeOf(quorum.status());
    response.error_message = ErrorMessageOf(quorum.status());
    return response;
  }
  response.controller_id = quorum->leader.value();
  for (const ReplicaStatus& voter : quorum->voters) {
    for (const Endpoint& endpoint : voter.endpoints) {
      if (endpoint.listener != listener) continue;
      response.brokers.push_back({voter.key.id.value(), endpoint.host, endpoint.port, std::nullopt, false});
    }
  }
  if (request.include_cluster_authorized_operations) response.cluster_authorized_operations = kAllClusterOperations;
  return response;
}

void Authorize(Ruling<wire::DescribeClusterRequest>& r) {
  if (r.call.listener == kControllerListeners) r.Need(kAlter);
  r.Amend([access = r.access](auto& response) { NarrowForCluster(access, &response.cluster_authorized_operations); });
}

}  // namespace

void ServeDescribeCluster(const Backend& backend, ApiTable* table) {
  table->Serve<DescribeClusterRequest>(
      {.needs = Authorize, .listeners = kAllListeners},
      [backend](const Call& call, const DescribeClusterRequest& request, Reply<DescribeClusterResponse> reply) {
        const EndpointType ours = (call.listener & kBrokerListeners) != 0 ? kBrokers : kControllers;
        if (request.endpoint_type != ours) return std::move(reply)(Refuse(request.endpoint_type, ours));
        if (ours == kBrokers) return std::move(reply)(DescribeBrokers(backend, call, request));
        backend.requests->Call(requests::DescribeQuorumRequest(), call.context,
                               [cluster_id = ClusterText(backend), listener = call.context.listener, request,
                                reply = std::move(reply)](const absl::StatusOr<QuorumDescription>& quorum) mutable {
                                 std::move(reply)(DescribeControllers(cluster_id, listener, request, quorum));
                               });
      });
}

}  // namespace quorate::kafka
