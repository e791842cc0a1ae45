// The command line as a whole: names, help, usage errors, exit codes.
#include "cli/program.h"

#include "absl/strings/str_split.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "quorate/version.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using matchers::Contains;

TEST_CASE("A link with one of Kafka's names is that tool", "[cli]") {
  CHECK(SubcommandForProgramName("/opt/kafka-tools/kafka-topics.sh") == "topics");
  CHECK(SubcommandForProgramName("kafka-topics") == "topics");
  CHECK(SubcommandForProgramName("./kafka-storage.sh") == "storage");
  CHECK(SubcommandForProgramName("kafka-metadata-quorum.sh") == "metadata-quorum");
  CHECK(SubcommandForProgramName("kafka-server-start.sh") == "server");
  CHECK_FALSE(SubcommandForProgramName("quorate"));
  CHECK_FALSE(SubcommandForProgramName("kafka-topics.bat"));
  CHECK_FALSE(SubcommandForProgramName("/kafka-topics.sh/quorate"));
  CHECK_FALSE(SubcommandForProgramName(""));

  FakeCluster cluster;
  CHECK(Run(&cluster, {"/x/kafka-topics.sh", "--bootstrap-server", "h:1", "--list"}).exit_code == 0);
  CHECK(cluster.calls == 1);
  CHECK(Run(&cluster, {"/x/kafka-storage.sh", "random-uuid"}).out.size() == 23);
}

TEST_CASE("Every Kafka name is known to be a tool", "[cli]") {
  // Those that are installed as links, too.
  std::vector<std::string> names = absl::StrSplit(QUORATE_KAFKA_TOOLS, ' ');
  for (std::string& name : names) name += ".sh";
  REQUIRE(names.size() >= 5);
  CHECK_THAT(KafkaProgramNames(), Catch::Matchers::UnorderedEquals(names));
  FakeCluster cluster;
  for (const std::string& name : names) {
    CAPTURE(name);
    CHECK(Run(&cluster, {name, "--help"}).exit_code == 0);
    CHECK_THAT(Run(&cluster, {name, "--help"}).out, Contains(name));  // its own help says what it replaces
  }
}

TEST_CASE("Help and version go to the standard output and are no failure", "[cli]") {
  FakeCluster cluster;
  const CommandResult help = Run(&cluster, {"quorate", "--help"});
  CHECK(help.exit_code == 0);
  CHECK(help.err.empty());
  for (const char* command : {"server", "storage", "topics", "metadata-quorum"})
    CHECK_THAT(help.out, Contains(command));
  CHECK_THAT(Run(&cluster, {"quorate", "--version"}).out, Contains("quorate " QUORATE_VERSION_STRING));
  CHECK_THAT(Run(&cluster, {"kafka-topics.sh", "--version"}).out, Contains("quorate " QUORATE_VERSION_STRING));
  CHECK_THAT(Run(&cluster, {"quorate", "topics", "--help"}).out, Contains("--replication-factor"));
}

TEST_CASE("A usage error is one sentence on stderr and exit code 1", "[cli]") {
  FakeCluster cluster;
  const std::vector<std::vector<std::string>> wrong = {
      {"quorate"},
      {"quorate", "bogus"},
      {"quorate", "topics", "--bogus"},
      {"quorate", "topics"},
      {"quorate", "topics", "--list", "--create"},
      {"quorate", "topics", "--list"},
      {"quorate", "topics", "--list", "--bootstrap-server", "a:1", "--bootstrap-controller", "b:2"},
      {"quorate", "topics", "--list", "--bootstrap-server", "a:1", "--output", "xml"},
      {"quorate", "topics", "--list", "--bootstrap-server", "a:1", "--timeout-ms", "0"},
      {"quorate", "storage"},
      {"quorate", "storage", "format"},
      {"quorate", "server"},
      {"quorate", "metadata-quorum", "--bootstrap-server", "a:1"},
  };
  for (const std::vector<std::string>& args : wrong) {
    CAPTURE(args);
    const CommandResult result = Run(&cluster, args);
    CHECK(result.exit_code == 1);
    CHECK(result.out.empty());
    CHECK_THAT(result.err, Catch::Matchers::StartsWith("error: "));
    CHECK_THAT(result.err, Catch::Matchers::EndsWith(".\n") || Contains("--help"));
    CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
  }
  CHECK(cluster.calls == 0);
}

