// Compares quorate's table of configuration keys with a real Kafka 4.4. The topic keys, their types, their defaults and
// the error messages must match.
#include "config/keys.h"

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/utf8.h"
#include "config/group_settings.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::config {
namespace {

// Kafka 4.4's DescribeConfigs response for a topic. Each line has a key's type code, name and default value.
constexpr char kKafkasTopicKeys[] = R"(
7 cleanup.policy delete
3 compression.gzip.level -1
3 compression.lz4.level 9
2 compression.type producer
3 compression.zstd.level 3
5 delete.retention.ms 86400000
1 errors.deadletterqueue.group.enable false
5 file.delete.delay.ms 60000
5 flush.messages 9223372036854775807
5 flush.ms 9223372036854775807
7 follower.replication.throttled.replicas
3 index.interval.bytes 4096
7 leader.replication.throttled.replicas
5 local.retention.bytes -2
5 local.retention.ms -2
5 max.compaction.lag.ms 9223372036854775807
3 max.decompressed.message.bytes 2147483639
3 max.message.bytes 1048588
5 message.timestamp.after.max.ms 3600000
5 message.timestamp.before.max.ms 9223372036854775807
2 message.timestamp.type CreateTime
6 min.cleanable.dirty.ratio 0.5
5 min.compaction.lag.ms 0
3 min.insync.replicas 1
1 preallocate false
5 remote.copy.lag.bytes -1
5 remote.copy.lag.ms 0
1 remote.log.copy.disable false
1 remote.log.delete.on.disable false
1 remote.storage.enable false
5 retention.bytes -1
5 retention.ms 604800000
3 segment.bytes 1073741824
3 segment.index.bytes 10485760
5 segment.jitter.ms 0
5 segment.ms 604800000
1 unclean.leader.election.enable false
)";

TEST_CASE("A topic has Kafka's keys, with their types and defaults") {
  std::string ours = "\n";
  for (const Key& key : Keys(Resource::kTopic)) {
    if (absl::StartsWith(key.name, "quorate.")) continue;
    absl::StrAppend(&ours, static_cast<int>(key.type), " ", key.name, *key.value == "" ? "" : " ", *key.value, "\n");
  }
  CHECK(ours == kKafkasTopicKeys);
}

TEST_CASE("Every configuration key can be looked up, and has a description and a valid default") {
  for (const Resource resource : {Resource::kTopic, Resource::kBroker}) {
    for (const Key& key : Keys(resource)) {
      INFO(std::string(key.name));
      CHECK(FindKey(resource, key.name) == &key);
      CHECK(NearestKey(resource, absl::StrCat(key.name, "x")) == key.name);
      CHECK(absl::EndsWith(key.documentation, "."));
      if (key.value.has_value()) CHECK(CheckValue(key, *key.value).ok());
    }
  }
  CHECK(FindKey(Resource::kTopic, "num.partitions") == nullptr);
  CHECK(FindKey(Resource::kBroker, "") == nullptr);
  CHECK(NearestKey(Resource::kBroker, "my.own.key").empty());
}

TEST_CASE("A broker key in a larger unit has its topic key's default in that unit") {
  CHECK(FindKey(Resource::kBroker, "log.retention.hours")->value == "168");
  CHECK(FindKey(Resource::kBroker, "log.roll.jitter.hours")->value == "0");
  CHECK_FALSE(FindKey(Resource::kBroker, "log.retention.minutes")->value.has_value());
}

TEST_CASE("The broker keys that supply topic defaults are in the table of broker keys") {
  for (const Key& key : Keys(Resource::kTopic)) {
    for (const BrokerKey& broker : BrokerKeysOf(key.name)) {
      INFO(std::string(key.name) << " <- " << std::string(broker.name));
      CHECK(FindKey(Resource::kBroker, broker.name) != nullptr);
    }
  }
  const Key* size = FindKey(Resource::kBroker, "message.max.bytes");
  REQUIRE(size != nullptr);
  CHECK(size->value == "1048588");
  CHECK(size->update == Update::kClusterWide);
  CHECK(FindKey(Resource::kBroker, "log.retention.hours")->update == Update::kReadOnly);
  CHECK(BrokerKeysOf("remote.storage.enable").empty());
}

struct Case {
  std::string name;
  std::string value;
  std::string error;  // Kafka's message; empty if the value is valid
};

TEST_CASE("An error message stays valid UTF-8 when it shortens a long key or value") {
  std::string euros;
  for (int i = 0; i < 100; ++i) euros += "€";
  CHECK(IsUtf8(CheckTopicConfigs({{"retention.ms", euros}}).message()));
  CHECK(IsUtf8(CheckTopicConfigs({{euros, "1"}}).message()));
}

