// Tests the parts of `quorate server` that need no running node. tests/processes/operations/start.py runs the command
// itself.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/server/container_environment.h"
#include "cli/server/heap_trimmer.h"
#include "cli/server/start_topics.h"
#include "cli/server/summarizing_log.h"
#include "cli/temp_dir.h"
#include "quorate/metadata_directory.h"
#include "quorate/system.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using PropertyMap = std::map<std::string, std::string>;

TEST_CASE("The Kafka container images' security variables become configuration keys and accounts", "[cli]") {
  PropertyMap properties = ReadKafkaVariables({{"KAFKA_SSL_KEYSTORE_FILENAME", "node.jks"},
                                               {"KAFKA_TLS_SASL_SSL_CLIENT_AUTH", "required"},
                                               {"KAFKA_CLIENT_USERS", "alice,bob"},
                                               {"KAFKA_CLIENT_PASSWORDS", "a,b"},
                                               {"KAFKA_CONTROLLER_USER", "controller"},
                                               {"KAFKA_CONTROLLER_PASSWORD", "c, d"}})
                               .properties;
  const absl::StatusOr<ImageUsers> users = TranslateImageSecurity(PosixFileSystem(), &properties);
  REQUIRE(users.ok());
  CHECK(properties == PropertyMap{{"listener.name.sasl_ssl.ssl.client.auth", "required"},
                                  {"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"},
                                  {"ssl.keystore.location", "/etc/kafka/secrets/node.jks"}});
  NodeOptions options = SingleNodeOptions("/data");
  options.security.listeners["CLIENT"].sasl.emplace();
  options.security.listeners["CONTROLLER"] = {.sasl = SaslServerOptions(), .login = SaslOptions{SaslMechanism::kPlain}};
  AddImageUsers(*users, &options);
  CHECK(options.security.Of("CONTROLLER").sasl->mechanisms == std::vector<SaslMechanism>{SaslMechanism::kPlain});
  using Accounts = decltype(SaslServerOptions::plain_accounts);
  CHECK(options.security.Of("CLIENT").sasl->plain_accounts == Accounts{{"alice", "a"}, {"bob", "b"}});
  CHECK(options.security.Of("CONTROLLER").sasl->plain_accounts == Accounts{{"controller", "c, d"}});
  CHECK(options.security.Of("CONTROLLER").login == SaslOptions{SaslMechanism::kPlain, "controller", "c, d"});

  properties = {{"client.users", "alice"}};
  CHECK(TranslateImageSecurity(PosixFileSystem(), &properties).status().message() ==
        "KAFKA_CLIENT_PASSWORDS must have one password for each user of KAFKA_CLIENT_USERS");
}

TEST_CASE("A node's user gets SCRAM credentials only if it logs in with SCRAM", "[cli]") {
  const ImageUsers users{.clients = {{.username = "app", .password = "a"}},
                         .broker = {{.username = "broker", .password = "b"}},
                         .controller = {{.username = "quorum", .password = "c"}}};
  // Returns the users with credentials, and then the excluded users.
  const auto outcome = [&](NodeOptions options, SaslMechanism to_brokers, SaslMechanism to_controllers) {
    if (options.is_broker) options.security.listeners["INNER"] = {{}, SaslServerOptions(), SaslOptions{to_brokers}};
    options.security.listeners["CONTROLLER"] = {{}, SaslServerOptions(), SaslOptions{to_controllers}};
    AddImageUsers(users, &options);
    const std::vector<ScramUser> stored = ScramUsersOf(users, options, SystemRandom()).value();
    std::string text;
    for (const ScramUser& user : stored) {
      if (user.mechanism == ScramMechanism::kSha512) absl::StrAppend(&text, user.name, " ");
    }
    return text + "/ " + options.properties["quorate.sasl.scram.excluded.users"];
  };
  using enum SaslMechanism;
  NodeOptions options = SingleNodeOptions("/data");
  CHECK(outcome(options, kPlain, kPlain) == "app / broker,quorum");
  CHECK(outcome(options, kScramSha256, kPlain) == "app broker / quorum");
  CHECK(outcome(options, kPlain, kScramSha512) == "app quorum / broker");
  options.is_broker = false;
  CHECK(outcome(options, kPlain, kPlain) == "app broker / quorum");
  options.properties["sasl.mechanism.inter.broker.protocol"] = "PLAIN";
  CHECK(outcome(options, kPlain, kPlain) == "app / broker,quorum");
}

