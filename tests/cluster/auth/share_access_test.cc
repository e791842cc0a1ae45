// Tests the ACLs and the quotas of a share group's member that may use its group, but only one topic.
#include <string>
#include <vector>

#include "cluster/auth/guarded_cluster.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/share_fetch.h"
#include "wire/messages/share_groups.h"

namespace quorate::node {
namespace {

TEST_CASE("A share group gives out only the topics that its member may read, and within the quota", "[node]") {
  GuardedCluster cluster;
  cluster.Grant("ann", AclOperation::kAll, AclResourceType::kGroup, "g");
  cluster.Grant("ann", AclOperation::kAll, AclResourceType::kTopic, "open");
  const wire::AlterShareGroupOffsetsRequest reset{"g", {{"open", {{0, 0}}}, {"secret", {{0, 0}}}}};
  int node = 0;
  for (int tries = 0;; ++tries) {
    REQUIRE(tries < 100);
    const wire::FindCoordinatorRequest find{"", 0, {"g"}};
    node = std::max(cluster.AskAs<wire::FindCoordinatorResponse>("ann", 1, find).coordinators.at(0).node_id, 1);
    const auto response = cluster.AskAs<wire::AlterShareGroupOffsetsResponse>("node", node, reset);
    if (response.error_code == 0 && response.responses.at(0).partitions.at(0).error_code == 0) break;
    cluster.Await([] { return false; }, absl::Milliseconds(50));
  }
  const auto altered = cluster.AskAs<wire::AlterShareGroupOffsetsResponse>("ann", node, reset).responses;
  CHECK(altered.at(0).partitions.at(0).error_code == 0);
  CHECK(altered.at(1).partitions.at(0).error_code == 29);
  const wire::DeleteShareGroupOffsetsRequest erase{"g", {{"secret"}}};
  CHECK(cluster.AskAs<wire::DeleteShareGroupOffsetsResponse>("ann", node, erase).responses.at(0).error_code == 29);
  const wire::DescribeShareGroupOffsetsRequest describe{{{"g", std::nullopt}}};
  CHECK(cluster.AskAs<wire::DescribeShareGroupOffsetsResponse>("node", node, describe).groups.at(0).topics.size() == 2);
  CHECK(cluster.AskAs<wire::DescribeShareGroupOffsetsResponse>("ann", node, describe).groups.at(0).topics.size() == 1);
  const wire::ShareGroupHeartbeatRequest join{"g", "m", 0, std::nullopt, std::vector<std::string>{"open", "secret"}};
  CHECK(cluster.AskAs<wire::ShareGroupHeartbeatResponse>("ann", node, join).error_code == 29);

  cluster.Limit("ann", kConsumerByteRate, 1000);
  for (const std::string topic : {"secret", "open"}) {
    const int leader = cluster.LeaderOf(topic);
    cluster.AskAs<wire::ProduceResponse>("node", leader, cluster.ProduceTo(topic, 20'000));
    wire::ShareFetchRequest fetch;
    fetch.group_id = "g";
    fetch.member_id = "m";
    fetch.max_wait_ms = 1000;
    fetch.max_records = 1;
    fetch.topics = {{cluster.IdOf(topic), {{0, {}}}}};
    const auto response = cluster.AskAs<wire::ShareFetchResponse>("ann", leader, fetch);
    const wire::ShareFetchResponse::PartitionData& data = response.responses.at(0).partitions.at(0);
    CHECK(data.error_code == (topic == "open" ? 0 : 29));
    CHECK(data.records.empty() == (topic == "secret"));
    CHECK((response.throttle_time_ms > 1000) == (topic == "open"));
  }
}

}  // namespace
}  // namespace quorate::node