TEST_CASE("A usage error names what is wrong, what is right, and where to read on", "[cli]") {
  FakeCluster cluster;
  struct Example {
    std::vector<std::string> args;
    std::string error;
  };
  const std::vector<Example> examples = {
      {{"storage"},
       "say which command of quorate storage you mean: random-uuid, format, info, version-mapping, "
       "feature-dependencies, import-log-dirs, import-partition, export-partition and recover-quorum. See quorate "
       "storage --help."},
      {{"storage", "bogus"},
       "'bogus' isn't a command of quorate storage; the commands are random-uuid, format, info, version-mapping, "
       "feature-dependencies, import-log-dirs, import-partition, export-partition and recover-quorum. See quorate "
       "storage --help."},
      {{"configs", "--describe", "--client-metrics=x"},
       "'--client-metrics=x' of Kafka's tool isn't here yet. See quorate configs --help."},
      {{"delegation-tokens", "--describe"}, "Kafka's kafka-delegation-tokens isn't here yet. See quorate --help."},
      {{"topics", "--bootstrap-server", "a:1", "--describe", "--zookeeper"},
       "'--zookeeper' isn't an option of quorate topics. See quorate topics --help."},
      {{"topics", "--list", "extra"}, "'extra' is one word too many for quorate topics. See quorate topics --help."},
      {{"topics", "--list", "--output", "xml"}, "--output: 'xml' isn't one of human, json. See quorate topics --help."},
      {{"topics", "--create", "--partitions", "two"},
       "--partitions: 'two' isn't a whole number from 1 to 100000. See quorate topics --help."},
      {{"topics", "--create", "--partitions", ""},
       "--partitions: '' isn't a whole number from 1 to 100000. See quorate topics --help."},
      {{"topics", "--create", "--replication-factor", "99999999999999999999"},
       "--replication-factor: '99999999999999999999' isn't a whole number from 1 to 32767. See quorate topics --help."},
      {{"topics", "--list", "--timeout-ms", "0"},
       "--timeout-ms: '0' isn't a whole number from 1 to 86400000. See quorate topics --help."},
      {{"server", "f", "--log-level", "loud"},
       "--log-level: 'loud' isn't one of debug, info, warning, error. See quorate server --help."},
      {{"server"}, "FILE is required. Name a properties file, or use --env; quorate dev needs neither."},
      {{"metadata-quorum", "describe", "--bogus"},
       "'--bogus' isn't an option of quorate metadata-quorum describe. See quorate metadata-quorum describe --help."},
  };
  for (const Example& example : examples) {
    std::vector<std::string> args = example.args;
    args.insert(args.begin(), "quorate");
    const CommandResult result = Run(&cluster, args);
    CHECK(result.exit_code == 1);
    CHECK(result.err == "error: " + example.error + "\n");
  }
  CHECK(cluster.calls == 0);
  CHECK_THAT(Run(&cluster, {"quorate"}).err,
             Contains("say which command of quorate you mean: server, dev, health, storage, migrate, topics, ") &&
                 Contains("See quorate --help."));
  CHECK_THAT(
      Run(&cluster, {"quorate", "bogus"}).err,
      Contains("'bogus' isn't a command of quorate; the commands are server, dev, health, storage, migrate, topics, "));
  CHECK(Run(&cluster, {"quorate", "topics", "--bootstrap-server", "a:1", "--list", "--output", "JSON"}).exit_code == 0);
}

TEST_CASE("What Kafka's tools take is taken: one dash, the version of every tool", "[cli]") {
  FakeCluster cluster;
  CHECK(Run(&cluster, {"quorate", "topics", "-bootstrap-server", "a:1", "-list", "-output=json"}).exit_code == 0);
  CHECK(cluster.calls == 1);
  CHECK(Run(&cluster, {"kafka-metadata-quorum.sh", "-bootstrap-server", "a:1", "describe", "-status"}).exit_code == 0);
  CHECK_THAT(Run(&cluster, {"quorate", "cluster", "--bootstrap-server", "a:1", "list-endpoints"}).err,
             Contains("'--bootstrap-server' belongs after quorate cluster list-endpoints"));
  CHECK_THAT(Run(&cluster, {"quorate", "topics", "-lst"}).err, Contains("isn't an option of quorate topics"));
  for (const char* tool : {"storage", "metadata-quorum", "topics", "server"}) {
    CHECK_THAT(Run(&cluster, {"quorate", tool, "--version"}).out, Contains("quorate " QUORATE_VERSION_STRING));
  }
}

