// quorate topics, with Kafka's output to the byte.
#include <nlohmann/json.hpp>

#include "cli/admin/topics_text.h"
#include "cli/harness.h"
#include "quorate/limits.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using matchers::Contains;
using Json = nlohmann::json;

CommandResult Topics(FakeCluster* cluster, std::vector<std::string> args) {
  std::vector<std::string> all = {"quorate", "topics", "--bootstrap-server", "localhost:9092"};
  all.insert(all.end(), args.begin(), args.end());
  return Run(cluster, all);
}

void Create(FakeCluster* cluster, const std::string& name, int partitions = 1, int replication = 3) {
  REQUIRE(Topics(cluster, {"--create", "--topic", name, "--partitions", std::to_string(partitions),
                           "--replication-factor", std::to_string(replication)})
              .exit_code == 0);
}

TEST_CASE("topics --create says so, and warns of names that may collide", "[cli]") {
  FakeCluster cluster;
  const CommandResult plain = Topics(&cluster, {"--create", "--topic", "orders", "--partitions", "2"});
  CHECK(plain.exit_code == 0);
  CHECK(plain.out == "Created topic orders.\n");
  CHECK(plain.err.empty());
  const CommandResult dotted = Topics(&cluster, {"--create", "--topic", "email.send"});
  CHECK(dotted.out ==
        "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To "
        "avoid issues it is best to use either, but not both.\nCreated topic email.send.\n");
  CHECK(cluster.topics.size() == 2);
}

TEST_CASE("topics --create of one that exists fails, unless that is fine", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "orders");
  const CommandResult again = Topics(&cluster, {"--create", "--topic", "orders"});
  CHECK(again.exit_code == 1);
  CHECK(again.out.empty());
  CHECK(again.err ==
        "Error while executing topic command : Topic 'orders' already exists. Use --if-not-exists to be content with "
        "that.\n");
  const CommandResult content = Topics(&cluster, {"--create", "--topic", "orders", "--if-not-exists"});
  CHECK(content.exit_code == 0);
  CHECK(content.out.empty());
}

TEST_CASE("topics --create with more replicas than brokers says what to do", "[cli]") {
  FakeCluster cluster;
  const CommandResult result = Topics(&cluster, {"--create", "--topic", "orders", "--replication-factor", "4"});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, Contains("replication factor of 4") && Contains("only 3 broker(s)") &&
                             Contains("Start more brokers, or ask for fewer copies"));
  CHECK(cluster.topics.empty());
}

TEST_CASE("topics --create checks its numbers before it asks", "[cli]") {
  FakeCluster cluster;
  for (const char* n : {"0", "-2", "2147483648", "x", ""}) {
    CAPTURE(n);
    CHECK(Topics(&cluster, {"--create", "--topic", "t", "--partitions", n}).exit_code == 1);
    CHECK(Topics(&cluster, {"--create", "--topic", "t", "--replication-factor", n}).exit_code == 1);
  }
  CHECK(Topics(&cluster, {"--create", "--topic", "t", "--replication-factor", "32768"}).exit_code == 1);
  CHECK(Topics(&cluster, {"--create"}).exit_code == 1);
  CHECK(Topics(&cluster, {"--create", "--topic", "t", "--if-exists"}).exit_code == 1);
  CHECK(Topics(&cluster, {"--list", "--partitions", "3"}).exit_code == 1);
  CHECK(Topics(&cluster, {"--create", "--topic", "t", "--unavailable-partitions"}).exit_code == 1);
  CHECK(cluster.calls == 0);
}

TEST_CASE("topics --create takes a replica assignment", "[cli]") {
  FakeCluster cluster;
  REQUIRE(Topics(&cluster, {"--create", "--topic", "t", "--replica-assignment", "2:3,3:1"}).exit_code == 0);
  const TopicDescription& topic = cluster.topics.at("t");
  REQUIRE(topic.partitions.size() == 2);
  CHECK(topic.partitions[0].replicas == std::vector<NodeId>{NodeId(2), NodeId(3)});
  CHECK(topic.partitions[1].replicas == std::vector<NodeId>{NodeId(3), NodeId(1)});
  for (const char* wrong : {"1:1", "1,2:3", "a", "1:", ",", "-1"}) {
    CAPTURE(wrong);
    CHECK(Topics(&cluster, {"--create", "--topic", "u", "--replica-assignment", wrong}).exit_code == 1);
  }
  CHECK(Topics(&cluster, {"--create", "--topic", "u", "--replica-assignment", "1", "--partitions", "1"}).exit_code ==
        1);
  CHECK(cluster.topics.size() == 1);
}

