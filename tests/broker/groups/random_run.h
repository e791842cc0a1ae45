// LiveOnce() runs one random simulation of a classic group. Members join, crash, leave and stall, and appends to the
// coordinator's log fail. Then the faults stop, and the group must converge.
#ifndef QUORATE_TESTS_BROKER_GROUPS_RANDOM_RUN_H_
#define QUORATE_TESTS_BROKER_GROUPS_RANDOM_RUN_H_

#include <string>
#include <vector>

#include "broker/groups/world.h"

namespace quorate::groups {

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
  options.members = static_cast<int>(1 + random.Below(5));
  options.partitions = static_cast<int>(1 + random.Below(8));
  options.static_members = static_cast<int>(random.Below(3));
  options.fail_permille = static_cast<int>(random.Below(3) * 20);
  options.delay_max = absl::Milliseconds(1 + random.Below(200));
  options.append_max = absl::Milliseconds(1 + random.Below(100));
  options.initial_rebalance_delay = absl::Milliseconds(random.Below(2) * 3000);
  return options;
}

inline void OneFault(World& world, Xoshiro& random, int members) {
  const int member = static_cast<int>(random.Below(static_cast<uint64_t>(members)));
  switch (random.Below(8)) {
    case 0:
    case 1:
    case 2:
      if (!world.members().alive(member)) return world.members().StartMember(member);
      return world.members().SuspendMember(member);
    case 3:
      if (world.members().alive(member)) world.members().CrashMember(member);
      return;
    case 4:
      if (world.members().alive(member)) world.members().StopMember(member);
      return;
    case 5:
      // Restart the member at once, while the coordinator still lists its old member id.
      if (world.members().alive(member)) world.members().CrashMember(member);
      return world.members().StartMember(member);
    case 6:
      return world.members().AskForStrayId();
    case 7:
      return world.members().DeleteOffset();
  }
}

inline Life LiveOnce(uint64_t seed) {
  const WorldOptions options = PlanLife(seed);
  Xoshiro random(seed);
  World world(options);
  for (int step = 0; step < 40; ++step) {
    world.RunFor(absl::Milliseconds(random.Below(step % 8 == 0 ? 20'000 : 3000)));
    OneFault(world, random, options.members);
    world.host().CheckReplay();
  }
  world.StopFailing();
  for (int member = 0; member < options.members; ++member) {
    if (!world.members().alive(member)) world.members().StartMember(member);
  }
  Life life;
  // A member exits when it is fenced, so each iteration restarts the members that have exited.
  for (int i = 0; i < 30 && !life.settled; ++i) {
    life.settled = world.RunUntil([&] { return world.members().Settled(); }, absl::Seconds(10));
    for (int member = 0; member < options.members; ++member) {
      if (!world.members().alive(member)) world.members().StartMember(member);
    }
  }
  world.RunFor(absl::Seconds(40));
  world.host().CheckTheEnd();
  life.violations = world.violations();
  life.description = world.Describe();
  life.totals = world.totals();
  return life;
}

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_RANDOM_RUN_H_
