// File: testing/simulator/fault_target.h
//
// Holds the state that all fault injectors share (nemesis.h): the cluster and one random source. FaultTarget also
// schedules the injectors' delayed tasks, such as healing a network link. It skips these tasks once `ended` is set.
//
// Calls must all come from one thread.
#ifndef QUORATE_TESTING_SIMULATOR_FAULT_TARGET_H_
#define QUORATE_TESTING_SIMULATOR_FAULT_TARGET_H_

#include <cstdint>
#include <utility>

#include "testing/simulator/cluster.h"
#include "testing/simulator/plan.h"

namespace quorate::testing::simulator {

struct FaultTarget {
  void After(int64_t milliseconds, int node, Task task) {
    cluster->scheduler().After(absl::Milliseconds(milliseconds), EventKind::kFault, node,
                               [this, task = std::move(task)]() mutable {
                                 if (!ended) std::move(task)();
                               });
  }

  void CutFor(int from, int to, int64_t milliseconds) {
    SimNetwork& network = cluster->network();
    if (from == to || network.IsCut(from, to)) return;
    network.Cut(from, to, true);
    After(milliseconds, from, [this, from, to] { cluster->network().Cut(from, to, false); });
  }

  void Isolate(int node, int64_t milliseconds) {
    for (int peer = 0; peer < cluster->size(); ++peer) {
      CutFor(node, peer, milliseconds);
      CutFor(peer, node, milliseconds);
    }
  }

  Cluster* const cluster;
  const SimulationPlan& plan;
  Xoshiro random;
  bool ended = false;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_FAULT_TARGET_H_
