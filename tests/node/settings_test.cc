// Checks that every broker setting either works or is refused. A cluster runs a workload with each configuration key at
// its minimum and at its maximum. The test skips the keys that quorate accepts but ignores.
#include <algorithm>
#include <cstdint>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/kept_log.h"
#include "config/keys.h"
#include "node/records_fixture.h"
#include "quorate/node_options.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

using SettingList = std::vector<std::pair<std::string, std::string>>;

// Configures each node as if `text` were its properties file, with the node's identity and `settings` as overrides.
absl::Status ConfigureFromText(RecordsCluster& cluster, int nodes, const std::string& text,
                               const SettingList& settings) {
  for (int id = 1; id <= nodes; ++id) {
    SettingList all = {{"process.roles", "broker,controller"},
                       {"node.id", absl::StrCat(id)},
                       {"listeners", absl::StrCat("PLAINTEXT://node-", id, ":9092,CONTROLLER://node-", id, ":9093")},
                       {"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"},
                       {"controller.listener.names", "CONTROLLER"},
                       {"controller.quorum.bootstrap.servers", "node-1:9093,node-2:9093,node-3:9093"},
                       {"log.dirs", cluster.At(id).path}};
    all.insert(all.end(), settings.begin(), settings.end());
    absl::StatusOr<NodeOptions> options = ParseServerProperties(text, "server.properties", all, nullptr);
    if (!options.ok()) return options.status();
    cluster.At(id).options = *std::move(options);
  }
  return absl::OkStatus();
}

// Produces to three replicas, reads a follower's copy and commits a group's offset. Returns the step that failed, or an
// empty string.
std::string RunSettingsWorkload(RecordsCluster& cluster) {
  for (int id = 1; id <= 3; ++id) {
    if (const absl::Status started = cluster.Start(id); !started.ok())
      return absl::StrCat("start: ", started.message());
  }
  if (!cluster.Await([&] { return cluster.AllBrokersRunning(); })) return "start: not all brokers are running";
  const absl::StatusOr<Results> created = cluster.Create(1, "orders", 1, 3);
  if (!created.ok() || !created->at(0).status.ok()) return "create";
  const std::unique_ptr<Producer> producer =
      cluster.MakeProducer(1, {.compression = RecordCompression::kLz4, .delivery_timeout = absl::Seconds(20)});
  const std::string value(2000, 'v');
  for (int i = 0; i < 3; ++i) {
    const absl::StatusOr<RecordPosition> sent =
        cluster.Send(*producer, {.topic = "orders",
                                 .key = "k",
                                 .value = value,
                                 .timestamp = cluster.clock().WallNow() - absl::Milliseconds(1)});
    if (!sent.ok()) return absl::StrCat("produce: error ", KafkaErrorOf(sent.status()), " ", sent.status().message());
  }
  const int follower = Other(cluster.Partition(1, "orders", 0).value().leader.value());
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(follower, {.group_id = "readers"});
  const TopicPartition partition{"orders", 0};
  const absl::StatusOr<FetchedRecords> read = cluster.Read(*consumer, partition, ReadFrom::At(Offset(0)));
  if (!read.ok() || read->records.empty() || read->records[0].value != value) return "fetch";
  const auto committed = std::make_shared<std::optional<absl::Status>>();
  consumer->Commit({{partition, Offset(1)}}, [committed](absl::Status status) { *committed = std::move(status); });
  if (!cluster.Await([&] { return committed->has_value(); }, absl::Seconds(15))) return "commit: no response";
  return (*committed)->ok() ? "" : absl::StrCat("commit: ", (*committed)->message());
}

// Returns a numeric key's minimum and maximum, or all allowed values of any other key.
std::vector<std::string> BoundsOfKey(const config::Key& key) {
  const auto within = [&](int64_t min, int64_t max) {
    return std::vector<std::string>{absl::StrCat(std::max(key.min, min)), absl::StrCat(std::min(key.max, max))};
  };
  switch (key.type) {
    case config::KeyType::kBoolean:
      return {"false", "true"};
    case config::KeyType::kShort:
      return within(INT16_MIN, INT16_MAX);
    case config::KeyType::kInt:
      return within(INT32_MIN, INT32_MAX);
    case config::KeyType::kLong:
    case config::KeyType::kDouble:
      return within(INT64_MIN, INT64_MAX);
    default:
      return absl::StrSplit(key.allowed, ", ", absl::SkipEmpty());
  }
}

// Returns the settings under which the workload must fail, each with a prefix of the expected failure message.
const std::map<std::string, std::string>& ForbiddingSettings() {
  static const auto* const kSettings = new std::map<std::string, std::string>{
      {"initial.broker.registration.timeout.ms=1", "start"},
      {"log.message.timestamp.before.max.ms=0", "produce: error 32"},
      {"offsets.topic.replication.factor=32767", "commit"},
      {"quorate.quorum.founding=never", "start"},
      {"max.decompressed.message.bytes=1", "produce: error 10"},
      {"message.max.bytes=0", "produce: error 10"},
  };
  return *kSettings;
}

TEST_CASE("a cluster works with every key at Kafka's default", "[settings]") {
  std::ifstream in(QUORATE_KAFKA_DEFAULTS);
  const std::string defaults(std::istreambuf_iterator<char>(in), {});
  REQUIRE(absl::StrContains(defaults, "=1.7976931348623157E308"));
  RecordsCluster cluster(3);
  const absl::Status configured = ConfigureFromText(cluster, 3, defaults, {});
  INFO(configured);
  REQUIRE(configured.ok());
  CHECK(RunSettingsWorkload(cluster).empty());
}

