// Tests how the commands that move replicas handle their arguments and input files. tests/processes/operations/grow.py
// runs these commands against real nodes.
#include "cli/admin/move_meter.h"
#include "cli/admin/replica_moves.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

// Runs a command line that must fail before it calls the cluster, and returns its error message.
std::string RefusalOf(std::vector<std::string> args) {
  args.insert(args.begin(), "quorate");
  args.insert(args.end(), {"--bootstrap-server", "localhost:9092"});
  FakeCluster cluster;
  const CommandResult result = Run(&cluster, args);
  CHECK(result.exit_code == 1);
  CHECK(cluster.calls == 0);
  return result.err;
}

TEST_CASE("an invalid reassignment file is refused, and the error names the cause", "[cli]") {
  const auto [entries, cause] = GENERATE(table<std::string, std::string>({
      {"", "has no list of partitions"},
      {"\n{", "line 2"},
      {R"({"topic": "t", "partition": 0})", "isn't like"},
      {R"({"topic": "t", "partition": 0, "replicas": [1], "replicas": [2]})", "the key 'replicas' twice"},
      {std::string(100'000, '[') + std::string(100'000, ']'), "levels deep"},
      {R"({"topic": "t", "partition": 0, "replicas": []})", "isn't like"},
      {R"({"topic": "t", "partition": 0, "replicas": [4294967297]})", "isn't like"},
      {R"({"topic": "t", "partition": 0, "replicas": [1, 1]})", "names a broker twice"},
      {R"({"topic": "t", "partition": 0, "replicas": [1]}, {"topic": "t", "partition": 0, "replicas": [2]})",
       "listed twice"},
  }));
  const TempDir dir;
  const std::string path = dir.Write("plan.json", "\xEF\xBB\xBF{\"partitions\": [" + entries + "]}");
  CHECK_THAT(RefusalOf({"reassign-partitions", "--execute", "--reassignment-json-file", path}),
             matchers::Contains(cause));
}

TEST_CASE("the reassignment commands refuse missing or conflicting options", "[cli]") {
  using matchers::Contains;
  CHECK_THAT(RefusalOf({"reassign-partitions", "--list", "--verify"}), Contains("exactly one action"));
  CHECK_THAT(RefusalOf({"reassign-partitions", "--execute"}), Contains("--reassignment-json-file"));
  CHECK_THAT(RefusalOf({"reassign-partitions", "--list", "--throttle", "5"}), Contains("--execute only"));
  CHECK_THAT(RefusalOf({"brokers", "decommission"}), Contains("ID"));
  CHECK_THAT(RefusalOf({"cluster", "rebalance", "--throttle", "0"}), Contains("whole number"));
  CHECK_THAT(RefusalOf({"topics", "--delete", "--topic", "t", "--dry-run"}), Contains("--replication-factor only"));
  CHECK_THAT(RefusalOf({"topics", "--alter", "--topic", "t", "--partitions", "2", "--replication-factor", "2"}),
             Contains("two commands"));
}

TEST_CASE("the warning about unregistering a broker names its partitions, and says which of them are offline",
          "[cli]") {
  std::vector<TopicDescription> topics(1);
  topics[0].name = "t";
  topics[0].partitions = {{0, NodeId(2), 0, 0, {NodeId(1), NodeId(2)}, {NodeId(2)}},
                          {1, kNoNode, 0, 0, {NodeId(1)}, {}},
                          {2, NodeId(2), 0, 0, {NodeId(2)}, {NodeId(2)}}};
  CHECK_THAT(DescribeStranded(NodeId(1), topics),
             matchers::Contains("a replica of t-0, t-1. No other replica is in sync for t-1. "));
  CHECK_THAT(DescribeStranded(NodeId(1), topics),
             matchers::Contains("only replica of t-1: start it again, or give these records up") &&
                 matchers::Contains("Then run: quorate"));
  CHECK(DescribeStranded(NodeId(3), topics).empty());
}

TEST_CASE("a move's time left goes by the remainder, and is unknown while a broker is silent", "[cli]") {
  const PartitionName name{"t", 0};
  MoveMeter meter({{name, {NodeId(1)}}}, {{name, {NodeId(2)}}});
  const auto measure = [&](int seconds, const std::vector<int64_t>& sizes) {
    std::vector<BrokerLogDirs> brokers;
    for (const int64_t bytes : sizes) {
      BrokerLogDirs& broker = brokers.emplace_back();
      broker.broker = NodeId(static_cast<int>(brokers.size()));
      broker.directories.emplace_back().replicas.push_back({"t", 0, bytes});
    }
    meter.Update(Instant() + absl::Seconds(seconds), {{name}}, brokers);
    return meter.Describe();
  };
  CHECK(measure(0, {1000, 0}) == "0 B of 1000 B copied");
  CHECK(measure(2, {1000, 200}) == "200 B of 1000 B copied, 100 B/s, 8s left");
  CHECK(measure(4, {2048, 400}) == "400 B of 2.0 KiB copied, 100 B/s");
  CHECK(measure(8, {2048}) == "400 B of at least 2.0 KiB copied, 50 B/s");
}

TEST_CASE("decommission drops a replica only if it may, and never the last one", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  const auto run = [&](std::vector<std::string> args) {
    args.insert(args.begin(), "quorate");
    args.insert(args.end(), {"--bootstrap-server", "localhost:9092"});
    return Run(&cluster, args).exit_code;
  };
  REQUIRE(run({"topics", "--create", "--topic", "t", "--replication-factor", "3"}) == 0);
  CHECK(run({"brokers", "decommission", "3"}) == 1);
  for (const char* id : {"3", "2"}) CHECK(run({"brokers", "decommission", id, "--allow-fewer-replicas"}) == 0);
  CHECK(run({"brokers", "decommission", "1", "--allow-fewer-replicas"}) == 1);
  CHECK(cluster.topics["t"].partitions[0].replicas == std::vector{NodeId(1)});
}

TEST_CASE("commands about records skip an application's topic, and plans keep it on its hosts", "[cli]") {
  using matchers::Contains;
  FakeCluster cluster;
  cluster.brokers_run = true;
  const auto run = [&](std::vector<std::string> args) {
    args.insert(args.begin(), "quorate");
    args.insert(args.end(), {"--bootstrap-server", "localhost:9092"});
    const CommandResult result = Run(&cluster, args);
    CAPTURE(args, result.err);
    CHECK(result.exit_code == 0);
    return result.out;
  };
  for (const char* topic : {"mail", "shards"}) run({"topics", "--create", "--topic", topic, "--partitions", "3"});
  cluster.topics["shards"].configs[std::string(kDataPlaneKey)] = "replicated";
  CHECK(run({"get-offsets"}) == "mail:0:10\nmail:1:10\nmail:2:10\n");
  cluster.offline_topic = "shards";
  run({"transactions", "find-hanging", "--broker-id", "1"});

  for (const char* host : {"1", "3"}) {
    cluster.configs[{ConfigResource::Type::kBroker, host}][std::string(kHostedTopicsKey)] = "kafka,application";
  }
  const TempDir dir;
  const std::string plan =
      run({"reassign-partitions", "--generate", "--broker-list", "1,2,3", "--topics-to-move-json-file",
           dir.Write("topics.json", R"({"topics": [{"topic": "shards"}]})")});
  CHECK_THAT(plan, Contains(R"("replicas":[3])") && !Contains(R"("replicas":[2])"));
}

TEST_CASE("the list of brokers marks a cordoned broker", "[cli]") {
  FakeCluster cluster;
  cluster.configs[{ConfigResource::Type::kBroker, "3"}]["cordoned.log.dirs"] = "*";
  cluster.brokers_run = true;
  cluster.dead_broker = "2";
  const CommandResult table = Run(&cluster, {"quorate", "brokers", "--bootstrap-server", "localhost:9092"});
  CHECK(table.exit_code == 0);
  CHECK_THAT(table.out,
             Catch::Matchers::Matches("BrokerId.*\n1\\s+running\\s.*\n2\\s+running\\s.*\n3\\s+cordoned\\s.*\n"));
}

// A cluster in which t-0 is moving from broker 1 to broker 2, until the move is cancelled.
class MovingAdmin final : public AdminClient {
 public:
  explicit MovingAdmin(FakeCluster* cluster) : fake_(cluster) {}

  absl::StatusOr<std::vector<ReassignmentDescription>> ListReassignments() override { return moves_; }
  absl::StatusOr<std::vector<ReassignmentResult>> AlterReassignments(const std::vector<NewReassignment>&,
                                                                     bool) override {
    moves_.clear();
    return std::vector<ReassignmentResult>();
  }
  absl::StatusOr<std::vector<TopicDescription>> DescribeTopics(std::optional<std::vector<std::string>> names) override {
    return fake_.DescribeTopics(std::move(names));
  }
  absl::StatusOr<ClusterDescription> DescribeCluster() override { return fake_.DescribeCluster(); }
  absl::StatusOr<std::vector<ResourceDescription>> DescribeConfigs(std::vector<ConfigResource> resources) override {
    return fake_.DescribeConfigs(std::move(resources));
  }
  absl::StatusOr<std::vector<ResourceResult>> AlterConfigs(std::vector<ResourceChange> changes, bool) override {
    return fake_.AlterConfigs(std::move(changes), false);
  }
  absl::StatusOr<std::vector<TopicResult>> CreateTopics(std::vector<NewTopic>, bool) override { return Unused(); }
  absl::StatusOr<std::vector<TopicResult>> DeleteTopics(std::vector<std::string>) override { return Unused(); }
  absl::StatusOr<TopicList> ListTopics() override { return Unused(); }
  absl::StatusOr<QuorumDescription> DescribeQuorum() override { return Unused(); }
  absl::Status AddController(const Voter&, const QuorumChangeOptions&) override { return Unused(); }
  absl::Status RemoveController(const ReplicaKey&, const QuorumChangeOptions&) override { return Unused(); }
  absl::Status TransferLeadership(std::optional<NodeId>, const QuorumChangeOptions&) override { return Unused(); }

 private:
  static absl::Status Unused() { return absl::UnimplementedError("unused"); }

  FakeAdmin fake_;
  std::vector<ReassignmentDescription> moves_ = {
      ReassignmentDescription{PartitionName{"t", 0}, {NodeId(2), NodeId(1)}, {NodeId(2)}, {NodeId(1)}}};
};

TEST_CASE("decommission --cancel clears the throttles of the cancelled reassignments", "[cli]") {
  FakeCluster cluster;
  cluster.topics["t"].name = "t";
  auto& of_topic = cluster.configs[{ConfigResource::Type::kTopic, "t"}];
  auto& of_broker = cluster.configs[{ConfigResource::Type::kBroker, "2"}];
  of_topic["leader.replication.throttled.replicas"] = "0:1";
  of_broker["follower.replication.throttled.rate"] = "20000";
  const std::map<std::string, std::string> operators_own = {{"leader.replication.throttled.replicas", "*"}};
  cluster.topics["other"].name = "other";
  cluster.topics["other"].configs.insert(operators_own.begin(), operators_own.end());
  cluster.configs[{ConfigResource::Type::kTopic, "other"}] = operators_own;
  cluster.topics["moved"].name = "moved";
  cluster.topics["moved"].configs.emplace("leader.replication.throttled.replicas", "0:1");
  std::ostringstream out;
  Context context;
  context.out = &out;
  context.err = &out;
  context.files = PosixFileSystem();
  context.random = SystemRandom();
  context.clock = SystemClock();
  context.make_admin = [&cluster](AdminClientOptions) -> absl::StatusOr<std::unique_ptr<AdminClient>> {
    return std::make_unique<MovingAdmin>(&cluster);
  };
  const std::vector<std::string> args = {"quorate",    "brokers", "decommission", "1", "--cancel", "--bootstrap-server",
                                         "localhost:1"};
  CHECK(RunProgram(args, &context) == 0);
  CHECK_THAT(out.str(), matchers::Contains("Cancelled 1 move(s)"));
  CHECK(cluster.configs[{ConfigResource::Type::kTopic, "other"}] == operators_own);
  CHECK_THAT(out.str(), matchers::Contains("topics that this command didn't move: moved."));
  CHECK(of_topic.empty());
  CHECK(of_broker.empty());
}

TEST_CASE("decommission refuses an unknown broker, also with --cancel", "[cli]") {
  FakeCluster cluster;
  std::vector<std::string> args = {"quorate", "brokers", "decommission", "9", "--bootstrap-server", "h:1"};
  if (GENERATE(false, true)) args.emplace_back("--cancel");
  const CommandResult result = Run(&cluster, args);
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, matchers::Contains("there is no broker 9"));
}