TEST_CASE("Bitnami's variables demand client certificates on an SSL listener, unless they say otherwise", "[cli]") {
  const auto client_auth = [](const std::string& protocol, Environment environment) {
    environment.insert({{"KAFKA_CFG_LISTENERS", "PLAINTEXT://:1,OUT://:2,CONTROLLER://localhost:9093"},
                        {"KAFKA_CFG_LOG_DIRS", "/data"},
                        {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP",
                         "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,OUT:" + protocol}});
    KafkaVariables variables = ReadKafkaVariables(environment);
    CHECK(variables.is_for_bitnami);
    REQUIRE(TranslateImageSecurity(PosixFileSystem(), &variables.properties).ok());
    REQUIRE(AddImageDefaults(&variables.properties).ok());
    AddBitnamiDefaults(PosixFileSystem(), &variables.properties);
    return variables.properties["ssl.client.auth"];
  };
  CHECK(client_auth("SSL", {}) == "required");
  CHECK(client_auth("PLAINTEXT", {}).empty());
  CHECK(client_auth("SSL", {{"KAFKA_TLS_CLIENT_AUTH", "none"}}) == "none");
  CHECK(client_auth("SSL", {{"KAFKA_CFG_SSL_CLIENT_AUTH", "none"}}) == "none");
  CHECK(client_auth("SSL", {{"KAFKA_CFG_SSL_CLIENT_AUTH", "none"}, {"KAFKA_TLS_CLIENT_AUTH", "required"}}) ==
        "required");
  CHECK_FALSE(ReadKafkaVariables({{"KAFKA_LISTENERS", "SSL://:1"}}).is_for_bitnami);
}

TEST_CASE("A variable's value may come from a file, and its name may follow 'export' or a byte order mark", "[cli]") {
  const TempDir dir;
  Environment environment = {{"KAFKA_CERTIFICATE_PASSWORD", "overridden"},
                             {"KAFKA_CERTIFICATE_PASSWORD_FILE", dir.Write("secret", "hush \r\n")},
                             {"KAFKA_TLS_TRUSTSTORE_FILE", "/own.jks"},
                             {"export KAFKA_AUTHORIZER_CLASS_NAME", "A"},
                             {"\ufeffKAFKA_SSL_CLIENT_AUTH", "requested"}};
  REQUIRE(ReadFileVariables(PosixFileSystem(), &environment).ok());
  PropertyMap properties = ReadKafkaVariables(environment).properties;
  REQUIRE(TranslateImageSecurity(PosixFileSystem(), &properties).ok());
  CHECK(properties["ssl.key.password"] == "hush ");
  CHECK(properties["ssl.truststore.location"] == "/own.jks");
  CHECK(properties["authorizer.class.name"] == "A");
  environment = {{"KAFKA_CERTIFICATE_PASSWORD_FILE", dir.Write("latin", "Z\xfcrich")}};
  CHECK_THAT(std::string(ReadFileVariables(PosixFileSystem(), &environment).message()), Contains("line 1 isn't UTF-8"));
  CHECK(properties["ssl.client.auth"] == "requested");

  environment = {{"KAFKA_CLIENT_PASSWORDS_FILE", dir / "none"}};
  CHECK_THAT(ReadFileVariables(PosixFileSystem(), &environment).ToString(),
             matchers::Contains("KAFKA_CLIENT_PASSWORDS_FILE: the file"));
}

