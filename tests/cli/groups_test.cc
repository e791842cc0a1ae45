// Tests the text output of `quorate consumer-groups`, and its arguments for resetting offsets. The expected tables come
// from Kafka 4.4.
#include <sstream>
#include <string>
#include <vector>

#include "cli/groups/consumer_groups.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using matchers::Contains;

GroupDescription ExampleGroup() {
  GroupDescription group;
  group.group = "g2";
  group.state = "Stable";
  group.assignor = "range";
  group.coordinator = NodeId(1);
  group.coordinator_endpoint = {"", "localhost", 19092};
  group.members.push_back(
      {"rdkafka-8ad746f8-4568-4db2-9dfb-abc8ee6c6b99", "", "rdkafka", "/127.0.0.1", {{"a", 0}, {"a", 1}}});
  return group;
}

TEST_CASE("A group's offsets are printed as in Kafka's table", "[cli]") {
  const GroupDescription group = ExampleGroup();
  std::ostringstream out;
  PrintPositions(out, "g2",
                 {{{"a", 0}, 9, 9, &group.members[0]}, {{"a", 1}, 1, 8, nullptr}, {{"b", 0}, {}, 3, nullptr}}, false,
                 Bars::kNone);
  CHECK(out.str() ==
        "\nGROUP           TOPIC           PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG             CONSUMER-ID      "
        "      "
        "                      HOST            CLIENT-ID\n"
        "g2              a               0          9               9               0               "
        "rdkafka-8ad746f8-4568-4db2-9dfb-abc8ee6c6b99 /127.0.0.1      rdkafka\n"
        "g2              a               1          1               8               7               -                  "
        "    "
        "                      -               -\n"
        "g2              b               0          -               3               -               -                  "
        "    "
        "                      -               -\n");
}

TEST_CASE("On a terminal the lag is also drawn as a bar", "[cli]") {
  CHECK(Bar(0, 100, 10, Bars::kBlocks).empty());
  CHECK(Bar(1, 1'000'000, 10, Bars::kBlocks) == "▏");
  CHECK(Bar(55, 100, 10, Bars::kBlocks) == "█████▌");
  CHECK(Bar(100, 100, 10, Bars::kAscii) == "##########");
  CHECK(Bar(1, 100, 10, Bars::kAscii) == "#");
  CHECK(Bar(7, 7, 10, Bars::kNone).empty());
  std::ostringstream out;
  PrintPositions(out, "g", {{{"a", 0}, 0, 120, nullptr}, {{"a", 1}, 0, 60, nullptr}}, false, Bars::kBlocks);
  CHECK_THAT(out.str(), Contains("120 ██████████  -") && Contains("60  █████       -"));
}

TEST_CASE("A group's members and state are printed as in Kafka's tables", "[cli]") {
  std::ostringstream members, state;
  PrintMembers(members, ExampleGroup(), true);
  CHECK(
      members.str() ==
      "\nGROUP           CONSUMER-ID                                  HOST            CLIENT-ID       #PARTITIONS     "
      "CURRENT-EPOCH   CURRENT-ASSIGNMENT TARGET-EPOCH    TARGET-ASSIGNMENT\n"
      "g2              rdkafka-8ad746f8-4568-4db2-9dfb-abc8ee6c6b99 /127.0.0.1      rdkafka         2               -  "
      " "
      "            a:0,1              -               -\n");
  PrintState(state, ExampleGroup(), false);
  CHECK_THAT(state.str(), Contains("localhost:19092 (1)") && Contains("range") && Contains("Stable"));
}

TEST_CASE("A member's topics are separated by semicolons, as in Kafka's table", "[cli]") {
  GroupDescription group = ExampleGroup();
  group.members[0].assignment.push_back({"b", 0});
  std::ostringstream members;
  PrintMembers(members, group, true);
  CHECK_THAT(members.str(), Contains(" a:0,1;b:0 "));
}

