// File: quorate/node.h
//
// A whole member of the cluster in your process: controller, broker, or both. It keeps the cluster's
// metadata in agreement with its peers, and hands every change of it to you.
//
//   auto node = quorate::Node::Create(options, {});          // checks everything, opens the data directory
//   if (!node.ok()) return node.status();
//   (*node)->AddPublisher(std::make_shared<MyWatcher>());    // told about every change, in log order
//   if (auto s = (*node)->Start(); !s.ok()) return s;        // binds ports, recovers the log, joins
//   (*node)->WaitUntilBrokerRunning(absl::Seconds(30));
//   auto image = (*node)->image();                           // topics, partitions, leaders: no lock, no wait
//   (*node)->Shutdown(absl::Seconds(30));                    // hands its leaderships over first
//
// Most programs open a ClusterMember (cluster_member.h), which has a Node inside. Create one yourself for a controller
// without a broker, or to start from a server.properties (ParseServerProperties, in node_options.h).
// examples/embedded_service does so.
//
// A host that only wants a replicated log for its own state machine takes QuorumNode (quorum_node.h).
//
// Promises: a request that completes with OK is on the disks of a majority and in the active controller's
// image (that of this node, if it is another one, follows within moments); one that fails says whether it
// may still take effect (OutcomeOf). Requests may be sent to any node: it finds the active controller. Every
// callback runs exactly once, none with a lock held, and everything has a finite deadline. A broken
// invariant or disk halts the node, never the host's process: status().fault and the fault callback say why.
//
// All methods are thread-safe. Callbacks and publishers run on the node's apply thread ("quorate-apply")
// unless noted; they may block (others' metadata goes on, and the next call skips to the newest image),
// and may call every method but Start, Shutdown and the Wait… ones. A callback may destroy the node, which then
// shuts down in the background. A callback or publisher that blocks holds up the node's other callbacks, and the node
// reports `apply_hangs` after 10 s. An exception of a publisher, a watcher or a callback halts the node. After
// Shutdown, a call's callback runs inside the call. A node can't be restarted.
#ifndef QUORATE_NODE_H_
#define QUORATE_NODE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/broker_types.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/metrics.h"
#include "quorate/node_options.h"
#include "quorate/quorum_node.h"
#include "quorate/state_machine.h"
#include "quorate/storage_adapters.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"
#include "quorate/voter_change.h"

namespace quorate {
class DataPlane;  // quorate/data_plane.h
namespace net {
class ConnectionHandler;
}  // namespace net
namespace node {
class ApiHook;
class RecordAccess;
struct MemberParts;
struct NetworkContext;
}  // namespace node

// One port of a node. Calls to Handle come before Start.
class NodeListener {
 public:
  virtual ~NodeListener() = default;  // = Stop(0)
  virtual RpcServer* server() = 0;
  virtual absl::Status Start() = 0;
  [[nodiscard]] virtual uint16_t port() const = 0;  // the real one
  virtual void Stop(absl::Duration grace) = 0;
  // For the node's own use, before Start; a wrapper passes it on. False: no Kafka client can connect here.
  virtual bool ServeKafka(std::shared_ptr<net::ConnectionHandler> /*handler*/) { return false; }
  // Whether ServeKafka would accept a handler. Before ServeKafka. The default offers it none.
  virtual bool SupportsKafka() { return ServeKafka(nullptr); }
  // For the node's own use, before Start; a wrapper passes it on. False: it doesn't enforce the listener's security.
  virtual bool Attach(const std::string& /*name*/, node::NetworkContext* /*context*/) { return false; }
};

// Where a node's ports and connections come from. The default is real sockets; tests and simulations put
// whole nodes on an InProcessNetwork. Thread-safe.
class NodeNetwork {
 public:
  virtual ~NodeNetwork() = default;
  // Binds at once: kInUse when the port is taken.
  virtual absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) = 0;
  // The transport of quorum messages. `listener`: where peers reach this node, under the address `self`;
  // null for a node that only calls out. Made before the listener starts; destroyed before it.
  virtual std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) = 0;
  virtual std::unique_ptr<RpcClient> MakeRpcClient() = 0;  // null: the system has no thread or descriptor for it
  // This machine's name, for listeners that are advertised without a host.
  virtual std::string HostName() = 0;
  // Whether its servers set RpcRequest::principal, and its transport admits only the cluster's nodes. A node with an
  // authorizer starts only on such a network, or on quorate's own sockets.
  virtual bool SuppliesPrincipals() { return false; }
  // For the node's own use, after Attach: this network with the node's settings for outgoing connections. A wrapper
  // wraps its inner network's. Null: it has no such settings, and the node starts only without security.
  virtual std::shared_ptr<NodeNetwork> ForNode(const node::NetworkContext& /*context*/) { return nullptr; }
};
// Real sockets. Nodes talk over quorate's TCP protocol or over gRPC (NodeOptions::peer_tcp); a port serves both.
std::shared_ptr<NodeNetwork> NewGrpcNodeNetwork(std::shared_ptr<LogSink> log_sink);
// `network` outlives it. Ports must be given: there is no "any free one".
std::shared_ptr<NodeNetwork> NewInProcessNodeNetwork(InProcessNetwork* network);
// The same for nodes with an authorizer. Their calls come from `principal`.
std::shared_ptr<NodeNetwork> NewInProcessNodeNetwork(InProcessNetwork* network, std::string principal);

