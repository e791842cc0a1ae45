// Tests `quorate configs`, whose output must match that of Kafka's tool byte for byte.
#include <unistd.h>

#include <nlohmann/json.hpp>

#include "cli/admin/configs_text.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using matchers::Contains;
using Json = nlohmann::json;

CommandResult Configs(FakeCluster* cluster, std::vector<std::string> args) {
  std::vector<std::string> all = {"quorate", "configs", "--bootstrap-server", "localhost:9092"};
  all.insert(all.end(), args.begin(), args.end());
  return Run(cluster, all);
}

TEST_CASE("configs sets, shows and removes a topic's settings", "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  const CommandResult set = Configs(&cluster, {"--alter", "--topic", "t", "--add-config",
                                               "max.message.bytes=123456,cleanup.policy=[compact,delete]"});
  CHECK(set.out == "Completed updating config for topic t.\n");
  CHECK(set.exit_code == 0);
  CHECK(Configs(&cluster, {"--describe", "--entity-type", "topics", "--entity-name", "t"}).out ==
        "Dynamic configs for topic t are:\n"
        "  cleanup.policy=compact,delete sensitive=false "
        "synonyms={DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete}\n"
        "  max.message.bytes=123456 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:max.message.bytes=123456}\n");
  CHECK_THAT(
      Configs(&cluster, {"--describe", "--topic", "t", "--all"}).out,
      Contains("All configs for topic t are:\n") &&
          Contains("  retention.ms=3600000 sensitive=false synonyms={STATIC_BROKER_CONFIG:log.retention.hours=1, "
                   "DEFAULT_CONFIG:log.retention.hours=168}\n"));
  CHECK(Configs(&cluster, {"--alter", "--topic", "t", "--delete-config", "max.message.bytes"}).exit_code == 0);
  CHECK(cluster.configs[{ConfigResource::Type::kTopic, "t"}].size() == 1);

  const Json json = Json::parse(Configs(&cluster, {"--describe", "--topic", "t", "--output", "json"}).out);
  REQUIRE(json["resources"].size() == 1);
  CHECK(json["resources"][0]["name"] == "t");
  CHECK(json["resources"][0]["configs"][0]["value"] == "compact,delete");
  CHECK(json["resources"][0]["configs"][0]["source"] == "DYNAMIC_TOPIC_CONFIG");
}

TEST_CASE("configs addresses a single broker, the defaults of all brokers, and every broker in turn", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  CHECK(Configs(&cluster, {"--alter", "--broker-defaults", "--add-config", "log.retention.ms=5"}).out ==
        "Completed updating default config for brokers in the cluster.\n");
  CHECK(Configs(&cluster, {"--alter", "--entity-type", "brokers", "--entity-name", "2", "--add-config", "a=b"}).out ==
        "Completed updating config for broker 2.\n");
  CHECK(Configs(&cluster, {"--describe", "--entity-type", "brokers"}).out ==
        "Dynamic configs for broker 1 are:\n"
        "Dynamic configs for broker 2 are:\n"
        "  a=b sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:a=b}\n"
        "Dynamic configs for broker 3 are:\n"
        "Default configs for brokers in the cluster are:\n"
        "  log.retention.ms=5 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=5}\n");
  CHECK_THAT(Configs(&cluster, {"--describe", "--broker", "1", "--all"}).out,
             Contains("  ssl.key.password=null sensitive=true synonyms={}\n"));
}

TEST_CASE("configs accepts a broker id with leading zeros", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  Configs(&cluster, {"--alter", "--broker", "01", "--add-config", "a=b"});
  Configs(&cluster, {"--alter", "--entity-type", "brokers", "--entity-name", "001", "--add-config", "c=d"});
  CHECK(cluster.configs[{ConfigResource::Type::kBroker, "1"}].size() == 2);
}

TEST_CASE("configs skips a fenced broker, but fails if an unfenced broker doesn't respond", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.dead_broker = "2";
  const CommandResult result = Configs(&cluster, {"--describe", "--entity-type", "brokers"});
  CHECK(result.exit_code == 1);
  CHECK(result.out ==
        "Dynamic configs for broker 1 are:\nDynamic configs for broker 3 are:\n"
        "Default configs for brokers in the cluster are:\n");
  CHECK_THAT(result.err, Contains("Error while executing config command : broker 2 is out of service."));

  cluster.fenced_broker = "2";
  const CommandResult fenced = Configs(&cluster, {"--describe", "--entity-type", "brokers"});
  CHECK(fenced.exit_code == 0);
  CHECK(fenced.out == result.out);
  CHECK(fenced.err == "warning: broker 2 is left out, because it isn't running.\n");
}

