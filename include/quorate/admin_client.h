// File: quorate/admin_client.h
//
// Asks a running cluster, and changes it: what the `quorate` program does, as a library. Any node will do as
// a server: a broker, or a controller that isn't active, passes the request on to the active controller.
//
//   AdminClientOptions options;
//   options.servers = {{"", "localhost", 9092}};
//   auto admin = quorate::AdminClient::Create(options);
//   NewTopic topic{.name = "email.send", .partitions = 1, .replication_factor = 3};
//   auto results = (*admin)->CreateTopics({topic}, false);
//
// It speaks Kafka's protocol, so it works with Apache Kafka, too. There, fields that Kafka doesn't report keep their
// defaults, and dry runs of voter changes and TransferLeadership fail with UNSUPPORTED_VERSION.
//
// It keeps the first cluster and history that it meets, and leaves them only for a recovery. Servers of any other give
// kWrongCluster.
//
// Calls block, at most for `timeout`; they try the next server when one can't be reached, and again
// while there is no leader. All are thread-safe. A call's error is about the whole call; what
// happened to each topic is in its result. If the server that took a change freezes or is cut off, the call usually
// ends with an unknown outcome after 5 s. After a server has shown stale metadata, the next call begins at the next
// server.
#ifndef QUORATE_ADMIN_CLIENT_H_
#define QUORATE_ADMIN_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/acl.h"
#include "quorate/client_quota.h"
#include "quorate/quorum_node.h"
#include "quorate/record.h"
#include "quorate/scram.h"
#include "quorate/security.h"
#include "quorate/status.h"
#include "quorate/transport.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate {

struct NewTopic {
  std::string name = {};
  int32_t partitions = -1;          // -1: the cluster's default (num.partitions)
  int16_t replication_factor = -1;  // -1: the cluster's default (default.replication.factor)
  // Instead of both: the brokers of each partition, the preferred leader first.
  std::vector<std::vector<NodeId>> assignments = {};
  std::map<std::string, std::string> configs = {};  // retention.ms and so on
};

struct TopicResult {
  std::string name;
  absl::Status status;  // KafkaErrorOf(status) has Kafka's number
  Uuid topic_id;
  int32_t partitions = 0;
  int16_t replication_factor = 0;
};

// More partitions for a topic.
struct NewPartitions {
  std::string topic = {};
  int32_t count = 0;  // in all, with those that it has
  // The brokers of each new one, the preferred leader first; nullopt: the cluster chooses.
  std::optional<std::vector<std::vector<NodeId>>> assignments = {};
};

struct PartitionDescription {
  int32_t partition = 0;
  NodeId leader = kNoNode;  // kNoNode: nobody leads it
  int32_t leader_epoch = 0;
  int32_t partition_epoch = 0;
  std::vector<NodeId> replicas;  // the preferred leader first
  std::vector<NodeId> isr;
  // Eligible leader replicas (KIP-966). Absent if the server doesn't report them.
  std::optional<std::vector<NodeId>> elr = {};
};

// `stale`, here and below: the node that answered can't reach a majority of the controllers, and shows what it knew
// when it last could. What is asked of the active controller (DescribeQuorum, every change) is never stale.
struct TopicList {
  std::vector<std::string> names;
  bool stale = false;
};

struct TopicDescription {
  std::string name;
  Uuid topic_id;
  absl::Status status;  // UNKNOWN_TOPIC_OR_PARTITION (3) for a name that doesn't exist
  int16_t replication_factor = 0;
  std::vector<PartitionDescription> partitions;
  bool stale = false;
  // What it goes by, set for itself or for all topics, where that isn't the default.
  std::map<std::string, std::string> configs = {};
};

// What has a configuration. The numbers are Kafka's.
struct ConfigResource {
  enum class Type : int8_t { kTopic = 2, kBroker = 4, kBrokerLogger = 8, kGroup = 32 };
  Type type = Type::kTopic;
  std::string name = {};  // a topic's or a group's name; a node's id; empty: all brokers
  friend bool operator==(const ConfigResource&, const ConfigResource&) = default;
};