TEST_CASE("--to-datetime and --by-duration accept common ISO 8601 spellings", "[cli]") {
  const auto millis = [](const std::string& text) {
    const auto time = ParseDateTime(text, "--to-datetime");
    return time.ok() ? absl::ToUnixMillis(*time) : -1;
  };
  CHECK(millis("2026-12-23T00:15:48.123") == 1797984948123);
  CHECK(millis("2026-12-23T00:15:48.123Z") == 1797984948123);
  CHECK(millis("2026-12-23t01:15:48+01:00") == 1797984948000);
  CHECK(millis("2026-12-23T00:15") == 1797984900000);
  CHECK(millis("yesterday") == -1);
  const auto seconds = [](const std::string& text) {
    const auto duration = ParseIsoDuration(text, "--by-duration");
    return duration.ok() ? absl::ToDoubleSeconds(*duration) : -1;
  };
  CHECK(seconds("P7D") == 7 * 86400);
  CHECK(seconds("pt1h30m") == 5400);
  CHECK(seconds("P1DT0.5S") == 86400.5);
  for (const char* wrong : {"", "P", "PT", "7D", "P1H", "PT1D", "PT1M1H", "PT1MT1H", "P1", "PT-1S"}) {
    CAPTURE(wrong);
    CHECK(seconds(wrong) == -1);
  }
}

TEST_CASE("--from-file reads the output of --export, even after a spreadsheet has saved it", "[cli]") {
  const GroupOffsets two = {{"g,1", {{{"a", 0}, 7}}}, {"g2", {{{"a", 0}, 1}, {{"b", 3}, 2}}}};
  CHECK(OffsetsAsCsv(two, true) == "\"g,1\",a,0,7\ng2,a,0,1\ng2,b,3,2\n");
  CHECK(*ParseOffsetFile(OffsetsAsCsv(two, true), "f", std::nullopt) == two);
  CHECK(ParseOffsetFile(OffsetsAsCsv(two, true), "f", "g2")->at("g2").size() == 2);
  const GroupOffsets one = {{"g", {{{"a", 0}, 7}}}};
  CHECK(OffsetsAsCsv(one, false) == "a,0,7\n");
  CHECK(*ParseOffsetFile("\"a\";0;7\r\n\r\n", "f", "g") == one);
  CHECK_THAT(std::string(ParseOffsetFile("a,0,7\na,x,7\n", "f", "g").status().message()),
             Contains("f, line 2: 'a,x,7'"));
  CHECK_FALSE(ParseOffsetFile("a,0,7\n", "f", std::nullopt).ok());
  CHECK_FALSE(ParseOffsetFile("", "f", "g").ok());
  for (const char* saved : {"topic,partition,offset\ra,0,7\r", "a,0,7,\n", ",,\na,0,7\n,,\n", "g;a;0;7;;\n"})
    CHECK(ParseOffsetFile(saved, "f", "g").value_or(GroupOffsets()) == one);
  CHECK_FALSE(ParseOffsetFile("g,2024,0,\n", "f", "g").ok());
}

TEST_CASE("consumer-groups refuses conflicting options", "[cli]") {
  FakeCluster cluster;
  const auto error = [&](std::vector<std::string> args) {
    args.insert(args.begin(), {"kafka-consumer-groups.sh", "--bootstrap-server", "localhost:1"});
    const CommandResult result = Run(&cluster, std::move(args));
    CHECK(result.exit_code == 1);
    return result.err;
  };
  CHECK_THAT(error({}), Contains("exactly one action"));
  CHECK_THAT(error({"--list", "--describe"}), Contains("exactly one action"));
  CHECK_THAT(error({"--describe"}), Contains("--group GROUP, or --all-groups"));
  CHECK_THAT(error({"--describe", "--group", "g", "--members", "--state"}), Contains("at most one"));
  CHECK_THAT(error({"--reset-offsets", "--group", "g", "--to-earliest"}), Contains("reset scopes"));
  CHECK_THAT(error({"--reset-offsets", "--group", "g", "--all-topics"}), Contains("--to-earliest"));
  CHECK_THAT(error({"--reset-offsets", "--group", "g", "--all-topics", "--to-earliest", "--to-latest"}),
             Contains("in one way"));
  CHECK_THAT(error({"--describe", "--group", "g", "--execute"}), Contains("--reset-offsets only"));
  CHECK_THAT(error({"--delete-offsets", "--group", "g"}), Contains("[topic]"));
}