TEST_CASE("if the broker is also a voter, decommission says how to remove it from the quorum", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.quorum.voters.emplace_back().key.id = NodeId(2);
  const auto decommission = [&](const char* id) {
    return Run(&cluster, {"quorate", "brokers", "decommission", id, "--bootstrap-server", "h:1"}).out;
  };
  CHECK_THAT(decommission("2"), matchers::Contains("remove-controller --controller-id 2 --controller-directory-id "));
  CHECK_THAT(decommission("3"), matchers::Contains("unregister --id 3") && !matchers::Contains("remove-controller"));
}

// A clock that advances by several minutes whenever it is read.
class RacingClock final : public Clock {
 public:
  Instant Now() override { return now_ = now_ + absl::Minutes(4); }
  absl::Time WallNow() override { return absl::UnixEpoch(); }

 private:
  Instant now_;
};

TEST_CASE("a command stops waiting for its reassignment if the metadata stays stale", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.moves_make_stale = true;
  RacingClock clock;
  cluster.clock = &clock;
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions = {{0, NodeId(1), 0, 0, {NodeId(1)}, {NodeId(1)}}};
  const CommandResult result = Run(&cluster, {"quorate", "topics", "--bootstrap-server", "h:1", "--alter", "--topic",
                                              "t", "--replication-factor", "2"});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.err, matchers::Contains("the metadata is stale") && matchers::Contains("again to resume"));
}