// Where a value was set, by precedence; the numbers are Kafka's.
enum class ConfigSource : int8_t {
  kTopic = 1,
  kBroker = 2,
  kAllBrokers = 3,
  kFile = 4,
  kDefault = 5,
  kBrokerLogger = 6,
  kGroup = 8
};

struct ConfigDescription {
  struct Synonym {
    std::string key;  // as it is called there: log.retention.hours for retention.ms
    std::optional<std::string> value;
    ConfigSource source = ConfigSource::kDefault;
  };
  std::string key;
  std::optional<std::string> value;  // nullopt: there is none, or it is a secret
  ConfigSource source = ConfigSource::kDefault;
  bool sensitive = false;
  bool read_only = false;  // can't be changed while the broker runs
  std::string documentation;
  std::vector<Synonym> synonyms;  // all places where it has a value, the one that counts first
};

struct ResourceDescription {
  ConfigResource resource;
  absl::Status status;
  std::vector<ConfigDescription> configs;  // by key
  bool stale = false;
};

struct ConfigChange {
  enum class Operation : int8_t { kSet = 0, kDelete = 1, kAppend = 2, kSubtract = 3 };  // the last two for lists
  std::string key = {};
  Operation operation = Operation::kSet;
  std::string value = {};  // not of a deletion
};

struct ResourceChange {
  ConfigResource resource = {};
  std::vector<ConfigChange> changes = {};
};

struct ResourceResult {
  ConfigResource resource;
  absl::Status status;
};

struct BrokerDescription {
  NodeId id;
  int64_t epoch = 0;
  bool fenced = true;
  bool in_controlled_shutdown = false;
  std::string rack;
  std::vector<Endpoint> endpoints;
};

struct ClusterDescription {
  ClusterId cluster_id;
  NodeId controller = kNoNode;  // the active one
  std::vector<BrokerDescription> brokers;
  bool stale = false;
};

// Of a change of the quorum.
struct QuorumChangeOptions {
  // Positive and finite. An addition takes as long as the newcomer needs to catch up; a few seconds do for the others.
  absl::Duration timeout = absl::Seconds(60);
  // Only say whether it could be done now: OK, or the refusal that it would get. Nothing is changed, nothing awaited.
  bool dry_run = false;
  // Called about twice a second, on the calling thread, with what the leader works on while it does: what is being
  // waited for, and how far the newcomer has got.
  std::function<void(const PendingVoterChange&)> on_progress = nullptr;
};

enum class Election : uint8_t {
  kPreferred,  // the first replica becomes the leader, if it is in sync
  kUnclean,    // a partition without a leader gets one, even if records are lost
};

struct PartitionName {
  std::string topic = {};
  int32_t partition = 0;
  friend auto operator<=>(const PartitionName&, const PartitionName&) = default;
};

struct ElectionResult {
  PartitionName partition;
  absl::Status status;  // ELECTION_NOT_NEEDED: there was nothing to do
};

struct NewReassignment {
  PartitionName partition = {};
  // The target, the preferred leader first. Nullopt cancels the reassignment in progress.
  std::optional<std::vector<NodeId>> replicas = {};
};

struct ReassignmentResult {
  PartitionName partition = {};
  absl::Status status = {};
};

// A reassignment in progress.
struct ReassignmentDescription {
  PartitionName partition = {};
  std::vector<NodeId> replicas = {};  // old and new ones
  std::vector<NodeId> adding = {};
  std::vector<NodeId> removing = {};
};

struct ReplicaOnDisk {
  std::string topic;
  int32_t partition = 0;
  int64_t bytes = 0;
  int64_t offset_lag = 0;  // how far it is behind its leader
  bool is_future = false;  // it is being moved here from another directory
};

// The data directory that a broker's replica should be in.
struct ReplicaLogDir {
  PartitionName partition = {};
  NodeId broker = kNoNode;
  std::string path = {};  // one of the broker's log.dirs
};

