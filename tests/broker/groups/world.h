// Simulates a classic group in virtual time. The simulation has the group's members, a network with delays, and a
// broker that appends the coordinator's records to a log. When an append fails, the broker discards the coordinator,
// and a new coordinator loads the log.
//
// The invariant checker requires at every moment:
//   - a fetched offset is never lower than the last acknowledged commit
//   - no partition belongs to two members of one generation
//   - every request is answered exactly once
//   - a coordinator that loads the log, whole or compacted, has the same state as the running one
// After the faults have stopped, all members must reach the same generation, and each partition must have one owner.
#ifndef QUORATE_TESTS_BROKER_GROUPS_WORLD_H_
#define QUORATE_TESTS_BROKER_GROUPS_WORLD_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "broker/groups/world_host.h"
#include "broker/groups/world_members.h"

namespace quorate::groups {

class World {
 public:
  using Totals = WorldTotals;

  explicit World(const WorldOptions& options) : stage_(options) {}

  void RunFor(absl::Duration time) { stage_.RunFor(time); }
  bool RunUntil(const std::function<bool()>& done, absl::Duration time) { return stage_.RunUntil(done, time); }

  WorldHost& host() { return host_; }
  WorldMembers& members() { return members_; }
  void StopFailing() { stage_.options.fail_permille = 0; }

  [[nodiscard]] const std::vector<std::string>& violations() const { return referee_.violations(); }
  [[nodiscard]] std::string Describe() const { return host_.Describe() + members_.Describe(); }
  [[nodiscard]] const Totals& totals() const { return stage_.totals; }

 private:
  Stage stage_;
  WorldReferee referee_{stage_};
  WorldHost host_{stage_, referee_};
  WorldMembers members_{stage_, host_};
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_WORLD_H_
