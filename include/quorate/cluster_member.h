// File: quorate/cluster_member.h
//
// One call starts an instance of a service whose instances divide the partitions of some topics among themselves
// (docs/manual/dividing-work.md).
//
//   quorate::ClusterMemberOptions options;
//   options.cluster_name = "mailer";                                 // the same on all instances
//   options.members = "1@host-1:9093,2@host-2:9093,3@host-3:9093";   // the controllers; the same on all instances
//   options.id = quorate::NodeId(1);                                 // a worker sets neither of these two
//   options.storage.path = "/var/lib/mailer";
//   options.topics = {{.name = "jobs", .partitions = 64, .data_plane = &workers}};
//   auto member = quorate::ClusterMember::Open(std::move(options));
//   if (quorate::ShardPtr shard = (*member)->ShardFor("jobs", key)) { /* this instance owns the key */ }
//   (*member)->RunUntilSignalled();
//
// A topic with `state_machines` instead of a data plane keeps sharded state (docs/manual/sharded-state.md):
//
//   options.topics = {{.name = "carts", .partitions = 64, .replicas = 3, .state_machines = MakeCarts}};
//   auto result = (*member)->Write("carts", key, record);
//
// With one more option, the instance is a Kafka broker (docs/manual/embedding-a-node.md):
//
//   options.kafka = quorate::KafkaBroker(":9092");                   // link quorate::node
//   auto producer = quorate::Producer::Create((*member)->node(), {});
//
// Pass the same options at every start. A new cluster begins once all of `members` run.
// A controller that returns with an empty disk copies the metadata, and then votes again. If all controllers return
// empty beside a running instance with a disk, they wait for a recovery. So to begin anew, stop all instances before
// you empty any.
//
// A data plane must be thread-safe: each partition's calls come in order, but those of different partitions may run at
// the same time. An exception ends only its shard.
//
// Link against the CMake target quorate::cluster. ClusterMember is thread-safe.
#ifndef QUORATE_CLUSTER_MEMBER_H_
#define QUORATE_CLUSTER_MEMBER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/data_plane.h"
#include "quorate/health.h"
#include "quorate/log_sink.h"
#include "quorate/member_service.h"
#include "quorate/node.h"
#include "quorate/sharded_state.h"
#include "quorate/storage_adapters.h"
#include "quorate/tls.h"
#include "quorate/write_options.h"

namespace quorate {

struct QuorumHostOptions;  // quorate/quorum_host.h
namespace node {
class BrokerLayer;
}  // namespace node

// A topic that an instance serves. The instance creates it if it is missing at the start. An existing topic stays as it
// is, and a difference is the problem `topic_differs`.
//
// * If the existing topic is of another kind, the instance isn't ready, and has the problem `topic_missing`.
// * A topic that no running instance declares has no owners. The controllers refuse an instance that has data of a
//   topic which it doesn't declare, so first move those replicas away, or delete the topic.
// * A deleted ownership topic returns when an instance starts. A deleted topic with data returns only by a restore or
//   `quorate topics --create`, once the instances with its replicas know of the deletion or are unregistered. A Kafka
//   topic then gets the deleted one's partition count and configs, unless the command names others.
struct DeclaredTopic {
  std::string name = {};
  int32_t partitions = 0;
  // The topic is created once this many instances have declared it. -1: one for each of `members`, up to three, and
  // the topic grows with that list; but one for an ownership topic, which has no data.
  int16_t replicas = -1;
  DataPlane* data_plane = nullptr;  // must outlive the member; several topics may share one
  TopicKind kind = TopicKind::kOwnership;
  // quorate.lease.ms: 5 s by default, and at most 10 minutes. It can be raised later, but never lowered. With zero, a
  // successor starts at once, no owner gets OnHandOver, and only the token keeps two owners apart.
  std::optional<absl::Duration> lease = {};
  std::map<std::string, std::string> configs = {};
  // Instead of `data_plane`, `kind` and `lease`: each partition is a Raft group, with one of these on each replica.
  // Such a topic can't get more partitions. `min.insync.replicas`, `unclean.leader.election.enable` and the configs for
  // Kafka's records have no effect on it: a write always needs a majority.
  ReplicaFactory state_machines = {};
  // Changes the options of each such replica before it opens, such as `validate` and `snapshots`.
  std::function<void(QuorumOptions& options)> configure_group = {};
  // The topics that its state machines name in CommittedRecord::Send: topics with state machines, this one too, and
  // Kafka topics, which need the option `kafka` (docs/manual/sending.md).
  // A receiver that is deleted and created again gets the messages that are still queued, of which the deleted one may
  // have had the oldest. A deleted sender's queue goes with it.
  std::vector<std::string> sends_to = {};
  // A partition refuses writes while its undelivered messages take more than this. 1 KiB to 64 MiB.
  // It also holds its timers then, and writes that are in flight may exceed the limit. A message counts with its key
  // and 64 more bytes, and dead letters count too. The partition goes on taking messages until those have added three
  // times the limit, or it has 1,000 dead letters. Then it reports `messages_stuck`. A database stores the queue and
  // the dead letters again with each commit, so a long queue slows its writes.
  size_t send_queue_bytes = 4u << 20;
};

struct ClusterListenerOptions {
  // A host replaces the one at which the instance listens; "::" means all addresses, and "0.0.0.0" those of IPv4. A
  // port replaces a controller's port in `members`, or another instance's port in `address`. Others are still told
  // those addresses.
  Endpoint bind = {};
};

// The value of ClusterMemberOptions::kafka. Only a program that makes one needs quorate::node, and links the broker.
class KafkaBroker {
 public:
  // The instance listens at `address`, such as "127.0.0.1:9092", or ":9092" for all interfaces. That also supplies the
  // host and the port that ClusterMemberOptions::address lacks.
  // An address without a host means ClusterMemberOptions::listener.bind.host if that is set. Open refuses a loopback
  // address if `members` names several other hosts, or only another machine.
  explicit KafkaBroker(std::string address);