TEST_CASE("Under its Kafka name, topics tells on the standard output why it failed", "[cli]") {
  FakeCluster cluster;
  const std::vector<std::string> missing = {"--bootstrap-server", "a:1", "--describe", "--topic", "nope"};
  const std::string expected = "Error while executing topic command : Topic 'nope' does not exist as expected";
  std::vector<std::string> args = {"kafka-topics.sh"};
  args.insert(args.end(), missing.begin(), missing.end());
  const CommandResult kafkas = Run(&cluster, args);
  CHECK(kafkas.exit_code == 1);
  CHECK_THAT(kafkas.out, Contains(expected));
  CHECK(kafkas.err.empty());
  args[0] = "quorate";
  args.insert(args.begin() + 1, "topics");
  CHECK_THAT(Run(&cluster, args).err, Contains(expected));
}

TEST_CASE("An address that can't be one is refused before anything is sent", "[cli]") {
  FakeCluster cluster;
  for (const char* address : {"localhost", "localhost:", ":9092", "localhost:0", "localhost:65536", "localhost:x",
                              "::1:9092", "[::1]", "[::1:9092", "", ",", "a:1,b"}) {
    CAPTURE(address);
    const CommandResult result = Run(&cluster, {"quorate", "topics", "--list", "--bootstrap-server", address});
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.err, Contains("HOST:PORT"));
  }
  CHECK(cluster.calls == 0);
  CHECK(Run(&cluster, {"quorate", "topics", "--list", "--bootstrap-server", "a:1, [::1]:9092"}).exit_code == 0);
  REQUIRE(cluster.last_options.servers.size() == 2);
  CHECK(cluster.last_options.servers[1].host == "::1");
  CHECK(cluster.last_options.servers[1].port == 9092);
}

TEST_CASE("What was typed is text in an error, and no command to the terminal", "[cli]") {
  FakeCluster cluster;
  const CommandResult result = Run(&cluster, {"quorate", "topics", "--list", "\x1b[31mred\n\xc2\x9b"});
  CHECK_THAT(result.err, Contains("'\\x1b[31mred\\n\\u009b' is one word too many"));
  CHECK_THAT(Run(&cluster, {"quorate", "topics", "--list", "gr\xc3\xbc\xc3\x9f"}).err,
             Contains("'gr\xc3\xbc\xc3\x9f'"));
}

TEST_CASE("Output that can't be written is a failure", "[cli]") {
  FakeCluster cluster;
  std::ostringstream err;
  std::ostream broken(nullptr);  // every write fails
  Context context;
  context.out = &broken;
  context.err = &err;
  context.random = SystemRandom();
  CHECK(RunProgram({"quorate", "storage", "random-uuid"}, &context) == 1);
  CHECK_THAT(err.str(), Contains("standard output"));
}

TEST_CASE("A list of problems has a line for each, and the user's line breaks are escaped", "[cli]") {
  FakeCluster cluster;
  const TempDir dir;
  const std::string file = dir.Write("a\n  b", "node.id=x\\n  forged\nprocess.roles=none\n");
  const std::string err = Run(&cluster, {"quorate", "storage", "info", "-c", file}).err;
  CHECK_THAT(err, Contains(" problems:\n  ") && Contains("node.id=x\\n  forged") && !Contains("\\n  /") &&
                      !Contains("\n  forged") && !Contains("\n  b"));
}

TEST_CASE("A bootstrap server may begin with a listener's name", "[cli]") {
  FakeCluster cluster;
  const auto list = [&](const std::string& servers) {
    return Run(&cluster, {"quorate", "topics", "--list", "--bootstrap-server", servers});
  };
  REQUIRE(list("PLAINTEXT://host:9092, SASL_SSL://[::1]:9093").exit_code == 0);
  CHECK(cluster.last_options.servers == std::vector<Endpoint>{{"", "host", 9092}, {"", "::1", 9093}});
  CHECK_THAT(list("PLAINTEXT://:9092").err, Contains("has no host"));
}

