// File: testing/simulator/plots.h
//
// Plots: combinations of faults that only together produce a rare situation. Each happens to real clusters; with
// independent faults it would take thousands of seeds.
#ifndef QUORATE_TESTING_SIMULATOR_PLOTS_H_
#define QUORATE_TESTING_SIMULATOR_PLOTS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "testing/simulator/fault_target.h"

namespace quorate::testing::simulator {

// Makes this many client proposals at the node now.
using Flood = std::function<void(int node, int64_t calls)>;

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

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_PLOTS_H_
