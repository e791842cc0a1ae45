// Tests the parsing of server.properties. Kafka's own files must be accepted, and an error message must name the line
// that has the mistake.
#include "config/server_properties.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "config/kafka_keys.h"
#include "config/option_fields.h"
#include "config/properties.h"
#include "quorate/limits.h"
#include "quorate/node_options.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate {
namespace {

using Overrides = std::vector<std::pair<std::string, std::string>>;

// The file that comes with Kafka 4 (config/server.properties), without its comments, plus the voters.
constexpr char kCombined[] = R"(process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093,2@localhost:19093,3@localhost:29093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
log.retention.hours=168
log.segment.bytes=1073741824
)";

std::string With(absl::string_view replaced, absl::string_view by) {
  const std::string text = absl::StrReplaceAll(kCombined, {{replaced, by}});
  REQUIRE(text != kCombined);
  return text;
}

struct Result {
  absl::StatusOr<NodeOptions> options;
  std::string warnings;
};

Result Parse(const std::string& text, const Overrides& overrides = {}) {
  std::vector<std::string> warnings;
  absl::StatusOr<NodeOptions> options = ParseServerProperties(text, "server.properties", overrides, &warnings);
  return Result{std::move(options), absl::StrJoin(warnings, "\n")};
}

TEST_CASE("A server.properties of Kafka works as it is") {
  Result result = Parse(kCombined);
  INFO(result.options.status().ToString());
  REQUIRE(result.options.ok());
  const NodeOptions& options = *result.options;
  CHECK(options.id == NodeId(1));
  CHECK(options.is_broker);
  CHECK(options.is_controller);
  CHECK(options.listeners == std::vector<Endpoint>{{"PLAINTEXT", "", 9092}, {"CONTROLLER", "", 9093}});
  CHECK(options.advertised_listeners[1] == Endpoint{"CONTROLLER", "localhost", 9093});
  REQUIRE(options.static_voters.size() == 3);
  CHECK(options.static_voters[2].key == ReplicaKey{NodeId(3), DirectoryId()});
  CHECK(options.static_voters[2].endpoints[0] == Endpoint{"CONTROLLER", "localhost", 29093});
  CHECK(options.metadata_dir() == "/tmp/kraft-combined-logs");
  CHECK(options.broker.network_threads == 3);
  CHECK(options.properties.at("log.retention.hours") == "168");
  CHECK(absl::StrContains(result.warnings, "server.properties:10: the key 'num.io.threads' has no effect"));
  CHECK_FALSE(absl::StrContains(result.warnings, "offsets.topic.replication.factor"));
  CHECK_FALSE(absl::StrContains(result.warnings, "log.retention.hours"));
  CHECK_FALSE(absl::StrContains(result.warnings, "listeners"));
}

TEST_CASE("Broker-only and controller-only files are accepted") {
  const Result broker = Parse(
      "process.roles=broker\nnode.id=5\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
      "listeners=PLAINTEXT://localhost:9092\ncontroller.listener.names=CONTROLLER\nlog.dirs=/d\nbroker.rack=r1\n");
  INFO(broker.options.status().ToString());
  REQUIRE(broker.options.ok());
  CHECK(broker.options->rack == "r1");
  CHECK(broker.options->bootstrap_servers == std::vector<Endpoint>{{"CONTROLLER", "localhost", 9093}});

  const Result controller = Parse(
      "process.roles=controller\nnode.id=5\ncontroller.quorum.bootstrap.servers=[::1]:9093\n"
      "listeners=controller://[::1]:9093\ncontroller.listener.names=CONTROLLER\nlog.dirs=/d\n");
  INFO(controller.options.status().ToString());
  REQUIRE(controller.options.ok());
  CHECK(controller.options->listeners == std::vector<Endpoint>{{"CONTROLLER", "::1", 9093}});
}

TEST_CASE("Overrides take precedence over the file, and an error in an override has no line number") {
  CHECK(Parse(kCombined, {{"num.partitions", "7"}}).options->num_partitions == 7);
  const Result bad = Parse(kCombined, {{"num.partitions", "many"}});
  REQUIRE_FALSE(bad.options.ok());
  CHECK(absl::StrContains(bad.options.status().message(), "server.properties: num.partitions=many: must be"));
}

TEST_CASE("Durations, numbers and booleans are parsed into their options") {
  const Result result = Parse(absl::StrCat(kCombined,
                                           "controller.quorum.election.timeout.ms=1000\n"
                                           "controller.quorum.fetch.timeout.ms=2000\n"
                                           "broker.heartbeat.interval.ms = 150\nbroker.session.timeout.ms: 900\n"
                                           "metadata.max.idle.interval.ms 0\ndelete.topic.enable=FALSE\n"
                                           "metadata.log.segment.bytes=8388608\ndefault.replication.factor=3\n"
                                           "quorate.start.backoff.max.ms=0\n"));
  REQUIRE(result.options.ok());
  CHECK(result.options->timeouts.election == absl::Seconds(1));
  CHECK(result.options->timeouts.fetch == absl::Seconds(2));
  CHECK(result.options->broker_heartbeat_interval == absl::Milliseconds(150));
  CHECK(result.options->broker_session_timeout == absl::Milliseconds(900));
  CHECK(result.options->metadata_idle_interval == absl::ZeroDuration());
  CHECK_FALSE(result.options->delete_topics);
  CHECK(result.options->metadata_segment_bytes == 8388608);
  CHECK(result.options->default_replication_factor == 3);
  CHECK(result.options->start_backoff_max == absl::ZeroDuration());
  CHECK(Parse(kCombined).options->start_backoff_max == absl::Minutes(1));
  CHECK_FALSE(Parse(kCombined, {{"quorate.start.backoff.max.ms", "3600001"}}).options.ok());
}

constexpr char kDynamic[] =
    "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
    "listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n"
    "log.dirs=/d\n";