TEST_CASE("KAFKA_ variables become configuration keys, unless they belong to the JVM or to Kubernetes", "[cli]") {
  const KafkaVariables variables = ReadKafkaVariables({{"KAFKA_BROKER_RACK", "apache"},
                                                       {"KAFKA_CFG_BROKER_RACK", "bitnami"},
                                                       {"KAFKA_NODE_ID", "1"},
                                                       {"KAFKA_CFG_NODE_ID", "2"},
                                                       {"KAFKA_A_B__C___D", "x"},
                                                       {"KAFKA_KRAFT_CLUSTER_ID", " abc\n"},
                                                       {"CLUSTER_ID", ""},
                                                       {"KAFKA_LOG4J_ROOT_LOGLEVEL", "warn"},
                                                       {"KAFKA_HEAP_OPTS", "-Xmx1G"},
                                                       {"KAFKA_JMX_PORT", "9101"},
                                                       {"KAFKA_PORT", "tcp://10.0.0.1:9092"},
                                                       {"KAFKA_PORT_9092_TCP_ADDR", "10.0.0.1"},
                                                       {"KAFKA_UI_PORT_80_TCP_PORT", "80"},
                                                       {"KAFKA_SERVICE_HOST", "10.0.0.1"},
                                                       {"KAFKA_UI_SERVICE_PORT_HTTP", "80"},
                                                       {"PATH", "/bin"}});
  CHECK(variables.properties == PropertyMap{{"a.b_c-d", "x"}, {"broker.rack", "bitnami"}, {"node.id", "2"}});
  CHECK(variables.names.size() == 5);
  CHECK(variables.cluster_id == "abc");
  CHECK(variables.log_level == LogLevel::kWarning);
}

TEST_CASE("KAFKA_CREATE_TOPICS lists topics with their partitions, replicas and cleanup policy",
          "[cli][start_topics]") {
  const auto parse = [](const std::string& list, const std::string& separator = "") -> std::string {
    const KafkaVariables variables =
        ReadKafkaVariables({{"KAFKA_CREATE_TOPICS", list}, {"KAFKA_CREATE_TOPICS_SEPARATOR", separator}});
    CHECK(variables.properties.empty());
    const absl::StatusOr<std::vector<NewTopic>> topics = ParseStartTopics(variables);
    if (!topics.ok()) return "refused";
    std::string text;
    for (const NewTopic& topic : *topics) {
      text += topic.name + " " + std::to_string(topic.partitions) + " " + std::to_string(topic.replication_factor);
      for (const auto& [key, value] : topic.configs) text.append(" ").append(key).append("=").append(value);
      text += ";";
    }
    return text;
  };
  CHECK(parse("").empty());
  CHECK(parse("a:6:3, b:1:1:compact,c,d::2,") == "a 6 3;b 1 1 cleanup.policy=compact;c -1 -1;d -1 2;");
  CHECK(parse("a:1:1:compact,delete\nb:2:1\n", R"($'\n')") == "a 1 1 cleanup.policy=compact,delete;b 2 1;");
  CHECK(parse("a:1:1 b:2:1", " ") == "a 1 1;b 2 1;");
  for (const char* wrong :
       {"a:0:1", "a:x", "a:1:40000", ":1:1", "a b:1:1", "a:1:1:compact:x", "a:1:1:compact,delete"}) {
    CHECK(parse(wrong) == "refused");
  }
}

TEST_CASE("The container image's defaults configure a single node, and add no voters to a broker-only node", "[cli]") {
  PropertyMap alone = {{"node.id", "7"}, {"log.dir", "/d"}};
  REQUIRE(AddImageDefaults(&alone).ok());
  CHECK(alone["controller.quorum.voters"] == "7@localhost:9093");
  CHECK_FALSE(alone.contains("log.dirs"));

  PropertyMap broker = {{"process.roles", "broker"}, {"advertised.listeners", "IN://b:1,OUT://[::1]:2"}};
  REQUIRE(AddImageDefaults(&broker).ok());
  CHECK(broker["listeners"] == "IN://0.0.0.0:1,OUT://0.0.0.0:2");
  CHECK_FALSE(broker.contains("controller.quorum.voters"));
}

TEST_CASE("Outside the image a node listens only where it is advertised, and has no default directory", "[cli]") {
  const auto completed = [](PropertyMap properties) {
    REQUIRE(AddImageDefaults(&properties, /*is_in_image=*/false).ok());
    CHECK_FALSE(properties.contains("log.dirs"));
    return properties["listeners"];
  };
  CHECK(completed({}) == "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093");
  CHECK(completed({{"advertised.listeners", "PLAINTEXT://b:1"}}) == "PLAINTEXT://b:1,CONTROLLER://localhost:9093");
  CHECK(completed({{"process.roles", "broker"}}) == "PLAINTEXT://localhost:9092");
  CHECK(completed({{"process.roles", "broker"}, {"advertised.listeners", "IN://b:1"}}) == "IN://b:1");
  CHECK(completed({{"process.roles", "broker"}, {"listeners", "IN://:1"}}) == "IN://:1");
}

