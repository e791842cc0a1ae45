// File: quorate/test_cluster.h
//
// Runs a real Kafka-compatible cluster inside a test. The nodes run in this process, listen on free loopback ports, and
// start within milliseconds. Give the cluster's address to any Kafka client:
//
//   auto cluster = quorate::TestCluster::Create({.nodes = 3});
//   if (!cluster.ok()) …
//   (*cluster)->CreateTopic({.name = "orders", .partitions = 4, .replication_factor = 3});
//   MyService service((*cluster)->bootstrap_servers());
//   service.TakeOrder(…);
//   (*cluster)->Kill(2);            // does the service survive a broker's crash?
//   service.TakeOrder(…);
//   (*cluster)->FailRequests({.api = quorate::KafkaApi::kProduce, .error = quorate::kafka_errors::kNotEnoughReplicas});
//   service.TakeOrder(…);
//
// By default the cluster keeps its files in a temporary directory, and deletes them in its destructor. It doesn't sync
// the files, so data survives a node's crash but not a crash of the machine. A few node options also have defaults that
// suit tests (see TestClusterOptions::configure). In all other respects, the nodes behave as in production.
//
// Link quorate::node. Tests can run in parallel, each with its own cluster. They usually run out of file descriptors
// first: a `ulimit -n` of 1,024 allows about 50 clusters of one node, or 11 of three.
//
// All methods are thread-safe. Kill, Stop, WipeDisk and the destructor invalidate what node() and member() returned.
#ifndef QUORATE_TEST_CLUSTER_H_
#define QUORATE_TEST_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/cluster_member.h"
#include "quorate/kafka_errors.h"
#include "quorate/log_sink.h"
#include "quorate/node.h"
#include "quorate/node_options.h"
#include "quorate/record.h"
#include "quorate/sharded_state.h"

namespace quorate {

struct TestClusterOptions {
  int nodes = 1;  // ids 1 to `nodes`; each node is both controller and broker
  // Runs before each start of a node. It may change any option except the node's identity and listeners. The options
  // start with these defaults: a topic has one partition, the replication factor is min(nodes, 3), and consumer groups
  // have no initial rebalance delay.
  std::function<void(NodeOptions&)> configure = {};
  std::shared_ptr<LogSink> log_sink = {};            // shared by all nodes; null means no logging
  absl::Duration start_timeout = absl::Seconds(30);  // the time limit of each call that waits
  // The port on which node 1 serves clients. The other nodes use the next higher ports. 0 picks free ports.
  uint16_t first_port = 0;
  // If set, the nodes keep their data in this directory and sync their files. A later cluster with the same number of
  // nodes can reuse the directory. If empty, the cluster uses a temporary directory.
  std::string directory = {};
  // The security protocol of all listeners. With any protocol but PLAINTEXT, the cluster enforces ACLs. It also creates
  // certificates and the super user "admin", and stores them in `directory`. See client_security() and
  // client_properties_file().
  SecurityProtocol security_protocol = SecurityProtocol::kPlaintext;
  // Makes the application's data plane before each start of a node; null for a node without one. The cluster destroys
  // it after that node. Its files belong into `directory`, which exists, survives Kill, and is emptied by WipeDisk.
  std::function<std::shared_ptr<DataPlane>(int id, const std::string& directory)> data_plane = {};
  // The host under which clients find the nodes. An IP address or "localhost" is also the only address on which the
  // nodes listen for clients. With another name, they listen on all interfaces. 0.0.0.0 stands for this machine's name.
  std::string host = "127.0.0.1";
  // Keys and values of server.properties for every node; `configure` runs afterwards. The keys for ids, listeners,
  // directories and security are refused. Keys without effect cause a warning from the log's component "config".
  std::vector<std::pair<std::string, std::string>> properties = {};
  // DeclaredTopic::state_machines by topic name. CreateTopic makes such a topic one of Raft groups.
  // Call it with WriteByKey and QueryByKey, or with a ProposalClient at the bootstrap servers.
  std::map<std::string, ReplicaFactory> state_machines = {};
  // Makes each node a ClusterMember with a Kafka broker and these topics. Create waits until they exist. Leave
  // `data_plane` and `state_machines` unset then.
  std::vector<DeclaredTopic> topics = {};
};

// The APIs whose requests can be made to fail. The values are Kafka's API keys.
enum class KafkaApi : int16_t {
  kProduce = 0,
  kFetch = 1,
  kListOffsets = 2,
  kMetadata = 3,
  kOffsetCommit = 8,
  kOffsetFetch = 9,
  kFindCoordinator = 10,
  kJoinGroup = 11,
  kHeartbeat = 12,
  kLeaveGroup = 13,
  kSyncGroup = 14,
  kCreateTopics = 19,
  kDeleteTopics = 20,
  kInitProducerId = 22,
  kOffsetForLeaderEpoch = 23,
  kAddPartitionsToTxn = 24,
  kAddOffsetsToTxn = 25,
  kEndTxn = 26,
  kTxnOffsetCommit = 28,
  kConsumerGroupHeartbeat = 68,
};

// Set either `error` or `lose_response`.
struct RequestFailure {
  KafkaApi api = KafkaApi::kProduce;
  int16_t error = 0;           // from quorate/kafka_errors.h; the request has no effect, and all its partitions fail
  bool lose_response = false;  // the request takes effect, and then its connection breaks
  int count = 1;               // the number of requests to fail
  int node = 0;                // only requests to this node fail; 0 means any node
};

class TestCluster {
 public:
  // Returns when every node is unfenced and accepts records.
  static absl::StatusOr<std::unique_ptr<TestCluster>> Create(TestClusterOptions options);
  virtual ~TestCluster() = default;

