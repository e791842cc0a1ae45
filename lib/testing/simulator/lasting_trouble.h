// File: testing/simulator/lasting_trouble.h
//
// What isn't mended. When the faults of a run are over, everything is as it should be again, and only then is the
// quorum asked whether it lives. A quorum that can live only then is of little use: disks are slow for weeks, a machine
// never comes back, a link loses what it carries one way until somebody looks at the switch. So some runs keep such
// trouble, as much of it as a healthy majority must be able to live with, and ask the same questions nevertheless.
//
// What stays is a majority of the voters in which everybody hears everybody, with one speed of disks. Who isn't heard
// by the leader, or doesn't hear it, is excused from knowing it and from answering; not from leaving it in peace.
//
// One thread.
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

  // While the nemesis still rages: some machines are gone for good.
  void BuryAMinority();
  // When everything else has been mended.
  void Begin();

  // Whether this node has to know `leader`, and to serve: it is there, it hears it and is heard.
  [[nodiscard]] bool TakesPart(int node, int leader) const;
  // How much longer everything takes.
  [[nodiscard]] absl::Duration Delay() const;
  // What there was of it, by name.
  [[nodiscard]] const std::set<std::string>& kinds() const { return kinds_; }

 private:
  void CutSomeLinks();
  void RaiseFirewalls();
  // Voters that the others can do without, all together.
  std::vector<int> Dispensable();

  Cluster* const cluster_;
  const SimulationPlan& plan_;
  Xoshiro random_;
  std::set<std::string> kinds_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_LASTING_TROUBLE_H_
