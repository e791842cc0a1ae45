// File: cluster/client/cluster_client.h
//
// Sends admin requests to a cluster. Each request has a Route, which names its destination, such as the controller or a
// partition's leader. If a request fails and is safe to repeat, the client retries it with backoff until the deadline.
//
//   auto response = cluster->Send<wire::UpdateFeaturesResponse>(request, Route::Controller(), Effect::kIdempotent);
//
// Each attempt asks a bootstrap server where the destination is. The first attempt asks the bootstrap server that
// responded most recently, and each retry asks the next server in the list. The client caches no metadata, so a retry
// notices when a leader has moved.
//
// If any attempt of a change may have taken effect, the final error has Outcome::kUnknown.
//
// Thread-safe. The methods block.
#ifndef QUORATE_CLUSTER_CLIENT_CLUSTER_CLIENT_H_
#define QUORATE_CLUSTER_CLIENT_CLUSTER_CLIENT_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster/client/server_connections.h"
#include "quorate/admin_client.h"
#include "wire/messages/metadata.h"

namespace quorate::client {

// The effect of a request, which determines when it can be retried safely.
enum class Effect : uint8_t {
  kNone,        // read-only
  kOnce,        // a change; retried only if it was certainly not applied, or after an error like NOT_COORDINATOR
  kIdempotent,  // a change that is safe to apply twice
};

// Returns whether a change may have taken effect although it failed with `error`. Kafka's error codes carry no outcome.
// A leader that resigns or loses its disk returns codes like NOT_CONTROLLER for half-finished changes too.
bool MayHaveApplied(const absl::Status& error);

// The key types of FindCoordinator.
enum class CoordinatorType : int8_t { kGroup = 0, kTransaction = 1 };

struct Route {
  enum class Kind : uint8_t { kAnyNode, kAnyBroker, kController, kBroker, kLeader, kCoordinator };

  static Route AnyNode() { return {}; }
  static Route AnyBroker() { return {.kind = Kind::kAnyBroker}; }
  // The active controller, or a node that forwards to it.
  static Route Controller() { return {.kind = Kind::kController}; }
  static Route Broker(NodeId id) { return {.kind = Kind::kBroker, .broker = id}; }
  static Route Leader(TopicPartition partition) { return {.kind = Kind::kLeader, .partition = std::move(partition)}; }
  static Route Coordinator(CoordinatorType type, std::string key) {
    return {.kind = Kind::kCoordinator, .key_type = type, .key = std::move(key)};
  }

  // Allows the route to select a server that is reached by RPCs, such as a QuorumMember. Use it for requests that
  // admin.proto has too.
  [[nodiscard]] Route OrRpc() && {
    accepts_rpc = true;
    return std::move(*this);
  }
  // Makes the client give up after it has tried each server once.
  [[nodiscard]] Route Once() && {
    retries = false;
    return std::move(*this);
  }

  Kind kind = Kind::kAnyNode;
  NodeId broker = kNoNode;
  TopicPartition partition = {};
  CoordinatorType key_type = CoordinatorType::kGroup;
  std::string key = {};
  std::vector<Endpoint> servers = {};  // if not empty, replaces the bootstrap servers
  bool accepts_rpc = false;
  bool retries = true;
};

// The time limit of one admin call. All requests that the call sends share this limit.
struct Deadline {
  static Deadline After(absl::Duration timeout);

  Instant at;
  absl::Duration timeout;
};

class ClusterClient {
 public:
  template <typename Key>
  using Statuses = std::map<Key, absl::Status>;
  // A function that sends one request about several keys, and returns a status for each key. A key is a partition, a
  // group id or a transactional id.
  template <typename Key>
  using SendBatch = absl::FunctionRef<absl::StatusOr<Statuses<Key>>(const Server&, const std::vector<Key>&)>;

  static absl::Status Check(const AdminClientOptions& options);
  // `options` must have passed Check.
  explicit ClusterClient(AdminClientOptions options);

  [[nodiscard]] Deadline NewDeadline() const { return Deadline::After(timeout_); }
  ServerConnections& connections() { return connections_; }
  // Makes the next call start at the next bootstrap server.
  void LeaveServer() { first_server_ = (first_server_ + 1) % servers_.size(); }