TEST_CASE("reassign-partitions sets and clears throttles while a broker is down", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.fenced_broker = "3";
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions = {{0, NodeId(1), 0, 0, {NodeId(1)}, {NodeId(1)}}};
  const TempDir dir;
  const std::string path =
      dir.Write("plan.json", R"({"partitions": [{"topic": "t", "partition": 0, "replicas": [3]}]})");
  const auto run = [&](std::vector<std::string> args) {
    args.insert(args.begin(),
                {"kafka-reassign-partitions.sh", "--bootstrap-server", "h:1", "--reassignment-json-file", path});
    CommandResult result = Run(&cluster, args);
    INFO(result.err);
    CHECK(result.exit_code == 0);
    return result;
  };
  const auto& of_broker = cluster.configs[{ConfigResource::Type::kBroker, "1"}];
  CHECK_THAT(run({"--execute", "--throttle", "1000"}).err, matchers::Contains("moves to it can't complete"));
  CHECK(of_broker.size() == 2);
  for (const char* action : {"--verify", "--cancel"}) {
    const CommandResult result = run({action});
    CHECK_THAT(result.out, matchers::Contains("Clearing broker-level throttles on brokers 1,2\n"));
    CHECK(result.err == "warning: broker 3 isn't running, so its throttles are unchanged.\n");
  }
  CHECK(of_broker.empty());
  CHECK(cluster.broker_descriptions == 0);
}