// Returns `sink` behind the log levels that operators set at run time. If that becomes one node's log_sink, the lines
// that the application writes to it follow those levels too.
std::shared_ptr<LogSink> NewAdjustableLogSink(std::shared_ptr<LogSink> sink);

// What the node runs on; each may be left out. Pointers outlive the node.
//
// A `network` and a `directory` with your own adapters hold and carry only the metadata quorum
// (examples/custom_adapters/node_adapters.h). Partitions stay in files, and other requests use the network's listeners
// and RpcClient. A node with TLS, SASL or an authorizer refuses to start on a network that doesn't authenticate its
// peers.
//
// Format your own directory yourself, because NodeOptions::format_if_empty formats nothing then; a sole founder still
// sets its `standalone`. Start refuses a directory that began with another kind of log store, as long as the votes stay
// in quorate's files. The `quorate storage` commands read only quorate's own files, so recover with
// quorate/quorum_recovery.h.
struct NodeDependencies {
  Clock* clock = nullptr;                         // null: SystemClock()
  Random* random = nullptr;                       // null: SystemRandom()
  FileSystem* files = nullptr;                    // null: PosixFileSystem()
  ExecutorFactory* executors = nullptr;           // null: ThreadExecutorFactory()
  std::shared_ptr<LogSink> log_sink = {};         // null: NullLogSink()
  std::shared_ptr<NodeNetwork> network = {};      // null: NewGrpcNodeNetwork()
  std::unique_ptr<DataDirectory> directory = {};  // null: options.metadata_dir(), opened through `files`
  // Runs at most once, if the node halts itself, with the cause. On any thread.
  absl::AnyInvocable<void(absl::Status)&&> on_fault = {};
  // For quorate's own simulators and benchmarks; leave it null.
  raft::Observer* observer = nullptr;
  node::ApiHook* faults = nullptr;  // for TestCluster; null otherwise
  // Gets this broker's partitions of the application's own topics. Null: the controller places none here.
  // The node needs the broker's role, and gets the partitions of all such topics. Create one with CreateTopics, an
  // AdminClient, or `quorate topics --create` with `--config quorate.data.plane=ownership`. examples/instances.sh
  // writes a server.properties for such nodes.
  DataPlane* data_plane = nullptr;
  std::shared_ptr<node::MemberParts> member = {};  // for ClusterMember; null otherwise
};

struct NodeStatus {
  NodeId id = kNoNode;
  ClusterId cluster_id;
  int32_t unclean_starts = 0;  // lives of this data directory that ended badly before this one, one after the other
  bool running = false;        // started, and neither halted nor shut down
  BrokerState broker = BrokerState::kNotRunning;
  BrokerEpoch broker_epoch = kNoBrokerEpoch;  // of the registration; kNoBrokerEpoch before it
  // Why the last try to register or to send a heartbeat failed; OK after one that succeeded.
  absl::Status broker_problem;
  bool active_controller = false;  // it is the one that decides
  Leadership leadership;
  MetadataProvenance metadata;  // up to where image() knows the log
  absl::Status fault;           // why it halted; OK while it runs
  // Why the quorum can't count on this node yet, even with a leader (QuorumDescription::not_ready); empty: it can.
  std::string quorum_problem = {};
  std::string history_conflict = {};  // as in QuorumDescription
};

class Node {
 public:
  // Checks `options` (every problem in one kInvalidArgument) and opens the data directory (kNotFormatted,
  // kInUse, kWrongReplica for another node's directory). Starts nothing, binds nothing.
  static absl::StatusOr<std::unique_ptr<Node>> Create(NodeOptions options, NodeDependencies dependencies);
  virtual ~Node() = default;  // = Shutdown(0)

  // How long the host should wait before Start: not zero when the last lives on this data directory ended badly, soon
  // one after the other (docs/manual/recover.md). Nobody waits but the host: `quorate server` does, and a host whose
  // supervisor has a backoff of its own, or that is killed on purpose, need not. A node that is destroyed instead of
  // started doesn't count.
  [[nodiscard]] virtual absl::Duration start_backoff() const = 0;

  // Binds every listener, recovers log and election state (blocks for that), then joins the quorum and, as
  // a broker, registers. Returns before either has succeeded; see the Wait… functions. Once. After an error
  // nothing runs and no port is held.
  virtual absl::Status Start() = 0;