struct LogDirDescription {
  std::string path;
  absl::Status status;       // why it is offline
  int64_t total_bytes = -1;  // of the disk; -1: unknown
  int64_t usable_bytes = -1;
  std::vector<ReplicaOnDisk> replicas;  // by topic and partition
};

struct BrokerLogDirs {
  NodeId broker = kNoNode;
  absl::Status status;
  std::vector<LogDirDescription> directories;
};

struct ApiVersionRange {
  int16_t key = 0;
  std::string name = {};  // empty: quorate doesn't know this API
  // The broker's range of versions. newest < oldest: the broker doesn't support this API.
  int16_t oldest = 0;
  int16_t newest = -1;
  int16_t usable = -1;  // the newest version that both the broker and quorate support; -1: none
};

struct BrokerVersions {
  NodeId id = kNoNode;
  Endpoint endpoint = {};
  std::string rack = {};
  absl::StatusOr<std::vector<ApiVersionRange>> apis = std::vector<ApiVersionRange>();  // by key
};

struct FeatureDescription {
  std::string name = {};
  int16_t supported_min = 0;  // the levels that the responding node supports
  int16_t supported_max = 0;
  int16_t level = 0;  // the cluster's level; 0: disabled
};

struct FeatureChange {
  std::string name = {};
  int16_t level = 0;
  bool allow_downgrade = false;
};

// An offset of a partition, as an argument or as a result.
struct PartitionOffset {
  // Timestamps for ListOffsets that name positions: the log end, the log start, the record with the newest timestamp.
  static constexpr int64_t kLatest = -1;
  static constexpr int64_t kEarliest = -2;
  static constexpr int64_t kMaxTimestamp = -3;

  TopicPartition partition = {};
  int64_t offset = -1;        // -1: none
  int32_t leader_epoch = -1;  // -1: unknown
  absl::Status status = {};   // of a result
};

// A group's offset, with the text that was committed along with it. Kafka Streams keeps its stream time there.
struct OffsetWithMetadata {
  PartitionOffset position = {};
  std::string metadata = {};
};

// A share group's progress in one partition. All records before `start` are finished.
struct ShareGroupOffset {
  PartitionOffset start = {};  // its offset is -1 until the group has begun there
  int64_t lag = -1;            // the number of unfinished records; -1: unknown
};

struct GroupListing {
  std::string group = {};
  std::string state = {};          // "Stable"
  std::string type = {};           // "classic", "consumer" (KIP-848); empty from Kafka before 3.8
  std::string protocol_type = {};  // "consumer", "connect"; empty for a group that only stores offsets
};

struct GroupMemberDescription {
  std::string member_id = {};
  std::string instance_id = {};  // of a static member
  std::string client_id = {};
  std::string host = {};
  std::vector<TopicPartition> assignment = {};  // sorted
  // On the consumer protocol only.
  std::optional<int32_t> epoch = {};
  std::vector<TopicPartition> target_assignment = {};
};

struct GroupDescription {
  std::string group = {};
  absl::Status status = {};  // GROUP_ID_NOT_FOUND for a group that doesn't exist, whose state is "Dead"
  std::string state = {};
  std::string assignor = {};
  NodeId coordinator = kNoNode;
  Endpoint coordinator_endpoint = {};
  std::vector<GroupMemberDescription> members = {};
  // On the consumer protocol only.
  std::optional<int32_t> epoch = {};
  std::optional<int32_t> assignment_epoch = {};
};

struct GroupResult {
  std::string group = {};
  absl::Status status = {};
};

struct TransactionFilter {
  std::vector<std::string> states = {};           // Kafka's names, such as "Ongoing"; empty: all
  std::optional<absl::Duration> older_than = {};  // since the id's last transaction began
  std::string id_pattern = {};                    // a regular expression (RE2); empty: all
};

struct TransactionListing {
  std::string transactional_id = {};
  NodeId coordinator = kNoNode;
  int64_t producer_id = -1;
  std::string state = {};
};

