// File: testing/simulator/lasting_trouble.h
//
// Faults that are never repaired. Normally a simulation repairs every fault before it checks that the quorum is live.
// But a real quorum must stay live while faults persist: disks stay slow for weeks, a machine never comes back, or a
// link drops packets in one direction. So some simulations make the same liveness checks with faults still in place.
// They keep only faults that a healthy majority must tolerate.
//
// A fully connected majority of the voters always remains, with equally fast disks. A node that is cut off from the
// leader doesn't have to know the leader or serve clients. It must not disrupt the leader, though.
// Calls must all come from one thread.
#ifndef QUORATE_TESTING_SIMULATOR_LASTING_TROUBLE_H_
#define QUORATE_TESTING_SIMULATOR_LASTING_TROUBLE_H_

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "testing/simulator/cluster.h"
#include "testing/simulator/plan.h"

namespace quorate::testing::simulator {

class LastingTrouble {
 public:
  LastingTrouble(Cluster* cluster, const SimulationPlan& plan)
      : cluster_(cluster), plan_(plan), random_(plan.seed * 31 + 6) {}

  // Removes a minority of the machines permanently. Call it while faults are still being injected.
  void BuryAMinority();
  // Call when all other faults have been repaired.
  void Begin();

  // Returns true if `node` is up and connected to `leader` in both directions. Only such a node is required to know the
  // leader and serve clients.
  [[nodiscard]] bool TakesPart(int node, int leader) const;
  // The extra time that liveness checks must allow for the slow disks.
  [[nodiscard]] absl::Duration Delay() const;
  // The names of the lasting faults in this run.
  [[nodiscard]] const std::set<std::string>& kinds() const { return kinds_; }

 private:
  void CutSomeLinks();
  void RaiseFirewalls();
  // Voters that the quorum can lose all at once.
  std::vector<int> Dispensable();

  Cluster* const cluster_;
  const SimulationPlan& plan_;
  Xoshiro random_;
  std::set<std::string> kinds_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_LASTING_TROUBLE_H_
