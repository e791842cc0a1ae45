// File: quorate/node_options.h
//
// What a Node is told at its start: its roles, where it listens, who its quorum is, where its data
// lies. A host fills the struct, or reads a KRaft `server.properties` into it; both go through the
// same checks, and the names in comments are the keys that Kafka users know (docs/manual/configuration.md has
// all of them).
//
//   std::vector<std::string> warnings;
//   auto options = quorate::ParseServerProperties(text, "server.properties", {}, &warnings);
//   if (!options.ok()) return options.status();   // every problem at once, each with its line
//
// Plain values. No field is read after Node::Create returned.
#ifndef QUORATE_NODE_OPTIONS_H_
#define QUORATE_NODE_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/broker_options.h"
#include "quorate/metadata.h"
#include "quorate/quorum_types.h"
#include "quorate/scram.h"
#include "quorate/security.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate {

// How Node::Create formats a node's first directories; the flags of `quorate storage format` have the same names.
// For several controllers, give each the same cluster_id and static_voters. They then found, restart and replace a lost
// disk as QuorumMembers do.
struct NodeFormat {
  // Any text, the same on all nodes. Empty: a random id, which only a node that founds a cluster alone may take.
  std::string cluster_id = {};
  // The node founds a quorum as its only voter. Otherwise it is one of static_voters, or joins through
  // bootstrap_servers. Clear it once the quorum has grown, or a node that loses its disk founds a second cluster.
  bool standalone = false;
  std::vector<ScramUser> scram_users = {};  // the cluster's first ones, as with FormatScramUsers
};

struct NodeOptions {
  // ---- Who --------------------------------------------------------------------------------------
  NodeId id = kNoNode;         // node.id
  bool is_broker = false;      // process.roles
  bool is_controller = false;  // process.roles
  std::string rack = {};       // broker.rack; empty: none

  // ---- Where ------------------------------------------------------------------------------------
  // listeners: what this node binds. An empty host means every interface, port 0 any free port. A node has
  // one port per name; names are upper case and differ from each other.
  std::vector<Endpoint> listeners = {};
  // advertised.listeners: what others are told. A name that isn't in here is advertised as it is bound;
  // an empty host then becomes a voter's listed address or else this machine's host name, port 0 the port that was got.
  std::vector<Endpoint> advertised_listeners = {};
  // controller.listener.names: which names belong to controllers; the first is used for calling out.
  std::vector<std::string> controller_listener_names = {};
  // inter.broker.listener.name; empty: the listener whose protocol is PLAINTEXT.
  std::string inter_broker_listener = {};
  // listener.security.protocol.map; empty: a listener's entry in `security` decides, or else its name if that is a
  // protocol's; other controller listeners are PLAINTEXT.
  std::vector<std::pair<std::string, SecurityProtocol>> security_protocols = {};
  // quorate.http.listener: "host:port" for /metrics, /health/live, /health/ready and the status page; empty: none.
  std::string http_listener = {};

  // ---- The quorum -------------------------------------------------------------------------------
  // controller.quorum.voters: a static quorum, by id. Used as long as neither the log nor the data directory
  // names voters (KIP-853).
  std::vector<Voter> static_voters;
  // controller.quorum.bootstrap.servers: where to ask for the quorum.
  std::vector<Endpoint> bootstrap_servers = {};
  QuorumTimeouts timeouts = {};  // controller.quorum.*.ms, quorate.quorum.*.ms
  // controller.quorum.auto.join.enable: a controller that is no voter asks to become one (KIP-1186), unless it was
  // removed before. Controllers only.
  bool auto_join = false;
  // quorate.leader.priority: how much this controller wants to lead, 0 (never) to 10 (quorate/voter_change.h).
  uint8_t leader_priority = kPriorityDefault;
  // quorate.peer.tcp.enable: this node calls others over quorate's TCP protocol; false: over gRPC.
  bool peer_tcp = true;

  // ---- Data -------------------------------------------------------------------------------------
  std::vector<std::string> log_dirs = {};       // log.dirs, log.dir
  std::string metadata_log_dir = {};            // metadata.log.dir; empty: the first of log_dirs
  uint64_t metadata_segment_bytes = 16u << 20;  // metadata.log.segment.bytes
  // Formats the directories if none of them has been used. nullopt: Node::Create fails with kNotFormatted.
  std::optional<NodeFormat> format_if_empty = {};
  // metadata.log.max.record.bytes.between.snapshots, metadata.log.max.snapshot.interval.ms,
  // quorate.snapshot.send.bytes.per.second
  SnapshotPolicy snapshots = {};
  // quorate.start.backoff.max.ms: bound of Node::start_backoff(); 0: it is always 0.
  absl::Duration start_backoff_max = absl::Minutes(1);

  // ---- Brokers ----------------------------------------------------------------------------------
  absl::Duration broker_heartbeat_interval = absl::Milliseconds(2000);  // broker.heartbeat.interval.ms
  absl::Duration broker_session_timeout = absl::Milliseconds(9000);     // broker.session.timeout.ms
  // initial.broker.registration.timeout.ms: the node halts if it hasn't registered by then. Infinite: it waits for
  // absent controllers, and halts only if they keep refusing it, which takes at most a minute.
  absl::Duration initial_registration_timeout = absl::InfiniteDuration();
  bool controlled_shutdown = true;  // controlled.shutdown.enable