struct TransactionDescription {
  std::string transactional_id = {};
  absl::Status status = {};
  NodeId coordinator = kNoNode;
  std::string state = {};
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  absl::Duration timeout = {};
  std::optional<absl::Time> start = {};  // of its last transaction
  std::vector<TopicPartition> partitions = {};
};

struct ProducerDescription {
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  int32_t coordinator_epoch = -1;  // of its last marker
  int32_t last_sequence = -1;
  absl::Time last_write = {};
  int64_t transaction_start = -1;  // the first offset of its open transaction; -1: it has none
};

struct PartitionProducers {
  TopicPartition partition = {};
  absl::Status status = {};
  std::vector<ProducerDescription> producers = {};
};

struct DeletedAcls {
  absl::Status status = {};  // of the filter
  std::vector<AclBinding> acls = {};
};

struct ScramUserChange {
  std::string name = {};
  ScramMechanism mechanism = ScramMechanism::kSha512;
  std::optional<std::string> password = {};  // nullopt deletes the credential
  int32_t iterations = kScramIterationsMin;
};

struct ScramUserDescription {
  std::string name = {};
  absl::Status status = {};                           // RESOURCE_NOT_FOUND for an unknown user
  std::map<ScramMechanism, int32_t> iterations = {};  // of each credential that the user has
};

// What the controller knows about the placement of applications' partitions (quorate/data_plane.h).
struct PlacementDescription {
  int32_t pinned = 0;  // the number of ownership and Raft partitions that stay where an operator has put them
  // The partitions that their leaders keep giving up, each with the last node that did. At most 10,000.
  std::map<PartitionName, NodeId> failing = {};
  // The nodes that take only the topics that they declare.
  std::map<NodeId, std::vector<std::string>> declared_topics = {};
  // The pinned partitions, each with the nodes that the operator has named. At most 10,000, and none from a controller
  // before release 2.0.
  std::map<PartitionName, std::vector<NodeId>> pins = {};
};

struct AdminClientOptions {
  std::vector<Endpoint> servers = {};  // tried in turn
  absl::Duration timeout = absl::Seconds(30);
  // If set, the calls from CreateTopics to UnregisterBroker go through it; the later ones only if it
  // replaces_kafka_sockets. If null, the former reach a QuorumMember over quorate's TCP protocol. With an
  // InProcessNetwork's MakeRpcClient(), and brokers' addresses as `servers`, no call opens a socket.
  std::unique_ptr<RpcClient> rpc = {};
  ClientSecurity security = {};  // it doesn't apply to `rpc`, so set only one of the two
  // The calls from CreateTopics to UnregisterBroker use gRPC, for servers behind a proxy for gRPC. Not with `rpc` or
  // SASL.
  bool use_grpc = false;
};

class AdminClient {
 public:
  static absl::StatusOr<std::unique_ptr<AdminClient>> Create(AdminClientOptions options);
  // The same for programs that link only quorate::cluster: without OAUTHBEARER and `use_grpc`.
  static absl::StatusOr<std::unique_ptr<AdminClient>> CreateTcp(AdminClientOptions options);
  virtual ~AdminClient() = default;

  virtual absl::StatusOr<std::vector<TopicResult>> CreateTopics(std::vector<NewTopic> topics, bool validate_only) = 0;
  virtual absl::StatusOr<std::vector<TopicResult>> DeleteTopics(std::vector<std::string> names) = 0;
  // All topics when `names` is nullopt.
  virtual absl::StatusOr<std::vector<TopicDescription>> DescribeTopics(
      std::optional<std::vector<std::string>> names) = 0;
  virtual absl::StatusOr<TopicList> ListTopics() = 0;
  virtual absl::StatusOr<ClusterDescription> DescribeCluster() = 0;
  virtual absl::StatusOr<QuorumDescription> DescribeQuorum() = 0;

