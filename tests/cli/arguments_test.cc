// Tests that every option gets exactly the value that was typed, and that no option is silently ignored.
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "cli/admin/client_configs.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "support/catch.h"

namespace quorate::cli::arguments {
namespace {

using matchers::Contains;

CommandResult RunLine(FakeCluster* cluster, const std::string& line) {
  return Run(cluster, absl::StrSplit("quorate " + line, ' '));
}

TEST_CASE("An option without a value never takes the next option as its value", "[cli]") {
  const auto [line, error] = GENERATE(table<std::string, std::string>({
      {"acls --add --topic t --allow-principal User:x --group= --consumer", "--group: the value is empty"},
      {"acls --add --topic t --allow-principal User:x -group= --consumer", "--group: the value is empty"},
      {"acls --add --topic t --allow-principal User:x --group --consumer", "write --group=--consumer"},
      {"acls --add --topic t --allow-principal User:x --allow-host= --producer", "--allow-host: the value is empty"},
      {"topics --create --topic= --if-not-exists", "--topic: the value is empty"},
      {"topics --create --topic t --partitions= --if-not-exists", "'' isn't a whole number"},
      {"consumer-groups --reset-offsets --topic t --to-earliest --execute --group= --dry-run", "the value is empty"},
      {"configs --alter --topic t --delete-config , --all", "--alter requires"},
      {"configs --alter --topic t --delete-config=,, --all", "--alter requires"},
      {"configs --alter --entity-type brokers --entity-name= --add-config a=b", "the value is empty"},
      {"transactions find-hanging --topic= --broker-id=1", "--topic: the value is empty"},
      {"metadata-quorum describe --timeout-ms= --status", "'' isn't a whole number"},
      {"brokers decommission 1 --throttle= --dry-run", "'' isn't a whole number"},
  }));
  CAPTURE(line);
  FakeCluster cluster;
  const CommandResult result = RunLine(&cluster, line + " --bootstrap-server h:1");
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, Contains(error));
  CHECK(cluster.calls == 0);
}

TEST_CASE("A value that looks like an option or a command stays as it was typed", "[cli]") {
  const auto [words, name] = GENERATE(table<std::string, std::string>({{"--topic -list", "-list"},
                                                                       {"-topic -list", "-list"},
                                                                       {"--topic=--list", "--list"},
                                                                       {"--topic -version", "-version"},
                                                                       {"--topic --other", "--other"},
                                                                       {"--topic --", "--"},
                                                                       {"--topic topics", "topics"}}));
  CAPTURE(words);
  FakeCluster cluster;
  CHECK(RunLine(&cluster, "topics " + words + " -create -bootstrap-server h:1").err.empty());
  CHECK(cluster.topics.contains(name));
}

TEST_CASE("The brokers command accepts its options before or after the decommission subcommand", "[cli]") {
  const TempDir dir;
  const std::vector<std::string> options = {
      " --bootstrap-server h:1", " --timeout-ms 77", " --output json",
      " --command-config " + dir.Write("ssl.properties", "security.protocol=SSL\n")};
  for (unsigned sides = 0; sides < 1U << options.size(); ++sides) {
    std::string before = "brokers", after = " decommission 2 --dry-run";
    for (size_t i = 0; i < options.size(); ++i) ((sides >> i & 1U) != 0 ? before : after) += options[i];
    CAPTURE(before, after);
    FakeCluster cluster;
    CHECK_THAT(RunLine(&cluster, before + after).out, Catch::Matchers::StartsWith("{"));
    CHECK(cluster.last_options.timeout == absl::Milliseconds(77));
    CHECK(cluster.last_options.security.tls.has_value());
  }
}

TEST_CASE("An option that would be ignored or misread is refused", "[cli]") {
  const auto [line, error] = GENERATE(table<std::string, std::string>({
      {"brokers --bootstrap-server h:2 decommission 1", "--bootstrap-server may be given only once"},
      {"brokers --bootstrap-controller h:2 decommission 1", "exclude each other"},
      {"cluster cluster-id --config a --command-config b", "excludes"},
      {"leader-election --election-type preferred --admin.config a --command-config b", "excludes"},
      {"cluster api-versions", "isn't here yet"},
      {"cluster unregister-controller", "isn't here yet"},
      {"consumer-groups --list --group g", "doesn't go with --list"},
      {"consumer-groups --describe --group g --state Stable", "with --list only"},
      {"consumer-groups --reset-offsets --group g --all-topics --to-datetime 23-11-14T22:13:30.000", "isn't a time"},
      {"topics --list --topic [a-z&&[^b]]", "within a character class"},
      {"topics --list --topic [a-c[e]]", "within a character class"},
      {"configs --describe --topic gone --all", "does not host"},
  }));
  CAPTURE(line);
  FakeCluster cluster;
  const CommandResult result = RunLine(&cluster, line + " --bootstrap-server h:1");
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, Contains(error));
}