TEST_CASE("topics --create takes settings, and --describe shows them", "[cli]") {
  FakeCluster cluster;
  REQUIRE(Topics(&cluster, {"--create", "--topic", "t", "--config", "retention.ms=5", "--config",
                            "cleanup.policy=compact,delete"})
              .exit_code == 0);
  CHECK_THAT(Topics(&cluster, {"--describe", "--topic", "t"}).out,
             Contains("\tConfigs: cleanup.policy=compact,delete,retention.ms=5\n"));
  const Json json = Json::parse(Topics(&cluster, {"--describe", "--output", "json"}).out);
  CHECK(json["topics"][0]["configs"] == Json({{"cleanup.policy", "compact,delete"}, {"retention.ms", "5"}}));
  const int calls = cluster.calls;
  const CommandResult bare = Topics(&cluster, {"--create", "--topic", "u", "--config", "retention.ms"});
  CHECK(bare.exit_code == 1);
  CHECK_THAT(bare.err, Contains("'retention.ms' isn't KEY=VALUE"));
  CHECK_THAT(Topics(&cluster, {"--alter", "--topic", "t", "--config", "a=b"}).err, Contains("quorate configs"));
  CHECK(cluster.calls == calls);
}

TEST_CASE("topics --alter gives topics more partitions, never fewer", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "t", 2);
  const CommandResult more = Topics(&cluster, {"--alter", "--topic", "t", "--partitions", "3"});
  CHECK(more.exit_code == 0);
  CHECK(more.out.empty());
  CHECK(cluster.topics["t"].partitions.size() == 3);
  // As in Kafka's tool, an assignment names the old ones, too.
  REQUIRE(
      Topics(&cluster, {"--alter", "--topic", "t", "--partitions", "4", "--replica-assignment", "1,1,1,2"}).exit_code ==
      0);
  CHECK(cluster.topics["t"].partitions[3].replicas == std::vector<NodeId>{NodeId(2)});
  const CommandResult fewer = Topics(&cluster, {"--alter", "--topic", "t", "--partitions", "1"});
  CHECK(fewer.exit_code == 1);
  CHECK_THAT(fewer.err, Contains("already has 4 partition(s)"));
  CHECK_THAT(Topics(&cluster, {"--alter", "--topic", "gone", "--partitions", "9"}).err, Contains("does not exist"));
  CHECK(Topics(&cluster, {"--alter", "--topic", "gone", "--partitions", "9", "--if-exists"}).exit_code == 0);
  CHECK(Topics(&cluster, {"--alter", "--topic", "t"}).exit_code == 1);
}

TEST_CASE("topics --list prints sorted names, and only those asked for", "[cli]") {
  FakeCluster cluster;
  CHECK(Topics(&cluster, {"--list"}).out.empty());
  for (const char* name : {"b", "a.x", "aax", "__consumer_offsets"}) Create(&cluster, name);
  CHECK(Topics(&cluster, {"--list"}).out == "__consumer_offsets\na.x\naax\nb\n");
  CHECK(Topics(&cluster, {"--list", "--exclude-internal"}).out == "a.x\naax\nb\n");
  CHECK(Topics(&cluster, {"--list", "--topic", "a.*"}).out == "a.x\naax\n");
  CHECK(Topics(&cluster, {"--list", "--topic", "a.x"}).out == "a.x\n");
  CHECK(Topics(&cluster, {"--list", "--topic", "nope"}).exit_code == 0);
  CHECK(Json::parse(Topics(&cluster, {"--list", "--output", "json"}).out)["topics"].size() == 4);
}

