// The broker keys of server.properties, one row each (key_rows.h). Some broker keys only supply the default for a topic
// key. Most such keys are named in topic_keys.cc instead.
#include <cstdint>

#include "config/auto_creation.h"
#include "config/key_rows.h"
#include "config/property_defaults.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"

namespace quorate::config {
namespace {

// The field is infinite until somebody sets it. The key keeps Kafka's default, which `quorate server` applies.
std::string ShownRegistrationTimeout(const Key& key, const NodeOptions& options) {
  const absl::Duration timeout = options.initial_registration_timeout;
  return FormatValue(key, timeout == absl::InfiniteDuration() ? defaults::kInitialRegistrationTimeout : timeout);
}
constexpr Accessor<NodeOptions> kRegistrationTimeout = {kField<&NodeOptions::initial_registration_timeout>->set,
                                                        &ShownRegistrationTimeout};

constexpr int64_t kIntMax = INT32_MAX;

constexpr KeyRow kIdentityKeys[] = {
    List("process.roles", kNone, "broker, controller", "The roles of this process: broker, controller, or both.")
        .DefaultShownAs("required"),
    Int("node.id", kNone, AtLeast(0), "This node's number, unique in the cluster.").DefaultShownAs("required"),
    Int("broker.id", kNone, AtLeast(-1), "The older name of node.id; -1: not set."),
    Text("broker.rack", kField<&NodeOptions::rack>, kAnything,
         "This broker's rack; the replicas of a partition are spread over racks."),
    List("listeners", "PLAINTEXT://:9092", kAnything, "The addresses to listen on: NAME://host:port.")
        .Note("An empty host or `[::]` means all interfaces, `0.0.0.0` those of IPv4, and port 0 a free port."),
    List("advertised.listeners", kNone, kAnything,
         "The addresses that clients and nodes connect to, if they differ from listeners.")
        .DefaultShownAs("as `listeners`")
        .Note("An empty host means [a controller's listed address, or this machine's "
              "name](../internals/network.md#the-advertised-address). A broker listener on `0.0.0.0` needs an entry."),
    List("controller.listener.names", kNone, kAnything, "The names of the controller listeners.")
        .DefaultShownAs("required")
        .Note("The quorum uses the first."),
    List("listener.security.protocol.map", kNone, kAnything, "The security protocol of each listener: NAME:PROTOCOL.")
        .Note("Custom listener names need this [protocol](security.md#kafka-brokers) map, which must list every "
              "listener."),
    Text("inter.broker.listener.name", kNone, kAnything, "The listener that brokers use to reach each other.")
        .Note("By default it is the one named `PLAINTEXT`, or the only plaintext broker listener."),
    Text("security.inter.broker.protocol", kNone, kAnything,
         "Selects the inter-broker listener by its security protocol.")
        .Note("The listener must be named after the protocol. Conflicts with `inter.broker.listener.name`."),
    Text("quorate.http.listener", kField<&NodeOptions::http_listener>, kAnything,
         "Serves metrics, health and the status page on host:port.")
        .Note("`https://host:port` adds TLS. See [monitoring](monitoring.md#the-http-listener)."),
};

constexpr KeyRow kSaslKeys[] = {
    List("sasl.enabled.mechanisms", kNone, kAnything, "Any of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER.")
        .Note("A [SASL](kafka-logins.md#sasl) listener offers these."),
    Text("sasl.mechanism.inter.broker.protocol", kNone, kAnything,
         "The SASL mechanism with which this node logs in to brokers."),
    Text("sasl.mechanism.controller.protocol", kNone, kAnything,
         "The SASL mechanism with which this node logs in to controllers."),
    Long("connections.max.reauth.ms", "0", kAny, "A client must log in again within this time; 0: never."),
    Int("connection.failed.authentication.delay.ms", kField<&NodeSecurity::failed_login_delay>, AtLeast(0),
        "The delay before a login is refused."),
    Int("sasl.server.max.receive.size", kField<&NodeSecurity::login_frame_bytes_max>, AtLeast(1),
        "The largest request that a client may send before it has logged in."),
    Int("quorate.sasl.login.timeout.ms", kField<&NodeSecurity::login_timeout>, AtLeast(1),
        "How long a client has to log in."),
    List("quorate.sasl.scram.excluded.users", kNone, kAnything,
         "Users whose SCRAM logins this node refuses, even if the metadata has their credentials.")
        .Note("[`--env`](#environment-variables) lists the nodes' own users here, unless they log in with SCRAM."),
    Number(KeyType::kPassword, "quorate.sasl.scram.listed.users", kNone, kAny,
           "Entries NAME PASSWORD, separated by commas. The cluster's SCRAM credentials follow this list's edits, "
           "except for a name without a password.")
        .Note("[`--env`](#environment-variables) fills it from `KAFKA_CLIENT_USERS`."),
    Idle(Number(KeyType::kPassword, "sasl.jaas.config", kNone, kAny,
                "A SASL mechanism's accounts, and this node's own credentials."),
         "a node reads only listener.name.NAME.MECHANISM.sasl.jaas.config"),
};

constexpr KeyRow kStoreTypeKeys[] = {
    Text("ssl.keystore.type", "JKS", kAnything, "JKS, PKCS12 or PEM. The key store's content decides its format.")
        .Note("[Security](security.md#kafka-brokers) shows a whole setup."),
    Text("ssl.truststore.type", "JKS", kAnything, "JKS, PKCS12 or PEM. The trust store's content decides its format."),
};

constexpr KeyRow kQuorumKeys[] = {
    List("controller.quorum.voters", kNone, kAnything, "A static quorum: id@host:port for each controller.")
        .Note("These are only the first voters: voters in the log or from `format` take precedence."),
    List("controller.quorum.bootstrap.servers", kNone, kAnything, "The controllers to contact first: host:port."),
    Boolean("controller.quorum.auto.join.enable", kField<&NodeOptions::auto_join>,
            "Whether a controller that is not a voter adds itself as one.")
        .Note("It has no effect with `controller.quorum.voters`."),
    Int("controller.quorum.election.timeout.ms", kField<&QuorumTimeouts::election>, Bounds{1, kHour},
        "How long a candidate waits for votes.")
        .Note("The wait is one to two times this (Kafka: 1000)."),
    Int("controller.quorum.fetch.timeout.ms", kField<&QuorumTimeouts::fetch>, Bounds{1, kHour},
        "How long a follower waits for a silent leader.")
        .Note("This is the longest wait before it campaigns (Kafka: 2000)."),
    Int("quorate.quorum.silence.min.ms", kField<&QuorumTimeouts::silence_min>, Bounds{1, kHour},
        "The shortest time that a follower waits for a silent leader.")
        .Note("The wait adapts between this and the fetch timeout, unless they are equal."),
    Int("controller.quorum.election.backoff.max.ms", kField<&QuorumTimeouts::election_backoff_max>, Bounds{1, kHour},
        "The longest random backoff after a lost election.")
        .Note("Kafka: 1000."),
    Int("controller.quorum.request.timeout.ms", kField<&QuorumTimeouts::request>, Bounds{1, kHour},
        "How long a quorum request waits for its response.")
        .Note("It also paces the retries of repairs and snapshot transfers. The check of a voter's new address waits "
              "twice as long, or 3 s with default timeouts (Kafka: 2000)."),
    Int("controller.quorum.retry.backoff.ms", kField<&QuorumTimeouts::retry_backoff>, Bounds{1, kHour},
        "The backoff before a quorum request is retried.")
        .Note("It applies to fetches and leader searches."),
    Int("quorate.quorum.disk.stall.ms", kField<&QuorumTimeouts::disk_stall>, Bounds{1, kHour},
        "A leader resigns when a disk write has been in flight this long.")
        .Note("It stays if the other voters' disks are slow too."),
    Int("quorate.quorum.apply.stall.ms", kField<&QuorumTimeouts::apply_stall>, Bounds{0, kHour},
        "A leader hands its leadership over if applying records stalls for this long; 0: never."),
    Boolean("quorate.quorum.timeouts.grow", kField<&QuorumTimeouts::grow_with_round_trip>,
            "Whether election, fetch and silence timeouts that have their default value grow with the round trip."),
    Text("quorate.quorum.founding", kField<&NodeOptions::founding>, "majority, all, never, default",
         "Who must answer before empty controllers found a quorum: by default, every initial voter. With never, they "
         "only join one.")
        .Note("`all` adds the bootstrap servers, and `majority` risks a second cluster. Set `never` after the first "
              "start. See [empty "
              "disks](guarantees.md#empty-disks)."),
    Int("quorate.quorum.scrub.interval.ms", kField<&NodeOptions::quorum_scrub_interval>, Bounds{0, INT32_MAX},
        "The pause between two checks of the metadata log and its snapshots for damage; 0: no checks."),
    Boolean("quorate.peer.tcp.enable", kField<&NodeOptions::peer_tcp>,
            "Whether this node calls the others over quorate's TCP protocol instead of gRPC.")
        .Note("Set it to `false` behind a proxy for gRPC. gRPC is slower and has no SASL. Ports serve both protocols "
              "either way."),
    Int("quorate.leader.priority", kField<&NodeOptions::leader_priority>, Bounds{0, 10},
        "This controller's priority in elections; 0: it leads only as a last resort.")
        .Note("Voters with a higher priority campaign first."),
    Int("quorate.version.max", kField<&NodeOptions::quorate_version_max>, Bounds{0, kQuorateVersionMax},
        "The highest level of the feature quorate.version that this controller activates.")
        .Note("A value below 12 counts as 12. See [upgrade](upgrade.md#decide-whether-you-want-a-way-back)."),
};

constexpr KeyRow kMetadataLogKeys[] = {
    Text("metadata.log.dir", kField<&NodeOptions::metadata_log_dir>, kAnything,
         "The directory of the metadata log; if unset, the first of log.dirs.")
        .Note("If another of `log.dirs` already holds the log, that one is used."),
    Int("metadata.log.segment.bytes", kField<&NodeOptions::metadata_segment_bytes>, Bounds{8 << 20, 1 << 30},
        "The size of the metadata log's segments.")
        .Note("Smaller than Kafka's 1 GiB, because segments are zero-filled in advance."),
    Long("metadata.log.max.record.bytes.between.snapshots", DefaultOf{kField<&SnapshotPolicy::log_bytes>}, AtLeast(1),
         "A snapshot is written once the log has grown by this many bytes.")
        .Note("At the default only, the threshold grows to the last snapshot's size."),
    Long("metadata.log.max.snapshot.interval.ms", kField<&SnapshotPolicy::interval>, Bounds{0, kIntMax},
         "A snapshot is written after this time, if the log has grown; 0: no timed snapshots."),
    Int("metadata.max.idle.interval.ms", kField<&NodeOptions::metadata_idle_interval>, AtLeast(0),
        "An idle controller writes an empty record this often; 0: never."),
    Long("quorate.snapshot.send.bytes.per.second", kField<&SnapshotPolicy::send_bytes_per_second>, AtLeast(0),
         "The rate at which a leader sends snapshots, to all followers together; 0: no limit."),
};

constexpr KeyRow kStorageKeys[] = {
    List("log.dirs", kNone, kAnything, "The directories for this node's data.")
        .DefaultShownAs("required")
        .Note("Each has a journal (write-ahead log) and a share of the partitions."),
    List("log.dir", kNone, kAnything, "The data directory, if log.dirs is not set.")
        .Note("Kafka's default in `/tmp` doesn't apply."),
    Text("quorate.data.flush", kField<&BrokerOptions::flush>, "journal, none",
         "When records are acknowledged: after the flush to disk (journal), or before it (none)."),
    Long("quorate.data.journal.bytes", kField<&BrokerOptions::journal_bytes>, AtLeast(64 << 20),
         "The largest size of the journal, the write-ahead log that a directory's partitions share.")
        .Note("See [disk space](kafka-storage.md#disk-space)."),
    Long("quorate.data.journal.retention.ms", "3600000", AtLeast(10000),
         "How long the journal may keep a copy of a record, even of a deleted record."),
    Int("quorate.data.direct.bytes", "49152", AtLeast(0),
        "A partition bypasses the journal if it gets at least this many bytes per flush; 0: never.")
        .Note("See [heavy load](kafka-storage.md#under-heavy-load)."),
    Boolean("quorate.data.direct.io", "true",
            "Whether large writes to segments bypass the page cache while consumers keep up.")
        .Note("It applies to busy partitions (except with `flush=none`) and to large copies from the journal."),
    Long("quorate.data.tail.bytes", kField<&BrokerOptions::tail_bytes>, AtLeast(0),
         "The size of the cache that keeps the newest records for consumers and followers.")
        .Note("The default is [less below 1 GiB](limits.md#memory) of memory."),
    Long("quorate.data.reserve.bytes", kField<&BrokerOptions::reserve_bytes>, AtLeast(0),
         "The broker refuses records while its disk has less free space than this.")
        .Note("Values below 32 MiB count as 32 MiB."),
    Long("quorate.data.scrub.bytes.per.second", kField<&BrokerOptions::scrub_bytes_per_second>, AtLeast(0),
         "How fast stored records are verified in the background; 0: never."),
    Long("quorate.stray.delete.delay.ms", defaults::kStrayDeleteDelay, AtLeast(-1),
         "How long a running broker keeps a partition that is missing from the metadata; -1: for ever.")
        .Note("See [stray partitions](recover.md#stray-partitions)."),
    Long("log.retention.check.interval.ms", kField<&BrokerOptions::retention_check_interval>, AtLeast(1),
         "How often the broker checks for records that retention deletes."),
    ClusterWide(Long("log.cleaner.backoff.ms", kField<&BrokerOptions::compaction_check_interval>, AtLeast(0),
                     "How often the broker checks whether a partition needs compaction.")),
};

constexpr KeyRow kBrokerKeys[] = {
    Int("broker.heartbeat.interval.ms", kField<&NodeOptions::broker_heartbeat_interval>, AtLeast(1),
        "How often a broker sends a heartbeat to the controller."),
    Int("broker.session.timeout.ms", kField<&NodeOptions::broker_session_timeout>, AtLeast(1),
        "A broker is fenced if it sends no heartbeat for this long."),
    Int("initial.broker.registration.timeout.ms", &kRegistrationTimeout, AtLeast(1),
        "A broker stops if it can't register within this time.")
        .Note("Unless it is set, a node inside an application or under systemd waits for late controllers."),
    Boolean("controlled.shutdown.enable", kField<&NodeOptions::controlled_shutdown>,
            "Whether a broker hands its leaderships over before it stops."),
    Int("quorate.start.backoff.max.ms", kField<&NodeOptions::start_backoff_max>, Bounds{0, kHour},
        "The longest backoff before a node starts after repeated crashes.")
        .Note("0: no backoff in a [crash loop](recover.md#crash-loops)."),
    Int("num.partitions", kField<&NodeOptions::num_partitions>, Bounds{1, limits::kPartitionsPerTopicMax},
        "The default number of partitions of a new topic."),
    Int("default.replication.factor", kField<&NodeOptions::default_replication_factor>, Bounds{1, INT16_MAX, -1},
        "The replication factor of a new topic that names none; -1: one replica for each broker, up to three.")
        .Note("With -1, such topics [grow with the cluster](guarantees.md#replicas)."),
    Boolean("auto.create.topics.enable", kField<&BrokerOptions::auto_create_topics>,
            "Whether a topic is created when a client requests one that doesn't exist.")
        .Note("Only a Metadata request does so."),
    Int("quorate.auto.create.topics.max", "10000", AtLeast(1),
        "Automatic creation stops once the cluster has this many topics."),
    List(kExcludedTopicsKey, kNone, kAnything,
         "Topics that are never created automatically. Their clients wait for them.")
        .Note("A node adds the Kafka topics that it declares."),
    Boolean("delete.topic.enable", kField<&NodeOptions::delete_topics>, "Whether topics may be deleted."),
    Boolean("auto.leader.rebalance.enable", "true",
            "Whether a partition's preferred leader takes over once it is in sync again."),
    Long("leader.imbalance.check.interval.seconds", defaults::kLeaderBalanceInterval, Bounds{1, kIntMax},
         "How often the controller checks for preferred leaders.")
        .Note("Kafka: 300."),
};

constexpr KeyRow kClientKeys[] = {
    Int("num.network.threads", kField<&BrokerOptions::network_threads>, Bounds{1, 256},
        "The threads that read and handle clients' requests.")
        .Note("Kafka: 3."),
    ClusterWide(Int("max.connections", "2147483647", AtLeast(0),
                    "The most client connections; capped at half of the file descriptor limit."))
        .DefaultShownAs("half of `ulimit -n`")
        .Note("It counts Kafka clients on all listeners; 0: the default. `listener.name.NAME.max.connections` "
              "limits one listener."),
    ClusterWide(Int("max.connections.per.ip", kNone, AtLeast(0),
                    "The most client connections from one address; if unset, half of max.connections."))
        .DefaultShownAs("half of `max.connections`")
        .Note("0: the default."),
    ClusterWide(
        Int("max.connection.creation.rate", "2147483647", AtLeast(1), "The most new client connections per second."))
        .Note("Excess connections wait up to 5 s, or are closed."),
    Text("authorizer.class.name", "", kAnything, "Set it to Kafka's StandardAuthorizer class to enforce ACLs.")
        .Note("The class is `org.apache.kafka.metadata.authorizer.StandardAuthorizer`. See "
              "[ACLs](kafka-logins.md#acls)."),
    Number(KeyType::kPassword, "super.users", kNone, kAny,
           "Principals to which no ACL applies, separated by semicolons."),
    Boolean("allow.everyone.if.no.acl.found", DefaultOf{kField<&AuthorizerOptions::allow_everyone_if_no_acl_found>},
            "Whether all clients may use a resource that has no ACL."),
    Long("connections.max.idle.ms", kField<&BrokerOptions::connection_idle_max>, kAny,
         "A connection is closed after this idle time, which is at least one second; negative: never."),
    Int("socket.request.max.bytes", kField<&BrokerOptions::request_bytes_max>, AtLeast(1), "The largest request."),
    Int("fetch.max.bytes", kField<&BrokerOptions::fetch_bytes_max>, AtLeast(1024),
        "The most bytes in one Fetch response to a consumer."),
    Long("quorate.queued.max.response.bytes", "268435456", AtLeast(1 << 20),
         "The total memory for responses that clients haven't read yet.")
        .Note("See [the limits](limits.md#records-and-groups). The default is [less below 2 GiB](limits.md#memory) "
              "of memory."),
    Int("max.incremental.fetch.session.cache.slots", kField<&BrokerOptions::fetch_sessions_max>, AtLeast(0),
        "The most fetch sessions that a broker keeps."),
    Text("replica.selector.class", kNone, "org.apache.kafka.common.replica.RackAwareReplicaSelector",
         "Lets a consumer fetch from an in-sync replica in its client.rack, not only from the leader."),
    ClusterWide(Int("producer.id.expiration.ms", kField<&BrokerOptions::producer_id_expiration>, AtLeast(1),
                    "How long a partition remembers an idle idempotent producer.")),
    ClusterWide(Int("quorate.partition.producers.max", defaults::kPartitionProducersMax, AtLeast(1),
                    "The most idempotent producers per partition; further producers are refused.")),
    Long("quorate.producer.state.bytes", "0", AtLeast(0),
         "The memory for the producers of all replicas on a broker; 0 derives it from the memory limit.")
        .Note("It is then a quarter of that limit, up to 4 GiB. A producer takes 256 bytes per replica."),
    Int("quorate.producer.retry.window.ms", defaults::kProducerRetryWindow, AtLeast(kMinute),
        "How long after its last write a producer is safe from eviction.")
        .Note("Keep it above the clients' `delivery.timeout.ms`."),
    ClusterWide(
        Int("quorate.decompression.ratio.max", defaults::kDecompressionRatioMax, AtLeast(1),
            "Limits a batch's decompressed size to this multiple of its compressed size; 16 MiB is always allowed.")),
};

constexpr KeyRow kReplicationKeys[] = {
    Long("quorate.broker.silence.min.ms", "750", Bounds{100, kIntMax},
         "The shortest time after which a silent or stalled broker leaves the in-sync replicas."),
    Long("quorate.broker.silence.max.ms", "5000", Bounds{100, kIntMax},
         "The upper bound of a broker's failure-detection timeout, which grows with recent latencies.")
        .Note("It wins over the minimum."),
    Long("replica.lag.time.max.ms", kField<&BrokerOptions::replica_lag_time_max>, Bounds{1, kIntMax},
         "A follower leaves the in-sync replicas if it hasn't caught up for this long.")
        .Note("Values of 5000 or less [limit early detection](../internals/failure-detection.md#limits)."),
    Int("replica.fetch.max.bytes", kField<&BrokerOptions::replica_fetch_bytes_max>, AtLeast(0),
        "The most bytes per partition in a follower's fetch."),
    Int("replica.fetch.response.max.bytes", kField<&BrokerOptions::replica_fetch_response_bytes_max>, AtLeast(0),
        "The most bytes in one Fetch response to a follower."),
    Int("replica.fetch.min.bytes", kField<&BrokerOptions::replica_fetch_bytes_min>, AtLeast(0),
        "A leader responds to a follower once it has this many bytes."),
    Int("replica.fetch.wait.max.ms", kField<&BrokerOptions::replica_fetch_wait_max>, AtLeast(0),
        "How long a follower's fetch waits for replica.fetch.min.bytes.")
        .Note("Values below 10 count as 10."),
    Int("replica.fetch.backoff.ms", kField<&BrokerOptions::replica_fetch_backoff>, AtLeast(0),
        "A follower's backoff after a failed fetch.")
        .Note("This is the longest backoff after repeated failures."),
    ClusterWide(Long("leader.replication.throttled.rate", "9223372036854775807", AtLeast(0),
                     "The bytes per second that a broker sends to throttled followers."))
        .Note("Only followers outside the ISR are throttled."),
    ClusterWide(Long("follower.replication.throttled.rate", "9223372036854775807", AtLeast(0),
                     "The bytes per second that a broker fetches for its throttled replicas.")),
    ClusterWide(Long("replica.alter.log.dirs.io.max.bytes.per.second", "9223372036854775807", AtLeast(0),
                     "The bytes per second that a broker moves between its directories.")),
    PerBroker(List("cordoned.log.dirs", "", kAnything,
                   "Set at run time: the directories that get no new replicas, or * for the whole broker.")),
};

constexpr KeyRow kGroupKeys[] = {
    Int("offsets.topic.num.partitions", kField<&BrokerOptions::offsets_topic_partitions>,
        Bounds{1, limits::kPartitionsPerTopicMax},
        "The number of partitions of __consumer_offsets; must not change once the topic exists."),
    Short("offsets.topic.replication.factor", kField<&BrokerOptions::offsets_topic_replication_factor>, AtLeast(1),
          "The replication factor of __consumer_offsets; if unset, the number of brokers, up to three.")
        .Note("The topic then grows to three replicas as brokers join."),
    Int("offsets.topic.segment.bytes", kField<&BrokerOptions::offsets_topic_segment_bytes>, AtLeast(1),
        "The segment.bytes of __consumer_offsets.")
        .Note("Values below 1 MiB count as 1 MiB."),
    Int("offsets.retention.minutes", kField<&BrokerOptions::offsets_retention>, AtLeast(1),
        "How long the offsets of a group without members are kept."),
    Long("offsets.retention.check.interval.ms", kField<&BrokerOptions::offsets_retention_check_interval>,
         Bounds{1, kIntMax}, "How often the coordinator checks for expired offsets."),
    Int("offsets.commit.timeout.ms", kField<&BrokerOptions::offsets_commit_timeout>, AtLeast(1),
        "How long a commit waits for the replicas."),
    Int("offset.metadata.max.bytes", kField<&BrokerOptions::offset_metadata_bytes_max>, kAny,
        "The longest text that a client may commit with an offset."),
    Int("group.min.session.timeout.ms", kField<&BrokerOptions::group_session_timeout_min>, AtLeast(0),
        "The shortest session timeout that a member may have.")
        .Note("Classic protocol only."),
    Int("group.max.session.timeout.ms", kField<&BrokerOptions::group_session_timeout_max>, AtLeast(1),
        "The longest session timeout that a member may have.")
        .Note("Classic protocol only."),
    Int("group.initial.rebalance.delay.ms", kField<&BrokerOptions::group_initial_rebalance_delay>, AtLeast(0),
        "How long an empty group waits for more members after the first one.")
        .Note("Classic protocol only."),
    Int("group.max.size", kField<&BrokerOptions::group_size_max>, AtLeast(1), "The most members of a classic group."),
    Int("group.consumer.session.timeout.ms", defaults::kGroupSessionTimeout, AtLeast(1),
        "The session timeout of groups on the consumer protocol (KIP-848)."),
    Int("group.consumer.heartbeat.interval.ms", defaults::kGroupHeartbeatInterval, AtLeast(1),
        "The heartbeat interval of groups on the consumer protocol."),
    Int("group.consumer.assignment.interval.ms", defaults::kGroupAssignmentInterval, AtLeast(0),
        "The least time between two assignments of a group on the consumer protocol."),
    Int("group.consumer.max.size", defaults::kConsumerGroupSizeMax, AtLeast(1),
        "The most members of a group on the consumer protocol."),
    Int("quorate.coordinator.groups.max", defaults::kCoordinatorGroupsMax, AtLeast(1),
        "The most groups in one partition of __consumer_offsets."),
    Int("quorate.coordinator.members.max", defaults::kCoordinatorMembersMax, AtLeast(1),
        "The most group members in one partition of __consumer_offsets."),
    Int("quorate.coordinator.offsets.max", defaults::kCoordinatorOffsetsMax, AtLeast(1),
        "The most committed offsets in one partition of __consumer_offsets."),
    Long("quorate.coordinator.state.bytes", "0", AtLeast(0),
         "The memory for a broker's groups, offsets and transactional ids; 0 derives it from the memory limit.")
        .Note("See [the coordinators' memory](limits.md#the-coordinators-memory)."),
};

constexpr KeyRow kShareGroupKeys[] = {
    Int("group.share.session.timeout.ms", defaults::kGroupSessionTimeout, AtLeast(1),
        "The default of share.session.timeout.ms."),
    Int("group.share.heartbeat.interval.ms", defaults::kGroupHeartbeatInterval, AtLeast(1),
        "The default of share.heartbeat.interval.ms."),
    Int("group.share.assignment.interval.ms", defaults::kGroupAssignmentInterval, AtLeast(0),
        "The default of share.assignment.interval.ms."),
    Int("group.share.record.lock.duration.ms", defaults::kShareLockDuration, Bounds{1000, kHour},
        "The default of share.record.lock.duration.ms."),
    Int("group.share.delivery.count.limit", defaults::kShareDeliveryCountLimit, Bounds{2, 10},
        "The default of share.delivery.count.limit."),
    Int("group.share.partition.max.record.locks", defaults::kShareRecordLocksMax, Bounds{100, 10000},
        "The default of share.partition.max.record.locks."),
    Int("group.share.max.size", defaults::kShareGroupSizeMax, Bounds{1, 1000}, "The most members of a share group."),
    Int("group.share.max.share.sessions", defaults::kShareSessionsMax, AtLeast(1),
        "The most share consumers that fetch from one broker."),
    Int("share.coordinator.write.timeout.ms", defaults::kShareWriteTimeout, AtLeast(1),
        "How long an acknowledgement or a delivery waits to be stored."),
    Int("share.coordinator.state.topic.num.partitions", "50", AtLeast(1),
        "The number of partitions of __share_group_state; must not change once the topic exists."),
    Short("share.coordinator.state.topic.replication.factor", defaults::kShareStateReplicationFactor, AtLeast(1),
          "The replication factor of __share_group_state; if unset, the number of brokers, up to three.")
        .Note("The topic then grows to three replicas as brokers join."),
    Short("share.coordinator.state.topic.min.isr", "2", AtLeast(1), "The min.insync.replicas of __share_group_state."),
    Int("share.coordinator.state.topic.segment.bytes", "104857600", AtLeast(1),
        "The segment.bytes of __share_group_state.")
        .Note("Values below 1 MiB count as 1 MiB."),
};

// The active controller checks a group's own settings against these keys (group_settings.cc).
constexpr KeyRow kGroupBoundKeys[] = {
    Int("group.consumer.min.session.timeout.ms", "45000", AtLeast(1),
        "The lowest consumer.session.timeout.ms that a group may set."),
    Int("group.consumer.max.session.timeout.ms", "60000", AtLeast(1),
        "The highest consumer.session.timeout.ms that a group may set."),
    Int("group.consumer.min.heartbeat.interval.ms", "5000", AtLeast(1),
        "The lowest consumer.heartbeat.interval.ms that a group may set."),
    Int("group.consumer.max.heartbeat.interval.ms", "15000", AtLeast(1),
        "The highest consumer.heartbeat.interval.ms that a group may set."),
    Int("group.consumer.min.assignment.interval.ms", "0", AtLeast(0),
        "The lowest consumer.assignment.interval.ms that a group may set."),
    Int("group.consumer.max.assignment.interval.ms", "15000", AtLeast(0),
        "The highest consumer.assignment.interval.ms that a group may set."),
    Int("group.share.min.session.timeout.ms", "45000", AtLeast(1),
        "The lowest share.session.timeout.ms that a group may set."),
    Int("group.share.max.session.timeout.ms", "60000", AtLeast(1),
        "The highest share.session.timeout.ms that a group may set."),
    Int("group.share.min.heartbeat.interval.ms", "5000", AtLeast(1),
        "The lowest share.heartbeat.interval.ms that a group may set."),
    Int("group.share.max.heartbeat.interval.ms", "15000", AtLeast(1),
        "The highest share.heartbeat.interval.ms that a group may set."),
    Int("group.share.min.assignment.interval.ms", "0", AtLeast(0),
        "The lowest share.assignment.interval.ms that a group may set."),
    Int("group.share.max.assignment.interval.ms", "15000", AtLeast(0),
        "The highest share.assignment.interval.ms that a group may set."),
    Int("group.share.min.record.lock.duration.ms", "15000", Bounds{1000, 30000},
        "The lowest share.record.lock.duration.ms that a group may set."),
    Int("group.share.max.record.lock.duration.ms", "60000", Bounds{30000, kHour},
        "The highest share.record.lock.duration.ms that a group may set."),
    Int("group.share.min.delivery.count.limit", "2", Bounds{2, 5},
        "The lowest share.delivery.count.limit that a group may set."),
    Int("group.share.max.delivery.count.limit", "10", Bounds{5, 25},
        "The highest share.delivery.count.limit that a group may set."),
    Int("group.share.min.partition.max.record.locks", "100", Bounds{100, 2000},
        "The lowest share.partition.max.record.locks that a group may set."),
    Int("group.share.max.partition.max.record.locks", "4000", Bounds{2000, 10000},
        "The highest share.partition.max.record.locks that a group may set."),
};

constexpr KeyRow kTransactionKeys[] = {
    Int("transaction.max.timeout.ms", kField<&BrokerOptions::transaction_timeout_max>, AtLeast(1),
        "The longest transaction timeout that a producer may set."),
    Int("transactional.id.expiration.ms", kField<&BrokerOptions::transactional_id_expiration>, AtLeast(1),
        "How long a transactional id without transactions is remembered."),
    Int("quorate.transactional.id.eviction.ms", defaults::kTransactionalIdEviction, AtLeast(1),
        "How long a transactional id without transactions is remembered while the coordinators' memory is short."),
    Int("transaction.state.log.num.partitions", kField<&BrokerOptions::transaction_log_partitions>,
        Bounds{1, limits::kPartitionsPerTopicMax},
        "The number of partitions of __transaction_state; must not change once the topic exists."),
    Short("transaction.state.log.replication.factor", kField<&BrokerOptions::transaction_log_replication_factor>,
          AtLeast(1), "The replication factor of __transaction_state; if unset, the number of brokers, up to three.")
        .Note("The topic then grows to three replicas as brokers join."),
    Int("transaction.state.log.min.isr", kField<&BrokerOptions::transaction_log_min_isr>, AtLeast(1),
        "The min.insync.replicas of __transaction_state."),
    Int("transaction.state.log.segment.bytes", kField<&BrokerOptions::transaction_log_segment_bytes>, AtLeast(1),
        "The segment.bytes of __transaction_state.")
        .Note("Values below 1 MiB count as 1 MiB."),
    Idle(Int("transaction.abort.timed.out.transaction.cleanup.interval.ms",
             kField<&BrokerOptions::transaction_timeout_check_interval>, AtLeast(1),
             "How often the coordinator checks for timed-out transactions."),
         "each transaction is aborted as soon as its timeout has passed"),
};

// These keys supply the default of a topic key, but differ from it in unit, bounds or default.
constexpr KeyRow kTopicDefaultKeys[] = {
    ClusterWide(Long("log.retention.ms", kNone, AtLeast(-1),
                     "The default of retention.ms; overrides log.retention.minutes and .hours.")),
    Int("log.retention.minutes", kNone, kAny, "The default retention in minutes."),
    Int("log.retention.hours", AsTopicKey{}, kAny, "The default retention in hours."),
    ClusterWide(Long("log.roll.ms", kNone, AtLeast(1), "The default of segment.ms; overrides log.roll.hours.")),
    Int("log.roll.hours", AsTopicKey{}, AtLeast(1), "The default of segment.ms, in hours."),
    ClusterWide(Long("log.roll.jitter.ms", kNone, AtLeast(0),
                     "The default of segment.jitter.ms; overrides log.roll.jitter.hours.")),
    Int("log.roll.jitter.hours", AsTopicKey{}, AtLeast(0), "The default of segment.jitter.ms, in hours."),
    ClusterWide(Idle(Long("log.flush.interval.ms", kNone, kAny, "The default of flush.ms."), kNoFlush)),
    Idle(Long("log.flush.scheduler.interval.ms", AsTopicKey{}, kAny,
              "The default of flush.ms, if log.flush.interval.ms is not set."),
         kNoFlush),
};

constexpr KeySection kKeySections[] = {
    {"Identity and listeners", kIdentityKeys},
    {"SASL", kSaslKeys},
    {"TLS", kStoreTypeKeys},
    {"Quorum", kQuorumKeys},
    {"Metadata log", kMetadataLogKeys},
    {"Record storage", kStorageKeys},
    {"Brokers and topic creation", kBrokerKeys},
    {"Clients", kClientKeys},
    {"Replication", kReplicationKeys},
    {"Consumer groups", kGroupKeys},
    {"Share groups", kShareGroupKeys},
    {"Bounds of group settings", kGroupBoundKeys},
    {"Transactions", kTransactionKeys},
    {"", kTopicDefaultKeys},
};

}  // namespace

absl::Span<const KeySection> BrokerSections() { return kKeySections; }

}  // namespace quorate::config