TEST_CASE("Values are validated as in Kafka, with Kafka's error messages") {
  const std::vector<Case> cases = {
      {"retention.ms", "abc", "Invalid value abc for configuration retention.ms: Not a number of type LONG"},
      {"retention.ms", "-5", "Invalid value -5 for configuration retention.ms: Value must be at least -1"},
      {"retention.ms", " 5 ", ""},
      {"retention.ms", "+5", ""},
      {"retention.ms", "", "Invalid value  for configuration retention.ms: Not a number of type LONG"},
      {"retention.ms", "1.5", "Invalid value 1.5 for configuration retention.ms: Not a number of type LONG"},
      {"segment.bytes", "10", "Invalid value 10 for configuration segment.bytes: Value must be at least 1048576"},
      {"segment.bytes", "99999999999",
       "Invalid value 99999999999 for configuration segment.bytes: Not a number of type INT"},
      {"preallocate", "yes",
       "Invalid value yes for configuration preallocate: Expected value to be either true or false"},
      {"preallocate", " TRUE ", ""},
      {"min.cleanable.dirty.ratio", "2",
       "Invalid value 2.0 for configuration min.cleanable.dirty.ratio: Value must be no more than 1"},
      {"min.cleanable.dirty.ratio", "x",
       "Invalid value x for configuration min.cleanable.dirty.ratio: Not a number of type DOUBLE"},
      {"cleanup.policy", "foo",
       "Invalid value foo for configuration cleanup.policy: String must be one of: compact, delete"},
      {"cleanup.policy", "", ""},
      {"cleanup.policy", "compact, delete", ""},
      {"cleanup.policy", "delete,", "Configuration 'cleanup.policy' values must not be empty."},
      {"compression.type", "foo",
       "Invalid value foo for configuration compression.type: String must be one of: uncompressed, zstd, lz4, snappy, "
       "gzip, producer"},
      {"compression.type", " lz4 ", ""},
      {"compression.gzip.level", "0",
       "Invalid value 0 for configuration compression.gzip.level: Value must be between 1 and 9 or equal to -1"},
      {"compression.gzip.level", "-1", ""},
      {"compression.lz4.level", "18",
       "Invalid value 18 for configuration compression.lz4.level: Value must be no more than 17"},
      {"leader.replication.throttled.replicas", "x",
       "Invalid value [x] for configuration leader.replication.throttled.replicas: "
       "leader.replication.throttled.replicas must be the literal '*' or a list of replicas in the following format: "
       "[partitionId]:[brokerId],[partitionId]:[brokerId],..."},
      {"leader.replication.throttled.replicas", "*", ""},
      {"leader.replication.throttled.replicas", "0:1,2:3", ""},
      {"nosuch", "1", "Unknown topic config name: nosuch"},
  };
  for (const Case& c : cases) {
    INFO(c.name << "=" << c.value);
    const absl::Status status = CheckTopicConfigs({{c.name, c.value}});
    CHECK(std::string(status.message()) == c.error);
    CHECK(KafkaErrorOf(status) == (c.error.empty() ? 0 : 40));
  }
  CHECK(CheckTopicConfigs({{"min.compaction.lag.ms", "5"}, {"max.compaction.lag.ms", "3"}}).message() ==
        "conflict topic config setting min.compaction.lag.ms (5) > max.compaction.lag.ms (3)");
}

TEST_CASE("Keys that a running broker can't change are refused with Kafka's error messages") {
  CHECK(CheckBrokerConfigs({{"log.retention.ms", "5"}, {"message.max.bytes", "100"}}, true).ok());
  const absl::Status fixed = CheckBrokerConfigs({{"num.partitions", "3"}}, false);
  CHECK(fixed.message() == "Cannot update these configs dynamically: [num.partitions]");
  CHECK(KafkaErrorOf(fixed) == 42);
  CHECK(CheckBrokerConfigs({{"log.retention.ms", "x"}}, true).message() ==
        "Invalid value x for configuration log.retention.ms: Not a number of type LONG");
  CHECK(CheckBrokerConfigs({{"log.retention.m", "5"}}, true).message() ==
        "Unknown broker config name: log.retention.m; did you mean log.retention.ms");
  CHECK(CheckBrokerConfigs({{"num.io.threads", "9"}}, true).message() ==
        "num.io.threads has no effect in quorate, so it can't be set at run time");
}

TEST_CASE("The keys of absent features may be set at run time, but no key that decides who may log in") {
  for (const char* const key : {"sasl.kerberos.min.time.before.relogin", "sasl.kerberos.service.name",
                                "listener.name.a.gssapi.sasl.kerberos.service.name", "remote.log.reader.threads",
                                "metadata.max.retention.ms", "listener.name.a.max.connections"}) {
    INFO(key);
    CHECK(CheckBrokerConfigs({{key, "5"}}, true).ok());
  }
  CHECK_FALSE(CheckBrokerConfigs({{"sasl.kerberos.min.time.before.relogin", "soon"}}, false).ok());
  CHECK_FALSE(CheckBrokerConfigs({{"listener.name.a.max.connections", "-1"}}, false).ok());
  for (const char* const key :
       {"sasl.kerberos.password", "sasl.oauthbearer.clock.skew.seconds", "sasl.jaas.config",
        "listener.name.a.sasl.oauthbearer.expected.issuer", "listener.name.a.max.connection.creation.rate"}) {
    INFO(key);
    CHECK_FALSE(CheckBrokerConfigs({{key, "5"}}, false).ok());
  }
}

TEST_CASE("Secrets, and values that might be secrets, are never shown") {
  CHECK(IsSensitive(nullptr));  // nullptr stands for an unknown key
  CHECK_FALSE(IsSensitive(FindKey(Resource::kTopic, "retention.ms")));
}

TEST_CASE("A group's stored setting is capped by bounds that have narrowed since") {
  const Values file = {{"group.consumer.max.heartbeat.interval.ms", "8000"},
                       {"group.share.min.delivery.count.limit", "4"}};
  const GroupSettings settings = ResolveGroup(GroupDefaults(file), {{"consumer.heartbeat.interval.ms", "15000"},
                                                                    {"share.delivery.count.limit", "2"},
                                                                    {"share.session.timeout.ms", "50000"}});
  CHECK(settings.consumer.heartbeat_interval == absl::Seconds(8));
  CHECK(settings.delivery_count_limit == 4);
  CHECK(settings.share.session_timeout == absl::Seconds(50));
}

}  // namespace
}  // namespace quorate::config