TEST_CASE("topics --describe prints Kafka's lines", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "email.send", 2);
  PartitionDescription& second = cluster.topics["email.send"].partitions[1];
  second.leader = kNoNode;
  second.isr.pop_back();
  const std::string id = cluster.topics["email.send"].topic_id.ToString();
  const CommandResult result = Topics(&cluster, {"--describe", "--topic", "email.send"});
  CHECK(result.exit_code == 0);
  CHECK(result.out == "Topic: email.send\tTopicId: " + id +
                          "\tPartitionCount: 2\tReplicationFactor: 3\tConfigs: \n"
                          "\tTopic: email.send\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\tElr: "
                          "N/A\tLastKnownElr: N/A\n"
                          "\tTopic: email.send\tPartition: 1\tLeader: none\tReplicas: 1,2,3\tIsr: 1,2\tElr: "
                          "N/A\tLastKnownElr: N/A\n");
  for (const char* filter : {"--under-replicated-partitions", "--unavailable-partitions"}) {
    const CommandResult filtered = Topics(&cluster, {"--describe", filter});
    CHECK(filtered.out ==
          "\tTopic: email.send\tPartition: 1\tLeader: none\tReplicas: 1,2,3\tIsr: 1,2\tElr: N/A\tLastKnownElr: N/A\n");
  }
  second.leader = NodeId(1);
  // Two of three are in sync, and that is enough until it is asked for more.
  const auto shown = [&](const char* filter) { return Topics(&cluster, {"--describe", filter}).out; };
  CHECK(shown("--at-min-isr-partitions").empty());
  CHECK(shown("--topics-with-overrides").empty());
  auto& configs = cluster.topics["email.send"].configs;
  configs["min.insync.replicas"] = "2";
  CHECK(shown("--at-min-isr-partitions") == shown("--under-replicated-partitions"));
  CHECK(shown("--under-min-isr-partitions").empty());
  configs["min.insync.replicas"] = "3";
  CHECK(shown("--under-min-isr-partitions") == shown("--under-replicated-partitions"));
  CHECK(shown("--topics-with-overrides") ==
        "Topic: email.send\tTopicId: " + id +
            "\tPartitionCount: 2\tReplicationFactor: 3\tConfigs: min.insync.replicas=3\n");
  CHECK(Topics(&cluster, {"--describe", "--under-min-isr-partitions", "--topics-with-overrides"}).exit_code == 1);
  second.leader = kNoNode;
  configs.clear();
  const Json json = Json::parse(Topics(&cluster, {"--describe", "--output", "json"}).out);
  REQUIRE(json["topics"].size() == 1);
  CHECK(json["topics"][0]["name"] == "email.send");
  CHECK(json["topics"][0]["partitions"][1]["leader"].is_null());
  CHECK(json["topics"][0]["partitions"][1]["isr"] == Json({1, 2}));
}

TEST_CASE("topics --describe and --delete of a missing topic fail in Kafka's words", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "there");
  for (const char* action : {"--describe", "--delete"}) {
    CAPTURE(action);
    for (const char* name : {"missing", "miss.*"}) {
      const CommandResult result = Topics(&cluster, {action, "--topic", name});
      CHECK(result.exit_code == 1);
      CHECK(result.out.empty());
      CHECK_THAT(result.err, Catch::Matchers::StartsWith("Error while executing topic command : Topic '" +
                                                         std::string(name) + "' does not exist as expected"));
      CHECK(Topics(&cluster, {action, "--topic", name, "--if-exists"}).exit_code == 0);
    }
  }
  CHECK(cluster.topics.size() == 1);
}

TEST_CASE("topics --alter prints a JSON document even if no topic is selected", "[cli]") {
  FakeCluster cluster;
  const auto alter = [&](const std::string& option) {
    const CommandResult result =
        Topics(&cluster, {"--alter", "--topic", "miss.*", option, "2", "--if-exists", "--output", "json"});
    CHECK(result.exit_code == 0);
    return Json::parse(result.out).dump();
  };
  CHECK(alter("--partitions") == "{}");
  CHECK(alter("--replication-factor") == "{\"partitions\":[],\"version\":1}");
}