TEST_CASE("consumer-groups --list escapes control characters in names, and lists only consumer groups", "[cli]") {
  FakeCluster cluster;
  cluster.groups = {{"a\nb\x1b[2J", "Empty", "classic", ""}, {"connect-1", "Stable", "classic", "connect"}};
  CHECK(Run(&cluster, {"kafka-consumer-groups.sh", "--bootstrap-server", "h:1", "--list"}).out == "a\\nb\\x1b[2J\n");
}

TEST_CASE("An offsets file may have a header and tabs, but must not list a partition twice", "[cli]") {
  const GroupOffsets one = {{"g", {{{"a", 0}, 7}}}};
  const auto error = [](const std::string& text) {
    return std::string(ParseOffsetFile(text, "f", "g").status().message());
  };
  CHECK(ParseOffsetFile("\nTopic,Partition,Offset\r\na,0,7", "f", "g").value_or(GroupOffsets()) == one);
  CHECK(ParseOffsetFile("GROUP\tTOPIC\tPARTITION\tNEW-OFFSET\ng\ta\t0\t7\n", "f", {}).value_or(GroupOffsets()) == one);
  CHECK_THAT(error("topic,offset,partition\na,7,0\n"), Contains("line 1"));
  CHECK_THAT(error("a,0,7\n\na,1,7\ng,a,0,8\n"), Contains("f, line 4: a-0 already has an offset in line 1"));
  CHECK_THAT(error("a,0,9223372036854775808\n"), Contains("line 1"));
  const GroupOffsets odd = {{" x\n\"y\"\t", {{{"a", 0}, 7}}}};
  CHECK(ParseOffsetFile(OffsetsAsCsv(odd, true), "f", {}).value_or(GroupOffsets()) == odd);
}

TEST_CASE("An exported name stays text in a spreadsheet and on a terminal, and reads back", "[cli]") {
  const auto csv = [](const std::string& group, const std::string& topic = "a") {
    const GroupOffsets offsets = {{group, {{{topic, 0}, 7}}}};
    std::string text = OffsetsAsCsv(offsets, true);
    CHECK(ParseOffsetFile(text, "f", {}).value_or(GroupOffsets()) == offsets);
    return text;
  };
  CHECK(csv("=1+1", "-a") == "'=1+1,'-a,0,7\n");
  CHECK(csv("@a,b") == "\"'@a,b\",a,0,7\n");
  CHECK(csv("byte\2331m\t") == "'byte\\2331m\\t,a,0,7\n");
  CHECK(csv("'tis Z\xc3\xbcrich") == "'tis Z\xc3\xbcrich,a,0,7\n");
  for (const char* const name : {"'=1+1", "''+", " =1", "'a\\tb", "'\\075", "a\\tb", "'", "=\"'\\"}) csv(name);
  CHECK(ParseOffsetFile("a,0,7\nZ\xfcrich,a,0,7\n", "f", "g").status().message() ==
        "f, line 2 isn't UTF-8 text: save the file as UTF-8");
}

TEST_CASE("consumer-groups --list escapes Unicode bidirectional control characters", "[cli]") {
  FakeCluster cluster;
  const std::string name = {'a', '\xe2', '\x80', '\xae', 'z', '\xe2', '\x81', '\xa6'};
  cluster.groups = {{name + "…", "Empty", "classic", ""}};
  CHECK(Run(&cluster, {"kafka-consumer-groups.sh", "--bootstrap-server", "h:1", "--list"}).out ==
        "a\\u202ez\\u2066…\n");
}

