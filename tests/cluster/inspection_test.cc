// Tests `quorate log-dirs`, and `quorate consumer-groups` with groups on the consumer protocol (KIP-848). Both commands
// need a real broker. Their output must match the output of Kafka's tools.
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "cluster/cluster.h"
#include "cluster/server/test_client.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"
#include "wire/errors.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/find_coordinator.h"

namespace quorate::testing {
namespace {

using matchers::Contains;
using Json = nlohmann::json;

CommandOutput Ask(const Cluster& cluster, const std::string& command, std::vector<std::string> more) {
  more.insert(more.begin(),
              {Program(), command, "--bootstrap-server", "localhost:" + std::to_string(cluster.broker_port(1))});
  return RunCommand(more);
}

TEST_CASE("log-dirs shows what is on the disks of the brokers", "[cluster]") {
  Cluster cluster(1, 1);
  cluster.Start(1);
  REQUIRE(cluster.WaitUntilInService({1}));
  REQUIRE(cluster.Create("mail", {1}).ok());
  REQUIRE(cluster.Create("post", {1}).ok());

  const auto partitions = [&](const std::string& topics) {
    const CommandOutput output =
        Ask(cluster, "log-dirs", {"--describe", "--output", "json", "--topic-list", topics, "--broker-list", "1"});
    INFO(output.text);
    REQUIRE(output.exit_code == 0);
    const Json json = Json::parse(output.text);
    REQUIRE(json["brokers"].size() == 1);
    CHECK(json["brokers"][0]["broker"] == 1);
    REQUIRE(json["brokers"][0]["logDirs"].size() == 1);
    CHECK(json["brokers"][0]["logDirs"][0]["error"].is_null());
    std::string names;
    for (const Json& partition : json["brokers"][0]["logDirs"][0]["partitions"]) {
      names += std::string(partition["partition"]) + " ";
    }
    return names;
  };
  // The broker learns of a new topic a moment after its creation.
  CHECK(WaitUntil([&] { return partitions("mail,post") == "mail-0 post-0 "; }, absl::Seconds(30)));
  CHECK(partitions("post") == "post-0 ");

  const CommandOutput human = Ask(cluster, "log-dirs", {"--describe"});
  CHECK(human.exit_code == 0);
  CHECK_THAT(human.text, Contains("Querying brokers for log directories information\n"
                                  "Received log directory information from brokers 1\n{\"version\":1,\"brokers\":["));
  const CommandOutput strange = Ask(cluster, "log-dirs", {"--describe", "--broker-list", "1,7"});
  CHECK(strange.exit_code == 1);
  CHECK_THAT(strange.text, Contains("The given brokers do not exist: 7. Current existent brokers: 1"));
}

TEST_CASE("consumer-groups describes groups on the consumer protocol (KIP-848)", "[cluster]") {
  Cluster cluster(1, 1);
  cluster.Start(1);
  REQUIRE(cluster.WaitUntilInService({1}));
  REQUIRE(cluster.Create("mail", {1}).ok());

  // A member on the consumer protocol (KIP-848). It stays in the group until its session expires.
  kafka::testing::TestClient member(static_cast<uint16_t>(cluster.broker_port(1)));
  wire::ConsumerGroupHeartbeatRequest join;
  join.group_id = "new";
  join.member_id = "0123456789012345678901";
  join.rebalance_timeout_ms = 60'000;
  join.subscribed_topic_names = {"mail"};
  join.topic_partitions.emplace();
  // The group needs the offsets topic, which the first FindCoordinator request creates.
  wire::FindCoordinatorRequest find;
  find.coordinator_keys = {join.group_id};
  int16_t error = -1;
  const bool joined = WaitUntil(
      [&] {
        member.Ask<wire::FindCoordinatorResponse>(find, 4);
        error = member.Ask<wire::ConsumerGroupHeartbeatResponse>(join, 1).error_code;
        return error == wire::kNone;
      },
      absl::Seconds(60));
  CAPTURE(error);
  REQUIRE(joined);

  const auto describe = [&](std::vector<std::string> more) {
    more.insert(more.begin(), {"--describe", "--group", "new"});
    return Ask(cluster, "consumer-groups", more);
  };
  CommandOutput state;
  const bool assigned = WaitUntil(
      [&] {
        state = describe({"--state", "--verbose"});
        return state.text.find("Stable") != std::string::npos;
      },
      absl::Seconds(60));
  INFO(state.text);
  CHECK(assigned);
  CHECK_THAT(state.text, Contains("GROUP-EPOCH") && Contains("uniform"));
  const CommandOutput members = describe({"--members", "--verbose"});
  CHECK(members.exit_code == 0);
  CHECK_THAT(members.text, Contains(join.member_id) && Contains("mail:0"));
  const CommandOutput offsets = describe({});
  CHECK(offsets.exit_code == 0);
  CHECK_THAT(offsets.text, Contains("mail") && Contains(join.member_id));
}

}  // namespace
}  // namespace quorate::testing
