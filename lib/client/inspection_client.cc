// InspectionClient: blocking requests to brokers, over the same kind of connection that followers use.
#include "quorate/inspection_client.h"

#include <algorithm>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/client_connection.h"
#include "net/io_threads.h"
#include "net/monotonic.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/messages/cluster.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/replicas.h"

namespace quorate {
namespace {

using client::ClientCall;
using client::ClientConnection;

constexpr int8_t kControllers = 2;  // EndpointType of DescribeCluster

// Converts a broker's error code into a status, with the broker's error message if there is one.
absl::Status Refusal(wire::ErrorCode code, const std::optional<std::string>& text, absl::string_view what) {
  if (code == wire::kNone) return absl::OkStatus();
  return MakeKafkaError(code,
                        text.has_value() && !text->empty() ? *text : absl::StrCat(what, " is refused (", code, ")"));
}

bool Earlier(const AssignedMember::Partition& a, const AssignedMember::Partition& b) {
  return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
}

std::vector<AssignedMember::Partition> PartitionsOf(const wire::ConsumerGroupDescribeResponse::Assignment& assignment) {
  std::vector<AssignedMember::Partition> partitions;
  for (const auto& topic : assignment.topic_partitions) {
    for (const int32_t partition : topic.partitions) partitions.push_back({topic.topic_name, partition});
  }
  std::sort(partitions.begin(), partitions.end(), &Earlier);
  return partitions;
}

LogDirDescription DirectoryOf(const wire::DescribeLogDirsResponse::DescribeLogDirsResult& result) {
  LogDirDescription directory;
  directory.path = result.log_dir;
  directory.status = Refusal(result.error_code, std::nullopt, result.log_dir);
  directory.total_bytes = result.total_bytes;
  directory.usable_bytes = result.usable_bytes;
  for (const auto& topic : result.topics) {
    for (const auto& partition : topic.partitions) {
      directory.replicas.push_back({topic.name, partition.partition_index, partition.partition_size,
                                    partition.offset_lag, partition.is_future_key});
    }
  }
  std::sort(directory.replicas.begin(), directory.replicas.end(), [](const ReplicaOnDisk& a, const ReplicaOnDisk& b) {
    return std::tie(a.topic, a.partition) < std::tie(b.topic, b.partition);
  });
  return directory;
}

class Inspector final : public InspectionClient {
 public:
  Inspector(InspectionClientOptions options, std::unique_ptr<net::IoThread> thread)
      : options_(std::move(options)), thread_(std::move(thread)) {}

  ~Inspector() override {
    for (const auto& [address, connection] : connections_) connection->Stop();
  }

  absl::StatusOr<std::string> ClusterName() override {
    const absl::StatusOr<wire::DescribeClusterResponse> cluster = DescribeCluster(Deadline(), true);
    if (!cluster.ok()) return cluster.status();
    return cluster->cluster_id;
  }

  absl::StatusOr<std::vector<BrokerLogDirs>> DescribeLogDirs(std::optional<std::vector<NodeId>> brokers) override {
    const Instant deadline = Deadline();
    const absl::StatusOr<wire::DescribeClusterResponse> cluster = DescribeCluster(deadline, false);
    if (!cluster.ok()) return cluster.status();
    std::map<NodeId, Endpoint> known;
    for (const auto& broker : cluster->brokers) {
      known[NodeId(broker.broker_id)] = Endpoint{"", broker.host, static_cast<uint16_t>(broker.port)};
    }
    std::set<NodeId> requested;
    if (brokers.has_value()) requested.insert(brokers->begin(), brokers->end());
    for (const auto& [id, endpoint] : known) {
      if (!brokers.has_value()) requested.insert(id);
    }
    if (absl::Status strange = CheckKnown(requested, known); !strange.ok()) return strange;
    std::vector<BrokerLogDirs> responses;
    for (const NodeId id : requested) responses.push_back(DescribeOne(id, known.at(id), deadline));
    return responses;
  }

  absl::StatusOr<AssignedGroup> DescribeGroup(const std::string& group) override {
    const Instant deadline = Deadline();
    const absl::StatusOr<Endpoint> coordinator = FindCoordinator(group, deadline);
    if (!coordinator.ok()) return coordinator.status();
    wire::ConsumerGroupDescribeRequest request;
    request.group_ids = {group};
    const auto response = Send<wire::ConsumerGroupDescribeResponse>(*coordinator, std::move(request), deadline);
    if (!response.ok()) return response.status();
    if (response->groups.size() != 1) return Mismatch();
    const wire::ConsumerGroupDescribeResponse::DescribedGroup& described = response->groups.front();
    if (absl::Status refusal = Refusal(described.error_code, described.error_message, group); !refusal.ok()) {
      return refusal;
    }
    AssignedGroup result{
        group, described.group_state, described.assignor_name, described.group_epoch, described.assignment_epoch, {}};
    for (const auto& member : described.members) {
      result.members.push_back({member.member_id, member.instance_id.value_or(""), member.client_id, member.client_host,
                                member.member_epoch, PartitionsOf(member.assignment),
                                PartitionsOf(member.target_assignment)});
    }
    return result;
  }

 private:
  [[nodiscard]] Instant Deadline() const { return net::MonotonicNow() + options_.timeout; }