TEST_CASE("consumer-groups --list fails while some groups have no coordinator", "[cli]") {
  FakeCluster cluster;
  cluster.groups = {{"g", "Empty", "classic", ""}};
  std::vector<PartitionDescription>& partitions = cluster.topics["__consumer_offsets"].partitions;
  partitions.resize(2);
  partitions[0].leader = NodeId(1);
  const std::vector<std::string> args = {"kafka-consumer-groups.sh", "--bootstrap-server", "h:1", "--list"};
  const CommandResult partial = Run(&cluster, args);
  CHECK(partial.exit_code == 1);
  CHECK(partial.out == "g\n");
  CHECK_THAT(partial.err, Contains("1 partition(s) of __consumer_offsets have no leader"));
  partitions[1].leader = NodeId(2);
  CHECK(Run(&cluster, args).exit_code == 0);
}

// Returns a cluster in which partition t-0 is online and t-1 is offline. Groups "a" and "b" have committed offsets in
// both partitions, and group "c" only in t-0. Each fake log starts at offset 2 and ends at offset 10. A lookup by time
// always finds offset 5.
FakeCluster ClusterWithGroups() {
  FakeCluster cluster;
  cluster.topics["t"].partitions.resize(2);
  cluster.topics["t"].partitions[0].leader = NodeId(1);
  cluster.groups = {{"a", "Empty"}, {"b", "Empty"}, {"c", "Empty"}};
  cluster.committed["a"] = cluster.committed["b"] = {{{"t", 0}, 3}, {{"t", 1}, 4}};
  cluster.committed["c"] = {{{"t", 0}, 7}};
  return cluster;
}

CommandResult RunGroupsTool(FakeCluster* cluster, std::vector<std::string> args) {
  args.insert(args.begin(), {"kafka-consumer-groups.sh", "--bootstrap-server", "h:1"});
  return Run(cluster, std::move(args));
}

TEST_CASE("consumer-groups waits only once for an offline partition that many groups read", "[cli]") {
  FakeCluster cluster = ClusterWithGroups();
  const CommandResult described = RunGroupsTool(&cluster, {"--describe", "--all-groups"});
  CHECK(described.exit_code == 0);
  CHECK_THAT(described.err, Contains("the lag of 1 partition(s) is unknown; t-1: the partition has no leader"));
  CHECK_THAT(described.out, Catch::Matchers::Matches(
                                R"([\s\S]*b +t +0 +3 +10 +7 .*\nb +t +1 +4 +- +- [\s\S]*c +t +0 +7 +10 +3 .*\n)"));
  CHECK(cluster.offline_lookups == 1);

  const CommandResult reset = RunGroupsTool(
      &cluster, {"--reset-offsets", "--all-groups", "--all-topics", "--by-duration", "PT1H", "--execute"});
  CHECK(reset.exit_code == 1);
  CHECK_THAT(reset.err, Contains("t-1: the partition has no leader"));
  CHECK(cluster.committed["a"].at({"t", 0}) == 3);
  CHECK(cluster.committed["c"].at({"t", 0}) == 5);
  CHECK(cluster.offline_lookups == 2);
}

TEST_CASE("Each --reset-offsets option picks the right offset, clamped to the log's range", "[cli]") {
  FakeCluster cluster = ClusterWithGroups();
  const auto plan = [&](const char* group, const char* target) {
    return RunGroupsTool(&cluster, {"--reset-offsets", "--group", group, "--topic", "t:0", "--export", target}).out;
  };
  CHECK(plan("c", "--to-earliest") == "t,0,2\n");
  CHECK(plan("c", "--to-latest") == "t,0,10\n");
  CHECK(plan("c", "--to-current") == "t,0,7\n");
  CHECK(plan("new", "--to-current") == "t,0,10\n");
  CHECK(plan("c", "--to-offset=0") == "t,0,2\n");
  CHECK(plan("c", "--shift-by=-1") == "t,0,6\n");
  CHECK(plan("c", "--shift-by=9223372036854775807") == "t,0,10\n");
  CHECK(plan("new", "--shift-by=1").empty());
  CHECK(plan("c", "--to-datetime=2026-01-01T00:00") == "t,0,5\n");
}

