// One random life of a few brokers: work and faults, then quiet, in which everything must come right.
#ifndef QUORATE_TESTS_BROKER_REPLICATION_LIVES_H_
#define QUORATE_TESTS_BROKER_REPLICATION_LIVES_H_

#include <string>
#include <vector>

#include "broker/replicas_cluster.h"

namespace quorate::broker {

struct Life {
  std::vector<std::string> violations;
  bool settled = false;
  std::string description;
  ReplicasCluster::Totals totals;
};

inline ClusterOptions PlanLife(uint64_t seed) {
  Xoshiro random(seed * 7919);
  ClusterOptions options;
  options.seed = seed;
  options.brokers = static_cast<int>(2 + random.Below(3));
  options.partitions = static_cast<int>(1 + random.Below(3));
  options.producers = static_cast<int>(1 + random.Below(4));
  options.min_insync_replicas = static_cast<int>(1 + random.Below(2));
  options.break_permille = static_cast<int>(random.Below(3) * 10);
  options.delay_max = absl::Microseconds(100 + random.Below(10'000));
  options.disk_max = absl::Microseconds(100 + random.Below(5'000));
  options.metadata_delay_max = absl::Microseconds(1000 + random.Below(60'000));
  options.lag_time_max = absl::Milliseconds(200 + random.Below(600));
  if (random.Below(2) == 0) options.idle_steps = static_cast<int>(random.Below(20));
  return options;
}

inline void OneFault(ReplicasCluster& cluster, Xoshiro& random, int brokers) {
  const int id = static_cast<int>(1 + random.Below(static_cast<uint64_t>(brokers)));
  const int other = static_cast<int>(random.Below(static_cast<uint64_t>(brokers) + 1));  // 0: the controller
  const testing::Survival survival = random.Below(3) == 0 ? testing::Survival::kAll : testing::Survival::kRandom;
  switch (random.Below(8)) {
    case 0:
    case 1:
      if (cluster.alive(id)) cluster.Crash(id, survival);
      return;
    case 2:
    case 3:
    case 4:
      if (!cluster.alive(id)) cluster.Start(id);
      return;
    case 5:
      cluster.CutLink(id, other);
      return;
    case 6:
      cluster.HealLinks();
      return;
    case 7:
      cluster.controller().NewController();
      return;
  }
}

inline Life LiveOnce(const ClusterOptions& options) {
  Xoshiro random(options.seed);
  ReplicasCluster cluster(options);
  for (int step = 0; step < options.idle_steps; ++step) {
    cluster.RunFor(absl::Milliseconds(random.Below(600)));
    OneFault(cluster, random, options.brokers);
  }
  for (int step = 0; step < 50; ++step) {
    cluster.RunFor(absl::Milliseconds(random.Below(step % 10 == 9 ? 1000 : 60)));
    for (int producer = 0; producer < options.producers; ++producer) {
      if (random.Below(2) == 0) cluster.clients().Produce(producer);
    }
    cluster.clients().Consume(static_cast<int>(1 + random.Below(static_cast<uint64_t>(options.brokers))));
    if (random.Below(4) == 0) OneFault(cluster, random, options.brokers);
  }
  cluster.HealLinks();
  cluster.StopBreaking();
  for (int id = 1; id <= options.brokers; ++id) {
    if (!cluster.alive(id)) cluster.Start(id);
  }
  Life life;
  life.settled = cluster.RunUntil([&] { return cluster.Settled(); }, absl::Seconds(20));
  cluster.referee().CheckTheEnd();
  life.violations = cluster.referee().violations();
  life.description = cluster.Describe();
  life.totals = cluster.totals();
  return life;
}

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_REPLICATION_LIVES_H_