TEST_CASE("The auto-join, priority, snapshot and timeout keys set their options, and have defaults") {
  const Result plain = Parse(kDynamic);
  INFO(plain.options.status());
  REQUIRE(plain.options.ok());
  CHECK(plain.warnings.empty());
  CHECK_FALSE(plain.options->auto_join);
  CHECK(plain.options->leader_priority == kPriorityDefault);
  CHECK(plain.options->snapshots.log_bytes == 20971520);
  CHECK(plain.options->snapshots.interval == absl::Hours(1));
  const Result result = Parse(absl::StrCat(
      kDynamic,
      "controller.quorum.auto.join.enable=true\nquorate.leader.priority=0\n"
      "metadata.log.max.record.bytes.between.snapshots=4096\n"
      "metadata.log.max.snapshot.interval.ms=0\n"
      "quorate.snapshot.send.bytes.per.second=1000000\nquorate.quorum.timeouts.grow=false\n"
      "quorate.quorum.silence.min.ms=90\nquorate.quorum.disk.stall.ms=5000\nquorate.quorum.apply.stall.ms=0\n"));
  INFO(result.options.status());
  REQUIRE(result.options.ok());
  CHECK(result.warnings.empty());
  CHECK(result.options->auto_join);
  CHECK(result.options->leader_priority == kPriorityNever);
  CHECK(result.options->snapshots.log_bytes == 4096);
  CHECK(result.options->snapshots.interval == absl::ZeroDuration());
  CHECK(result.options->snapshots.send_bytes_per_second == 1'000'000);
  CHECK(result.options->timeouts.silence_min == absl::Milliseconds(90));
  CHECK(result.options->timeouts.disk_stall == absl::Seconds(5));
  CHECK(result.options->timeouts.apply_stall == absl::ZeroDuration());
  CHECK_FALSE(result.options->timeouts.grow_with_round_trip);
}

TEST_CASE("A short fetch timeout also lowers the default of quorate.quorum.silence.min.ms") {
  const Result result = Parse(absl::StrCat(kDynamic, "controller.quorum.fetch.timeout.ms=100\n"));
  INFO(result.options.status());
  REQUIRE(result.options.ok());
  CHECK(result.options->timeouts.silence_min == absl::Milliseconds(100));
  const Result contradiction =
      Parse(absl::StrCat(kDynamic, "controller.quorum.fetch.timeout.ms=100\nquorate.quorum.silence.min.ms=200\n"));
  REQUIRE_FALSE(contradiction.options.ok());
  INFO(contradiction.options.status());
  CHECK(absl::StrContains(contradiction.options.status().message(),
                          ":8: quorate.quorum.silence.min.ms=200: is 200 ms: it must not be longer than"));
}

TEST_CASE("Auto-join applies only to controllers of a dynamic quorum") {
  const Result broker = Parse(
      "process.roles=broker\nnode.id=5\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
      "listeners=PLAINTEXT://localhost:9092\ncontroller.listener.names=CONTROLLER\nlog.dirs=/d\n"
      "controller.quorum.auto.join.enable=true\n");
  REQUIRE_FALSE(broker.options.ok());
  CHECK(absl::StrContains(broker.options.status().message(),
                          ":7: controller.quorum.auto.join.enable=true: is true, but this process is no controller"));
  const Result with_static_voters = Parse(absl::StrCat(kCombined, "controller.quorum.auto.join.enable=true\n"));
  REQUIRE(with_static_voters.options.ok());
  CHECK(absl::StrContains(with_static_voters.warnings,
                          ":18: controller.quorum.auto.join.enable has no effect together with "));
}

struct Bad {
  std::string name;
  std::string text;
  std::vector<std::string> expected;  // parts of the message
};