  static absl::Status Mismatch() {
    return MakeError(Reason::kCorruption, Outcome::kNotApplied, "the broker's answer doesn't match the question");
  }

  static absl::Status CheckKnown(const std::set<NodeId>& requested, const std::map<NodeId, Endpoint>& known) {
    const auto number = [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); };
    std::vector<NodeId> strange, present;
    for (const NodeId id : requested) {
      if (known.count(id) == 0) strange.push_back(id);
    }
    if (strange.empty()) return absl::OkStatus();
    for (const auto& [id, endpoint] : known) present.push_back(id);
    return MakeKafkaError(wire::kInvalidRequest,
                          absl::StrCat("The given brokers do not exist: ", absl::StrJoin(strange, ",", number),
                                       ". Current existent brokers: ", absl::StrJoin(present, ",", number)));
  }

  BrokerLogDirs DescribeOne(NodeId id, const Endpoint& endpoint, Instant deadline) {
    BrokerLogDirs broker;
    broker.broker = id;
    const auto response = Send<wire::DescribeLogDirsResponse>(endpoint, wire::DescribeLogDirsRequest(), deadline);
    broker.status = response.ok() ? Refusal(response->error_code, std::nullopt, "the description of its directories")
                                  : response.status();
    if (!broker.status.ok()) return broker;
    for (const auto& result : response->results) broker.directories.push_back(DirectoryOf(result));
    return broker;
  }

  // `any`: a controller's response is acceptable, too.
  absl::StatusOr<wire::DescribeClusterResponse> DescribeCluster(Instant deadline, bool any) {
    absl::Status last = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "there is nobody to ask");
    for (const Endpoint& server : options_.servers) {
      wire::DescribeClusterRequest request;
      auto response = Send<wire::DescribeClusterResponse>(server, request, deadline);
      if (any && response.ok() && response->error_code != wire::kNone) {
        request.endpoint_type = kControllers;
        response = Send<wire::DescribeClusterResponse>(server, request, deadline);
      }
      last = response.ok() ? Refusal(response->error_code, response->error_message, "the cluster's description")
                           : response.status();
      if (last.ok()) return response;
    }
    return last;
  }

  absl::StatusOr<Endpoint> FindCoordinator(const std::string& group, Instant deadline) {
    absl::Status last = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "there is nobody to ask");
    for (const Endpoint& server : options_.servers) {
      wire::FindCoordinatorRequest request;
      request.coordinator_keys = {group};
      const auto response = Send<wire::FindCoordinatorResponse>(server, std::move(request), deadline, 4);
      if (response.ok() && response->coordinators.size() == 1) {
        const wire::FindCoordinatorResponse::Coordinator& found = response->coordinators.front();
        last = Refusal(found.error_code, found.error_message, group);
        if (last.ok()) return Endpoint{"", found.host, static_cast<uint16_t>(found.port)};
      } else {
        last = response.ok() ? Mismatch() : response.status();
      }
    }
    return last;
  }

  // `oldest`: the first version in which the request has the intended meaning.
  template <typename Response, typename Request>
  absl::StatusOr<Response> Send(const Endpoint& server, Request request, Instant deadline, int16_t oldest = 0) {
    auto responded = std::make_shared<std::promise<absl::StatusOr<Response>>>();
    std::future<absl::StatusOr<Response>> response = responded->get_future();
    ClientCall call;
    call.api = &wire::ApiOf(Request::kKey);
    call.oldest = oldest;
    call.timeout = std::max(deadline - net::MonotonicNow(), absl::ZeroDuration());
    call.encode = [request = std::move(request)](const wire::RequestHeader& header) {
      return wire::EncodeRequestFrame(header, request);
    };
    call.done = [responded](absl::StatusOr<ClientCall::Response> bytes) {
      responded->set_value(bytes.ok() ? wire::Decode<Response>(bytes->body, bytes->version, bytes->frame)
                                      : absl::StatusOr<Response>(bytes.status()));
    };
    ConnectionTo(server)->Call(std::move(call));
    return response.get();
  }

  std::shared_ptr<ClientConnection> ConnectionTo(const Endpoint& server) {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::shared_ptr<ClientConnection>& connection = connections_[server.Address()];
    if (connection == nullptr) {
      client::ClientConnectionOptions options;
      options.locate = [server] { return server; };
      options.client_id = "quorate-inspection";
      options.connect_timeout = std::min(options.connect_timeout * 2, options_.timeout);
      connection = ClientConnection::Make(thread_.get(), std::move(options));
    }
    return connection;
  }

  const InspectionClientOptions options_;
  const std::unique_ptr<net::IoThread> thread_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<ClientConnection>> connections_;  // by address
};

}  // namespace

absl::StatusOr<std::unique_ptr<InspectionClient>> InspectionClient::Create(InspectionClientOptions options) {
  if (options.servers.empty() || options.timeout <= absl::ZeroDuration() ||
      options.timeout == absl::InfiniteDuration()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an inspection client needs at least one server, and a timeout that is positive and finite");
  }
  absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start();
  if (!thread.ok()) return thread.status();
  return std::make_unique<Inspector>(std::move(options), *std::move(thread));
}

}  // namespace quorate