  // Returns the response. Fails if the connection fails, or if the response has a top-level error_code.
  template <typename Response, typename Request>
  absl::StatusOr<Response> Send(const Request& request, const Route& route, Effect effect, Versions versions = {},
                                std::optional<Deadline> deadline = std::nullopt) {
    return Run<Response>(route, effect, deadline.value_or(NewDeadline()), [&](const Server& server) {
      return connections_.Exchange<Response>(server, request, versions);
    });
  }

  // Retry() and Run() choose a server and retry in the same way as Send(), but they call `attempt` instead of sending a
  // fixed request. Use them if one attempt consists of several requests, or must check error codes inside the response.
  absl::Status Retry(const Route& route, Effect effect, const Deadline& deadline,
                     absl::FunctionRef<absl::Status(const Server&)> attempt);
  template <typename Result>
  absl::StatusOr<Result> Run(const Route& route, Effect effect, const Deadline& deadline,
                             absl::FunctionRef<absl::StatusOr<Result>(const Server&)> attempt) {
    absl::StatusOr<Result> result;
    const absl::Status status = Retry(route, effect, deadline, [&](const Server& server) {
      result = attempt(server);
      return result.status();
    });
    if (!status.ok()) return status;
    return result;
  }

  // These two functions group the partitions by leader, or the ids by coordinator. They then call `send` for each
  // leader or coordinator. Partitions and ids that get a transient error are sent again. The result has a status for
  // every partition or id. The call as a whole fails only if no bootstrap server responds.
  absl::StatusOr<Statuses<TopicPartition>> SendToLeaders(const std::vector<TopicPartition>& partitions, Effect effect,
                                                         SendBatch<TopicPartition> send);
  absl::StatusOr<Statuses<std::string>> SendToCoordinators(CoordinatorType type, const std::vector<std::string>& keys,
                                                           Effect effect, SendBatch<std::string> send);
  // Like SendToLeaders, but all partitions go to `broker`.
  absl::StatusOr<Statuses<TopicPartition>> SendToBroker(NodeId broker, const std::vector<TopicPartition>& partitions,
                                                        Effect effect, SendBatch<TopicPartition> send);

  // Calls `list` once for each unfenced broker. The function `list` is expected to fetch the groups or transactions
  // that the broker coordinates. If a partition of __consumer_offsets or __transaction_state gets a new leader between
  // those calls, the combined result may be incomplete. ForEachCoordinator detects this, and returns a retriable error.
  absl::Status ForEachCoordinator(const Server& bootstrap, CoordinatorType type,
                                  absl::FunctionRef<absl::Status(const Server&)> list);

  // Sends one Metadata request for `topics`, or for all topics if nullopt. It never auto-creates a topic.
  absl::StatusOr<wire::MetadataResponse> FetchMetadata(const Server& server,
                                                       const std::optional<std::vector<std::string>>& topics);
  // Returns the unfenced brokers that `server` knows. The brokers aren't contacted, so their `is_broker` and
  // `is_quorate` fields are unset.
  absl::StatusOr<std::map<NodeId, Server>> FetchBrokers(const Server& server);

 private:
  template <typename Key>
  using Locations = std::map<Key, absl::StatusOr<Server>>;

  // The loop of Retry(). The outcome of its error covers only one attempt.
  absl::Status TryServers(const Route& route, Effect effect, const Deadline& deadline,
                          absl::FunctionRef<absl::Status(const Server&)> attempt);
  // Fails with kUnreachable if the server hasn't responded within `probe_timeout`, or by the deadline.
  absl::StatusOr<Server> Probe(const Endpoint& endpoint, const Route& route, const Deadline& deadline,
                               absl::Duration probe_timeout);
  absl::StatusOr<Server> Resolve(const Route& route, const Server& bootstrap);
  absl::StatusOr<Server> FindActiveController(const Server& controller);
  absl::StatusOr<Locations<TopicPartition>> FindLeaders(const Server& server,
                                                        const std::vector<TopicPartition>& partitions);
  absl::StatusOr<Locations<std::string>> FindCoordinators(const Server& server, CoordinatorType type,
                                                          const std::vector<std::string>& keys);
  template <typename Key, typename Locate>
  absl::StatusOr<Statuses<Key>> Scatter(const std::vector<Key>& keys, Effect effect, Locate locate,
                                        SendBatch<Key> send);

  const std::vector<Endpoint> servers_;
  const absl::Duration timeout_;
  ServerConnections connections_;
  std::atomic<size_t> first_server_ = 0;  // the index in `servers_` at which the next call starts
};

}  // namespace quorate::client

#endif  // QUORATE_CLUSTER_CLIENT_CLUSTER_CLIENT_H_
