// Tests that a share session ends with its connection, also behind TestCluster's faults.
#include <string>

#include "cluster/server/test_client.h"
#include "quorate/producer.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"
#include "support/wait.h"
#include "wire/messages/share_fetch.h"
#include "wire/messages/share_groups.h"

namespace quorate {
namespace {

TEST_CASE("A share consumer's disconnect releases its records", "[node]") {
  const std::unique_ptr<TestCluster> cluster =
      TestCluster::Create({.properties = {{"group.share.record.lock.duration.ms", "3600000"},
                                          {"share.coordinator.state.topic.num.partitions", "1"}}})
          .value();
  REQUIRE(cluster->CreateTopic({.name = "jobs", .partitions = 1}).ok());
  const std::unique_ptr<Producer> producer = Producer::Create(cluster->node(1), {}).value();
  const std::string& address = cluster->bootstrap_servers();
  for (const int16_t count : {int16_t{1}, int16_t{2}}) {
    kafka::testing::TestClient worker(static_cast<uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
    const std::string member = std::to_string(count);
    // The heartbeat creates __share_group_state.
    worker.Ask<wire::ShareGroupHeartbeatResponse>(
        wire::ShareGroupHeartbeatRequest{"g", member, 0, std::nullopt, std::vector<std::string>{"jobs"}}, 1);
    wire::ShareFetchRequest fetch;
    fetch.group_id = "g";
    fetch.member_id = member;
    fetch.max_wait_ms = 100;
    fetch.max_records = 1;
    fetch.topics = {{cluster->node(1)->image()->FindTopic("jobs")->id.value(), {{0, {}}}}};
    const auto is_delivered = [&] {
      if (count == 1) producer->Send({.topic = "jobs", .value = "job"}, [](const auto& /*result*/) {});
      const auto response = worker.Ask<wire::ShareFetchResponse>(fetch, 2);
      ++fetch.share_session_epoch;
      if (response.responses.empty()) return false;
      const std::vector<wire::AcquiredRecords>& ranges = response.responses[0].partitions.at(0).acquired_records;
      return !ranges.empty() && ranges[0].delivery_count == count;
    };
    REQUIRE(testing::WaitUntil(is_delivered, absl::Seconds(60)));
  }
}

}  // namespace
}  // namespace quorate