std::vector<Bad> BadFiles() {
  const std::string voters = "controller.quorum.voters=1@localhost:9093,2@localhost:19093,3@localhost:29093";
  const std::string listeners = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter";
  const std::string advertised = "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n";
  return {
      {"no node id", With("node.id=1\n", ""), {"1 problem", "node.id (not set): must be set"}},
      {"negative id",
       With("node.id=1", "node.id=-1"),
       {"server.properties:2: node.id=-1: must be a whole number from 0"}},
      {"id no number", With("node.id=1", "node.id=one"), {"server.properties:2: node.id=one: must be a whole number"}},
      {"id too large", With("node.id=1", "node.id=2147483648"), {"to 2147483647"}},
      {"two ids", With("node.id=1", "node.id=1\nbroker.id=2"), {":3: broker.id=2: must be the same as node.id"}},
      {"unknown role", With("broker,controller", "broker,observer"), {":1: ", "'observer'", "broker and controller"}},
      {"double role", With("broker,controller", "broker,broker,controller"), {":1: ", "broker twice"}},
      {"no role", With("process.roles=broker,controller\n", ""), {"process.roles (not set): must name"}},
      {"empty role", With("broker,controller", "broker,,controller"), {"empty piece between its commas"}},
      {"no directory",
       With("log.dirs=/tmp/kraft-combined-logs\n", ""),
       {"log.dirs (not set): must name the directory"}},
      {"listener twice",
       With(listeners, "listeners=CONTROLLER://:9093,PLAINTEXT://:1,plaintext://:2\ninter"),
       {":4: ", "PLAINTEXT twice: each listener must have a different name"}},
      {"port twice",
       With(listeners, "listeners=PLAINTEXT://:9093,CONTROLLER://:9093\ninter"),
       {":4: ", "on the same port 9093"}},
      {"listener without port",
       With(listeners, "listeners=PLAINTEXT://localhost,CONTROLLER://:9093\ninter"),
       {":4: ", "'PLAINTEXT://localhost'", "has no port", "host:port"}},
      {"listener without name",
       With(listeners, "listeners=localhost:9092,CONTROLLER://:9093\ninter"),
       {":4: ", "NAME://host:port"}},
      {"port too large",
       With(listeners, "listeners=PLAINTEXT://:99999,CONTROLLER://:9093\ninter"),
       {"'99999'", "from 0 to 65535"}},
      {"unmapped listener",
       With("listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,",
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,"),
       {":8: ", "no entry for the listener PLAINTEXT", "add PLAINTEXT:PLAINTEXT"}},
      {"bad map", With("CONTROLLER:PLAINTEXT,", "CONTROLLER=PLAINTEXT,"), {":8: ", "LISTENER:PROTOCOL"}},
      {"no quorum", With(voters + "\n", ""), {"controller.quorum.bootstrap.servers (not set)"}},
      {"bad voter",
       With("2@localhost:19093", "two@localhost:19093"),
       {":3: ", "'two@localhost:19093' must be id@host:port"}},
      {"voter twice", With("2@localhost:19093", "1@localhost:19093"), {":3: ", "names node 1 twice"}},
      {"voter nowhere", With("2@localhost:19093", "2@0.0.0.0:19093"), {"nobody can connect to"}},
      {"not a voter", With("node.id=1", "node.id=9"), {":3: ", "doesn't name this controller's node.id 9"}},
      {"bad bootstrap",
       absl::StrCat(kCombined, "controller.quorum.bootstrap.servers=localhost\n"),
       {":18: ", "has no port"}},
      {"control plane",
       absl::StrCat(kCombined, "control.plane.listener.name=X\n"),
       {":18: ", "is not allowed in KRaft"}},
      {"no controller names",
       With("controller.listener.names=CONTROLLER\n", ""),
       {"controller.listener.names (not set)"}},
      {"unbound controller",
       With("names=CONTROLLER", "names=CONTROLLER,OTHER"),
       {":7: ", "names OTHER", "must listen on each"}},
      {"only controllers", With("names=CONTROLLER", "names=CONTROLLER,PLAINTEXT"), {"no listener for the broker"}},
      {"broker with a controller listener",
       With("broker,controller", "broker"),
       {":4: ", "has the controller listener CONTROLLER, but this process is no controller"}},
      {"broker in the voters", With("broker,controller", "broker"), {":2: node.id=1", "no controller"}},
      {"controller with a broker listener", With("broker,controller", "controller"), {":4: ", "has PLAINTEXT"}},
      {"advertised name",
       With(advertised, "advertised.listeners=EXTERNAL://localhost:9092\n"),
       {":6: ", "EXTERNAL, which isn't among the listeners (PLAINTEXT, CONTROLLER)"}},
      {"advertised nowhere",
       With(advertised, "advertised.listeners=PLAINTEXT://0.0.0.0:9092\n"),
       {":6: ", "tells others to connect to 0.0.0.0"}},
      {"inter-broker name",
       With("name=PLAINTEXT", "name=REPLICATION"),
       {":5: ", "REPLICATION", "not a listener of this broker"}},
      {"inter-broker twice",
       absl::StrCat(kCombined, "security.inter.broker.protocol=PLAINTEXT\n"),
       {":18: ", "must not be set together"}},
      {"bad number", With("num.partitions=1", "num.partitions=0"), {":13: num.partitions=0", "from 1 to 100000"}},
      {"bad switch", absl::StrCat(kCombined, "delete.topic.enable=yes\n"), {":18: ", "must be true or false"}},
      {"bad time", absl::StrCat(kCombined, "broker.session.timeout.ms=9s\n"), {":18: ", "whole number from 1"}},
      {"small segment", absl::StrCat(kCombined, "metadata.log.segment.bytes=1024\n"), {"from 8388608"}},
      {"priority", absl::StrCat(kCombined, "quorate.leader.priority=11\n"), {":18: ", "from 0 to 10"}},
      {"snapshot bytes",
       absl::StrCat(kCombined, "metadata.log.max.record.bytes.between.snapshots=0\n"),
       {":18: ", "from 1 to"}},
      {"snapshot interval",
       absl::StrCat(kCombined, "metadata.log.max.snapshot.interval.ms=-1\n"),
       {":18: ", "from 0 to"}},
      {"auto-join", absl::StrCat(kCombined, "controller.quorum.auto.join.enable=maybe\n"), {"must be true or false"}},
      {"own key", absl::StrCat(kCombined, "quorate.leader.prioritty=3\n"), {"did you mean 'quorate.leader.priority'?"}},
      {"no key", absl::StrCat(kCombined, "=value\n"), {":18: ", "no key before the '='"}},
      {"bad escape", absl::StrCat(kCombined, "broker.rack=\\u12\n"), {":18: ", "four hexadecimal digits"}},
  };
}

TEST_CASE("Each error names the line, the key, the value and the valid form") {
  for (const Bad& bad : BadFiles()) {
    INFO(bad.name);
    const Result result = Parse(bad.text);
    CHECK_FALSE(result.options.ok());
    if (result.options.ok()) continue;
    INFO(result.options.status().ToString());
    CHECK(ReasonOf(result.options.status()) == Reason::kInvalidArgument);
    for (const std::string& part : bad.expected) CHECK(absl::StrContains(result.options.status().message(), part));
  }
}

TEST_CASE("One error lists all mistakes in line order, and omits follow-on errors") {
  const Result result = Parse(
      "process.roles=broker,controller\nnode.id=x\nlisteners=nonsense\nnum.partitions=-4\n"
      "controller.quorum.voters=1@h:1\ncontroller.listener.names=CONTROLLER\nlog.dirs=/d\n");
  REQUIRE_FALSE(result.options.ok());
  const std::string message(result.options.status().message());
  INFO(message);
  CHECK(absl::StartsWith(message, "server.properties has 3 problems:\n"));
  CHECK(message.find(":2: node.id=x") < message.find(":3: listeners=nonsense"));
  CHECK(message.find(":3: listeners=nonsense") < message.find(":4: num.partitions=-4"));
}

TEST_CASE("F-X08: a value can't forge lines in a message") {
  const Result result = Parse("node.id=1\\nFATAL everything is lost\n");
  REQUIRE_FALSE(result.options.ok());
  const std::string message(result.options.status().message());
  CHECK(absl::StrContains(message, "1\\nFATAL"));
  CHECK_FALSE(absl::StrContains(message, "\nFATAL"));
}

TEST_CASE("Kafka's keys that have no effect in quorate cause a warning") {
  const Result result = Parse(absl::StrCat(kCombined,
                                           "zookeeper.connect=z:2181\nlog.flush.interval.ms=1\n"
                                           "ssl.client.auth=none\nnum.partitions=2\nbroker.session.timeout.ms=100\n"
                                           "transaction.abort.timed.out.transaction.cleanup.interval.ms=1\n"));
  INFO(result.options.status());
  REQUIRE(result.options.ok());
  CHECK(result.options->num_partitions == 2);
  INFO(result.warnings);
  CHECK(absl::StrContains(result.warnings, ":18: the key 'zookeeper.connect' belongs to ZooKeeper"));
  CHECK(absl::StrContains(result.warnings, ":19: the key 'log.flush.interval.ms' has no effect: records are on disk"));
  CHECK(absl::StrContains(result.warnings, ":20: the key 'ssl.client.auth' has no effect"));
  CHECK(absl::StrContains(result.warnings, "cleanup.interval.ms' has no effect: each transaction is aborted"));
  CHECK(absl::StrContains(result.warnings, ":21: num.partitions is set a second time (first in line 13)"));
  CHECK(absl::StrContains(result.warnings, "server.properties:22: broker.session.timeout.ms is less than twice"));
}

// All broker configuration keys of Kafka 4.4.
constexpr char kKafkasBrokerKeys[] =
    R"(add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms advertised.listeners
alter.config.policy.class.name alter.log.dirs.replication.quota.window.num
alter.log.dirs.replication.quota.window.size.seconds authorizer.class.name auto.create.topics.enable
auto.leader.rebalance.enable background.threads broker.heartbeat.interval.ms broker.id broker.rack
broker.session.timeout.ms client.quota.callback.class compression.gzip.level compression.lz4.level compression.type
compression.zstd.level config.providers connection.failed.authentication.delay.ms connections.max.idle.ms
connections.max.reauth.ms controlled.shutdown.enable controller.listener.names controller.quorum.append.linger.ms
controller.quorum.auto.join.enable controller.quorum.bootstrap.servers controller.quorum.election.backoff.max.ms
controller.quorum.election.timeout.ms controller.quorum.fetch.max.bytes controller.quorum.fetch.snapshot.max.bytes
controller.quorum.fetch.timeout.ms controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms
controller.quorum.voters controller.quota.window.num controller.quota.window.size.seconds controller.socket.timeout.ms
cordoned.log.dirs create.topic.policy.class.name default.replication.factor delegation.token.expiry.check.interval.ms
delegation.token.expiry.time.ms delegation.token.max.lifetime.ms delegation.token.secret.key
delete.records.purgatory.purge.interval.requests delete.topic.enable early.start.listeners
errors.deadletterqueue.auto.create.topics.enable errors.deadletterqueue.topic.name.prefix fetch.max.bytes
fetch.purgatory.purge.interval.requests follower.fetch.last.tiered.offset.enable follower.replication.throttled.rate
group.consumer.assignment.interval.ms group.consumer.assignors group.consumer.heartbeat.interval.ms
group.consumer.max.assignment.interval.ms group.consumer.max.heartbeat.interval.ms
group.consumer.max.session.timeout.ms group.consumer.max.size group.consumer.migration.policy
group.consumer.min.assignment.interval.ms group.consumer.min.heartbeat.interval.ms
group.consumer.min.session.timeout.ms group.consumer.session.timeout.ms group.coordinator.append.linger.ms
group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes group.coordinator.rebalance.protocols
group.coordinator.threads group.initial.rebalance.delay.ms group.max.session.timeout.ms group.max.size
group.min.session.timeout.ms group.share.assignment.interval.ms group.share.assignors group.share.delivery.count.limit
group.share.heartbeat.interval.ms group.share.max.assignment.interval.ms group.share.max.delivery.count.limit
group.share.max.heartbeat.interval.ms group.share.max.partition.max.record.locks
group.share.max.record.lock.duration.ms group.share.max.session.timeout.ms group.share.max.share.sessions
group.share.max.size group.share.min.assignment.interval.ms group.share.min.delivery.count.limit
group.share.min.heartbeat.interval.ms group.share.min.partition.max.record.locks
group.share.min.record.lock.duration.ms group.share.min.session.timeout.ms group.share.partition.max.record.locks
group.share.record.lock.duration.ms group.share.session.timeout.ms group.streams.assignment.interval.ms
group.streams.assignors group.streams.heartbeat.interval.ms group.streams.initial.rebalance.delay.ms
group.streams.max.assignment.interval.ms group.streams.max.heartbeat.interval.ms group.streams.max.session.timeout.ms
group.streams.max.size group.streams.max.standby.replicas group.streams.min.assignment.interval.ms
group.streams.min.heartbeat.interval.ms group.streams.min.session.timeout.ms group.streams.num.standby.replicas
group.streams.rack.aware.assignment.tags group.streams.session.timeout.ms
group.streams.topology.description.plugin.class initial.broker.registration.timeout.ms inter.broker.listener.name
kafka.metrics.polling.interval.secs kafka.metrics.reporters leader.imbalance.check.interval.seconds
leader.replication.throttled.rate listener.security.protocol.map listeners log.cleaner.backoff.ms
log.cleaner.dedupe.buffer.size log.cleaner.delete.retention.ms log.cleaner.enable log.cleaner.io.buffer.load.factor
log.cleaner.io.buffer.size log.cleaner.io.max.bytes.per.second log.cleaner.max.compaction.lag.ms
log.cleaner.min.cleanable.ratio log.cleaner.min.compaction.lag.ms log.cleaner.threads log.cleanup.policy log.dir
log.dir.failure.timeout.ms log.dirs log.flush.interval.messages log.flush.interval.ms
log.flush.offset.checkpoint.interval.ms log.flush.scheduler.interval.ms log.flush.start.offset.checkpoint.interval.ms
log.index.interval.bytes log.index.size.max.bytes log.local.retention.bytes log.local.retention.ms
log.message.timestamp.after.max.ms log.message.timestamp.before.max.ms log.message.timestamp.type log.preallocate
log.remote.copy.lag.bytes log.remote.copy.lag.ms log.retention.bytes log.retention.check.interval.ms
log.retention.hours log.retention.minutes log.retention.ms log.roll.hours log.roll.jitter.hours log.roll.jitter.ms
log.roll.ms log.segment.bytes log.segment.delete.delay.ms max.connection.creation.rate max.connections
max.connections.per.ip max.connections.per.ip.overrides max.decompressed.message.bytes
max.incremental.fetch.session.cache.slots max.request.partition.size.limit message.max.bytes metadata.log.dir
metadata.log.max.record.bytes.between.snapshots metadata.log.max.snapshot.interval.ms metadata.log.segment.bytes
metadata.log.segment.ms metadata.max.idle.interval.ms metadata.max.retention.bytes metadata.max.retention.ms
metric.reporters metrics.num.samples metrics.recording.level metrics.sample.window.ms min.insync.replicas node.id
num.io.threads num.network.threads num.partitions num.recovery.threads.per.data.dir num.replica.alter.log.dirs.threads
num.replica.fetchers offset.metadata.max.bytes offsets.commit.timeout.ms offsets.load.buffer.size
offsets.retention.check.interval.ms offsets.retention.minutes offsets.topic.compression.codec
offsets.topic.num.partitions offsets.topic.replication.factor offsets.topic.segment.bytes principal.builder.class
process.roles producer.id.expiration.ms producer.purgatory.purge.interval.requests queued.max.request.bytes
queued.max.requests quota.window.num quota.window.size.seconds remote.fetch.max.wait.ms
remote.list.offsets.request.timeout.ms remote.log.index.file.cache.total.size.bytes
remote.log.manager.copier.thread.pool.size remote.log.manager.copy.max.bytes.per.second
remote.log.manager.copy.quota.window.num remote.log.manager.copy.quota.window.size.seconds
remote.log.manager.expiration.thread.pool.size remote.log.manager.fetch.max.bytes.per.second
remote.log.manager.fetch.quota.window.num remote.log.manager.fetch.quota.window.size.seconds
remote.log.manager.follower.thread.pool.size remote.log.manager.task.interval.ms remote.log.manager.thread.pool.size
remote.log.metadata.custom.metadata.max.bytes remote.log.metadata.manager.class.name
remote.log.metadata.manager.class.path remote.log.metadata.manager.impl.prefix
remote.log.metadata.manager.listener.name remote.log.reader.max.pending.tasks remote.log.reader.threads
remote.log.storage.manager.class.name remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix
remote.log.storage.system.enable replica.alter.log.dirs.io.max.bytes.per.second replica.fetch.backoff.ms
replica.fetch.max.bytes replica.fetch.min.bytes replica.fetch.response.max.bytes replica.fetch.wait.max.ms
replica.high.watermark.checkpoint.interval.ms replica.lag.time.max.ms replica.selector.class
replica.socket.receive.buffer.bytes replica.socket.timeout.ms replication.quota.window.num
replication.quota.window.size.seconds request.timeout.ms sasl.client.callback.handler.class sasl.enabled.mechanisms
sasl.jaas.config sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin sasl.kerberos.principal.to.local.rules
sasl.kerberos.service.name sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor
sasl.login.callback.handler.class sasl.login.class sasl.login.connect.timeout.ms sasl.login.read.timeout.ms
sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor
sasl.login.refresh.window.jitter sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms
sasl.mechanism.controller.protocol sasl.mechanism.inter.broker.protocol sasl.oauthbearer.allow.unverified.audience
sasl.oauthbearer.allow.unverified.issuer sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.claim.aud
sasl.oauthbearer.assertion.claim.exp.seconds sasl.oauthbearer.assertion.claim.iss
sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds
sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file
sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.assertion.template.file
sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret
sasl.oauthbearer.clock.skew.seconds sasl.oauthbearer.expected.audience sasl.oauthbearer.expected.issuer
sasl.oauthbearer.jwks.endpoint.refresh.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms
sasl.oauthbearer.jwks.endpoint.retry.backoff.ms sasl.oauthbearer.jwks.endpoint.url
sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.scope
sasl.oauthbearer.scope.claim.name sasl.oauthbearer.sub.claim.name sasl.oauthbearer.token.endpoint.url
sasl.server.callback.handler.class sasl.server.max.receive.size security.inter.broker.protocol security.providers
share.coordinator.append.linger.ms share.coordinator.cached.buffer.max.bytes share.coordinator.load.buffer.size
share.coordinator.snapshot.update.records.per.snapshot share.coordinator.state.topic.compression.codec
share.coordinator.state.topic.min.isr share.coordinator.state.topic.num.partitions
share.coordinator.state.topic.replication.factor share.coordinator.state.topic.segment.bytes share.coordinator.threads
share.coordinator.write.timeout.ms share.fetch.purgatory.purge.interval.requests
socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms socket.listen.backlog.size
socket.receive.buffer.bytes socket.request.max.bytes socket.send.buffer.bytes ssl.allow.dn.changes
ssl.allow.san.changes ssl.cipher.suites ssl.client.auth ssl.enabled.protocols ssl.endpoint.identification.algorithm
ssl.engine.factory.class ssl.key.password ssl.keymanager.algorithm ssl.keystore.certificate.chain ssl.keystore.key
ssl.keystore.location ssl.keystore.password ssl.keystore.type ssl.principal.mapping.rules ssl.protocol ssl.provider
ssl.secure.random.implementation ssl.trustmanager.algorithm ssl.truststore.certificates ssl.truststore.location
ssl.truststore.password ssl.truststore.type telemetry.max.bytes
transaction.abort.timed.out.transaction.cleanup.interval.ms transaction.max.timeout.ms
transaction.partition.verification.enable transaction.remove.expired.transaction.cleanup.interval.ms
transaction.state.log.load.buffer.size transaction.state.log.min.isr transaction.state.log.num.partitions
transaction.state.log.replication.factor transaction.state.log.segment.bytes transaction.two.phase.commit.enable
transactional.id.expiration.ms unclean.leader.election.enable)";