  // ---- The quorum itself (KIP-853; docs/internals/membership.md). Decided by its leader, and repeated through a
  // change of it: a change that is made already is OK. While another change is under way, or the leader is too new to
  // decide, they wait. An error is one of the reasons of docs/manual/errors.md, with the leader's sentence.
  // Makes `voter` (key and controller endpoints, the default one first; its node must run and be an observer) a voter,
  // once its endpoints answer and it has caught up. kVoterExists, kVoterRemoved, kNotCaughtUp, kUnreachable,
  // kWrongReplica, kUnsupportedVersion.
  virtual absl::Status AddController(const Voter& voter, const QuorumChangeOptions& options) = 0;
  // Takes a voter out; the directory id says which life of the node is meant. kVoterNotFound, kUnsafeChange.
  virtual absl::Status RemoveController(const ReplicaKey& key, const QuorumChangeOptions& options) = 0;
  // Hands leadership to `to`, or to the voter that is best prepared. OK: another node is known to lead, or `to` does
  // already. kVoterNotFound, kNotCaughtUp, kDeadlineExceeded. options.dry_run must be false.
  virtual absl::Status TransferLeadership(std::optional<NodeId> to, const QuorumChangeOptions& options) = 0;

  // ---- An implementation that lacks one of the following calls refuses it with kUnsupportedVersion.
  virtual absl::StatusOr<std::vector<TopicResult>> CreatePartitions(std::vector<NewPartitions> topics,
                                                                    bool validate_only);
  // All that is in force, in the order of `resources`. What a single broker goes by is asked of that broker.
  // Each such request has its own timeout, so hung brokers can make the whole call take longer than `timeout`.
  virtual absl::StatusOr<std::vector<ResourceDescription>> DescribeConfigs(std::vector<ConfigResource> resources);
  virtual absl::StatusOr<std::vector<ResourceResult>> AlterConfigs(std::vector<ResourceChange> changes,
                                                                   bool validate_only);
  // With `partitions` nullopt, holds an election for every partition that could have another leader.
  virtual absl::StatusOr<std::vector<ElectionResult>> ElectLeaders(
      Election /*election*/, std::optional<std::vector<PartitionName>> /*partitions*/) {
    return Unsupported();
  }
  // Accepts what the lossy elections of these partitions, or of all, may have lost, so that health stops reporting
  // them. Returns those that it has confirmed. Needs quorate.version 13.
  virtual absl::StatusOr<std::vector<PartitionName>> ConfirmElections(
      const std::optional<std::vector<PartitionName>>& /*partitions*/) {
    return Unsupported();
  }
  // Unregisters a broker that won't come back, so that the cluster stops waiting for its replicas. A running broker
  // registers again. An unknown id fails with BROKER_ID_NOT_REGISTERED.
  virtual absl::Status UnregisterBroker(NodeId /*broker*/) { return Unsupported(); }

  // ---- The cluster and its brokers. The first three try each server once, so that a health check ends promptly.
  // The cluster id as the operator typed it (quorate/cluster_name.h).
  virtual absl::StatusOr<std::string> ClusterName() { return Unsupported(); }
  // The APIs of all unfenced brokers, by id. An unreachable broker has the error in its own result.
  virtual absl::StatusOr<std::vector<BrokerVersions>> DescribeBrokerVersions() { return Unsupported(); }
  // Describes these brokers, or all unfenced ones, likewise. INVALID_REQUEST: there is no such broker.
  virtual absl::StatusOr<std::vector<BrokerLogDirs>> DescribeLogDirs(std::optional<std::vector<NodeId>> /*brokers*/) {
    return Unsupported();
  }
  virtual absl::StatusOr<std::vector<FeatureDescription>> DescribeFeatures() { return Unsupported(); }  // by name
  // Makes all changes or none.
  virtual absl::Status UpdateFeatures(const std::vector<FeatureChange>& /*changes*/, bool /*validate_only*/) {
    return Unsupported();
  }

  // ---- Reassignments. Results are sorted by partition.
  // Starts or cancels them, and doesn't wait for their completion.
  virtual absl::StatusOr<std::vector<ReassignmentResult>> AlterReassignments(
      const std::vector<NewReassignment>& /*reassignments*/, bool /*allow_replication_factor_change*/) {
    return Unsupported();
  }
  virtual absl::StatusOr<std::vector<ReassignmentDescription>> ListReassignments() { return Unsupported(); }

