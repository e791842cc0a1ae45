// The authorizer hides topics that the user may not describe. Tests that no command treats such a filtered list of
// topics as complete.
#include <string>
#include <vector>

#include "cli/real_cluster.h"
#include "cli/temp_dir.h"
#include "support/catch.h"

namespace quorate::cli::hidden_topics {
namespace {

using matchers::Contains;

// A cluster in which broker 2 has the only replica of the topic "orders". The user "ops" may do everything to the
// cluster resource, to groups and to the topic "seen".
class SecuredCluster : public RealCluster {
 public:
  explicit SecuredCluster(bool allows_uncovered = false)
      : RealCluster({.nodes = 2,
                     .configure =
                         [allows_uncovered](NodeOptions& node) {
                           node.security.authorizer.allow_everyone_if_no_acl_found = allows_uncovered;
                         },
                     .security_protocol = SecurityProtocol::kSaslPlaintext}) {
    const absl::StatusOr<ClientSecurity> user = (*this)->AddUser("ops");
    REQUIRE(user.status() == absl::OkStatus());
    ops_ = *user;
    Output("topics --create --topic orders --replica-assignment 2");
    Output("topics --create --topic seen --replica-assignment 2");
    Output("acls --add --allow-principal User:ops --cluster --topic seen --group *");
  }

  [[nodiscard]] CommandResult RunAsOps(const std::string& line) const { return RunAs(ops_, line); }

 private:
  ClientSecurity ops_;
};

TEST_CASE("If a topic is hidden from the user, no command reports an empty broker or a healthy cluster", "[cli]") {
  const std::string allow_all = "--allow-principal User:ops --operation Describe --topic *";
  const std::string prefixed = " --resource-pattern-type prefixed";
  struct Case {
    bool allows_uncovered;
    std::vector<std::string> acls;
  };
  const std::vector<Case> cases = {
      {false, {}},
      {false, {allow_all, "--deny-principal User:ops --topic orders"}},
      {false, {allow_all, "--deny-principal User:* --topic ord" + prefixed}},
      {true, {"--allow-principal User:other --topic orders"}},
      {true, {"--allow-principal User:ops --topic ord", "--allow-principal User:other --topic ord" + prefixed}},
  };
  const Case& one = cases[GENERATE(size_t{0}, 1, 2, 3, 4)];
  CAPTURE(one.acls);
  const SecuredCluster cluster(one.allows_uncovered);
  for (const std::string& acl : one.acls) cluster.Output("acls --add " + acl);
  const std::string cause = "this user may not describe all topics";
  for (const char* line : {"brokers decommission 2", "brokers decommission 2 --dry-run", "cluster rebalance", "health",
                           "health --output json"}) {
    CAPTURE(line);
    const CommandResult result = cluster.RunAsOps(line);
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.out + result.err, Contains(cause) && Contains("DESCRIBE on the cluster and on all topics"));
  }
  CHECK_THAT(cluster.Output("brokers"), !Contains("cordoned"));
  for (const char* line : {"brokers", "topics --describe --unavailable-partitions", "transactions find-hanging",
                           "cluster unregister --id 2"}) {
    CAPTURE(line);
    const CommandResult result = cluster.RunAsOps(line);
    CHECK(result.exit_code == 0);
    CHECK_THAT(result.err, Contains("warning: ") && Contains(cause));
  }
}

TEST_CASE("DESCRIBE on all topics is enough to check the health and to empty a broker", "[cli]") {
  const SecuredCluster cluster;
  cluster.Output("acls --add --allow-principal User:ops --operation Describe --topic *");
  cluster.Output("acls --add --deny-principal User:other --topic orders");
  cluster.Output("acls --add --deny-principal User:ops --operation Read --topic orders");
  const CommandResult health = cluster.RunAsOps("health --wait 120");
  CHECK(health.out == "The cluster is healthy.\n");
  CHECK_THAT(health.err, !Contains("warning"));
  CHECK(cluster.RunAsOps("brokers").err.empty());
  CHECK_THAT(cluster.RunAsOps("brokers decommission 2").out, Contains("holds no replicas"));
  CHECK_THAT(cluster.Output("topics --describe --topic orders"), Contains("Replicas: 1\t"));

  cluster.Output("acls --add --deny-principal User:ops --operation DescribeConfigs --cluster");
  CHECK_THAT(cluster.RunAsOps("health --wait 120").err, Contains("weren't checked"));
  const CommandResult rebalance = cluster.RunAsOps("cluster rebalance");
  CHECK(rebalance.exit_code == 1);
  CHECK_THAT(rebalance.err, Contains("needs DESCRIBE_CONFIGS"));
}

TEST_CASE("If the user may not throttle a topic, decommission sets no throttle and names the permission", "[cli]") {
  const SecuredCluster cluster;
  cluster.Output("acls --add --allow-principal User:ops --operation Describe --topic *");
  const CommandResult move = cluster.RunAsOps("brokers decommission 2 --throttle 1000000");
  CHECK(move.exit_code == 1);
  CHECK_THAT(move.err, Contains("ALTER_CONFIGS on the topic orders") && Contains("broker 2 stays cordoned") &&
                           !Contains("Moves that have started"));
  CHECK_THAT(cluster.Output("configs --describe --entity-type brokers"), !Contains("throttled"));

  cluster.Output("acls --add --deny-principal User:ops --operation AlterConfigs --cluster");
  CHECK_THAT(cluster.RunAsOps("brokers decommission 2 --cancel").err, Contains("ALTER_CONFIGS on the cluster"));
}

TEST_CASE("A hidden topic is reported as forbidden, not as missing", "[cli]") {
  const SecuredCluster cluster;
  const TempDir dir;
  const std::string plan =
      " --reassignment-json-file " +
      dir.Write("plan.json", R"({"partitions": [{"topic": "orders", "partition": 0, "replicas": [1]}]})");
  const std::string topics = dir.Write("topics.json", R"({"topics": [{"topic": "orders"}]})");
  for (const std::string& line : std::vector<std::string>{
           "consumer-groups --reset-offsets --group g --to-earliest --topic orders",
           "consumer-groups --delete-offsets --group g --topic orders:0",
           "reassign-partitions --verify" + plan,
           "reassign-partitions --execute" + plan,
           "reassign-partitions --cancel" + plan,
           "reassign-partitions --generate --broker-list 1 --topics-to-move-json-file " + topics,
           "topics --alter --topic orders --replication-factor 2 --if-exists",
           "topics --delete --topic orders,x.* --if-exists",
           "topics --describe --topic orders,s.*",
           "get-offsets --topic seen,orders",
       }) {
    CAPTURE(line);
    const CommandResult result = cluster.RunAsOps(line);
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.out + result.err, Contains("this user may not describe 'orders'"));
  }
}

TEST_CASE("The min-ISR filters fail if the user may not read a topic's settings", "[cli]") {
  const SecuredCluster cluster;
  cluster.Output("acls --add --allow-principal User:ops --operation Describe --topic *");
  for (const char* filter : {"--under-min-isr-partitions", "--at-min-isr-partitions"}) {
    CAPTURE(filter);
    const std::string line = std::string("topics --describe ") + filter;
    const CommandResult result = cluster.RunAsOps(line);
    CHECK(result.exit_code == 1);
    CHECK_THAT(result.out + result.err, Contains("DESCRIBE_CONFIGS on the topic"));
    CHECK(cluster.RunAsOps(line + " --topic seen").exit_code == 0);
  }
  CHECK(cluster.RunAsOps("topics --describe --under-replicated-partitions").exit_code == 0);
}

}  // namespace
}  // namespace quorate::cli::hidden_topics
