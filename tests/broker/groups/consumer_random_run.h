// One simulation of a KIP-848 group with random faults, for consumer_random_test.cc and mutants_test.cc.
#ifndef QUORATE_TESTS_BROKER_GROUPS_CONSUMER_RANDOM_RUN_H_
#define QUORATE_TESTS_BROKER_GROUPS_CONSUMER_RANDOM_RUN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "broker/groups/consumer_world.h"

namespace quorate::groups {

struct GroupLife {
  bool settled = false;
  std::vector<std::string> violations;
  std::string description;
  ConsumerWorld::Totals totals;
};

inline GroupLife LiveAsConsumers(uint64_t seed) {
  Xoshiro random(seed * 7919);
  ConsumerWorldOptions options;
  options.seed = seed;
  options.lost_percent = static_cast<int>(random.Below(3)) * 15;
  options.uncommitted_percent = static_cast<int>(random.Below(3)) * 30;
  options.failed_percent = static_cast<int>(random.Below(3)) * 2;
  options.classic_percent = static_cast<int>(random.Below(3)) * 30;
  options.same_topics = random.Below(3) == 0;
  ConsumerWorld world(options);
  for (int step = 0; step < 40; ++step) {
    world.RunFor(absl::Milliseconds(random.Below(step % 8 == 0 ? 60'000 : 4000)));
    world.OneChange();
    if (step % 10 == 0) world.CheckReplay();
  }
  world.Calm();
  for (int wait = 0; wait < 40 && !world.Settled(); ++wait) world.RunFor(absl::Seconds(10));
  world.CheckReplay();
  return {world.Settled(), world.violations(), world.Describe(), world.totals()};
}

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_CONSUMER_RANDOM_RUN_H_