  // ---- ACLs, SCRAM users and client quotas. Changes have a result for each argument.
  // Without an authorizer, the calls about ACLs report SECURITY_DISABLED. Creating an ACL that exists is OK.
  virtual absl::StatusOr<std::vector<absl::Status>> CreateAcls(const std::vector<AclBinding>& /*acls*/) {
    return Unsupported();
  }
  virtual absl::StatusOr<std::vector<DeletedAcls>> DeleteAcls(const std::vector<AclFilter>& /*filters*/) {
    return Unsupported();
  }
  virtual absl::StatusOr<std::vector<AclBinding>> DescribeAcls(const AclFilter& /*filter*/) {  // sorted
    return Unsupported();
  }
  // DUPLICATE_RESOURCE for a user who has two changes. The server gets a salted password, with which an eavesdropper
  // could log in: use TLS.
  virtual absl::StatusOr<std::vector<absl::Status>> AlterScramUsers(const std::vector<ScramUserChange>& /*changes*/) {
    return Unsupported();
  }
  // Sorted by name. No names: all users.
  virtual absl::StatusOr<std::vector<ScramUserDescription>> DescribeScramUsers(
      const std::vector<std::string>& /*names*/) {
    return Unsupported();
  }
  virtual absl::StatusOr<std::vector<absl::Status>> AlterClientQuotas(const std::vector<ClientQuotaChange>& /*changes*/,
                                                                      bool /*validate_only*/) {
    return Unsupported();
  }
  // Sorted by entity.
  virtual absl::StatusOr<std::vector<ClientQuota>> DescribeClientQuotas(const ClientQuotaFilter& /*filter*/) {
    return Unsupported();
  }

  // ---- Records. From here on the servers must be brokers, and results are in the order of the arguments.
  // The first offset whose record has `timestamp` (milliseconds since 1970) or a later one; -1 if no record is that
  // new. PartitionOffset has the special timestamps. Records of open transactions count.
  virtual absl::StatusOr<std::vector<PartitionOffset>> ListOffsets(const std::vector<TopicPartition>& /*partitions*/,
                                                                   int64_t /*timestamp*/) {
    return Unsupported();
  }
  // Deletes the records before each offset, or all for -1. Returns the new log start offsets.
  virtual absl::StatusOr<std::vector<PartitionOffset>> DeleteRecords(const std::vector<PartitionOffset>& /*before*/) {
    return Unsupported();
  }

  // ---- Groups. These calls wait for a coordinator that is loading.
  virtual absl::StatusOr<std::vector<GroupListing>> ListGroups() { return Unsupported(); }  // by name
  // The groups that have settings of their own, whether they exist or not. Needs DESCRIBE_CONFIGS on the cluster.
  virtual absl::StatusOr<std::vector<std::string>> ListConfiguredGroups() { return Unsupported(); }
  virtual absl::StatusOr<std::vector<GroupDescription>> DescribeGroups(const std::vector<std::string>& /*groups*/) {
    return Unsupported();
  }
  // NON_EMPTY_GROUP for a group that has members.
  virtual absl::StatusOr<std::vector<GroupResult>> DeleteGroups(const std::vector<std::string>& /*groups*/) {
    return Unsupported();
  }
  // All offsets that the group has committed, by partition.
  virtual absl::StatusOr<std::vector<PartitionOffset>> ListGroupOffsets(const std::string& /*group*/) {
    return Unsupported();
  }
  // Commits offsets for a group without members. Each result is its argument, with a status.
  virtual absl::StatusOr<std::vector<PartitionOffset>> AlterGroupOffsets(
      const std::string& /*group*/, const std::vector<PartitionOffset>& /*offsets*/) {
    return Unsupported();
  }
  // GROUP_SUBSCRIBED_TO_TOPIC for a partition whose topic a member subscribes to.
  virtual absl::StatusOr<std::vector<PartitionOffset>> DeleteGroupOffsets(
      const std::string& /*group*/, const std::vector<TopicPartition>& /*partitions*/) {
    return Unsupported();
  }

