// The state that all parts of the group simulation (World, in world.h) share: the clock, the random generator and the
// topic.
#ifndef QUORATE_TESTS_BROKER_GROUPS_STAGE_H_
#define QUORATE_TESTS_BROKER_GROUPS_STAGE_H_

#include <cstdint>
#include <map>

#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "broker/groups/coordinator.h"
#include "broker/groups/topics.h"
#include "support/agenda.h"

namespace quorate::groups {

struct WorldOptions {
  uint64_t seed = 1;
  int members = 3;
  int partitions = 5;
  int static_members = 1;  // the first `static_members` members are static
  int fail_permille = 0;   // the chance that an append fails
  absl::Duration delay_max = absl::Milliseconds(20);
  absl::Duration append_max = absl::Milliseconds(10);
  absl::Duration initial_rebalance_delay = absl::ZeroDuration();
};

// Counts the events of one simulation.
struct WorldTotals {
  int generations = 0;
  int commits = 0;
  int fenced = 0;  // requests that were refused because the member id or the generation was stale
  int coordinators = 0;
  int replays_compared = 0;
};

using OffsetByPartition = std::map<int32_t, int64_t>;

struct Stage : testing::Agenda {
  explicit Stage(const WorldOptions& given) : options(given), random(given.seed) {
    topics.Create("t", options.partitions);
  }

  absl::Duration Below(absl::Duration max) {
    return absl::Microseconds(random.Below(static_cast<uint64_t>(absl::ToInt64Microseconds(max)) + 1));
  }

  Now Time() const { return {.time = now(), .wall_ms = 1'000'000 + now().nanos() / 1'000'000}; }

  WorldOptions options;
  Xoshiro random;
  Topics topics;
  WorldTotals totals;
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_STAGE_H_
