// The keys of server.properties that have no counterpart at topics, in the order of docs/configuration.md.
#include <cstdint>

#include "config/key_rows.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"

namespace quorate::config {
namespace {

constexpr int64_t kIntMax = INT32_MAX;

constexpr absl::string_view kNoTransactions = "there are no transactions yet";

constexpr Key kBrokerRows[] = {
    // ---- Who and where ----
    List("process.roles", kNone, "broker, controller", "What this process is: broker, controller, or both."),
    Int("node.id", kNone, AtLeast(0), "This node's number, unique in the cluster."),
    Int("broker.id", kNone, AtLeast(-1), "The older name of node.id; -1: not set."),
    Text("broker.rack", kNone, kAnything, "Where this broker stands; replicas of a partition are spread over racks."),
    List("listeners", "PLAINTEXT://:9092", kAnything, "What is bound: NAME://host:port."),
    List("advertised.listeners", kNone, kAnything,
         "What others are told to connect to, where that differs from listeners."),
    List("controller.listener.names", kNone, kAnything, "Which listeners are controllers'."),
    List("listener.security.protocol.map", kNone, kAnything, "The security protocol of each listener: NAME:PROTOCOL."),
    Text("inter.broker.listener.name", kNone, kAnything, "The listener that brokers reach each other through."),
    Text("security.inter.broker.protocol", kNone, kAnything, "The same, by its protocol."),
    Int("max.connections", "1024", AtLeast(0), "Connections on one listener."),
    Int("max.connections.per.ip", "512", AtLeast(0), "Connections on one listener from one address."),

    // ---- The quorum ----
    List("controller.quorum.voters", kNone, kAnything, "A static quorum: id@host:port for each controller."),
    List("controller.quorum.bootstrap.servers", kNone, kAnything, "Where to look for the quorum: host:port."),
    Int("controller.quorum.election.timeout.ms", "300", Bounds{1, kHour}, "How long a candidate waits for votes."),
    Int("controller.quorum.fetch.timeout.ms", "600", Bounds{1, kHour}, "How long a silent leader is believed."),
    Int("controller.quorum.election.backoff.max.ms", "300", Bounds{1, kHour},
        "Bound of the random pause after a lost election."),
    Int("controller.quorum.request.timeout.ms", "600", Bounds{1, kHour}, "How long one message waits for its answer."),
    Int("controller.quorum.retry.backoff.ms", "20", Bounds{1, kHour}, "Pause before a message is sent again."),
    Boolean("controller.quorum.auto.join.enable", "false", "Whether a controller that is no voter asks to become one."),
    Int("quorate.leader.priority", "10", Bounds{0, 10},
        "How much this controller wants to lead; 0: only as the last resort."),
    Int("quorate.quorum.silence.min.ms", "150", Bounds{1, kHour}, "The least patience with a silent leader."),
    Int("quorate.quorum.disk.stall.ms", "600", Bounds{1, kHour},
        "A leader whose disk has had a write under way for so long resigns."),
    Int("quorate.quorum.apply.stall.ms", "30000", Bounds{0, kHour},
        "A controller that has been at one piece of the log for so long hands leadership over; 0: never."),

    Int("quorate.version.max", "3", Bounds{kQuorateVersionMin, kQuorateVersionMax},
        "As active controller, this node raises the feature quorate.version no further."),

    // ---- Data ----
    List("log.dirs", kNone, kAnything, "The directories for this node's data."),
    List("log.dir", kNone, kAnything, "The same, when log.dirs isn't there."),
    Text("metadata.log.dir", kNone, kAnything, "The directory of the metadata log; none: the first of log.dirs."),
    Int("metadata.log.segment.bytes", "16777216", Bounds{8 << 20, 1 << 30}, "The size of the metadata log's files."),
    Long("metadata.log.max.record.bytes.between.snapshots", "20971520", AtLeast(1),
         "A snapshot is written after so many bytes of log."),
    Long("metadata.log.max.snapshot.interval.ms", "3600000", Bounds{0, kIntMax},
         "And after so long, if anything was written since; 0: never by time."),
    Long("quorate.snapshot.send.bytes.per.second", "268435456", AtLeast(0),
         "What a leader sends of snapshots, to all followers together; 0: as fast as it goes."),
    Int("quorate.start.backoff.max.ms", "60000", Bounds{0, kHour},
        "The longest pause before a node that died again and again is started once more."),
    Int("metadata.max.idle.interval.ms", "500", AtLeast(0),
        "An idle controller writes an empty record this often; 0: never."),
    Text("quorate.data.flush", "journal", "journal, none",
         "When records are acknowledged: journal, once they are on disk; none, once they are written."),
    Long("quorate.data.journal.bytes", "1073741824", AtLeast(64 << 20),
         "The journal that all partitions of a directory share."),
    Long("quorate.data.tail.bytes", "67108864", AtLeast(0),
         "The newest records, kept in memory for consumers and followers."),
    Long("quorate.data.reserve.bytes", "268435456", AtLeast(0),
         "With less than this free on the disk no more records are taken."),
    Long("quorate.data.scrub.bytes.per.second", "8388608", AtLeast(0),
         "How fast stored records are verified in the background; 0: never."),
    Long("quorate.stray.delete.delay.ms", "-1", AtLeast(-1),
         "How long a running broker keeps a partition that the metadata don't know; -1: for ever."),
    Long("log.retention.check.interval.ms", "300000", AtLeast(1),
         "How often records are looked for that are old enough to be deleted."),
    ClusterWide(Long("log.cleaner.backoff.ms", "15000", AtLeast(0),
                     "How often compacted topics are looked at for records that newer ones have replaced.")),

    // ---- Brokers and topics ----
    Int("broker.heartbeat.interval.ms", "2000", AtLeast(1),
        "How often a broker tells the controller that it is there."),
    Int("broker.session.timeout.ms", "9000", AtLeast(1), "A broker that is silent for as long is fenced."),
    Int("initial.broker.registration.timeout.ms", "60000", AtLeast(1),
        "A broker that could not register by then stops."),
    Boolean("controlled.shutdown.enable", "true", "Whether a broker hands over what it leads before it stops."),
    Int("num.partitions", "1", Bounds{1, limits::kPartitionsPerTopicMax}, "Partitions of a topic that doesn't say."),
    Int("default.replication.factor", "1", Bounds{1, INT16_MAX}, "Replicas of a topic that doesn't say."),
    Boolean("delete.topic.enable", "true", "Whether topics may be deleted."),
    Boolean("auto.leader.rebalance.enable", "true",
            "Whether partitions go back to their preferred leaders once those are in sync again."),
    Long("leader.imbalance.check.interval.seconds", "60", Bounds{1, kIntMax}, "How often that is looked at."),
    Boolean("auto.create.topics.enable", "true",
            "Whether a topic is created when a client asks for one that isn't there."),
    Int("quorate.auto.create.topics.max", "10000", AtLeast(1),
        "No topic is created in that way once the cluster has so many topics."),
    ClusterWide(
        Long("log.retention.ms", kNone, AtLeast(-1), "retention.ms of topics without one; goes before the next two.")),
    Int("log.retention.minutes", kNone, kAny, "The same in minutes."),
    Int("log.retention.hours", "168", kAny, "The same in hours."),
    ClusterWide(Long("log.roll.ms", kNone, AtLeast(1), "segment.ms of topics without one; goes before the next.")),
    Int("log.roll.hours", "168", AtLeast(1), "The same in hours."),
    ClusterWide(Long("log.roll.jitter.ms", kNone, AtLeast(0),
                     "segment.jitter.ms of topics without one; goes before the next.")),
    Int("log.roll.jitter.hours", "0", AtLeast(0), "The same in hours."),
    ClusterWide(Idle(
        Long("log.flush.interval.ms", kNone, kAny, "flush.ms of topics without one; goes before the next."), kNoFlush)),
    Idle(Long("log.flush.scheduler.interval.ms", "9223372036854775807", kAny, "The same."), kNoFlush),

    // ---- Clients and replicas ----
    Int("num.network.threads", "2", Bounds{1, 256}, "Threads that read and answer clients' requests."),
    Int("socket.request.max.bytes", "104857600", AtLeast(1), "The largest request."),
    Long("connections.max.idle.ms", "600000", kAny,
         "A client that is silent for as long is disconnected; negative: never."),
    Int("fetch.max.bytes", "57671680", AtLeast(1024), "What a consumer gets in one answer."),
    Int("max.incremental.fetch.session.cache.slots", "1000", AtLeast(0),
        "Consumers and followers whose partitions are remembered between their fetches."),
    Long("quorate.broker.silence.min.ms", "750", Bounds{100, kIntMax},
         "The shortest time after which a silent or stalled broker leaves the in-sync replicas."),
    Long("quorate.broker.silence.max.ms", "5000", Bounds{100, kIntMax},
         "The longest time to which that timeout grows with recent latencies."),
    Long("replica.lag.time.max.ms", "30000", Bounds{1, kIntMax},
         "A follower that hasn't caught up for as long is no longer in sync."),
    Int("replica.fetch.max.bytes", "1048576", AtLeast(0), "What a follower fetches of one partition at once."),
    Int("replica.fetch.response.max.bytes", "10485760", AtLeast(0), "What a follower fetches at once."),
    Int("replica.fetch.min.bytes", "1", AtLeast(0), "A leader answers a follower when there is so much."),
    Int("replica.fetch.wait.max.ms", "500", AtLeast(0), "Or after so long."),
    Int("replica.fetch.backoff.ms", "1000", AtLeast(0), "A follower's pause after a failed fetch."),
    ClusterWide(Int("producer.id.expiration.ms", "86400000", AtLeast(1),
                    "How long a partition remembers an idempotent producer that is silent.")),
    ClusterWide(Int("quorate.partition.producers.max", "50000", Bounds{1, 50'000},
                    "The idempotent producers that a partition remembers; further ones are refused.")),
    ClusterWide(Int("quorate.decompression.ratio.max", "200", AtLeast(1),
                    "A batch may decompress to so many times its size, or to 16 MiB if that is more.")),

    // ---- Groups ----
    Int("offsets.topic.num.partitions", "50", Bounds{1, limits::kPartitionsPerTopicMax},
        "Partitions of __consumer_offsets; not to be changed once it exists."),
    Short("offsets.topic.replication.factor", "3", AtLeast(1),
          "Its replicas; it is not created while there are fewer brokers."),
    Int("offsets.topic.segment.bytes", "104857600", AtLeast(1), "Its segment.bytes."),
    Int("offsets.retention.minutes", "10080", AtLeast(1), "How long the offsets of a group without members are kept."),
    Long("offsets.retention.check.interval.ms", "600000", Bounds{1, kIntMax},
         "How often offsets are looked for that are old enough to be forgotten."),
    Int("offset.metadata.max.bytes", "4096", kAny, "The longest text that a client may commit with an offset."),
    Int("offsets.commit.timeout.ms", "5000", AtLeast(1), "How long a commit waits for the replicas."),
    Int("group.min.session.timeout.ms", "6000", AtLeast(0), "The shortest session timeout that a member may have."),
    Int("group.max.session.timeout.ms", "1800000", AtLeast(1), "The longest one."),
    Int("group.initial.rebalance.delay.ms", "3000", AtLeast(0),
        "How long an empty group waits for more members after the first one."),
    Int("group.max.size", "2147483647", AtLeast(1), "The members of a group."),
    Int("group.consumer.session.timeout.ms", "45000", AtLeast(1),
        "A member for which the broker assigns (KIP-848) is removed when it is silent for as long."),
    Int("group.consumer.heartbeat.interval.ms", "5000", AtLeast(1),
        "How often such a member is to say that it is there."),
    Int("group.consumer.assignment.interval.ms", "1000", AtLeast(0),
        "The least time between two assignments of such a group."),
    Int("group.consumer.max.size", "2147483647", AtLeast(1), "The members of such a group."),
    Int("quorate.coordinator.groups.max", "10000", AtLeast(1), "The groups of one partition of __consumer_offsets."),
    Int("quorate.coordinator.members.max", "100000", AtLeast(1), "The members of all those groups."),
    Int("quorate.coordinator.offsets.max", "1000000", AtLeast(1), "Their committed offsets."),

    // ---- Transactions ----
    Idle(Int("transaction.max.timeout.ms", "900000", AtLeast(1),
             "The longest time that a producer may give a transaction."),
         kNoTransactions),
    Idle(Int("transaction.state.log.num.partitions", "50", Bounds{1, limits::kPartitionsPerTopicMax},
             "Partitions of __transaction_state; not to be changed once it exists."),
         kNoTransactions),
    Idle(Short("transaction.state.log.replication.factor", "3", AtLeast(1),
               "Its replicas; it is not created while there are fewer brokers."),
         kNoTransactions),
    Idle(Int("transaction.state.log.min.isr", "2", AtLeast(1), "Its min.insync.replicas."), kNoTransactions),
    Idle(Int("transaction.state.log.segment.bytes", "104857600", AtLeast(1), "Its segment.bytes."), kNoTransactions),
    Idle(Int("transactional.id.expiration.ms", "604800000", AtLeast(1),
             "How long a transactional id without transactions is remembered."),
         kNoTransactions),
    Idle(Int("transaction.abort.timed.out.transaction.cleanup.interval.ms", "10000", AtLeast(1),
             "How often transactions are looked for that took too long."),
         kNoTransactions),
};

}  // namespace

absl::Span<const Key> BrokerRows() { return kBrokerRows; }

}  // namespace quorate::config
