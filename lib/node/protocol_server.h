// File: node/protocol_server.h
//
// The part of a node that speaks Kafka's protocol. Every node needs it, because commands, probes and shards' messages
// use that protocol. It has the server, and on a broker the channel to other brokers. Both kinds of plane plug into it:
// an application's through `shard_messages`, and Kafka's records as a RecordPlane (node/broker_layer.h).
//
// NodeImpl owns the ProtocolServer, and uses it in this order:
//   1. It calls Open, which also opens the records. Clients can't reach the node yet.
//   2. It calls Serve once for each port, before it starts that port.
//   3. It calls the On… methods whenever the metadata or the registration changes.
//   4. It calls Stop after the controller has moved the leaderships to other brokers.
//
// Threads: Open and then Serve must finish before any other call. The other methods may be called from any thread.
#ifndef QUORATE_NODE_PROTOCOL_SERVER_H_
#define QUORATE_NODE_PROTOCOL_SERVER_H_

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster/auth/access_control.h"
#include "cluster/registration/peer_contact.h"
#include "cluster/registration/producer_id_pool.h"
#include "cluster/reports/broker_watch.h"
#include "cluster/requests/requests.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/replica_client.h"
#include "cluster/server/rpc_replica_channel.h"
#include "cluster/server/server.h"
#include "config/keys.h"
#include "net/io_threads.h"
#include "node/broker_layer.h"
#include "quorate/node.h"

namespace quorate::node {

// The raw pointers must stay valid until the ProtocolServer is destroyed.
struct ServerDependencies {
  const NodeOptions* options = nullptr;
  ClusterId cluster_id;
  std::string cluster_name;  // empty: the metadata directory has it
  DirectoryId metadata_directory;
  Clock* clock = nullptr;
  Random* random = nullptr;
  FileSystem* files = nullptr;
  ExecutorFactory* executors = nullptr;
  std::shared_ptr<LogSink> log_sink;
  requests::Requests* requests = nullptr;
  AccessControl* access = nullptr;
  broker::ControllerChannel* controller = nullptr;
  bool has_sockets = false;     // whether some listener can serve Kafka's protocol over sockets
  RpcClient* client = nullptr;  // if `has_sockets` is false, followers reach their leaders through this client
  std::vector<FeatureRange> features;
  AccountsByListener accounts;
  kafka::OwnConfigs own_configs;
  BrokerLayer* layer = nullptr;  // may be null unless the node is a broker with records
  ApiHook* faults = nullptr;     // null outside a TestCluster
  // Called when the last working disk fails or an invariant is broken. The broker then accepts no records until it
  // restarts. The callback runs at most once, on any thread, and must not block.
  std::function<void(absl::Status)> on_disk_failed;
  kafka::ShardMessagesHandler shard_messages;  // null without an application's data plane
  kafka::RaftReplicasHandler raft_replicas;    // null without Raft topics
  std::function<ClusterIdentity()> identity;
};

// A read barrier, as ReplicasDependencies::metadata_barrier describes it.
void MetadataBarrier(requests::Requests* service, Instant deadline, broker::ChannelDone<Offset> done);

class ProtocolServer {
 public:
  // Blocks while the journal is read.
  static absl::StatusOr<std::unique_ptr<ProtocolServer>> Open(ServerDependencies dependencies);
  ~ProtocolServer();  // Stops at once. For a graceful shutdown, call Stop first.

  // Serves Kafka's protocol on `listener`. If the listener has no sockets, Kafka requests are carried inside RPCs.
  absl::Status Serve(NodeListener* listener, const std::string& name, bool is_controller);

  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  void OnRegistered(BrokerEpoch epoch);
  // Opens the broker's ports without a registration. Kafka's requests still wait for OnInService.
  void ListenUnregistered();
  // Called when the controller refuses to register this broker, because it believes that the broker's previous process
  // is still alive.
  void OnDuplicateRegistration() {
    if (watch_ != nullptr) watch_->OnDuplicateRegistration();
  }
  // Called when this broker has caught up with the metadata and is unfenced. The broker then serves clients.
  void OnInService();

  // Completes pending requests, flushes everything to disk and closes connections, all within `limit`. If `limit` is 0,
  // Stop doesn't wait at all. Only the first call does the work. Later calls block until the first has finished.
  void Stop(absl::Duration limit);

  // Calls ServerDependencies::on_disk_failed, the first time.
  void Fail(absl::Status why);

  [[nodiscard]] std::vector<http::DiskFacts> DescribeDisks() const;
  [[nodiscard]] std::vector<HealthProblem> Problems() const;
  void CollectMetrics(MetricsBuilder* out) const;

  // Null if this node stores no records.
  [[nodiscard]] RecordPlane* records() { return records_.get(); }
  // The channel to other brokers; null if this node isn't a broker.
  [[nodiscard]] broker::ReplicaChannel* channel() {
    if (replica_client_ != nullptr) return replica_client_.get();
    return rpc_channel_.get();
  }
  // The channel through which in-process consumers reach other brokers; null if this node isn't a broker.
  [[nodiscard]] broker::ConsumerChannel* consumers();
  [[nodiscard]] const std::shared_ptr<broker::PeerContact>& contact() const { return contact_; }
  [[nodiscard]] broker::ProducerIdSource* producer_ids() { return producer_ids_.get(); }
  [[nodiscard]] const std::shared_ptr<ResponseBudget>& response_budget() const { return response_budget_; }
  [[nodiscard]] const std::shared_ptr<RecentProblems>& recent_problems() const { return recent_problems_; }
  [[nodiscard]] const ServerDependencies& dependencies() const { return given_; }
  [[nodiscard]] const config::Values& properties() const { return properties_; }
  [[nodiscard]] bool is_listening() const { return listening_; }

 private:
  explicit ProtocolServer(ServerDependencies dependencies);
  absl::Status StartThreads();
  void MakeChannel();
  [[nodiscard]] kafka::ApiTable MakeTable() const;
  void MakeServer();
  void ListenIfCaughtUp(const MetadataImage& image);
  void Listen();

  const ServerDependencies given_;
  const config::Values properties_;
  const std::shared_ptr<RecentProblems> recent_problems_ = std::make_shared<RecentProblems>();
  const std::shared_ptr<ResponseBudget> response_budget_;  // limits the memory and open files of unsent responses
  std::atomic<int64_t> epoch_{kNoBrokerEpoch.value()};     // the epoch of this broker's registration
  const std::shared_ptr<broker::PeerContact> contact_ = std::make_shared<broker::PeerContact>();
  const std::unique_ptr<broker::ProducerIdSource> producer_ids_;
  std::shared_ptr<broker::ProducerIdPool> own_producer_ids_;  // only on a broker without records
  std::unique_ptr<RecordPlane> records_;     // outlives the threads, whose responses may refer to its files
  std::unique_ptr<net::IoThreads> threads_;  // null if no port speaks Kafka's protocol
  std::shared_ptr<BrokerWatch> watch_;       // null without sockets
  std::unique_ptr<kafka::ReplicaClient> replica_client_;   // null without sockets
  std::unique_ptr<kafka::RpcReplicaChannel> rpc_channel_;  // used instead of replica_client_ if there are no sockets
  std::shared_ptr<kafka::Server> server_;
  std::atomic<bool> listening_{false};                // whether the broker's listeners accept connections
  std::shared_ptr<const kafka::ApiTable> rpc_table_;  // replaces server_ on ports that carry only RPCs
  std::atomic<bool> failed_{false};
  std::mutex stop_;  // held during Stop
  std::atomic<bool> stopped_{false};
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_PROTOCOL_SERVER_H_