TEST_CASE("--verify names a partition that doesn't exist", "[cli]") {
  FakeCluster cluster;
  const TempDir dir;
  const std::string path =
      dir.Write("plan.json", R"({"partitions": [{"topic": "ORDERS", "partition": 0, "replicas": [1]}]})");
  CHECK_THAT(Run(&cluster, {"kafka-reassign-partitions.sh", "--bootstrap-server", "h:1", "--verify",
                            "--reassignment-json-file", path})
                 .err,
             matchers::Contains("the partition 'ORDERS-0' doesn't exist"));
}

TEST_CASE("--verify with an empty list clears the brokers' throttles", "[cli]") {
  FakeCluster cluster;
  auto& of_broker = cluster.configs[{ConfigResource::Type::kBroker, "2"}];
  of_broker["leader.replication.throttled.rate"] = "5";
  const TempDir dir;
  CHECK(Run(&cluster, {"kafka-reassign-partitions.sh", "--bootstrap-server", "h:1", "--verify",
                       "--reassignment-json-file", dir.Write("none.json", R"({"partitions": []})")})
            .exit_code == 0);
  CHECK(of_broker.empty());
}

TEST_CASE("a change of the replication factor fails if the topic is deleted meanwhile", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.moves_delete_topic = GENERATE(false, true);
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions = {{0, NodeId(1), 0, 0, {NodeId(1)}, {NodeId(1)}}};
  const CommandResult result = Run(&cluster, {"quorate", "topics", "--bootstrap-server", "h:1", "--alter", "--topic",
                                              "t", "--replication-factor", "2"});
  CHECK(result.exit_code == (cluster.moves_delete_topic ? 1 : 0));
  CHECK_THAT(result.out + result.err,
             matchers::Contains(cluster.moves_delete_topic ? "deleted meanwhile" : "of t is 2"));
}

