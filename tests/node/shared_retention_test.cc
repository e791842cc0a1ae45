// Tests brokers whose files disagree on how long records are kept.
#include <map>
#include <memory>
#include <string>

#include "node/records_fixture.h"

namespace quorate::node {
namespace {

using FileLines = std::map<std::string, std::string>;

// Broker 1 has the only replica. Broker 2 starts once the partition is open.
size_t RecordsAfterEightDays(const FileLines& of_leader, const FileLines& of_other) {
  RecordsCluster cluster(1, 1, 1);
  cluster.Configure([](NodeOptions& options) { options.broker.retention_check_interval = absl::Seconds(1); });
  cluster.At(1).options.properties.insert(of_leader.begin(), of_leader.end());
  cluster.At(2).options.properties.insert(of_other.begin(), of_other.end());
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.Create(1, "orders", 1, 1).ok());
  REQUIRE(cluster.Send(*cluster.MakeProducer(1), {.topic = "orders", .key = "k", .value = "v"}).ok());
  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  cluster.executor().RunFor(absl::Minutes(1));  // a record counts as appended when it reaches its segment
  cluster.clock().Advance(absl::Hours(8 * 24));
  cluster.executor().RunFor(absl::Minutes(2));
  return cluster.ReadAll(*cluster.MakeConsumer(1), {"orders", 0}).size();
}

TEST_CASE("A broker whose file names no retention keeps what another broker's file keeps") {
  CHECK(RecordsAfterEightDays({}, {}) == 0);
  CHECK(RecordsAfterEightDays({}, {{"log.retention.hours", "-1"}}) == 1);
  CHECK(RecordsAfterEightDays({}, {{"log.retention.hours", "720"}}) == 1);
  CHECK(RecordsAfterEightDays({}, {{"log.retention.hours", "180"}}) == 0);
  CHECK(RecordsAfterEightDays({}, {{"log.cleanup.policy", "compact"}}) == 1);
}

TEST_CASE("A broker obeys the retention in its own file") {
  CHECK(RecordsAfterEightDays({{"log.retention.hours", "168"}}, {{"log.retention.ms", "-1"}}) == 0);
  CHECK(RecordsAfterEightDays({{"log.cleanup.policy", "delete"}}, {{"log.cleanup.policy", "compact"}}) == 0);
}

}  // namespace
}  // namespace quorate::node
