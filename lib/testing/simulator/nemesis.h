// File: testing/simulator/nemesis.h
//
// The nemesis: does to the cluster what the plan says, when it says it, and undoes it when its time is up.
//
// It may look inside: "the leader" is whoever leads at that moment, and a strike waits for a moment in the life of a
// core - it appends, votes, is elected, commits - and falls right then, between that step and what comes of it.
//
// One thread.
#ifndef QUORATE_TESTING_SIMULATOR_NEMESIS_H_
#define QUORATE_TESTING_SIMULATOR_NEMESIS_H_

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "testing/simulator/disk_faults.h"
#include "testing/simulator/fault_target.h"
#include "testing/simulator/quorum_faults.h"

namespace quorate::testing::simulator {

// Makes this many client proposals at the node now.
using Flood = std::function<void(int node, int64_t calls)>;

// Plots: combinations of faults that only together produce a rare situation. Each happens to real clusters; with
// independent faults it would take thousands of seeds.
class Plots {
 public:
  explicit Plots(FaultTarget& target) : target_(target) {}

  bool DoPlot(const FaultAction& fault, int index);
  void KeepFromNewcomer(int leader);
  void DieAfterLastWord(int leader);
  void SetFlood(Flood flood) { flood_ = std::move(flood); }

 private:
  bool Blackout(const FaultAction& fault, int index);
  bool Forsake(const FaultAction& fault, int index);
  bool TellFalseHistory(int index);
  bool OthersAreEnough(int index);

  FaultTarget& target_;

  struct LastWord {
    int leader = 0;
    uint64_t life = 0;
    Offset record;  // the voters record that it appended
  };

  Flood flood_;
  std::optional<LastWord> last_word_;
};

class Nemesis {
 public:
  Nemesis(Cluster* cluster, const SimulationPlan& plan) : target_{cluster, plan, Xoshiro(plan.seed * 31 + 4)} {}

  void Begin();
  // Nothing happens any more, and what was done is undone.
  void End();

  // A moment came at `node`: from the referee.
  void OnMoment(int node, Moment moment);
  // `node`'s process is buried; its disk lies open.
  void OnBurial(int node) { disks_.OnBurial(node); }

  void SetFlood(Flood flood) { plots_.SetFlood(std::move(flood)); }

  [[nodiscard]] const std::array<uint64_t, kFaultKinds>& done() const { return done_; }

 private:
  struct Strike {
    int node = 0;  // or kTheLeader
    Moment moment = Moment::kAppends;
    Blow blow = Blow::kPowerLoss;
    bool armed = true;
  };

  void Do(const FaultAction& fault);
  bool DoToProcess(const FaultAction& fault, int node);
  bool DoToNetwork(const FaultAction& fault, int node);
  bool DoToClock(const FaultAction& fault, int node);
  void Partition(uint64_t lot, int64_t milliseconds);
  void StrikeNow(int node, Blow blow);
  int Resolve(int node);

  FaultTarget target_;
  DiskFaults disks_{target_};
  QuorumFaults quorum_{target_};
  Plots plots_{target_};
  std::vector<Strike> strikes_;
  std::array<uint64_t, kFaultKinds> done_{};
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_NEMESIS_H_