  [[nodiscard]] const std::string& address() const { return address_; }

  // For the member's own use.
  using LayerFactory = std::unique_ptr<node::BrokerLayer> (*)();
  [[nodiscard]] LayerFactory layer_factory() const { return layer_factory_; }

 private:
  std::string address_;
  LayerFactory layer_factory_;
};

// The options that QuorumMemberOptions has too mean the same here.
struct ClusterMemberOptions {
  std::string cluster_name = {};  // any text (quorate/cluster_name.h)
  std::string members = {};       // the controllers, as ParseMembers reads them
  // An instance whose id is in `members` is a controller. One with another id doesn't vote. One with neither an id nor
  // `storage.path` is a *worker*: it stores nothing, gets a new id at each start, and takes only ownership topics.
  // An id is below 1,000,000,000. Workers get the ids from there on, and none is used twice. The cluster forgets a
  // silent worker after twice broker.session.timeout.ms (18 s), and one that was only cut off registers again by
  // itself. A worker halts when the controllers have been recovered or founded again, and then needs only a restart.
  NodeId id = kNoNode;
  FileStorageOptions storage = {};  // only path, segment_bytes and files
  // Of the application's own topics, the instance gets only these. One that only calls Write and Query needs none.
  std::vector<DeclaredTopic> topics = {};

  ClusterListenerOptions listener = {};
  // Where other instances, clients and the commands reach this instance. Without a host: its host in `members`, or
  // else the local address from which it reaches the controllers. Without a port: any free one.
  // Set the host if others can't reach that one, or if the certificate has a name instead. Set the port for a firewall,
  // for Kafka's tools, and on a worker, whose crashes the controller counts by its address.
  //
  // The addresses in `members` serve the commands too, except those about Kafka's records, groups and log directories.
  // From there, `quorate health` and a ProposalClient go on to each instance's `address`. If new clients must start
  // while all controllers are down, give other instances a fixed port, and list them among the clients' servers. Do the
  // same if the controllers are Nodes or `quorate server`s, which take no calls by key.
  Endpoint address = {};
  std::optional<Endpoint> data_plane_endpoint = {};  // as in NodeOptions
  std::string rack = {};

