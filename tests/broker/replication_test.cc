// Replication between brokers: the ordinary ways, one by one, and then random lives.
#include "broker/replication_lives.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

void MustSettle(ReplicasCluster& cluster) {
  const bool settled = cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(10));
  INFO(cluster.Describe());
  REQUIRE(settled);
  cluster.referee().CheckTheEnd();
  REQUIRE(cluster.referee().violations() == std::vector<std::string>());
}

TEST_CASE("Records are on all brokers before they are acknowledged, and all show them") {
  ReplicasCluster cluster({});
  for (int i = 0; i < 50; ++i) {
    for (int producer = 0; producer < 3; ++producer) cluster.clients().Produce(producer);
    cluster.RunFor(absl::Milliseconds(20));
  }
  MustSettle(cluster);
  CHECK(cluster.totals().acknowledged > 100);
}

TEST_CASE("A broker loses its power while it leads: the others go on, and it comes back into the ISR") {
  ReplicasCluster cluster({});
  for (int i = 0; i < 100; ++i) {
    for (int producer = 0; producer < 3; ++producer) cluster.clients().Produce(producer);
    cluster.RunFor(absl::Milliseconds(20));
    const int leader = cluster.controller().Partition(0).leader.value();
    if (i == 30) cluster.Crash(leader, testing::Survival::kNone);
    for (int id = 1; id <= 3 && i == 70; ++id) {
      if (!cluster.alive(id)) cluster.Start(id);
    }
  }
  MustSettle(cluster);
  CHECK(cluster.totals().elections > 0);
}

// Of the time, the producer's own pause takes up to 60 ms, and the news of an election up to 20.
TEST_CASE("A leader dies, and its followers go on under the next one long before its session ends") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    ReplicasCluster cluster({.seed = seed, .partitions = 1, .producers = 1});
    const auto produce_until = [&](int64_t acknowledged, absl::Duration time) {
      return cluster.RunUntil(
          [&] {
            cluster.clients().Produce(0);
            return cluster.totals().acknowledged >= acknowledged;
          },
          time);
    };
    REQUIRE(produce_until(50, absl::Seconds(5)));
    cluster.Crash(cluster.controller().Partition(0).leader.value(), testing::Survival::kAll);
    cluster.RunFor(absl::Milliseconds(5));  // what it said last arrives
    INFO("seed " << seed);
    CHECK(produce_until(cluster.totals().acknowledged + 1, absl::Milliseconds(150)));
  }
}

TEST_CASE("All brokers lose their power at once, and nothing that was acknowledged is lost") {
  ReplicasCluster cluster({});
  for (int i = 0; i < 60; ++i) {
    for (int producer = 0; producer < 3; ++producer) cluster.clients().Produce(producer);
    cluster.RunFor(absl::Milliseconds(5));
  }
  for (int id = 1; id <= 3; ++id) cluster.Crash(id, testing::Survival::kNone);
  cluster.RunFor(absl::Seconds(1));
  for (int id = 1; id <= 3; ++id) cluster.Start(id);
  MustSettle(cluster);
}

TEST_CASE("random lives of a few brokers keep every promise and end in peace") {
  ReplicasCluster::Totals totals;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const Life life = LiveOnce(PlanLife(seed));
    INFO("seed " << seed);
    INFO(life.description);
    REQUIRE(life.violations == std::vector<std::string>());
    REQUIRE(life.settled);
    totals.acknowledged += life.totals.acknowledged;
    totals.elections += life.totals.elections;
    totals.isr_changes += life.totals.isr_changes;
  }
  // Lives in which nothing happens would test nothing.
  CHECK(totals.acknowledged > 5000);
  CHECK(totals.elections > 200);
  CHECK(totals.isr_changes > 200);
}

// The first seed whose life breaks a promise; 0: none does.
uint64_t FindBreak(bool ClusterOptions::*mistake) {
  for (uint64_t seed = 1; seed <= 2000; ++seed) {
    ClusterOptions options = PlanLife(seed);
    options.*mistake = true;
    if (!LiveOnce(options).violations.empty()) return seed;
  }
  return 0;
}

TEST_CASE("random lives notice brokers that answer before they have synced, and followers with another history") {
  CHECK(FindBreak(&ClusterOptions::answers_before_sync) != 0);
  CHECK(FindBreak(&ClusterOptions::fetches_blindly) != 0);
}

// Some minutes: test_broker "[long]".
TEST_CASE("many more random lives of brokers", "[.][long]") {
  for (uint64_t seed = 201; seed <= 10'000; ++seed) {
    const Life life = LiveOnce(PlanLife(seed));
    INFO("seed " << seed);
    INFO(life.description);
    REQUIRE(life.violations == std::vector<std::string>());
    REQUIRE(life.settled);
  }
}

}  // namespace
}  // namespace quorate::broker