TEST_CASE("A controller listener without a host advertises its listed address, unless that can't be right", "[cli]") {
  const std::string own = "203.0.113.1";  // needs no resolver, and is on no machine
  const auto voters = [](const std::vector<std::string>& hosts) {
    std::vector<Voter> list;
    for (const std::string& host : hosts) {
      list.push_back(
          {.key = {NodeId(static_cast<int32_t>(list.size())), DirectoryId()}, .endpoints = {{"C", host, 93}}});
    }
    return list;
  };
  NodeOptions options;
  options.id = NodeId(0);
  options.controller_listener_names = {"C", "OLD"};
  options.listeners = {{"B", "", 92}, {"C", "", 93}};
  options.static_voters = voters({own, "b"});
  DirectoryIdentity identity;
  std::vector<Endpoint> expected = {{"C", own, 93}};
  SECTION("a forwarded port") { options.listeners.back().port = 1093; }
  SECTION("an advertised host") { expected = options.advertised_listeners = {{"C", "moved", 1}}; }
  SECTION("the list has another listener's port") {
    options.listeners = {{"C", "", 94}, {"OLD", "", 93}};
    expected = {{"C", own, 94}, {"OLD", own, 93}};
  }
  SECTION("all voters on one machine") {
    options.static_voters = voters({"127.0.0.1", "127.0.0.2"});
    expected.front().host = "127.0.0.1";
  }
  SECTION("localhost among other machines") {
    options.static_voters = voters({"localhost", "b"});
    expected.clear();
  }
  SECTION("a dynamic quorum") {
    identity.initial_voters = std::exchange(options.static_voters, {});
    options.bootstrap_servers = {{"C", own, 93}, {"C", "b", 93}};
    CHECK(AdvertisedListeners(options, identity) == expected);
    expected.clear();
    SECTION("whose node has moved") { options.bootstrap_servers.front().host = "moved"; }
    SECTION("that began standalone") {
      identity.initial_voters = voters({"former-container"});
      options.bootstrap_servers.clear();
    }
  }
  CHECK(AdvertisedListeners(options, identity) == expected);
}

TEST_CASE("A repeated log event is summarised, and other events are still logged", "[cli]") {
  struct World final : LogSink, Clock {
    [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
    void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
      lines.emplace_back(line);
    }
    Instant Now() override { return now; }
    absl::Time WallNow() override { return absl::UnixEpoch(); }
    std::vector<std::string> lines;
    Instant now;
  };
  const auto world = std::make_shared<World>();
  SummarizingLog log(world, world.get());
  for (int i = 1; i <= 100; ++i) log.Write(LogLevel::kWarning, "broker", absl::StrCat("event=noisy n=", i));
  log.Write(LogLevel::kWarning, "broker", "event=rare");
  log.Flush();
  CHECK(world->lines.size() == 21);
  CHECK(world->lines.back() == "event=rare");

  world->now = world->now + SummarizingLog::kPeriod;
  log.Flush();
  CHECK(world->lines.back() == "event=noisy n=100 repeated=80");
  log.Write(LogLevel::kWarning, "broker", "event=noisy n=101");
  for (int i = 0; i < 30; ++i) log.Write(LogLevel::kInfo, "admin", "event=topic_deleted");
  for (int i = 0; i < 30; ++i) log.Write(LogLevel::kWarning, "audit", "event=access_denied");
  CHECK(world->lines.size() == 83);
}

TEST_CASE("the server trims its heap once after each period of work, and only when it is idle", "[cli]") {
  HeapTrimmer heap;
  Instant now;
  absl::Duration cpu;
  const auto second_with = [&](int cpu_ms) {
    now = now + absl::Seconds(1);
    cpu += absl::Milliseconds(cpu_ms);
    return heap.IsDue(now, cpu);
  };
  CHECK_FALSE(second_with(1));
  for (int period = 0; period < 2; ++period) {
    for (int i = 0; i < 5; ++i) CHECK_FALSE(second_with(300));
    CHECK(second_with(10));
    CHECK_FALSE(second_with(10));
  }
}

}  // namespace
}  // namespace quorate::cli