  // ---- Transactions.
  // By id.
  virtual absl::StatusOr<std::vector<TransactionListing>> ListTransactions(const TransactionFilter& /*filter*/) {
    return Unsupported();
  }
  // TRANSACTIONAL_ID_NOT_FOUND for an unknown id.
  virtual absl::StatusOr<std::vector<TransactionDescription>> DescribeTransactions(
      const std::vector<std::string>& /*ids*/) {
    return Unsupported();
  }
  // The idempotent and transactional producers, as each partition's leader knows them.
  virtual absl::StatusOr<std::vector<PartitionProducers>> DescribeProducers(
      const std::vector<TopicPartition>& /*partitions*/) {
    return Unsupported();
  }
  // The same, as the replicas on `broker` know them. They needn't lead.
  virtual absl::StatusOr<std::vector<PartitionProducers>> DescribeProducersOnBroker(
      NodeId /*broker*/, const std::vector<TopicPartition>& /*partitions*/) {
    return Unsupported();
  }
  // Aborts the producer's open transaction in this partition alone. Use it only if no coordinator will end it.
  virtual absl::Status AbortTransaction(const TopicPartition& /*partition*/, const ProducerDescription& /*producer*/) {
    return Unsupported();
  }

  // ---- ListGroupOffsets and AlterGroupOffsets, with each offset's metadata.
  virtual absl::StatusOr<std::vector<OffsetWithMetadata>> ListGroupOffsetsWithMetadata(const std::string& /*group*/) {
    return Unsupported();
  }
  virtual absl::StatusOr<std::vector<PartitionOffset>> AlterGroupOffsetsWithMetadata(
      const std::string& /*group*/, const std::vector<OffsetWithMetadata>& /*offsets*/) {
    return Unsupported();
  }

  // Begins to move replicas between their brokers' directories, and has a result for each.
  // DescribeLogDirs shows the progress. A replica's own directory cancels its move. REPLICA_NOT_AVAILABLE: the broker
  // doesn't have the replica, and will create it in that directory if it gets it before its next restart.
  virtual absl::StatusOr<std::vector<absl::Status>> AlterReplicaLogDirs(
      const std::vector<ReplicaLogDir>& /*replicas*/) {
    return Unsupported();
  }

  // ---- Applications' partitions.
  virtual absl::StatusOr<PlacementDescription> DescribePlacement() { return Unsupported(); }
  // Makes the controller forget operators' assignments of ownership partitions, past refusals and crashes. It then
  // evens out the owners, even if its automatic balance is off. Returns the number of partitions that the call has
  // moved. It also unpins Raft partitions, and begins the reassignments that even out their replicas.
  virtual absl::StatusOr<int32_t> RebalanceOwners() { return Unsupported(); }

  // ---- Share groups, from Kafka 4.1 on. ListGroups and DeleteGroups cover them too.
  virtual absl::StatusOr<std::vector<GroupDescription>> DescribeShareGroups(
      const std::vector<std::string>& /*groups*/) {
    return Unsupported();
  }
  // By partition.
  virtual absl::StatusOr<std::vector<ShareGroupOffset>> ListShareGroupOffsets(const std::string& /*group*/) {
    return Unsupported();
  }
  // Sets the start offsets of a group without members, and creates it if needed. All later records are delivered anew.
  virtual absl::StatusOr<std::vector<PartitionOffset>> AlterShareGroupOffsets(
      const std::string& /*group*/, const std::vector<PartitionOffset>& /*offsets*/) {
    return Unsupported();
  }
  // Makes a group without members forget a topic.
  virtual absl::Status DeleteShareGroupOffsets(const std::string& /*group*/, const std::string& /*topic*/) {
    return Unsupported();
  }

 private:
  // The result of a call that an application's own implementation doesn't override.
  static absl::Status Unsupported() {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this admin client doesn't have this call");
  }
};

}  // namespace quorate

#endif  // QUORATE_ADMIN_CLIENT_H_
