#include "config/kafka_keys.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "config/key_rows.h"
#include "config/keys.h"
#include "config/security_keys.h"

namespace quorate::config {
namespace {

struct Remark {
  absl::string_view pattern;  // a key, or a prefix of keys if it ends with '.'
  absl::string_view text;
};

// If one of these is misspelt, its default deletes data that the operator meant to keep.
constexpr absl::string_view kKeysThatKeepData[] = {"log.retention.ms", "log.retention.minutes", "log.retention.hours",
                                                   "log.cleanup.policy"};

// The warnings for Kafka keys that quorate ignores. A key gets the text of the first entry that matches it.
constexpr Remark kRemarks[] = {
    {"controller.quorum.append.linger.ms", "has no effect: quorate doesn't wait to fill a batch"},
    {"early.start.listeners",
     "has no effect: controller listeners open at once, and other listeners once the broker is ready"},
    {"metadata.max.retention.",
     "has no effect: quorate always keeps the two newest snapshots, and the log that follows the older snapshot"},
    {"metadata.log.segment.ms", "has no effect: the metadata log rolls its segments by size, never by age"},
    {"zookeeper.", "belongs to ZooKeeper, which quorate doesn't use"},
    {"ssl.", "has no effect: no TLS listener reads this key"},
    {"sasl.", "has no effect on this node's logins"},
    {"num.", "has no effect: quorate has no thread pool that this key could size"},
};

constexpr absl::string_view kOwnKeys = "quorate.";

}  // namespace

KeyVerdict Judge(absl::string_view key, absl::string_view value) {
  if (std::string objection = SecurityObjection(key, value); !objection.empty()) return {false, std::move(objection)};
  if (key == "cordoned.log.dirs" && !value.empty())
    return {true, "has no effect in a file: set it with quorate configs --alter"};
  if (const Key* known = FindKey(Resource::kBroker, key)) {
    return {true, known->idle.empty() ? "" : absl::StrCat("has no effect: ", known->idle)};
  }
  const bool is_own = absl::StartsWith(key, kOwnKeys);
  if (const absl::string_view nearest = NearestKey(Resource::kBroker, key); !nearest.empty()) {
    const bool ignores = !is_own && std::ranges::count(kKeysThatKeepData, nearest) == 0;
    return {ignores,
            absl::StrCat("is not known", ignores ? ", and is ignored" : "", "; did you mean '", nearest, "'?")};
  }
  if (is_own) return {false, "is not known to this version: correct it, or take the line out"};
  for (const Remark& remark : kRemarks) {
    const bool is_group = absl::EndsWith(remark.pattern, ".");
    if (is_group ? absl::StartsWith(key, remark.pattern) : key == remark.pattern)
      return {true, std::string(remark.text)};
  }
  return {.tolerated = true, .remark = "", .foreign = true};
}

// ---- Idle keys ------------------------------------------------------------------------------------------------------
//
// An idle key is a numeric or boolean Kafka key that has no effect in quorate. Its value is still validated. The table
// below groups the idle keys by their type and bounds.

namespace {

struct IdleKeys {
  KeyType type;
  Bounds right;
  absl::string_view names;  // the key names, separated by spaces
};

constexpr IdleKeys kIdleKeys[] = {
    {KeyType::kBoolean, kAny,
     "errors.deadletterqueue.auto.create.topics.enable "
     "follower.fetch.last.tiered.offset.enable group.consumer.assignor.offload.enable "
     "group.share.assignor.offload.enable group.streams.assignor.offload.enable log.cleaner.enable "
     "remote.log.storage.system.enable sasl.oauthbearer.allow.unverified.audience "
     "sasl.oauthbearer.allow.unverified.issuer sasl.oauthbearer.assertion.claim.jti.include ssl.allow.dn.changes "
     "ssl.allow.san.changes transaction.partition.verification.enable transaction.two.phase.commit.enable "
     "unstable.api.versions.enable unstable.feature.versions.enable"},
    {KeyType::kShort, kAny, "sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds"},
    {KeyType::kInt, kAny,
     "controller.socket.timeout.ms delete.records.purgatory.purge.interval.requests "
     "fetch.purgatory.purge.interval.requests num.replica.alter.log.dirs.threads offsets.topic.compression.codec "
     "producer.purgatory.purge.interval.requests replica.socket.receive.buffer.bytes replica.socket.timeout.ms "
     "request.timeout.ms sasl.login.connect.timeout.ms sasl.login.read.timeout.ms "
     "sasl.oauthbearer.clock.skew.seconds "
     "share.coordinator.state.topic.compression.codec share.fetch.purgatory.purge.interval.requests "
     "socket.receive.buffer.bytes socket.send.buffer.bytes"},
    {KeyType::kInt, AtLeast(-1), "group.coordinator.append.linger.ms share.coordinator.append.linger.ms"},
    {KeyType::kInt, AtLeast(0),
     "add.partitions.to.txn.retry.backoff.max.ms controller.quorum.append.linger.ms "
     "group.streams.assignment.interval.ms group.streams.initial.rebalance.delay.ms "
     "group.streams.max.assignment.interval.ms group.streams.max.standby.replicas group.streams.max.warmup.replicas "
     "group.streams.min.assignment.interval.ms group.streams.num.standby.replicas group.streams.num.warmup.replicas "
     "log.cleaner.io.buffer.size log.cleaner.threads log.flush.offset.checkpoint.interval.ms "
     "log.flush.start.offset.checkpoint.interval.ms remote.log.metadata.custom.metadata.max.bytes"},
    {KeyType::kInt, Bounds{0, 500}, "share.coordinator.snapshot.update.records.per.snapshot"},
    {KeyType::kInt, Bounds{0, 3600}, "sasl.oauthbearer.assertion.claim.nbf.seconds"},
    {KeyType::kInt, Bounds{0, 86400}, "sasl.oauthbearer.assertion.claim.exp.seconds"},
    {KeyType::kInt, AtLeast(1),
     "add.partitions.to.txn.retry.backoff.ms alter.log.dirs.replication.quota.window.num "
     "alter.log.dirs.replication.quota.window.size.seconds background.threads controller.quorum.fetch.max.bytes "
     "controller.quorum.fetch.snapshot.max.bytes controller.quota.window.num controller.quota.window.size.seconds "
     "group.coordinator.background.threads group.coordinator.threads group.share.initialize.retry.interval.ms "
     "group.streams.heartbeat.interval.ms group.streams.max.heartbeat.interval.ms "
     "group.streams.max.session.timeout.ms group.streams.max.size group.streams.min.heartbeat.interval.ms "
     "group.streams.min.session.timeout.ms group.streams.min.task.offset.interval.ms "
     "group.streams.session.timeout.ms group.streams.task.offset.interval.ms kafka.metrics.polling.interval.secs "
     "max.request.partition.size.limit metrics.num.samples num.io.threads num.recovery.threads.per.data.dir "
     "num.replica.fetchers offsets.load.buffer.size producer.id.expiration.check.interval.ms queued.max.requests "
     "quota.window.num quota.window.size.seconds remote.fetch.max.wait.ms remote.log.manager.copier.thread.pool.size "
     "remote.log.manager.copy.quota.window.num remote.log.manager.copy.quota.window.size.seconds "
     "remote.log.manager.expiration.thread.pool.size remote.log.manager.fetch.quota.window.num "
     "remote.log.manager.fetch.quota.window.size.seconds remote.log.manager.follower.thread.pool.size "
     "remote.log.manager.thread.pool.size remote.log.reader.max.pending.tasks remote.log.reader.threads "
     "replication.quota.window.num replication.quota.window.size.seconds "
     "share.coordinator.cold.partition.snapshot.interval.ms share.coordinator.load.buffer.size "
     "share.coordinator.state.topic.prune.interval.ms share.coordinator.threads socket.listen.backlog.size "
     "telemetry.max.bytes transaction.remove.expired.transaction.cleanup.interval.ms "
     "transaction.state.log.load.buffer.size"},
    {KeyType::kInt, AtLeast(10000), "group.consumer.regex.refresh.interval.ms"},
    {KeyType::kInt, AtLeast(524288),
     "group.coordinator.cached.buffer.max.bytes share.coordinator.cached.buffer.max.bytes"},
    {KeyType::kLong, kAny,
     "log.cleaner.dedupe.buffer.size metadata.log.segment.ms metadata.max.retention.bytes "
     "metadata.max.retention.ms queued.max.request.bytes replica.high.watermark.checkpoint.interval.ms "
     "sasl.kerberos.min.time.before.relogin sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms "
     "sasl.oauthbearer.jwks.endpoint.refresh.ms sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms "
     "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms socket.connection.setup.timeout.max.ms "
     "socket.connection.setup.timeout.ms"},
    {KeyType::kLong, AtLeast(-1), "remote.log.index.file.cache.ttl.ms"},
    {KeyType::kLong, AtLeast(0),
     "controller.performance.always.log.threshold.ms group.streams.acceptable.recovery.lag log.initial.task.delay.ms "
     "server.max.startup.time.ms"},
    {KeyType::kLong, AtLeast(1),
     "delegation.token.expiry.check.interval.ms delegation.token.expiry.time.ms delegation.token.max.lifetime.ms "
     "log.dir.failure.timeout.ms metrics.sample.window.ms "
     "remote.list.offsets.request.timeout.ms remote.log.index.file.cache.total.size.bytes "
     "remote.log.manager.copy.max.bytes.per.second remote.log.manager.fetch.max.bytes.per.second "
     "remote.log.manager.task.interval.ms remote.log.manager.task.retry.backoff.max.ms "
     "remote.log.manager.task.retry.backoff.ms unclean.leader.election.interval.ms"},
    {KeyType::kLong, AtLeast(100), "controller.performance.sample.period.ms"},
    {KeyType::kDouble, kAny,
     "log.cleaner.io.buffer.load.factor log.cleaner.io.max.bytes.per.second remote.log.manager.task.retry.jitter "
     "sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor sasl.login.refresh.window.factor "
     "sasl.login.refresh.window.jitter"},
};

std::vector<Key> MakeIdleKeys() {
  std::vector<Key> keys;
  for (const IdleKeys& group : kIdleKeys) {
    for (absl::string_view name : absl::StrSplit(group.names, ' ')) {
      keys.push_back(Number(group.type, name, kNone, group.right, "").key);
    }
  }
  std::sort(keys.begin(), keys.end(), [](const Key& a, const Key& b) { return a.name < b.name; });
  return keys;
}

}  // namespace

const Key* FindIdleKey(absl::string_view name) {
  static const std::vector<Key>* const keys = new std::vector<Key>(MakeIdleKeys());
  const auto found =
      std::lower_bound(keys->begin(), keys->end(), name, [](const Key& a, absl::string_view b) { return a.name < b; });
  return found != keys->end() && found->name == name ? &*found : nullptr;
}

// ---- Keys of absent features ----------------------------------------------------------------------------------------

namespace {

constexpr Remark kAbsentFeatures[] = {
    {"sasl.kerberos.", "there is no Kerberos"},
    {"remote.", "there is no tiered storage"},
    {"errors.deadletterqueue.", "there are no dead-letter queues"},
    {"log.flush.", kNoFlush},
    {"metadata.max.retention.", "a node keeps two snapshots and the log after the older one"},
};
// The features' keys that hold a text. The others are among the idle keys.
constexpr absl::string_view kAbsentFeatureTexts =
    "sasl.kerberos.kinit.cmd sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name "
    "errors.deadletterqueue.topic.name.prefix remote.log.metadata.manager.class.name "
    "remote.log.metadata.manager.class.path remote.log.metadata.manager.impl.prefix "
    "remote.log.metadata.manager.listener.name remote.log.storage.manager.class.name "
    "remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix";

std::vector<Key> MakeAbsentFeatureKeys() {
  std::vector<Key> all = MakeIdleKeys();
  for (const absl::string_view name : absl::StrSplit(kAbsentFeatureTexts, ' ')) all.push_back({.name = name});
  std::vector<Key> keys;
  for (Key& key : all) {
    for (const Remark& feature : kAbsentFeatures) {
      if (absl::StartsWith(key.name, feature.pattern)) key.idle = feature.text;
    }
    key.update = Update::kClusterWide;
    key.documentation = "A key of Apache Kafka.";
    if (!key.idle.empty()) keys.push_back(key);
  }
  return keys;
}

}  // namespace

const Key* FindAbsentFeatureKey(absl::string_view name) {
  static const std::vector<Key>* const keys = new std::vector<Key>(MakeAbsentFeatureKeys());
  const size_t kerberos = name.find(".sasl.kerberos.");
  if (absl::StartsWith(name, "listener.name.") && kerberos != absl::string_view::npos) name.remove_prefix(kerberos + 1);
  const auto found = std::ranges::find(*keys, name, &Key::name);
  return found == keys->end() ? nullptr : &*found;
}

}  // namespace quorate::config