TEST_CASE("None of Kafka's keys is mistaken for a typo") {
  int count = 0;
  for (absl::string_view key : absl::StrSplit(kKafkasBrokerKeys, absl::ByAnyChar(" \n"), absl::SkipEmpty())) {
    INFO(std::string(key));
    CHECK(config::Judge(key).tolerated);
    ++count;
  }
  CHECK(count == 353);
}

TEST_CASE("A misspelled key causes a warning that gives the line and suggests the correct key") {
  const Result result = Parse(absl::StrCat(kCombined, "controller.quorum.voter=1\nmy.own.key=1\n"));
  REQUIRE(result.options.ok());
  INFO(result.warnings);
  CHECK(absl::StrContains(result.warnings,
                          ":18: the key 'controller.quorum.voter' is not known, and is ignored; did you mean "
                          "'controller.quorum.voters'?"));
}

TEST_CASE("The protocol map may have blanks around its colons") {
  const Result result =
      Parse(With("CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,", "CONTROLLER: PLAINTEXT, PLAINTEXT : PLAINTEXT,"));
  INFO(result.options.status());
  REQUIRE(result.options.ok());
  CHECK(result.options->security_protocols.at(1).first == "PLAINTEXT");
}

TEST_CASE("A listener may have its own max.connections") {
  const Result result = Parse(absl::StrCat(kCombined, "listener.name.plaintext.max.connections=500\n"));
  CHECK(result.options.value().listener_connections_max == std::map<std::string, int>{{"PLAINTEXT", 500}});
  CHECK_FALSE(Parse(absl::StrCat(kCombined, "listener.name.plaintext.max.connections=many\n")).options.ok());
}

