// Simulates one partition with a random seed. Clients first write while faults occur. Then the faults stop, and the
// replicas must converge.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_RANDOM_RUN_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_RANDOM_RUN_H_

#include <string>
#include <vector>

#include "cluster/partition/world.h"

namespace quorate::partition {

struct Life {
  std::vector<std::string> violations;
  bool settled = false;
  std::string description;
  World::Totals totals;
};

inline WorldOptions PlanLife(uint64_t seed) {
  Xoshiro random(seed * 7919);
  WorldOptions options;
  options.seed = seed;
  options.replicas = static_cast<int>(1 + random.Below(4));
  options.producers = static_cast<int>(1 + random.Below(4));
  options.min_insync_replicas = static_cast<int>(1 + random.Below(2));
  options.drop_permille = static_cast<int>(random.Below(3) * 50);
  options.delay_max = absl::Microseconds(100 + random.Below(20'000));
  options.disk_max = absl::Microseconds(100 + random.Below(15'000));
  options.metadata_delay_max = absl::Microseconds(1000 + random.Below(60'000));
  options.lag_time_max = absl::Milliseconds(100 + random.Below(600));
  options.deletes_records = random.Below(4) == 0;
  return options;
}

inline void OneFault(World& world, Xoshiro& random, int replicas) {
  const int id = static_cast<int>(1 + random.Below(static_cast<uint64_t>(replicas)));
  const int other = static_cast<int>(1 + random.Below(static_cast<uint64_t>(replicas)));
  switch (random.Below(9)) {
    case 0:
    case 1:
      if (world.alive(id)) world.brokers().Crash(id);
      return;
    case 2:
    case 3:
      if (!world.alive(id)) world.brokers().Start(id);
      return;
    case 4:
      world.CutLink(id, other);
      return;
    case 5:
      world.HealLinks();
      return;
    case 6:
      world.brokers().MoveLeadership();
      return;
    case 7:
      world.brokers().Fence(id);
      return;
    case 8:
      world.brokers().BounceNextLeader();
      return;
  }
}

inline Life LiveOnce(uint64_t seed) {
  const WorldOptions options = PlanLife(seed);
  Xoshiro random(seed);
  World world(options);
  for (int step = 0; step < 60; ++step) {
    world.RunFor(absl::Milliseconds(random.Below(step % 10 == 0 ? 600 : 40)));
    for (int producer = 0; producer < options.producers; ++producer) {
      if (random.Below(2) == 0) world.clients().Produce(producer);
    }
    if (random.Below(3) == 0) OneFault(world, random, options.replicas);
    if (options.deletes_records && random.Below(8) == 0) world.clients().DeleteRecords();
  }
  world.HealLinks();
  world.StopDropping();
  for (int id = 1; id <= options.replicas; ++id) {
    if (!world.alive(id)) world.brokers().Start(id);
  }
  Life life;
  life.settled = world.RunUntil([&] { return world.Settled(); }, absl::Seconds(20));
  world.referee().CheckTheEnd();
  life.violations = world.referee().violations();
  life.description = world.Describe();
  life.totals = world.totals();
  return life;
}

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_RANDOM_RUN_H_
