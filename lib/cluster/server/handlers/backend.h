// File: cluster/server/handlers/backend.h
//
// The dependencies of the Kafka API handlers, and the function that registers the handlers in a node's ApiTable:
//
//   ApiTable table;
//   ServeBrokerApis({.cluster_id = …, .self = …, .requests = …, .clock = …}, &table);
//
// Each API's handler is in a file named after the API. A few closely related APIs share a file, such as acls.cc. The
// file list_groups.cc defines ServeListGroups, and so on. Each layer's generated header all.h declares these functions.
//
// Threads: the table is filled before the server starts. The handlers run on any thread.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_BACKEND_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_BACKEND_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/log_levels.h"
#include "base/recent_problems.h"
#include "cluster/requests/requests.h"
#include "cluster/server/api_table.h"
#include "config/keys.h"
#include "controller/requests.h"
#include "net/log_throttle.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::broker {
class GroupCoordinators;
class ProducerIdPool;
class Replicas;
class ShareGroups;
class TransactionCoordinators;
}  // namespace quorate::broker

namespace quorate::wire {
struct RaftReplicasRequest;
struct RaftReplicasResponse;
struct ShardMessagesRequest;
struct ShardMessagesResponse;
}  // namespace quorate::wire

namespace quorate::kafka {

class ReplicaClient;

// The contents of one of this node's data directories.
struct LogDir {
  struct Partition {
    std::string topic;
    int32_t index = -1;
    int64_t bytes = 0;
    int64_t lag = 0;         // how many offsets this replica is behind the leader; 0 on the leader, or if unknown
    bool is_future = false;  // this is the copy that a move is making; `lag` then counts from the original's end
  };
  std::string path;
  absl::Status status = absl::OkStatus();  // not OK if the directory is offline
  int64_t total_bytes = -1;
  int64_t usable_bytes = -1;
  std::vector<Partition> partitions = {};
  bool is_cordoned = false;  // by itself; DescribeLogDirs adds the cordon of the whole broker
};

// Hooks that change and describe this node's TLS certificate configs. These configs need special handling, because only
// this node can validate or describe them.
struct OwnConfigs {
  // Receives the config changes from the AlterConfigs handlers. If `alter` is null, the handlers send the changes
  // straight to the controller.
  std::function<void(controller::AlterConfigsRequest, const CallContext&,
                     requests::Done<controller::AlterConfigsResponse>)>
      alter = nullptr;
  // Returns read-only configs that describe the certificates, such as their expiry dates. The function must be
  // thread-safe and quick.
  std::function<config::Values()> describe = nullptr;
  // Yields the value of kControllerProblemsKey. That takes calls to other nodes, so DescribeConfigs returns the key
  // only to a request that names nothing else, for the brokers' defaults.
  std::function<void(absl::AnyInvocable<void(std::string) &&>)> ask_controllers = nullptr;
};

using ShardMessagesHandler =
    std::function<void(wire::ShardMessagesRequest, absl::AnyInvocable<void(wire::ShardMessagesResponse) &&>)>;
using RaftReplicasHandler = std::function<void(wire::RaftReplicasRequest, requests::Done<wire::RaftReplicasResponse>)>;

// The objects that these pointers refer to must outlive the ApiTable.
struct Backend {
  ClusterId cluster_id;
  NodeId self = kNoNode;
  requests::Requests* requests = nullptr;
  Clock* clock = nullptr;
  broker::Replicas* replicas = nullptr;         // if null, this node holds no records, and offers no API for them
  broker::GroupCoordinators* groups = nullptr;  // if null, this node offers no consumer group API
  bool auto_create_topics = BrokerOptions{}.auto_create_topics;  // auto.create.topics.enable
  const config::Values* properties = nullptr;                    // NodeOptions::properties; null if nothing is set
  // Must be thread-safe and quick. If null, DescribeLogDirs isn't offered.
  std::function<std::vector<LogDir>()> log_dirs = nullptr;
  size_t auto_create_topics_max = SIZE_MAX;                 // quorate.auto.create.topics.max
  broker::TransactionCoordinators* transactions = nullptr;  // if null, this node offers no transaction API
  OwnConfigs own_configs = {};
  // Returns true while this node's disk hangs and another broker is healthy. Clients should then use another broker,
  // because this node's metadata may be stale. Must be thread-safe and quick.
  std::function<bool()> redirects_clients = [] { return false; };
  std::shared_ptr<LogSink> log_sink = NullLogSink();
  std::shared_ptr<LogLevels> log_levels = nullptr;  // if null, the log levels can't be changed
  std::shared_ptr<net::LogThrottle> log_throttle = std::make_shared<net::LogThrottle>(absl::Seconds(10));
  ShardMessagesHandler shard_messages = nullptr;  // null if this node has no application's data plane
  // Set only on a broker without replicas and coordinators (without_records.cc).
  std::shared_ptr<broker::ProducerIdPool> producer_ids = nullptr;
  broker::ShareGroups* shares = nullptr;  // if null, this node offers no API for share groups
  // Set only on a broker without Kafka topics, which asks another for the settings of new topics (auto_create.h).
  ReplicaClient* record_hosts = nullptr;
  std::shared_ptr<RecentProblems> problems = std::make_shared<RecentProblems>();
  RaftReplicasHandler raft_replicas = nullptr;  // null if this node serves no Raft topic
};

// The logged reason for closing a connection while Backend::redirects_clients returns true. An error response isn't
// enough: clients keep asking the same broker for leaders and coordinators as long as their connection to it is open.
inline constexpr absl::string_view kRedirected = "this broker's disk hangs, so the client must ask another broker";

// Returns how long an admin request may take. Clients that don't care for the result send a timeout of 0 or less, and
// expect the change to be made all the same. Such a request gets long enough for a healthy cluster.
constexpr int32_t AdminTimeoutMs(int32_t requested_ms) { return requested_ms > 0 ? requested_ms : 5000; }

// Returns the call's context, with its deadline limited to the AdminTimeoutMs of the request's timeout. A request
// older than `quota_error_since` doesn't know THROTTLING_QUOTA_EXCEEDED, and waits for its quota instead (KIP-599).
CallContext WithTimeout(const Backend& backend, const Call& call, int32_t timeout_ms, int16_t quota_error_since = 0);

// Registers the APIs of the cluster layer: logins, metadata and administration.
void ServeClusterApis(const Backend& backend, ApiTable* table);
// Registers those, and each API of the broker layer that the backend has the parts for.
void ServeBrokerApis(const Backend& backend, ApiTable* table);

// The key under which Backend::properties holds the cluster id, as the operator typed it. The key is present only if
// the node was formatted with a free-text cluster id instead of a UUID. It isn't a real configuration key.
inline constexpr char kClusterIdProperty[] = "cluster.id";

inline std::string ClusterText(const Backend& backend) {
  if (backend.properties != nullptr) {
    const auto text = backend.properties->find(kClusterIdProperty);
    if (text != backend.properties->end()) return text->second;
  }
  return backend.cluster_id.ToString();
}

// ---- Internal topics ------------------------------------------------------------------------------------------------
//
// These functions build the requests that create the internal topics. A broker sends such a request when a client first
// needs a coordinator. The functions keep no state and have no side effects.

// Builds the request for __consumer_offsets. The settings offsets.topic.* come from `properties`, which is this
// broker's static configuration.
controller::CreateTopicsRequest GroupsTopic(const config::Values& properties, const MetadataImage& image);
// Builds the request for __transaction_state, from the settings transaction.state.log.*.
controller::CreateTopicsRequest TransactionsTopic(const config::Values& properties, const MetadataImage& image);
// Builds the request for __share_group_state, from the settings share.coordinator.state.topic.*.
controller::CreateTopicsRequest ShareStateTopic(const config::Values& properties, const MetadataImage& image);

const config::Values& PropertiesOf(const Backend& backend);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_BACKEND_H_