TEST_CASE("A misspelled key whose default deletes data prevents startup") {
  for (const char* line : {"log.retention.hour=-1", "log.retension.ms=-1", "log.retention.minute=-1",
                           "log.clean.policy=compact", "delete.topics.enable=false"}) {
    INFO(line);
    const Result result = Parse(absl::StrCat(kCombined, line, "\n"));
    CHECK(absl::StrContains(result.options.status().message(), "is not known; did you mean"));
  }
  CHECK(Parse(absl::StrCat(kCombined, "num.partitons=3\n")).options.ok());
}

TEST_CASE("An access restriction that is misspelled or unsupported prevents startup") {
  const std::pair<const char*, const char*> refused[] = {
      {"create.topic.policy.class.name", "can't enforce it"},
      {"alter.config.policy.class.name", "can't enforce it"},
      {"principal.builder.class", "can't enforce it"},
      {"listener.name.plaintext.principal.builder.class", "can't enforce it"},
      {"client.quota.callback.class", "can't enforce it"},
      {"max.connections.per.ip.overrides", "can't enforce it"},
      {"listener.name.plaintext.max.connection.creation.rate", "can't enforce it"},
      {"authoriser.class.name", "did you mean 'authorizer.class.name'?"},
      {"Authorizer.Class.Name", "did you mean 'authorizer.class.name'?"},
      {"max.connection.per.ip", "did you mean 'max.connections.per.ip'?"},
      {"sll.client.auth", "did you mean 'ssl.client.auth'?"},
      {"listener.name.inner.ssl.client.aut", "did you mean 'ssl.client.auth'?"},
      {"listener.name.inner.plain.sasl.jass.config", "did you mean 'sasl.jaas.config'?"},
      {"ssl.require.certificates", "may be meant to restrict access"},
      {"authorizer.class", "may be meant to restrict access"},
      {"listeners.name.inner.ssl.client.auth", "may be meant to restrict access"},
      {"listener.inner.ssl.client.auth", "may be meant to restrict access"},
      {"listener.name.inner.oauthbearer.expected.audience", "restrict"},
      {"listener.name.inner.oauthbearer.oauth.custom.claim.check", "may be meant to restrict access"},
      {"oauth.check.audience", "may be meant to restrict access"},
      {"oauth.valid.issuer.uri", "may be meant to restrict access"},
      {"oauthbearer.sub.claim.name", "restrict"},
  };
  for (const auto& [key, cause] : refused) {
    const Result result = Parse(absl::StrCat(kCombined, key, "=4711\n"));
    const std::string message(result.options.status().message());
    INFO(key << ": " << message);
    CHECK(absl::StrContains(message, absl::StrCat(":18: the key '", key, "' ")));
    CHECK(absl::StrContains(message, cause));
    CHECK_FALSE(absl::StrContains(message, "4711"));  // the value may be a secret
  }
  CHECK_FALSE(ParseServerProperties(kCombined, "f", {{"authorizer.class.name", "A"}}, nullptr).ok());
  for (const char* key : {"sasl.jaas.config", "listener.name.inner.sasl.jaas.config"}) {
    const Result result = Parse(absl::StrCat(kCombined, key, "=Module required oauth.custom.claim.check=\"@.a\";\n"));
    CHECK(absl::StrContains(result.options.status().message(), "restricts OAuth logins"));
  }
  for (const char* harmless :
       {"authorizer.class.name= ", "max.connection.creation.rate=2147483647",
        "listener.name.inner.scram-sha-512.sasl.jaas.config=x", "super.users=User:a", "oauth.client.id=tool"}) {
    INFO(harmless);
    CHECK(Parse(absl::StrCat(kCombined, harmless, "\n")).options.ok());
  }
}