  // Returns the brokers' addresses, such as "127.0.0.1:34567,127.0.0.1:34569". The addresses never change.
  [[nodiscard]] virtual const std::string& bootstrap_servers() const = 0;
  // Null while the node is down, and for an unknown id.
  [[nodiscard]] virtual Node* node(int id) = 0;
  // Likewise, and null without TestClusterOptions::topics.
  [[nodiscard]] virtual ClusterMember* member(int id) = 0;

  // Returns when all running nodes know the topic and the leaders of its partitions.
  virtual absl::Status CreateTopic(NewTopic topic) = 0;

  // Simulates a crash of the node's process. The node's ports close and its connections break, so the other nodes
  // notice at once. The node hands over no leadership. Its written data is kept. No-op while the node is down.
  // Unlike in a real crash, its data plane still hears OnLost.
  virtual void Kill(int id) = 0;
  // Restarts the node with its old ports and data. Returns when the running nodes are unfenced. If the running nodes
  // aren't a majority yet, the call returns at once, so that you can restart a killed cluster one node at a time.
  virtual absl::Status Start(int id) = 0;

  // Each wait in the methods below lasts at most start_timeout.

  // The credentials of "admin", for an AdminClient.
  [[nodiscard]] virtual ClientSecurity client_security() const = 0;
  // The path of a properties file with the credentials of "admin". The file is for Kafka's Java clients and tools, and
  // for quorate's commands. The path is empty with PLAINTEXT.
  [[nodiscard]] virtual std::string client_properties_file() const = 0;
  // The path of a file with the same credentials under librdkafka's property names, for example for `kcat -F`.
  [[nodiscard]] virtual std::string librdkafka_properties_file() const = 0;
  // Creates the principal "User:" + `name` without ACLs. Returns its SCRAM login or, with SSL, its certificate.
  virtual absl::StatusOr<ClientSecurity> AddUser(const std::string& name) = 0;

  // Shuts the node down gracefully: it hands its leaderships over first. No-op while the node is down.
  virtual absl::Status Stop(int id) = 0;
  // Kills the node and deletes its data. After Start, the node copies its replicas from the other nodes and becomes a
  // voter again. The call is refused unless a majority of the nodes keep their disks. A cluster of one node is an
  // exception: its disk can be wiped, and the cluster then restarts empty.
  virtual absl::Status WipeDisk(int id) = 0;
  // Cuts a running node off from the other nodes and from clients, until you call Reconnect or the node stops. The
  // node's ports stay open, but each connection breaks at its next request. Because the ports still accept connections,
  // the other nodes consider the node alive until their failure-detection timeout expires.
  virtual absl::Status Isolate(int id) = 0;
  virtual absl::Status Reconnect(int id) = 0;

  // Makes the next requests of an API fail. Failures queued by earlier calls happen first. FailRequests and
  // DelayResponses affect only Kafka clients, not replication or the in-process Producer and Consumer.
  virtual absl::Status FailRequests(const RequestFailure& failure) = 0;
  // The number of failures that FailRequests has queued and that haven't happened yet.
  [[nodiscard]] virtual int PendingFailures() = 0;
  virtual void ClearFailures() = 0;
  // Delays a running node's responses until this method is called again or the node stops. ApiVersions responses aren't
  // delayed.
  virtual absl::Status DelayResponses(int id, absl::Duration delay) = 0;

  // Makes node `id` the partition's leader, and waits until it leads. If node `id` has no replica of the partition, the
  // call first moves the preferred leader's replica to that node.
  // It refuses a topic with state machines. To kill the leader of a key there, call WaitUntilInSync, and look up the
  // partition of PartitionOfKey in node(id)->image(). A new cluster still evens out its leaderships, so that leader can
  // change before the Kill.
  virtual absl::Status MoveLeader(const TopicPartition& partition, int id) = 0;
  // Makes node `id` the coordinator of a group or a transactional id. The call moves the leader of the matching
  // partition of __consumer_offsets or __transaction_state. All other groups or transactional ids in that partition
  // move, too.
  virtual absl::Status MoveGroupCoordinator(const std::string& group_id, int id) = 0;
  virtual absl::Status MoveTransactionCoordinator(const std::string& transactional_id, int id) = 0;

  // Waits until the running nodes are unfenced and have the same metadata. Also waits until each partition's ISR
  // contains all replicas that are on running nodes, and no other replicas. An isolated node counts as not running.
  // After a timeout, the error says what is still out of sync.
  virtual absl::Status WaitUntilInSync() = 0;

  // ClusterMember::Write and ClusterMember::Query on node `id`, for TestClusterOptions::state_machines.
  virtual absl::StatusOr<std::string> WriteByKey(int id, const std::string& topic, const std::string& key,
                                                 const std::string& record) = 0;
  virtual absl::StatusOr<std::string> QueryByKey(int id, const std::string& topic, const std::string& key,
                                                 const std::string& question) = 0;
};

}  // namespace quorate

#endif  // QUORATE_TEST_CLUSTER_H_
