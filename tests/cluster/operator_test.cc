// Tests the commands that an operator uses when a broker is lost permanently. The brokers are real processes.
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "cluster/cluster.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

using matchers::Contains;
using Json = nlohmann::json;

constexpr absl::Duration kOperatorPatience = absl::Seconds(60);

TEST_CASE("An operator can see that a dead broker is fenced and can unregister it", "[cluster]") {
  Cluster cluster(3, 3);
  for (int id = 1; id <= 3; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  const auto run = [&](std::vector<std::string> args) {
    args.insert(args.begin(), Program());
    args.insert(args.end(), {"--bootstrap-server", "localhost:" + std::to_string(cluster.broker_port(1)) +
                                                       ",localhost:" + std::to_string(cluster.broker_port(2))});
    return RunCommand(args);
  };
  CHECK(run({"cluster", "cluster-id"}).text == "Cluster ID: " + cluster.cluster_id() + "\n");
  REQUIRE(run({"topics", "--create", "--topic", "t", "--replica-assignment", "3:1:2,1:2:3"}).exit_code == 0);
  const auto brokers = [&] { return Json::parse(run({"brokers", "--output", "json"}).text, nullptr, false); };
  // Returns broker 3's entry in the list of brokers, or an empty object if the list isn't available.
  const auto state_of_3 = [&] {
    const Json all = brokers();
    return all.is_object() && all["brokers"].size() == 3 ? all["brokers"][2] : Json::object();
  };
  CHECK(WaitUntil([&] { return state_of_3()["leads"] == 1 && state_of_3()["follows"] == 1; }, kOperatorPatience));
  CHECK(state_of_3()["state"] == "running");
  CHECK_THAT(run({"leader-election", "--election-type", "preferred", "--topic", "t", "--partition", "0"}).text,
             Contains("Valid replica already elected for partitions t-0"));

  // Broker 3 dies and restarts. Another broker leads t-0 until a preferred election makes broker 3 the leader again.
  cluster.Kill(3);
  REQUIRE(
      WaitUntil([&] { return state_of_3()["state"] == "fenced" && state_of_3()["leads"] == 0; }, kOperatorPatience));
  CHECK_THAT(run({"cluster", "list-endpoints"}).text, Contains("\tunfenced") && !Contains("\tfenced"));
  CHECK_THAT(run({"cluster", "list-endpoints", "--include-fenced-brokers"}).text, Contains("\tfenced"));
  cluster.Start(3);
  REQUIRE(WaitUntil([&] { return state_of_3()["state"] == "running" && state_of_3()["outOfSync"] == 0; },
                    kOperatorPatience));
  CHECK_THAT(run({"leader-election", "--election-type", "PREFERRED", "--all-topic-partitions"}).text,
             Contains("Successfully completed leader election (PREFERRED) for partitions t-0"));
  CHECK(WaitUntil([&] { return state_of_3()["leads"] == 1; }, kOperatorPatience));

  // Broker 3 dies permanently.
  cluster.Kill(3);
  REQUIRE(WaitUntil([&] { return state_of_3()["state"] == "fenced"; }, kOperatorPatience));
  CHECK(run({"cluster", "unregister", "--id", "3"}).text ==
        "warning: broker 3 strands a replica of t-0, t-1. To replace them, run: quorate brokers decommission 3.\n"
        "Broker 3 is no longer registered.\n");
  CHECK(WaitUntil(
      [&] {
        const Json all = brokers();
        return all.is_object() && all["brokers"].size() == 2;
      },
      kOperatorPatience));
  const CommandOutput again = run({"cluster", "unregister", "--id", "3"});
  CHECK(again.exit_code == 1);
  CHECK_THAT(again.text, Contains("Broker 3 isn't registered"));
}

}  // namespace
}  // namespace quorate::testing