TEST_CASE("a cluster works at the minimum and the maximum of every key that has an effect", "[settings]") {
  for (const config::Key& key : config::Keys(config::Resource::kBroker)) {
    const bool is_identity = key.name == "node.id" || key.name == "broker.id" || key.name == "process.roles";
    if (!key.idle.empty() || is_identity) continue;
    for (const std::string& value : BoundsOfKey(key)) {
      if (key.value == value) continue;
      const std::string setting = absl::StrCat(key.name, "=", value);
      // These two settings would take minutes: the first causes thousands of heartbeats in each virtual second, and the
      // second creates 100,000 partitions.
      if (setting == "controller.quorum.fetch.timeout.ms=1" || setting == "offsets.topic.num.partitions=100000")
        continue;
      DYNAMIC_SECTION(setting) {
        RecordsCluster cluster(3);
        const absl::Status configured =
            ConfigureFromText(cluster, 3, "offsets.topic.num.partitions=1\n", {{std::string(key.name), value}});
        if (!configured.ok()) {
          // Validation may refuse the value because it conflicts with another key. The error must name the tested key.
          CHECK(absl::StrContains(configured.message(), key.name));
          continue;
        }
        const std::string failure = RunSettingsWorkload(cluster);
        INFO(failure);
        // With this setting, brokers are fenced nearly all the time, and the node logs a warning. Any step may fail,
        // but none may hang.
        if (setting == "broker.session.timeout.ms=1") continue;
        const auto forbidding = ForbiddingSettings().find(setting);
        CHECK((forbidding == ForbiddingSettings().end() ? failure.empty()
                                                        : absl::StartsWith(failure, forbidding->second)));
      }
    }
  }
}

TEST_CASE("a node warns of a property that a field overrules", "[settings]") {
  RecordsCluster cluster(1);
  const auto log = std::make_shared<broker::KeptLog>();
  cluster.At(1).log_sink = log;
  cluster.At(1).options.num_partitions = 2;
  cluster.At(1).options.properties = {{"num.partitions", "7"}, {"log.retention.ms", "1000"}};
  cluster.StartAll();
  CHECK(log->Count("event=property_ignored key=num.partitions") == 1);
  CHECK(log->Count("event=property_ignored") == 1);
}

TEST_CASE("a property applies while its field has the default", "[settings][applies]") {
  RecordsCluster cluster(1);
  const auto log = std::make_shared<broker::KeptLog>();
  cluster.At(1).log_sink = log;
  cluster.At(1).options.properties = {{"auto.create.topics.enable", "false"},
                                      {"num.partitions", "7"},
                                      {"max.connections", "100"},
                                      {"controller.quorum.fetch.timeout.ms", "100"},
                                      {"metadata.log.dir", "/elsewhere"},
                                      {"allow.everyone.if.no.acl.found", "true"}};
  cluster.StartAll();
  CHECK(KafkaErrorOf(cluster.Send(*cluster.MakeProducer(1), {.topic = "orders"}).status()) == 3);
  REQUIRE(cluster.Create(1, "invoices", -1, 1).ok());
  CHECK(cluster.Await([&] { return cluster.Partition(1, "invoices", 6).has_value(); }));
  CHECK(log->Count("event=property_ignored key=metadata.log.dir") == 1);
  CHECK(log->Count("event=property_ignored key=allow.everyone.if.no.acl.found") == 1);
  CHECK(log->Count("event=property_ignored") == 2);
}

TEST_CASE("delete.topic.enable=false holds on a broker whose controller allows deletions", "[settings]") {
  RecordsCluster cluster(/*voters=*/1, /*seed=*/1, /*brokers_only=*/1);
  cluster.At(2).options.delete_topics = false;
  cluster.StartAll();
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  CHECK(KafkaErrorOf(cluster.Delete(2, "orders").status()) == 73);  // TOPIC_DELETION_DISABLED
  const auto deleted = cluster.Delete(1, "orders");
  REQUIRE(deleted.ok());
  CHECK(deleted->front().status.ok());
}

TEST_CASE("a node refuses to leave a listener open that its properties secure", "[settings]") {
  NodeOptions options = SingleNodeOptions("/data");
  const std::string listener = options.controller_listener_names.front();
  options.properties["listener.security.protocol.map"] = listener + ":PLAINTEXT,UNUSED:SSL";
  CHECK(ValidateNodeOptions(options).ok());
  options.properties["listener.security.protocol.map"] = listener + ":SASL_SSL";
  CHECK(absl::StrContains(ValidateNodeOptions(options).message(), "would stay PLAINTEXT"));
}

TEST_CASE("a broker-wide retention of zero is refused, and so is tiered storage", "[settings]") {
  for (const char* key : {"log.retention.ms", "log.retention.minutes", "log.retention.hours"}) {
    RecordsCluster cluster;
    CHECK(absl::StrContains(ConfigureFromText(cluster, 1, "", {{key, "0"}}).message(), key));
  }
  RecordsCluster cluster;
  CHECK(ConfigureFromText(cluster, 1, "log.retention.hours=0\n", {{"log.retention.ms", "5"}}).ok());
  CHECK_FALSE(config::CheckBrokerConfigs({{"log.retention.ms", "0"}}, true).ok());
  CHECK(config::CheckTopicConfigs({{"retention.ms", "0"}, {"remote.storage.enable", "false"}}).ok());
  CHECK(KafkaErrorOf(config::CheckTopicConfigs({{"remote.storage.enable", "true"}})) == 40);
}

}  // namespace
}  // namespace quorate::node