TEST_CASE("A topic regex may have character classes that don't use Java's nested syntax", "[cli]") {
  FakeCluster cluster;
  cluster.topics["a1"].name = "a1";
  for (const std::string regex : {"[a-c][0-9]", "a[[:digit:]]", "[\\[a]1"}) {
    CHECK(RunLine(&cluster, "topics --list --bootstrap-server h:1 --topic " + regex).out == "a1\n");
  }
}

TEST_CASE("The cluster command accepts the short options of Kafka's tool", "[cli]") {
  const TempDir dir;
  FakeCluster cluster;
  const std::string file = dir.Write("client.properties", "default.api.timeout.ms=77\n");
  CHECK(RunLine(&cluster, "cluster list-endpoints -b h:1 -c " + file).exit_code == 0);
  CHECK(cluster.last_options.timeout == absl::Milliseconds(77));
  CHECK(RunLine(&cluster, "cluster list-endpoints -C h:2").exit_code == 0);
  CHECK(cluster.last_options.servers == std::vector<Endpoint>{{"", "h", 2}});
}

TEST_CASE("--timeout overrides the timeout in --command-config", "[cli]") {
  const std::string command = GENERATE("reassign-partitions", "consumer-groups");
  CAPTURE(command);
  const TempDir dir;
  FakeCluster cluster;
  const std::string file = dir.Write("client.properties", "default.api.timeout.ms=77\n");
  const std::string line = command + " --list --bootstrap-server h:1 --timeout 5000 --command-config " + file;
  CHECK(RunLine(&cluster, line).exit_code == 0);
  CHECK(cluster.last_options.timeout == absl::Seconds(5));
}

TEST_CASE("A parsed SCRAM password never includes the surrounding separators or settings", "[cli]") {
  const auto passwords = [](const std::string& add) {
    ClientQuotaEntity user;
    user.user = QuotaName::Of("u");
    const auto changes = ParseClientConfigChanges(Context(), user, add, "", "");
    if (!changes.ok()) return std::string("refused");
    std::string all;
    for (const ScramUserChange& credential : changes->credentials) all += "<" + credential.password.value_or("") + ">";
    return all;
  };
  for (const std::string comma : {",", " ,", ", ", " \t, ", "\n,"}) {
    CHECK(passwords("SCRAM-SHA-256=[password=p]" + comma + "SCRAM-SHA-512=[password=q]" + comma.substr(0, 1)) ==
          "<p><q>");
  }
  CHECK(passwords("SCRAM-SHA-256 = [ password=p ] , ") == "<p>");
  CHECK(passwords("SCRAM-SHA-256=[password=a b,[c]d]") == "<a b,[c]d>");
  for (const std::string between : {"", " ", ";"}) {
    CHECK(passwords("SCRAM-SHA-256=[password=p]" + between + "SCRAM-SHA-512=[password=q]") == "refused");
  }
  CHECK(passwords("SCRAM-SHA-256=[password=p,SCRAM-SHA-512=[password=q]") == "refused");
  CHECK(passwords("SCRAM-SHA-256=[password=p,iterations=8192]") == "refused");
}

}  // namespace
}  // namespace quorate::cli::arguments