  std::optional<TlsOptions> tls = {};  // for both ports, and for connections to other instances
  MemberService::Factory http = {};    // StatusServer(":8080")
  std::shared_ptr<LogSink> log_sink = {};
  absl::AnyInvocable<void(absl::Status)> on_fault = {};  // NodeDependencies::on_fault
  ExecutorFactory* executors = nullptr;                  // NodeDependencies::executors

  // How long Open waits for the controllers to give a worker its id.
  absl::Duration join_timeout = absl::Minutes(1);
  // Changes the node's other options, such as timeouts, SASL and the authorizer, once Open has derived them. If it
  // gives one listener logins, Open fails while the other is open and `security_protocols` doesn't name it.
  // For the application's topics, these defaults differ from a Node's:
  //
  //   data_plane_threads              256         one is added when a call has held up others for 5 ms
  //   data_plane_fails_shards         true
  //   data_plane_stall                60 s
  //   data_plane_drain                30 s        OnHandOver may take that much longer than other calls
  //   replace_absent_replicas_after   5 minutes
  //
  // `founding` is kAll. hosts_kafka_topics follows `kafka`, and can't be changed here.
  std::function<void(NodeOptions& options)> configure = {};
  // Changes the budgets and timeouts that this instance's replicas of topics with state machines share.
  std::function<void(QuorumHostOptions& options)> configure_host = {};

  // Stores Kafka topics, and serves Kafka clients, Producer and Consumer; not on a worker. A topic has by default one
  // replica for each of `members`, up to three. With three, a write needs two in sync. A new topic waits for that many
  // brokers. The instance never auto-creates a Kafka topic that it declares, so an early Send or Kafka client waits for
  // it.
  std::optional<KafkaBroker> kafka = {};
  // The application's own store for the metadata log; not on a worker. Partitions are written through `storage.files`.
  std::function<absl::StatusOr<std::unique_ptr<LogStore>>(const StoreOwner& owner, bool is_new)> make_log_store = {};
  // The application's own transport for the metadata quorum. All other traffic keeps the instance's TCP ports, so
  // `bind` is taken: the transport derives an address of its own from it, and likewise from each peer's.
  // Every instance must set it, also a worker. With it, the instance refuses SASL on the listener CONTROLLER.
  std::function<absl::StatusOr<std::unique_ptr<Transport>>(const MemberTransportOptions&)> make_transport = {};
};

class ClusterMember {
 public:
  // Also starts the instance, so a data plane may be called before Open returns. Blocks while the metadata log is
  // recovered, or until a worker has its id. After an error nothing runs. kInvalidArgument names every wrong option.
  static absl::StatusOr<std::unique_ptr<ClusterMember>> Open(ClusterMemberOptions options);
  virtual ~ClusterMember() = default;  // stops without a hand-over, and waits for the data planes' calls

  [[nodiscard]] virtual NodeId id() const = 0;
  [[nodiscard]] virtual Node* node() = 0;              // for the metadata, the metrics and admin calls
  [[nodiscard]] virtual Endpoint address() const = 0;  // ClusterMemberOptions::address, completed

  // The shard of the key's partition if this instance owns it, and otherwise null. It is null before OnAcquired has
  // returned, and once a hand-over has begun. Work that takes time must still check Shard::HoldsLease. Doesn't block.
  // It is also null while the shard doesn't hold its lease.
  [[nodiscard]] virtual ShardPtr ShardFor(absl::string_view topic, absl::string_view key) const = 0;

  // All that is wrong with this instance, worst first. CheckHealth covers the whole cluster.
  [[nodiscard]] virtual std::vector<HealthProblem> Problems() const = 0;

  // ---- These block. Don't call them from a data plane, or from a callback of the node.

