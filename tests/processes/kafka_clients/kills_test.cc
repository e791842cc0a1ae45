// An idempotent producer writes at a steady rate while the test kills random nodes, singly or all at once. Afterwards
// the topic must hold every acknowledged record, once and in order.
//
// QUORATE_KILLS sets the number of kills; the default is a few. Setting it also prints a table of how long the producer
// had to wait after each kind of kill.
#include <cstdlib>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "cluster/cluster.h"
#include "processes/kafka_clients/gaps.h"
#include "processes/kafka_clients/steady_producer.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

constexpr int kKills = 6;
constexpr int kPartitions = 6;
// These settings shorten librdkafka's backoffs. By default its reconnect backoff grows to ten seconds, which would
// dominate the measured waits.
//
// The test uses these settings only when QUORATE_KILLS is set, because they carry a risk. The client may reach a new
// leader before that broker knows of its election, and librdkafka 2.0 can then stop with an error.
const std::vector<std::string> kWithoutBackoff = {"reconnect.backoff.ms=10", "reconnect.backoff.max.ms=50",
                                                  "retry.backoff.ms=10", "topic.metadata.refresh.fast.interval.ms=10"};

int Kills() {
  int kills = 0;
  const char* wanted = std::getenv("QUORATE_KILLS");
  return wanted != nullptr && absl::SimpleAtoi(wanted, &kills) ? kills : kKills;
}

std::vector<int> DrawVictims(std::mt19937* random) {
  if ((*random)() % 10 == 0) return {1, 2, 3};
  return {static_cast<int>((*random)() % 3) + 1};
}

std::string KindOf(Cluster& cluster, const std::vector<int>& victims) {
  if (victims.size() > 1) return "all killed";
  return cluster.WaitForLeader() == NodeId(victims[0]) ? "active controller killed" : "broker killed";
}

TEST_CASE("An idempotent producer's records are stored once and in order while nodes are killed", "[clients]") {
  if (!HaveSteadyProducer()) return;
  // Disable the crash-loop backoff, because the repeated kills are intended.
  Cluster cluster(3, 3, "quorate.start.backoff.max.ms=0\n");
  for (int id = 1; id <= 3; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  NewTopic topic;
  topic.name = "kills";
  topic.partitions = kPartitions;
  topic.replication_factor = 3;
  const absl::Status created = cluster.Create(topic, {1, 2, 3});
  INFO(created.ToString());
  REQUIRE(created.ok());
  REQUIRE(cluster.WaitUntilKnown("kills", {1, 2, 3}));

  const bool measures = std::getenv("QUORATE_KILLS") != nullptr;
  SteadyProducer producer(cluster, "kills", 500, measures ? kWithoutBackoff : std::vector<std::string>());
  Gaps gaps;
  std::mt19937 random(20261219);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same kills each time
  for (int kill = 0; kill < Kills(); ++kill) {
    CAPTURE(kill);
    producer.AwaitMore(kPartitions * 10);
    const std::vector<int> victims = DrawVictims(&random);
    gaps.Note(KindOf(cluster, victims));
    for (int id : victims) cluster.Kill(id);
    if (victims.size() == 1) {
      producer.AwaitMore(kPartitions * 10);
      gaps.Note("one started again");
    }
    const Instant began = SystemClock()->Now();
    for (int id : victims) cluster.Start(id);
    REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
    gaps.NoteWhole(SystemClock()->Now() - began);
  }
  producer.AwaitMore(kPartitions * 10);
  const std::string result = producer.Finish();
  if (std::getenv("QUORATE_KILLS") != nullptr) {
    WARN(Kills() << " kills: " << result << gaps.Report(producer.output()));
  }
}

// A dead broker must leave the ISRs quickly, because each acks=all write waits for every ISR member. A dead leader's
// followers notice its death when their fetches fail. This test kills a broker that leads no partition, so no follower
// can notice its death that way.
TEST_CASE("A broker that leads no partition leaves the ISRs as soon as it dies", "[clients]") {
  Cluster cluster(3, 3, "broker.session.timeout.ms=300000\n");
  for (int id = 1; id <= 3; ++id) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService({1, 2, 3}));
  REQUIRE(cluster.Create("one", {1, 2, 3}, 3).ok());
  const auto partition = [&](AdminClient& admin) {
    const auto topics = admin.DescribeTopics(std::vector<std::string>{"one"});
    return topics.ok() && topics->front().partitions.size() == 1 ? topics->front().partitions[0]
                                                                 : PartitionDescription();
  };
  const NodeId leader = partition(*cluster.Admin({1, 2, 3})).leader;
  REQUIRE(leader != kNoNode);
  const int victim = leader.value() % 3 + 1;  // a follower of the topic's only partition
  const std::unique_ptr<AdminClient> survivors = cluster.Admin({leader.value()});
  cluster.Kill(victim);
  CHECK(WaitUntil([&] { return partition(*survivors).isr.size() == 2; }, absl::Seconds(30)));
}

}  // namespace
}  // namespace quorate::testing
