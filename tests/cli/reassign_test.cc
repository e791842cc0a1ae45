// The arguments and files of the commands that move replicas. tests/operations/grow.py runs them against real nodes.
#include "cli/admin/replica_moves.h"
#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

// The error of a command line that must fail before it calls the cluster.
std::string RefusalOf(std::vector<std::string> args) {
  args.insert(args.begin(), "quorate");
  args.insert(args.end(), {"--bootstrap-server", "localhost:9092"});
  FakeCluster cluster;
  const CommandResult result = Run(&cluster, args);
  CHECK(result.exit_code == 1);
  CHECK(cluster.calls == 0);
  return result.err;
}

TEST_CASE("a wrong reassignment file is refused with its cause", "[cli]") {
  const auto [entries, cause] = GENERATE(table<std::string, std::string>({
      {"", "has no list of partitions"},
      {"\n{", "line 2"},
      {R"({"topic": "t", "partition": 0})", "isn't like"},
      {R"({"topic": "t", "partition": 0, "replicas": []})", "isn't like"},
      {R"({"topic": "t", "partition": 0, "replicas": [4294967297]})", "isn't like"},
      {R"({"topic": "t", "partition": 0, "replicas": [1, 1]})", "names a broker twice"},
      {R"({"topic": "t", "partition": 0, "replicas": [1]}, {"topic": "t", "partition": 0, "replicas": [2]})",
       "listed twice"},
  }));
  const TempDir dir;
  const std::string path = dir.Write("plan.json", "\xEF\xBB\xBF{\"partitions\": [" + entries + "]}");
  CHECK_THAT(RefusalOf({"reassign-partitions", "--execute", "--reassignment-json-file", path}), Catch::Contains(cause));
}

TEST_CASE("options that don't fit a move are refused", "[cli]") {
  using Catch::Contains;
  CHECK_THAT(RefusalOf({"reassign-partitions", "--list", "--verify"}), Contains("exactly one action"));
  CHECK_THAT(RefusalOf({"reassign-partitions", "--execute"}), Contains("--reassignment-json-file"));
  CHECK_THAT(RefusalOf({"reassign-partitions", "--list", "--throttle", "5"}), Contains("--execute only"));
  CHECK_THAT(RefusalOf({"brokers", "decommission"}), Contains("ID"));
  CHECK_THAT(RefusalOf({"cluster", "rebalance", "--throttle", "0"}), Contains("whole number"));
  CHECK_THAT(RefusalOf({"topics", "--delete", "--topic", "t", "--dry-run"}), Contains("--replication-factor only"));
  CHECK_THAT(RefusalOf({"topics", "--alter", "--topic", "t", "--partitions", "2", "--replication-factor", "2"}),
             Contains("two commands"));
}

TEST_CASE("the warning of an unregistration names the stranded partitions, and those that are offline", "[cli]") {
  std::vector<TopicDescription> topics(1);
  topics[0].name = "t";
  topics[0].partitions = {{0, NodeId(2), 0, 0, {NodeId(1), NodeId(2)}, {NodeId(2)}},
                          {1, kNoNode, 0, 0, {NodeId(1)}, {}},
                          {2, NodeId(2), 0, 0, {NodeId(2)}, {NodeId(2)}}};
  CHECK_THAT(DescribeStranded(NodeId(1), topics),
             Catch::Contains("a replica of t-0, t-1. No other replica is in sync for t-1. "));
  CHECK(DescribeStranded(NodeId(3), topics).empty());
}

}  // namespace
}  // namespace quorate::cli