TEST_CASE("topics --delete takes an internal topic only by its name", "[cli]") {
  FakeCluster cluster;
  for (const char* name : {"orders", "__consumer_offsets", "__transaction_state", "__share_group_state"})
    Create(&cluster, name);
  CHECK(Topics(&cluster, {"--delete", "--topic", ".*"}).exit_code == 0);
  CHECK_FALSE(cluster.topics.contains("orders"));
  CHECK(cluster.topics.size() == 3);
  CHECK(Topics(&cluster, {"--delete", "--topic", "__.*,__share_group_state"}).exit_code == 0);
  CHECK_FALSE(cluster.topics.contains("__share_group_state"));
  CHECK(cluster.topics.size() == 2);
}

TEST_CASE("topics --delete deletes what was named, and nothing that a dot happens to match", "[cli]") {
  FakeCluster cluster;
  for (const char* name : {"a.b", "axb", "c1", "c2"}) Create(&cluster, name);
  const CommandResult one = Topics(&cluster, {"--delete", "--topic", "a.b"});
  CHECK(one.exit_code == 0);
  CHECK(one.out.empty());
  CHECK(cluster.topics.contains("axb"));
  CHECK(Topics(&cluster, {"--delete", "--topic", "c[0-9]"}).exit_code == 0);
  CHECK(cluster.topics.size() == 1);
  CHECK(Topics(&cluster, {"--delete"}).exit_code == 1);
  const CommandResult bad = Topics(&cluster, {"--delete", "--topic", "c["});
  CHECK(bad.exit_code == 1);
  CHECK_THAT(bad.err, Contains("regular expression"));
  CHECK(cluster.topics.size() == 1);
}

TEST_CASE("topics --topic takes a list, in which a name is a name and every piece must be there", "[cli]") {
  FakeCluster cluster;
  for (const char* name : {"a.b", "axb", "c1", "c2", "d"}) Create(&cluster, name);

  const CommandResult both = Topics(&cluster, {"--describe", "--topic", "d, a.b,d"});
  CHECK(both.exit_code == 0);
  CHECK(std::count(both.out.begin(), both.out.end(), '\n') == 4);  // two topics of one partition each
  CHECK_THAT(both.out, Catch::Matchers::StartsWith("Topic: a.b") && !Contains("axb"));
  CHECK(Topics(&cluster, {"--list", "--topic", "a.b,c[12],nope"}).out == "a.b\nc1\nc2\n");

  // What is there is shown; what isn't is said, and is a failure.
  for (const char* list : {"d,nope", "d,no.*", "nope,d*"}) {
    CAPTURE(list);
    const CommandResult partly = Topics(&cluster, {"--describe", "--topic", list});
    CHECK(partly.exit_code == 1);
    CHECK_THAT(partly.out, Contains("Topic: d\t"));
    CHECK_THAT(partly.err, Contains("Topic 'no") && Contains("does not exist as expected"));
    CHECK(Topics(&cluster, {"--describe", "--topic", list, "--if-exists"}).exit_code == 0);
  }

  const CommandResult deleted = Topics(&cluster, {"--delete", "--topic", "a.b,c[0-9],nope", "--output", "json"});
  CHECK(deleted.exit_code == 1);
  CHECK(Json::parse(deleted.out)["deleted"].size() == 3);
  CHECK_THAT(deleted.err, Contains("Topic 'nope' does not exist"));
  CHECK(cluster.topics.contains("axb"));  // the dot of a.b is a dot in a list, too
  CHECK(cluster.topics.contains("d"));

  const int calls = cluster.calls;
  for (const char* nothing : {",", " , "}) {
    const CommandResult result = Topics(&cluster, {"--delete", "--topic", nothing});
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.err, Contains("names no topic"));
  }
  CHECK(cluster.calls == calls);
  CHECK(cluster.topics.size() == 2);
}

TEST_CASE("A question that gets no answer has certainly changed nothing, and isn't said to", "[cli]") {
  FakeCluster cluster;
  cluster.down = MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no answer within 15 s");
  const std::vector<std::vector<std::string>> questions = {
      {"topics", "--list"},
      {"topics", "--describe"},
      {"topics", "--describe", "--topic", "t"},
      {"metadata-quorum", "describe", "--status"},
      {"metadata-quorum", "describe", "--replication"},
  };
  for (std::vector<std::string> args : questions) {
    CAPTURE(args);
    args.insert(args.begin(), "quorate");
    args.insert(args.end(), {"--bootstrap-server", "localhost:9092"});
    const CommandResult result = Run(&cluster, args);
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.err, Contains("majority of the controllers") && !Contains("take effect"));
  }
}