TEST_CASE("--to-current keeps a committed offset that lies outside the log", "[cli]") {
  const int64_t offset = GENERATE(1, 12);
  FakeCluster cluster = ClusterWithGroups();
  cluster.committed["c"][{"t", 0}] = offset;
  const CommandResult result = RunGroupsTool(
      &cluster, {"--reset-offsets", "--group", "c", "--all-topics", "--to-current", "--export", "--execute"});
  CHECK(result.exit_code == 0);
  CHECK(result.out == "t,0," + std::to_string(offset) + "\n");
  CHECK(cluster.committed["c"].at({"t", 0}) == offset);
}

TEST_CASE("With two --group options, --export prints the group column even when one group can't be reset", "[cli]") {
  FakeCluster cluster = ClusterWithGroups();
  cluster.groups[0].state = "Stable";
  const CommandResult result = RunGroupsTool(
      &cluster, {"--reset-offsets", "--group", "a", "--group", "c", "--topic", "t:0", "--to-earliest", "--export"});
  CHECK(result.exit_code == 1);
  CHECK(result.out == "c,t,0,2\n");
  CHECK(RunGroupsTool(&cluster, {"--reset-offsets", "--group", "b", "--all-topics", "--to-latest"}).out.empty());
}

TEST_CASE("--delete-offsets reports an unknown topic, and deletes the other topics' offsets", "[cli]") {
  FakeCluster cluster = ClusterWithGroups();
  const CommandResult result =
      RunGroupsTool(&cluster, {"--delete-offsets", "--group", "a", "--topic", "nosuch", "--topic", "t:1"});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.out, Contains("Error: Encountered some partition-level error") &&
                             Contains("-          Error: Topic 'nosuch' does not exist") && Contains("Successful"));
  CHECK(cluster.committed["a"] == Offsets{{{"t", 0}, 3}});
}

TEST_CASE("If some groups have no coordinator, --all-groups processes the rest and then fails", "[cli]") {
  const std::vector<std::vector<std::string>> actions = {
      {"--describe"}, {"--reset-offsets", "--topic", "t:0", "--to-current", "--export"}, {"--delete"}};
  for (std::vector<std::string> args : actions) {
    FakeCluster cluster = ClusterWithGroups();
    cluster.topics["__consumer_offsets"].partitions.resize(1);
    args.emplace_back("--all-groups");
    const CommandResult result = RunGroupsTool(&cluster, args);
    CAPTURE(args);
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.err, Contains("groups may be missing"));
    CHECK_FALSE(result.out.empty());
    cluster.topics["__consumer_offsets"].partitions[0].leader = NodeId(1);
    CHECK(RunGroupsTool(&cluster, args).exit_code == 0);
  }
}

TEST_CASE("--delete --all-groups prints a JSON document even if there is no group", "[cli]") {
  FakeCluster cluster;
  const CommandResult result = RunGroupsTool(&cluster, {"--delete", "--all-groups", "--output", "json"});
  CHECK(result.exit_code == 0);
  CHECK(result.out == "{\n  \"deleted\": []\n}\n");
  CHECK(RunGroupsTool(&cluster, {"--delete", "--all-groups"}).out.empty());
}

TEST_CASE("--from-file reports a named group that the file lacks, and resets the others", "[cli]") {
  FakeCluster cluster = ClusterWithGroups();
  const TempDir dir;
  const std::string path = dir.Write("offsets.csv", "c,t,0,4\n");
  const CommandResult result =
      RunGroupsTool(&cluster, {"--reset-offsets", "--group", "a", "--group", "c", "--from-file", path, "--execute"});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, Contains("names no offset for group 'a'"));
  CHECK(cluster.committed["c"].at({"t", 0}) == 4);
  CHECK(RunGroupsTool(&cluster, {"--reset-offsets", "--all-groups", "--from-file", path, "--execute"}).exit_code == 0);
}

}  // namespace
}  // namespace quorate::cli