TEST_CASE("dev refuses a directory whose ~ the shell didn't expand", "[cli]") {
  FakeCluster cluster;
  const CommandResult result = Run(&cluster, {"quorate", "dev", "--port", "0", "--dir", "~/x"});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, matchers::Contains("'~' isn't expanded"));
}

TEST_CASE("An empty value is refused where it would widen a selection", "[cli]") {
  FakeCluster cluster;
  const auto error = [&](std::vector<std::string> args) {
    args.insert(args.begin(), "quorate");
    args.insert(args.end(), {"--bootstrap-server", "h:1"});
    return Run(&cluster, args).err;
  };
  const std::vector<std::vector<std::string>> lines = {
      {"topics", "--list", "--topic", ""},
      {"configs", "--alter", "--add-config", "a=b", "--broker", ""},
      {"consumer-groups", "--reset-offsets", "--all-topics", "--to-earliest", "--execute", "--group", ""},
      {"get-offsets", "--topic", ""},
      {"transactions", "find-hanging", "--topic", ""},
  };
  for (const std::vector<std::string>& line : lines) {
    CHECK_THAT(error(line), Contains(line[line.size() - 2] + ": the value is empty"));
  }
  CHECK(cluster.calls == 0);
  CHECK(error({"topics", "--list", "--command-config", ""}).empty());
  CHECK(
      error({"topics", "--create", "--topic", "t", "--replica-assignment", "", "--config", "cleanup.policy="}).empty());
  CHECK(error({"transactions", "list", "--transactional-id-pattern", ""}).empty());
  CHECK(error({"consumer-groups", "--describe", "--group", ""}).empty());
}

TEST_CASE("After a broken connection, a change may still take effect, and a read may not", "[cli]") {
  FakeCluster cluster;
  cluster.down = MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke");
  const auto error = [&](const char* action) {
    return Run(&cluster, {"quorate", "topics", action, "--topic", "t", "--bootstrap-server", "h:1"}).err;
  };
  CHECK_THAT(error("--delete"), Contains("It may still take effect"));
  CHECK_THAT(error("--describe"), !Contains("take effect") && Contains("Check that a node runs there"));
  CHECK_THAT(Run(&cluster, {"quorate", "transactions", "find-hanging", "--bootstrap-server", "h:1"}).err,
             Contains("Check that a node runs there"));
}

TEST_CASE("A listing whose response can't say that it is stale gets the warning too", "[cli]") {
  FakeCluster cluster;
  const std::vector<std::string> args = {"quorate", "reassign-partitions", "--list", "--bootstrap-server", "h:1"};
  CHECK(Run(&cluster, args).err.empty());
  cluster.stale = true;
  CHECK_THAT(Run(&cluster, args).err, Contains("can't reach a majority"));
}

TEST_CASE("A command doesn't skip a change because of stale metadata", "[cli]") {
  std::vector<std::string> args =
      GENERATE(std::vector<std::string>{"topics", "--delete", "--topic", "new.*", "--if-exists"},
               std::vector<std::string>{"acls", "--add", "--deny-principal", "User:eve", "--topic", "pay"},
               std::vector<std::string>{"configs", "--alter", "--user", "u", "--delete-config", "producer_byte_rate"});
  args.insert(args.begin(), "quorate");
  args.insert(args.end(), {"--bootstrap-server", "h:1"});
  FakeCluster cluster;
  cluster.stale = true;
  cluster.acls.emplace_back();
  const CommandResult result = Run(&cluster, args);
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, Contains("its metadata may be outdated"));
}

TEST_CASE("A number with leading zeros is decimal", "[cli]") {
  FakeCluster cluster;
  const CommandResult result = Run(&cluster, {"kafka-topics.sh", "--bootstrap-server", "h:1", "--create", "--topic",
                                              "t", "--partitions", "010", "--timeout-ms", "0900"});
  REQUIRE(result.exit_code == 0);
  CHECK(cluster.topics["t"].partitions.size() == 10);
  CHECK(cluster.last_options.timeout == absl::Milliseconds(900));
}

}  // namespace
}  // namespace quorate::cli