  // ---- Topics -----------------------------------------------------------------------------------
  int32_t num_partitions = 1;               // num.partitions
  int16_t default_replication_factor = -1;  // default.replication.factor; -1: one for each broker, up to three
  bool delete_topics = true;                // delete.topic.enable
  bool unclean_leader_election = false;     // unclean.leader.election.enable

  // ---- Records, replicas, clients ---------------------------------------------------------------
  BrokerOptions broker;
  // Values by Kafka's keys. Of topics that have none of their own: log.retention.ms, message.max.bytes … exist only
  // here. ParseServerProperties puts in all that was set, so that clients can be told (DescribeConfigs).
  // A key that has a field, such as auto.create.topics.enable, applies here too while the field has its default.
  // Otherwise the field wins, and the node logs event=property_ignored. Only fields set the node's id, roles,
  // listeners, voters, directories, TLS, SASL mechanisms and authorizer. The node refuses to start if the properties
  // name an authorizer, or a listener's security protocol, that the fields lack.
  std::map<std::string, std::string, std::less<>> properties;

  // ---- The controller ---------------------------------------------------------------------------
  // metadata.max.idle.interval.ms: an idle active controller writes an empty record this often (KIP-835); 0: never.
  absl::Duration metadata_idle_interval = absl::Milliseconds(500);
  // quorate.version.max: as active controller, this node raises quorate.version no further (docs/manual/upgrade.md).
  // A value below kQuorateVersionMin counts as that level.
  int16_t quorate_version_max = kQuorateVersionMax;
  // Requests that wait for a leader on this node; over it the answer is kOverloaded.
  size_t waiting_requests_max = 1024;
  // Clients' connections in all and from one address (max.connections, max.connections.per.ip); 0: by `ulimit -n`.
  int connections_max = 0;
  int connections_per_address_max = 0;
  std::map<std::string, int> listener_connections_max = {};  // listener.name.NAME.max.connections, by upper-case name

  // ---- Security (docs/manual/security.md) -------------------------------------------------------
  NodeSecurity security = {};

  // quorate.quorum.scrub.interval.ms: as QuorumOptions::scrub_interval.
  absl::Duration quorum_scrub_interval = absl::Minutes(10);

  // quorate.quorum.founding: when empty controllers may found the quorum (quorate/history.h).
  Founding founding = Founding::kDefault;

  // ---- The application's data plane (NodeDependencies::data_plane) --------------------------------
  // False: the broker hosts only the application's topics. It opens no journal, and runs no coordinator.
  bool hosts_kafka_topics = true;
  // Where the application's own clients reach it. The node only publishes the host and the port (OwnerClient).
  std::optional<Endpoint> data_plane_endpoint = {};
  // The broker asks to be fenced while a call of its data plane has taken longer than this. With several
  // threads and data_plane_fails_shards, only that call's shard fails, unless all threads hang.
  absl::Duration data_plane_stall = absl::Seconds(5);
  // Above 1, calls about different partitions may run at once. A thread is added only when a slow call holds up others.
  int data_plane_threads = 1;
  // Whether an exception fails only its shard (Shard::Fail). Otherwise it halts the node.
  bool data_plane_fails_shards = false;
  // For how long the node goes on renewing a lease after DataPlane::OnHandOver.
  absl::Duration data_plane_drain = absl::ZeroDuration();
  // For a controller: once a node has been fenced or unregistered for this long, its replicas of applications' topics
  // are rebuilt on other nodes. Replicas of Kafka topics never move by themselves.
  absl::Duration replace_absent_replicas_after = absl::InfiniteDuration();

  // The callbacks of the node's Producers and Consumers get a thread of their own, so that a publisher that blocks
  // doesn't delay them. Data that they share with other callbacks then need a lock. A ClusterMember with `kafka` sets
  // it.
  bool separate_client_callbacks = false;

  [[nodiscard]] const std::string& metadata_dir() const {
    return metadata_log_dir.empty() && !log_dirs.empty() ? log_dirs.front() : metadata_log_dir;
  }
  [[nodiscard]] bool IsControllerListener(absl::string_view name) const;
};

// A cluster of one node, with id 1, that formats `directory` at its first start. Kafka clients connect to
// localhost:`port`; with 0, Node::bound_endpoints().front() names the port. The controller takes any free port.
NodeOptions SingleNodeOptions(std::string directory, uint16_t port = 9092);

// OK, or one kInvalidArgument that lists every problem, a line for each, by key.
absl::Status ValidateNodeOptions(const NodeOptions& options);

// Reads Kafka's properties format (Java's: comments, continued lines, escapes). `overrides` are key-value pairs
// that win over the text, as with `--override k=v`. An error lists every problem at once: line, key,
// value, and what is allowed. So is a key that restricts access and wouldn't work. Other keys that are unknown or have
// no effect are none: `warnings` gets a sentence for each. `file_name` is only for messages. It reads the files and
// variables that config.providers name, and for SASL the JAAS file that the variable KAFKA_OPTS names.
absl::StatusOr<NodeOptions> ParseServerProperties(absl::string_view text, const std::string& file_name,
                                                  const std::vector<std::pair<std::string, std::string>>& overrides,
                                                  std::vector<std::string>* warnings);

}  // namespace quorate

#endif  // QUORATE_NODE_OPTIONS_H_