TEST_CASE("if the cluster is too old for reassignments, the error has no irrelevant hints", "[cli]") {
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions = {{0, NodeId(1), 0, 0, {NodeId(1)}, {NodeId(1)}}};
  const auto alter = [&](const absl::Status& refusal) {
    cluster.refusal = refusal;
    return Run(&cluster, {"quorate", "topics", "--bootstrap-server", "h:1", "--alter", "--topic", "t",
                          "--replication-factor", "2"})
        .err;
  };
  CHECK(alter(MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "no such API")) ==
        "error: no such API. Upgrade the nodes that run an older release.\n");
  CHECK(alter(MakeKafkaError(35, "it needs level 4")) == "error: it needs level 4.\n");
}

TEST_CASE("a low replication factor for an internal topic comes with a warning", "[cli]") {
  const std::string name = "__consumer_offsets";
  FakeCluster cluster;
  cluster.brokers_run = true;
  cluster.topics[name].name = name;
  cluster.topics[name].partitions = {{0, NodeId(1), 0, 0, {NodeId(1), NodeId(2)}, {NodeId(1), NodeId(2)}}};
  const CommandResult result = Run(&cluster, {"quorate", "topics", "--bootstrap-server", "h:1", "--alter", "--topic",
                                              name, "--replication-factor", "1"});
  CHECK_THAT(result.err, matchers::Contains("warning: the controller may add replicas"));
}

TEST_CASE("decommission keeps the replication factor if another move starts while it reads the cluster", "[cli]") {
  FakeCluster cluster;
  cluster.brokers = 4;
  cluster.brokers_run = true;
  cluster.configs[{ConfigResource::Type::kBroker, "1"}]["cordoned.log.dirs"] = "*";
  cluster.topics["t"].name = "t";
  cluster.topics["t"].partitions = {{0, NodeId(1), 0, 0, {NodeId(1), NodeId(2)}, {NodeId(1), NodeId(2)}}};
  // The move from broker 1 to broker 4 starts after the first listing, and completes before the second.
  int listings = 0;
  cluster.on_list_reassignments = [&] {
    std::vector<NodeId>& replicas = cluster.topics["t"].partitions[0].replicas;
    replicas = {NodeId(4), NodeId(2)};
    if (++listings == 1) replicas.emplace_back(1);
  };
  const CommandResult result =
      Run(&cluster, {"quorate", "brokers", "decommission", "2", "--dry-run", "--bootstrap-server", "h:1"});
  CHECK(result.exit_code == 0);
  CHECK_THAT(result.out, Catch::Matchers::Matches(R"([\s\S]*t-0\s+4,2\s+4,3\s[\s\S]*)"));
}

}  // namespace
}  // namespace quorate::cli