  // Waits until the instance may get partitions, and its topics exist. With `kafka`, enough instances for a new topic
  // must have registered too. The error says what it still waits for.
  // After a restart while the controllers have no majority, it succeeds once the partitions with state machines serve.
  virtual absl::Status WaitUntilReady(absl::Duration timeout) = 0;
  // Waits until any one instance may stop or lose its disk, as Node::WaitUntilInSync does. Wait for this, and not for
  // WaitUntilReady, before you restart or replace the next one.
  absl::Status WaitUntilInSync(absl::Duration timeout);
  // Hands the partitions over, and stops, as Node::Shutdown does. The cluster then forgets a worker.
  // If a data plane's call hangs beyond the deadline, kDeadlineExceeded names it. The call runs on, OnLost follows it,
  // and the directory stays locked. The destructor waits for all that, so end the process with std::_Exit instead.
  // The drains get 70 % of the deadline. The wait for a call that hangs lasts at least a second, and comes after the
  // other partitions are handed over and the ports are closed. A destructor that waits logs `event=shutdown_waits`.
  virtual absl::Status Shutdown(absl::Duration deadline) = 0;
  // As QuorumMember::RunUntilSignalled: waits for SIGTERM or SIGINT, and calls Shutdown. Returns the cause of a halt,
  // or else Shutdown's error about a call that hangs.
  absl::Status RunUntilSignalled(absl::Duration shutdown_deadline = absl::Minutes(1));

  // ---- Topics with state machines, on any instance. The key only chooses the partition (PartitionOfKey). A call
  // follows elections and moves until its timeout. `done` runs once, on the thread "quorate-keys" or inside this call
  // or the stop. It must not block, and its exception halts the instance. The forms without it block, and fail with
  // kRefused inside a `done`.
  //
  // The calls for one key take effect in the order in which they were begun on this instance, also if nobody waits
  // for them. Only queries with no write between them run in any order.
  // * A query sees the earlier writes that succeed, and no later one.
  // * A write that has ended as unknown never takes effect after a later one that has succeeded.
  // * Other keys don't wait, and QueryAllPartitions waits for no open write.
  // * One key has up to 256 writes, or 128 KiB, in flight at a time, and a WriteAll goes alone. A query between two
  //   writes costs each of them a round trip. If a key gets more writes than that finishes, its oldest waiting ones
  //   fail with kDeadlineExceeded, as not applied, in the second half of their timeout. Only the caller sees that:
  //   health reports no overload.
  //
  // An instance has at most 262,144 open calls, with 128 MiB, and refuses more with kOverloaded. Once it has refused
  // one, it keeps room for the partitions that answer: one partition's calls may take only as much as is still free,
  // and the newest calls to a partition that has given no result for 2 s fail early.
  using KeyedDone = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;

  // Replicates the record exactly once, and returns what Apply left as its result. After an error, OutcomeOf says
  // whether the record may still take effect.
  absl::StatusOr<std::string> Write(absl::string_view topic, absl::string_view key, std::string record,
                                    const WriteOptions& options = {});
  virtual void Write(absl::string_view topic, absl::string_view key, std::string record, const WriteOptions& options,
                     KeyedDone done) = 0;
  // Likewise for several records of one key: in this order, and all or none.
  absl::StatusOr<WriteResults> WriteAll(absl::string_view topic, absl::string_view key,
                                        std::vector<std::string> records, const WriteOptions& options = {});
  virtual void WriteAll(absl::string_view topic, absl::string_view key, std::vector<std::string> records,
                        const WriteOptions& options, WriteAllDone done) = 0;

  // Returns what the state machine's Query answers, once it has every write that had completed before this call.
  absl::StatusOr<std::string> Query(absl::string_view topic, absl::string_view key, std::string question,
                                    absl::Duration timeout = absl::Seconds(5));
  virtual void Query(absl::string_view topic, absl::string_view key, std::string question, absl::Duration timeout,
                     KeyedDone done) = 0;

  // Puts the question to every partition, and returns the answer or the error of each, by partition. Each answer is
  // as Query's, but together they are no snapshot of the topic. The timeout covers them all. The call itself fails
  // only if it is refused, or doesn't find the topic.
  // All answers are in memory at once, and each must fit into 16 MiB.
  using PartitionAnswers = std::vector<absl::StatusOr<std::string>>;
  using PartitionAnswersDone = absl::AnyInvocable<void(absl::StatusOr<PartitionAnswers>) &&>;
  absl::StatusOr<PartitionAnswers> QueryAllPartitions(absl::string_view topic, std::string question,
                                                      absl::Duration timeout = absl::Seconds(5));
  virtual void QueryAllPartitions(absl::string_view topic, std::string question, absl::Duration timeout,
                                  PartitionAnswersDone done) = 0;
};

}  // namespace quorate

#endif  // QUORATE_CLUSTER_MEMBER_H_