  // Hands over what the broker leads (controlled shutdown), then leadership of the quorum, completes every
  // pending call, closes the ports, stops every thread. OK: no host code is running any more. DeadlineExceeded:
  // stopped all the same, without an orderly hand-over. The last nodes of a cluster find no majority that could take
  // over: they give the hand-over up after two seconds, with OK. Idempotent. A data plane's call that is under way is
  // waited for, and the log names it. The hand-over of the partitions gets 70 % of `deadline`. The destructor hands
  // nothing over, so a data plane's successors then wait for the leases.
  virtual absl::Status Shutdown(absl::Duration deadline) = 0;
  // The first part of Shutdown without blocking: asks the active controller to move away what this
  // broker leads. `done` runs once that is through (OK), was given up at the deadline, or isn't needed. For hosts that
  // may not block, and simulations; call Shutdown afterwards.
  virtual void BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done) = 0;

  // The committed metadata as this node knows it: one atomic load, from any thread. Never null. Keep it as long
  // as you like.
  [[nodiscard]] virtual MetadataImagePtr image() const = 0;
  // `publisher` is shown the present image first (delta.everything), then each later one; when it is slow, the
  // images in between are skipped and their deltas merged. After a start that begins when this node has all that was
  // committed by then. Returns an id for RemovePublisher; once
  // that returned, the publisher isn't running and never runs again (unless called from it).
  // delta.everything is also set after a snapshot. A publisher only watches: a node that is cut off keeps an image in
  // which it leads. To act as a partition's sole owner, use a DataPlane.
  virtual uint64_t AddPublisher(std::shared_ptr<MetadataPublisher> publisher) = 0;
  virtual void RemovePublisher(uint64_t id) = 0;

  // As QuorumNode's: the present leadership, then the latest of its changes.
  virtual uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) = 0;
  virtual void UnwatchLeadership(uint64_t id) = 0;
  [[nodiscard]] virtual QuorumDescription DescribeQuorum() const = 0;  // as this node sees it

  // As AdminClient's, in process and without blocking. `timeout` must be finite.
  virtual void CreateTopics(std::vector<NewTopic> topics, bool validate_only, absl::Duration timeout,
                            absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) = 0;
  virtual void DeleteTopics(std::vector<std::string> names, absl::Duration timeout,
                            absl::AnyInvocable<void(absl::StatusOr<std::vector<TopicResult>>) &&> done) = 0;

  // The quorum's own changes, likewise: sent to its leader, wherever it is. docs/internals/membership.md.
  virtual void AddController(Voter voter, VoterChangeOptions options,
                             absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  virtual void RemoveController(ReplicaKey key, VoterChangeOptions options,
                                absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  virtual void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                                  absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  // As QuorumNode's: the host knows that this leader is dead. No-op while the node isn't running.
  virtual void SuspectLeader(NodeId leader) = 0;
  // Writes a snapshot of this node's metadata now, whatever the policy says.
  virtual void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) = 0;

  [[nodiscard]] virtual NodeStatus status() const = 0;
  // Blocks until this broker is unfenced (kRunning), at most for `timeout`; the error says what it waits for. Both
  // Wait… functions end with kShuttingDown when Shutdown begins.
  virtual absl::Status WaitUntilBrokerRunning(absl::Duration timeout) = 0;
  // Blocks until a leader is known whose first record is committed and applied here, at most for `timeout`.
  virtual absl::Status WaitUntilQuorumUsable(absl::Duration timeout) = 0;

  // The numbers of /metrics (docs/manual/metrics.md). Waits up to a second for the groups' lag.
  [[nodiscard]] virtual Metrics CollectMetrics() = 0;
  // The address of quorate.http.listener, with its real port, while the node runs.
  [[nodiscard]] virtual std::optional<Endpoint> http_endpoint() const = 0;

  // For Producer::Create and Consumer::Create (producer.h, consumer.h). Null: there are no records here.
  [[nodiscard]] virtual std::shared_ptr<node::RecordAccess> record_access() = 0;

  // What the listeners are bound to, with real ports (empty before Start and after Shutdown), and what others are told.
  [[nodiscard]] virtual std::vector<Endpoint> bound_endpoints() const = 0;
  [[nodiscard]] virtual std::vector<Endpoint> advertised_endpoints() const = 0;

  // Blocks until any one node may stop or lose its disk (docs/manual/change.md). Wait for this, on any node, before
  // you restart or replace the next one. A timeout of zero checks once, as /health/in-sync does. A check that is under
  // way at the timeout ends first, which takes some seconds beside a silent broker.
  // A topic that is meant to have one replica doesn't hold this up, and loses its records with that disk. A topic that
  // grows with the cluster does, until it has its second copy.
  virtual absl::Status WaitUntilInSync(absl::Duration timeout) = 0;
};

}  // namespace quorate

#endif  // QUORATE_NODE_H_