TEST_CASE("An access restriction that hides behind a word or an invisible character prevents startup") {
  for (const char* line :
       {"export authorizer.class.name=4711", "export authorizer.class.name=4711\nexport other=1",
        "\u200bauthorizer.class.name=4711", "\ufeffauthorizer.class.name=4711", "\u200b authorizer.class.name 4711",
        "autho\u200brizer.class.name=4711", "export\u00a0authorizer.class.name=4711", "- authorizer.class.name: 4711",
        "export \"authorizer.class.name=4711\"", "export KAFKA_CFG_AUTHORIZER_CLASS_NAME=4711",
        "\u00a0\u00a0listener.name.inner.ssl.client.auth=4711"}) {
    const std::string message(Parse(absl::StrCat(kCombined, line, "\n")).options.status().message());
    INFO(line << ": " << message);
    CHECK((absl::StrContains(message, ":18: the key '") && absl::StrContains(message, "restricts access")));
    CHECK_FALSE(absl::StrContains(message, "4711"));
  }
  for (const char* harmless : {"export num.partitions=3", "\u200b# ssl.client.auth=required", "my.note=listeners"}) {
    INFO(harmless);
    CHECK(Parse(absl::StrCat(kCombined, harmless, "\n")).options.ok());
  }
}

TEST_CASE("The authorizer's keys are read as Kafka reads them") {
  const Result result = Parse(absl::StrCat(kCombined, "authorizer.class.name=org.apache.kafka.metadata.authorizer.",
                                           "StandardAuthorizer \nsuper.users=User:CN=a,O=b; User:c;\n",
                                           "allow.everyone.if.no.acl.found=true\n"));
  REQUIRE(result.options.ok());
  NodeOptions options = *result.options;
  CHECK(options.security.authorizer.enabled);
  CHECK(options.security.authorizer.super_users == std::vector<std::string>{"User:CN=a,O=b", "User:c"});
  CHECK(options.security.authorizer.allow_everyone_if_no_acl_found);
  options.security.authorizer.enabled = false;
  CHECK_FALSE(ValidateNodeOptions(options).ok());
  for (const char* users : {"super.users=admin\n", "super.users=User:a,User:b\n"}) {
    CHECK(Parse(absl::StrCat(kCombined, users)).options.ok());
    const char* const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";
    CHECK_FALSE(Parse(absl::StrCat(kCombined, users, authorizer)).options.ok());
  }
  for (const char* wrong :
       {"max.connection.creation.rate=0", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"}) {
    INFO(wrong);
    CHECK_FALSE(Parse(absl::StrCat(kCombined, wrong, "\n")).options.ok());
  }
}

TEST_CASE("Shell syntax in a directory's name is taken literally, with a warning") {
  const std::pair<const char*, const char*> paths[] = {{"~/data", "'~' isn't expanded"},
                                                       {"${HOME}/data", "variables aren't expanded"},
                                                       {"\"/data\"", "quotes aren't removed"},
                                                       {"/data # the big disk", "a comment needs a line of its own"}};
  for (const auto& [path, cause] : paths) {
    for (const char* key : {"log.dirs", "log.dir", "metadata.log.dir"}) {
      const Result result = Parse(With("log.dirs=/tmp/kraft-combined-logs", absl::StrCat(key, "=", path)));
      INFO(result.warnings);
      REQUIRE(result.options.ok());
      CHECK(result.options->metadata_dir() == path);
      CHECK(absl::StrContains(
          result.warnings,
          absl::StrCat(":12: ", key, " names a directory that is literally called <", path, ">: ", cause)));
    }
  }
  CHECK_FALSE(absl::StrContains(Parse(With("/tmp/kraft-combined-logs", "/disk#1/a~b")).warnings, "literally"));
  for (const char* path : {R"(C:\kafka\logs)", R"(data\records)"}) {
    CHECK(absl::StrContains(Parse(With("/tmp/kraft-combined-logs", path)).warnings, "a backslash begins an escape"));
  }
}

TEST_CASE("The error for a ZooKeeper-mode file lists the lines to add, and those lines make the file valid") {
  const std::string old_file =
      "broker.id=7\nzookeeper.connect=z:2181\nlog.dirs=/data\nlisteners=OUTER://:9093\n"
      "listener.security.protocol.map=OUTER:PLAINTEXT\n";
  std::string new_file = old_file;
  const Result refused = Parse(old_file);
  for (absl::string_view line : absl::StrSplit(refused.options.status().message(), '\n')) {
    if (absl::StartsWith(line, "  ")) absl::StrAppend(&new_file, line, "\n");
  }
  const Result result = Parse(new_file);
  INFO(new_file << result.options.status());
  REQUIRE(result.options.ok());
  CHECK(result.options->id == NodeId(7));
  CHECK(result.options->listeners.size() == 2);
}

TEST_CASE("The HTTP listener is off by default, and its address needs a port") {
  CHECK(Parse(kCombined).options->http_listener.empty());
  CHECK(Parse(absl::StrCat(kCombined, "quorate.http.listener=:9404\n")).options->http_listener == ":9404");
  CHECK(absl::StrContains(Parse(absl::StrCat(kCombined, "quorate.http.listener=9404\n")).options.status().message(),
                          "quorate.http.listener=9404: '9404' has no port"));
}

TEST_CASE("An application's NodeOptions get the same checks as a file") {
  NodeOptions options;
  const absl::Status status = ValidateNodeOptions(options);
  CHECK(ReasonOf(status) == Reason::kInvalidArgument);
  for (absl::string_view key : {"process.roles", "node.id", "listeners", "controller.listener.names", "log.dirs",
                                "controller.quorum.bootstrap.servers"}) {
    INFO(std::string(key));
    CHECK(absl::StrContains(status.message(), absl::StrCat("\n  ", key, ": ")));
  }
  CHECK(ValidateNodeOptions(*Parse(kCombined).options).ok());
}

TEST_CASE("The parser enforces the quorum's and the controller's limits, and names the offending line") {
  const Result result = Parse(absl::StrCat(kCombined, "controller.quorum.fetch.timeout.ms=3600001\nbroker.rack=",
                                           std::string(limits::kRackNameBytesMax + 1, 'r'), "\n"));
  REQUIRE_FALSE(result.options.ok());
  const std::string message(result.options.status().message());
  INFO(message);
  CHECK(absl::StrContains(message, ":18: controller.quorum.fetch.timeout.ms=3600001"));
  CHECK(absl::StrContains(message, "from 1 to 3600000"));
  CHECK(absl::StrContains(message, ":19: broker.rack="));
  CHECK(absl::StrContains(message, "at most 255"));
}

TEST_CASE("Each key sets its own field of NodeOptions, and the field's default is the key's") {
  NodeOptions defaults;
  for (const config::Field& field : config::FieldsOf(defaults)) {
    INFO(std::string(field.key));
    const config::Key* key = config::FindKey(config::Resource::kBroker, field.key);
    REQUIRE(key != nullptr);
    const std::string standard = config::TextOf(field);
    CHECK(standard == key->value.value_or(""));

    std::vector<std::string> values = absl::StrSplit(key->allowed, ", ", absl::SkipEmpty());
    values.insert(values.end(), {"true", "false", "1", "2", absl::StrCat(key->min)});
    const auto other = std::find_if(values.begin(), values.end(), [&](const std::string& value) {
      return value != standard && config::CheckValue(*key, value).ok();
    });
    REQUIRE(other != values.end());
    NodeOptions options;
    REQUIRE(config::SetField({field.key, field.accessor, &options}, *other).ok());
    config::Values changed = config::FileValues(options);
    changed.erase("node.id");
    CHECK(changed == config::Values{{std::string(field.key), *other}});
  }
}

TEST_CASE("Each simple value in a file sets its field of NodeOptions, converted from the key's unit") {
  const Result result = Parse(absl::StrCat(kDynamic,
                                           "quorate.data.flush=none\nconnections.max.idle.ms=-1\n"
                                           "offsets.retention.minutes=5\nauto.create.topics.enable=false\n"
                                           "replica.lag.time.max.ms=10000\nlog.retention.minutes=7\n"));
  INFO(result.options.status());
  REQUIRE(result.options.ok());
  const NodeOptions& options = *result.options;
  CHECK(options.broker.flush == DataFlush::kNone);
  CHECK(options.broker.connection_idle_max == absl::InfiniteDuration());
  CHECK(options.broker.offsets_retention == absl::Minutes(5));
  CHECK_FALSE(options.broker.auto_create_topics);
  CHECK(options.broker.replica_lag_time_max == absl::Seconds(10));
  const config::Values told = config::FileValues(options);
  CHECK(told.at("log.retention.minutes") == "7");
  CHECK(told.at("node.id") == "1");
  CHECK(told.count("num.partitions") == 0);

  const Result bad = Parse(absl::StrCat(kDynamic, "log.retention.hours=long\nlog.cleanup.policy=shred\n"));
  REQUIRE_FALSE(bad.options.ok());
  CHECK(
      absl::StrContains(bad.options.status().message(), ":7: log.retention.hours=long: must be a whole number from "));
  CHECK(absl::StrContains(bad.options.status().message(),
                          ":8: log.cleanup.policy=shred: must be some of compact, delete"));
}

TEST_CASE("Fields that the application sets count as if they came from a file") {
  NodeOptions options = *Parse(kDynamic).options;
  options.num_partitions = 7;
  options.properties["log.retention.ms"] = "1000";
  CHECK(ValidateNodeOptions(options).ok());
  CHECK(config::FileValues(options).at("num.partitions") == "7");
  options.properties["log.retention.ms"] = "soon";
  options.properties["my.key"] = "1";
  const absl::Status status = ValidateNodeOptions(options);
  CHECK(absl::StrContains(status.message(), "log.retention.ms: must be a whole number from -1"));
  CHECK(absl::StrContains(status.message(), "my.key: is no key that this version knows"));
}

TEST_CASE("The properties format is Java's") {
  const config::ParsedProperties parsed = config::ParseProperties(
      "# comment\r\n! another\n\n  a = 1\nb:2\rc 3\nd\\ e=\\t\\u00e4x\\\\\nlong=one,\\\n     two,\\\r\n  three\n"
      "empty=\n#not = \\\nkept=yes\nlast=\\");
  std::vector<std::string> shown;
  for (const config::Property& p : parsed.properties) shown.push_back(absl::StrCat(p.line, "|", p.key, "|", p.value));
  CHECK(shown == std::vector<std::string>{"4|a|1", "5|b|2", "6|c|3", "7|d e|\täx\\", "8|long|one,two,three",
                                          "11|empty|", "13|kept|yes", "14|last|"});
  CHECK(parsed.problems.empty());

  CHECK(config::ParseProperties(std::string("a=1\0", 4)).problems.size() == 1);
  CHECK(config::ParseProperties(std::string((1u << 20) + 1, 'x')).problems.size() == 1);
}

TEST_CASE("A property is reported as ignored if its field says otherwise") {
  NodeOptions options = ParseServerProperties(kCombined, "server.properties", {}, nullptr).value();
  options.properties["log.retention.ms"] = "1000";  // has no field
  options.properties["delete.topic.enable"] = "TRUE";
  CHECK(config::IgnoredProperties(options).empty());
  const Overrides changes = {{"num.partitions", "7"},
                             {"delete.topic.enable", "false"},
                             {"quorate.data.flush", "none"},
                             {"node.id", "2"},
                             {"listeners", "PLAINTEXT://:1"},
                             {"log.dirs", "/other"},
                             {"max.connections", "5"},
                             {"super.users", "User:admin"},
                             {"controller.quorum.voters", "1@localhost:1"},
                             {"sasl.enabled.mechanisms", "PLAIN"},
                             {"sasl.mechanism.controller.protocol", "PLAIN"},
                             {"connections.max.reauth.ms", "1000"}};
  for (const auto& [key, value] : changes) {
    NodeOptions changed = options;
    changed.properties[key] = value;
    const std::vector<config::OptionProblem> ignored = config::IgnoredProperties(changed);
    INFO(key);
    REQUIRE(ignored.size() == 1);
    CHECK(ignored[0].key == key);
  }
}

}  // namespace
}  // namespace quorate
