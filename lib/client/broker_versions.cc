#include "quorate/broker_versions.h"

#include <algorithm>
#include <future>
#include <map>
#include <memory>
#include <utility>

#include "client/client_connection.h"
#include "net/io_threads.h"
#include "quorate/status.h"
#include "wire/api.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/metadata.h"

namespace quorate {
namespace {

using wire::ApiKey;

// Only brokers and controllers use these APIs, so a broker that doesn't offer them to clients lacks nothing.
constexpr ApiKey kBetweenNodes[] = {ApiKey::kVote,
                                    ApiKey::kBeginQuorumEpoch,
                                    ApiKey::kEndQuorumEpoch,
                                    ApiKey::kAlterPartition,
                                    ApiKey::kEnvelope,
                                    ApiKey::kFetchSnapshot,
                                    ApiKey::kBrokerRegistration,
                                    ApiKey::kBrokerHeartbeat,
                                    ApiKey::kAllocateProducerIds,
                                    ApiKey::kControllerRegistration,
                                    ApiKey::kAssignReplicasToDirs,
                                    ApiKey::kUpdateRaftVoter};

constexpr int16_t kMetadataOldest = 1;  // from this version on, an empty list means no topics
constexpr int16_t kApiVersionsOldest = 0;

template <typename Response, typename Request>
absl::StatusOr<Response> Send(net::IoThread* thread, const Endpoint& server, Request request, int16_t oldest,
                              absl::Duration timeout) {
  client::ClientConnectionOptions options;
  options.locate = [server] { return server; };
  options.client_id = "quorate";
  options.connect_timeout = timeout;
  const std::shared_ptr<client::ClientConnection> connection =
      client::ClientConnection::Make(thread, std::move(options));
  std::promise<absl::StatusOr<Response>> responded;
  client::ClientCall call;
  call.api = &wire::ApiOf(Request::kKey);
  call.oldest = oldest;
  call.timeout = timeout;
  call.encode = [&request](const wire::RequestHeader& header) { return wire::EncodeRequestFrame(header, request); };
  call.done = [&responded](absl::StatusOr<client::ClientCall::Response> reply) {
    if (!reply.ok()) return responded.set_value(reply.status());
    responded.set_value(wire::Decode<Response>(reply->body, reply->version));
  };
  connection->Call(std::move(call));
  absl::StatusOr<Response> response = responded.get_future().get();
  connection->Stop();
  return response;
}

std::vector<ApiVersionRange> Compare(const std::vector<wire::ApiVersionsResponse::ApiVersion>& offered) {
  std::map<int16_t, ApiVersionRange> ranges;
  for (const wire::Api& api : wire::Apis()) {
    if (std::count(std::begin(kBetweenNodes), std::end(kBetweenNodes), api.key) > 0) continue;
    const auto key = static_cast<int16_t>(api.key);
    ranges[key] = {.key = key, .name = std::string(api.name)};
  }
  for (const auto& api : offered) {
    ApiVersionRange& range = ranges[api.api_key];
    range.key = api.api_key;
    range.oldest = api.min_version;
    range.newest = api.max_version;
    const wire::Api* const known = wire::FindApi(api.api_key);
    if (known == nullptr) continue;
    range.name = std::string(known->name);
    const int16_t newest = std::min(api.max_version, known->max_version);
    if (newest >= std::max(api.min_version, known->min_version)) range.usable = newest;
  }
  std::vector<ApiVersionRange> sorted;
  for (auto& [key, range] : ranges) sorted.push_back(std::move(range));
  return sorted;
}

absl::StatusOr<std::vector<ApiVersionRange>> RequestApis(net::IoThread* thread, const Endpoint& server,
                                                         absl::Duration timeout) {
  wire::ApiVersionsRequest request;
  request.client_software_name = "quorate";
  request.client_software_version = "1";
  const auto response =
      Send<wire::ApiVersionsResponse>(thread, server, std::move(request), kApiVersionsOldest, timeout);
  if (!response.ok()) return response.status();
  return Compare(response->api_keys);
}

}  // namespace

absl::StatusOr<std::vector<BrokerVersions>> DescribeBrokerVersions(const std::vector<Endpoint>& servers,
                                                                   absl::Duration timeout) {
  const absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start();
  if (!thread.ok()) return thread.status();
  absl::StatusOr<wire::MetadataResponse> cluster =
      MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "no broker is named");
  for (const Endpoint& server : servers) {
    cluster = Send<wire::MetadataResponse>(thread->get(), server,
                                           wire::MetadataRequest{.topics = std::vector<wire::MetadataRequest::Topic>()},
                                           kMetadataOldest, timeout);
    if (cluster.ok()) break;
  }
  if (!cluster.ok()) return cluster.status();
  std::vector<BrokerVersions> brokers;
  for (const wire::MetadataResponse::Broker& broker : cluster->brokers) {
    BrokerVersions& versions = brokers.emplace_back();
    versions.id = NodeId(broker.node_id);
    versions.endpoint = {"", broker.host, static_cast<uint16_t>(broker.port)};
    versions.rack = broker.rack.value_or("");
    versions.apis = RequestApis(thread->get(), versions.endpoint, timeout);
  }
  std::sort(brokers.begin(), brokers.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  return brokers;
}

}  // namespace quorate