TEST_CASE("A cluster that can't be reached or has no leader is said with its remedy", "[cli]") {
  FakeCluster cluster;
  cluster.down = MakeError(Reason::kUnreachable, Outcome::kNotApplied, "localhost:9092 can't be connected to");
  CommandResult result = Topics(&cluster, {"--list"});
  CHECK(result.exit_code == 1);
  CHECK(result.err ==
        "Error while executing topic command : localhost:9092 can't be connected to. Check that a node runs there "
        "(quorate server FILE) and that the address is one of its listeners.\n");
  cluster.down = MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no leader within 15 s");
  CHECK_THAT(Topics(&cluster, {"--create", "--topic", "t"}).err, Contains("majority of the controllers"));
  cluster.down = MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no answer within 15 s");
  CHECK_THAT(Topics(&cluster, {"--create", "--topic", "t"}).err, Contains("may still take effect"));
}

TEST_CASE("A request that was lost sight of isn't to be repeated blindly, one that did nothing is", "[cli]") {
  FakeCluster cluster;
  for (Reason reason : {Reason::kLeadershipLost, Reason::kShuttingDown, Reason::kHalted}) {
    cluster.down = MakeError(reason, Outcome::kUnknown, "this node stopped leading");
    CHECK(Topics(&cluster, {"--create", "--topic", "t"}).err ==
          "Error while executing topic command : this node stopped leading. Look whether it took effect before you "
          "repeat it.\n");
    CHECK_THAT(Topics(&cluster, {"--list"}).err, Contains("Repeat it, or ask another node."));
    cluster.down = MakeError(reason, Outcome::kNotApplied, "this node stopped leading");
    CHECK_THAT(Topics(&cluster, {"--create", "--topic", "t"}).err, Contains("Repeat it, or ask another node."));
  }
}

TEST_CASE("A topic name is a name, everything else an expression", "[cli]") {
  CHECK(IsTopicName("email.send"));
  CHECK(IsTopicName(std::string(249, 'a')));
  for (const std::string& text : {std::string(), std::string("."), std::string(".."), std::string(250, 'a'),
                                  std::string("a*"), std::string("a,b"), std::string("a b"), std::string("ä")}) {
    CHECK_FALSE(IsTopicName(text));
  }
}

// A creation whose answer is lost with the leader, and that is tried again where `cluster` answers.
CommandResult CreateThroughFailover(FakeCluster* cluster, const std::string& partitions) {
  FakeCluster lost;
  lost.down = MakeError(Reason::kLeadershipLost, Outcome::kUnknown, "the leader stepped down");
  std::ostringstream out, err;
  Context context;
  context.out = &out;
  context.err = &err;
  context.files = PosixFileSystem();
  context.clock = SystemClock();
  context.make_admin = [&,
                        tries = 0](const AdminClientOptions&) mutable -> absl::StatusOr<std::unique_ptr<AdminClient>> {
    return std::make_unique<FakeAdmin>(++tries == 1 ? &lost : cluster);
  };
  CommandResult result;
  result.exit_code = RunProgram(
      {"quorate", "topics", "--bootstrap-server", "a:1", "--create", "--topic", "mail", "--partitions", partitions},
      &context);
  result.out = out.str();
  result.err = err.str();
  return result;
}

TEST_CASE("A creation that meets its own first try has succeeded", "[cli]") {
  FakeCluster cluster;
  const CommandResult second = CreateThroughFailover(&cluster, "3");
  CHECK(second.exit_code == 0);
  CHECK(second.err.empty());
  const CommandResult met = CreateThroughFailover(&cluster, "3");
  CHECK(met.exit_code == 0);
  CHECK(met.out == "Created topic mail.\n");
  CHECK_THAT(met.err, Contains("the answer to the first try was lost (the leader stepped down)"));
  // Somebody else's, by its looks.
  CHECK_THAT(CreateThroughFailover(&cluster, "2").err, Contains("Topic 'mail' already exists"));
  cluster.down = MakeError(Reason::kNoLeader, Outcome::kNotApplied, "there is no leader");
  const CommandResult unknown = CreateThroughFailover(&cluster, "3");
  CHECK(unknown.exit_code == 1);
  CHECK_THAT(unknown.err, Contains("the leader stepped down"));
}