TEST_CASE("configs refuses invalid arguments, and says what is wrong", "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  CHECK(Configs(&cluster, {"--alter", "--topic", "t", "--add-config", "cleanup.policy=burn"}).err ==
        "Error while executing config command : Invalid value burn for configuration cleanup.policy.\n");
  // Deleting a key that isn't set succeeds, as with Kafka's tool.
  CHECK(Configs(&cluster, {"--alter", "--topic", "t", "--delete-config", "never.set"}).exit_code == 0);
  const CommandResult missing = Configs(&cluster, {"--describe", "--topic", "gone"});
  CHECK(missing.exit_code == 0);
  CHECK(missing.out == "The topic 'gone' doesn't exist and doesn't have dynamic config.\n");
  CHECK(Json::parse(Configs(&cluster, {"--describe", "--topic", "gone", "--output", "json"}).out)["resources"].empty());
  CHECK(Configs(&cluster, {"--alter", "--topic", "gone", "--add-config", "retention.ms=5"}).exit_code == 1);
  cluster.calls = 0;
  const std::vector<std::vector<std::string>> wrong = {
      {"--topic", "t"},
      {"--describe", "--alter", "--topic", "t"},
      {"--describe"},
      {"--describe", "--topic", "t", "--broker", "1"},
      {"--describe", "--topic", "t", "--add-config", "a=b"},
      {"--describe", "--entity-type", "client-metrics"},
      {"--describe", "--entity-type", "topics", "--entity-default"},
      {"--describe", "--topic", "a b"},
      {"--alter", "--topic", "t"},
      {"--alter", "--entity-type", "topics", "--add-config", "a=b"},
      {"--alter", "--topic", "t", "--add-config", "nonsense"},
      {"--alter", "--topic", "t", "--add-config", "=b"},
      {"--alter", "--topic", "t", "--add-config", "a=b", "--add-config-file", "f"},
      {"--alter", "--topic", "t", "--add-config-file", "/nowhere/at/all"},
      {"--alter", "--topic", "t", "--add-config-file", "/dev/null"},
  };
  for (const std::vector<std::string>& args : wrong) {
    CAPTURE(args);
    const CommandResult result = Configs(&cluster, args);
    CHECK(result.exit_code == 1);
    CHECK(result.out.empty());
    CHECK_FALSE(result.err.empty());
  }
  CHECK(cluster.calls == 0);
}

TEST_CASE("configs reads settings from a file", "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  TempDir dir;
  const std::string path =
      dir.Write("topic.properties", "# two of them\nretention.ms = 5\n\ncleanup.policy=compact,delete\n");
  REQUIRE(Configs(&cluster, {"--alter", "--topic", "t", "--add-config-file", path}).exit_code == 0);
  const auto& configs = cluster.configs[{ConfigResource::Type::kTopic, "t"}];
  CHECK(configs.at("retention.ms") == "5");
  CHECK(configs.at("cleanup.policy") == "compact,delete");
}

TEST_CASE("A command reads a pipe like a file, with the same size limit", "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  const absl::string_view line = "retention.ms=5\n";
  REQUIRE(::write(ends[1], line.data(), line.size()) == static_cast<ssize_t>(line.size()));
  ::close(ends[1]);
  const auto alter = [&](const std::string& path) {
    return Configs(&cluster, {"--alter", "--topic", "t", "--add-config-file", path});
  };
  for (int read = 0; read < 2; ++read) {
    auto& configs = cluster.configs[{ConfigResource::Type::kTopic, "t"}];
    configs.clear();
    CHECK(alter(absl::StrCat("/dev/fd/", ends[0])).exit_code == 0);
    CHECK(configs["retention.ms"] == "5");
  }
  ::close(ends[0]);
  CHECK_THAT(alter("/dev/zero").err, Contains("has more than the allowed"));
}

TEST_CASE("configs escapes control characters in the values that it prints", "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  cluster.topics["t"].configs["k"] = "a\n\x1b[2J\xff";
  cluster.configs[{ConfigResource::Type::kTopic, "t"}] = cluster.topics["t"].configs;
  CHECK_THAT(Configs(&cluster, {"--describe", "--topic", "t"}).out, Contains("k=a\\n\\x1b[2J") && !Contains("\x1b"));
  CHECK_THAT(Run(&cluster, {"quorate", "topics", "--describe", "--bootstrap-server", "h:1"}).out,
             Contains("k=a\\n\\x1b[2J"));
  CHECK(Json::accept(Configs(&cluster, {"--describe", "--topic", "t", "--output", "json"}).out));
  CHECK_THAT(Configs(&cluster, {"--alter", "--topic", "t", "--add-config", "\x1b=burn"}).err, Contains("\\x1b"));
}

// The fake cluster refuses the value "burn". This test overrides each "burn" with a later value for the same key, so
// the command must never send "burn".
TEST_CASE("configs accepts Java's properties syntax, a trailing comma, a repeated key and a repeated --delete-config",
          "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  const auto alter = [&](std::vector<std::string> args) {
    args.insert(args.begin(), {"--alter", "--topic", "t"});
    return Configs(&cluster, args).err;
  };
  using Values = std::map<std::string, std::string>;
  const Values& values = cluster.configs[{ConfigResource::Type::kTopic, "t"}];
  const TempDir dir;
  const std::string path = dir.Write("f", "\xEF\xBB\xBFx : 1\r\ny burn\ry 2\r\nz=compact,\\\r\n  delete\r\n");
  CHECK(alter({"--add-config-file", path}).empty());
  CHECK(values == Values{{"x", "1"}, {"y", "2"}, {"z", "compact,delete"}});
  CHECK(alter({"--add-config", "w=burn,w=4,", "--delete-config", "x", "--delete-config", "y,z"}).empty());
  CHECK(values == Values{{"w", "4"}});
  CHECK_THAT(alter({"--add-config", ","}), Contains("isn't KEY=VALUE"));
  CHECK_THAT(alter({"--add-config", "a=1", "--add-config", "b=2"}), Contains("--add-config may be given only once."));
}

}  // namespace
}  // namespace quorate::cli