TEST_CASE("topics takes what scripts pass to Kafka's tool", "[cli]") {
  FakeCluster cluster;
  REQUIRE(Topics(&cluster, {"--create", "--topic", "t", "--replica-assignment", "1:2,2:3,"}).exit_code == 0);
  CHECK(cluster.topics["t"].partitions.size() == 2);
  CHECK(Topics(&cluster, {"--list", "--topic", "\"t\""}).out == "t\n");
  CHECK_THAT(Topics(&cluster, {"--list", "--topic", "*"}).err, Contains("'.*' matches any text"));
  CHECK(Topics(&cluster, {"--describe", "--partition-size-limit-per-response", "1"}).out ==
        Topics(&cluster, {"--describe"}).out);
}

TEST_CASE("An offline partition has no replica in sync, and filters add up", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "t", 2, 1);
  cluster.topics["t"].partitions[1].leader = kNoNode;
  const auto shown = [&](const char* filter) { return Topics(&cluster, {"--describe", filter}).out; };
  const std::string offline = shown("--unavailable-partitions");
  CHECK_THAT(offline, Contains("Partition: 1"));
  CHECK(shown("--under-replicated-partitions") == offline);
  CHECK(shown("--under-min-isr-partitions") == offline);
  CHECK_THAT(shown("--at-min-isr-partitions"), Contains("Partition: 0") && !Contains("Partition: 1"));
  CHECK(Topics(&cluster, {"--describe", "--under-min-isr-partitions", "--at-min-isr-partitions"}).out ==
        shown("--at-min-isr-partitions") + offline);
}

TEST_CASE("A regular expression that can't be handled is refused", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "t");
  const auto list = [&](const std::string& pattern) { return Topics(&cluster, {"--list", "--topic", pattern}); };
  CHECK(list(std::string(100, '(') + "t" + std::string(100, ')')).out == "t\n");
  CHECK_THAT(list(std::string(5000, '(')).err, Contains("may have at most"));
  CHECK_THAT(list(std::string(100'000, 't')).err, Contains("may have at most"));
  CHECK_THAT(list("\\Qt\\E").err, Contains("isn't supported"));
}

TEST_CASE("A regular expression may have nested repetition or a lookahead", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "orders-eu-west-1-payments-settlement-events-v2");
  Create(&cluster, "orders-dlq");
  for (const char* pattern : {"([a-z0-9]+-?)+-dlq", "(.*-?)*dlq", "(?!.*v2).*"}) {
    CHECK(Topics(&cluster, {"--list", "--topic", pattern}).out == "orders-dlq\n");
  }
}

TEST_CASE("A regular expression that backtracks without end is refused", "[cli]") {
  FakeCluster cluster;
  Create(&cluster, "orders-eu-west-1-payments-settlement-events-v2");
  for (const char* pattern : {"(?!x)(.*-?)*dlq", "(?=(.*-?)*dlq).*", "(?!(.*-?)*dlq).*", "(.)(.*-?)*\\1x"}) {
    const CommandResult result = Topics(&cluster, {"--delete", "--topic", pattern});
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.err, Contains("too much backtracking"));
  }
  CHECK(cluster.topics.size() == 1);
}

TEST_CASE("topics --create doesn't advise the brackets of --add-config", "[cli]") {
  FakeCluster cluster;
  CHECK_THAT(Topics(&cluster, {"--create", "--topic", "t", "--config", "retention.ms"}).err,
             Contains("isn't KEY=VALUE") && !Contains("[a,b]"));
}

TEST_CASE("topics --alter splits a change that is too large for one request", "[cli]") {
  FakeCluster cluster;
  for (const char* name : {"a", "b", "c"}) Create(&cluster, name);
  cluster.calls = 0;
  const size_t count = limits::kRecordsPerOperationMax / 2;
  CHECK(Topics(&cluster, {"--alter", "--topic", "a,b,c", "--partitions", std::to_string(count)}).exit_code == 0);
  CHECK(cluster.calls == 2);
  for (const auto& [name, topic] : cluster.topics) CHECK(topic.partitions.size() == count);
}

}  // namespace
}  // namespace quorate::cli
