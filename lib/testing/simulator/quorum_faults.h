// File: testing/simulator/quorum_faults.h
//
// Faults that come through the quorum's own calls and messages: snapshots, transfers, changes of voters, false leaders,
// strangers.
#ifndef QUORATE_TESTING_SIMULATOR_QUORUM_FAULTS_H_
#define QUORATE_TESTING_SIMULATOR_QUORUM_FAULTS_H_

#include <memory>

#include "testing/simulator/fault_target.h"
#include "testing/simulator/stranger.h"

namespace quorate::testing::simulator {

class QuorumFaults {
 public:
  explicit QuorumFaults(FaultTarget& target) : target_(target) {}

  bool DoToQuorum(const FaultAction& fault, int index);
  bool ChangeVoters(FaultKind kind, int index);
  void DismissStranger() { stranger_.reset(); }

 private:
  bool ClaimLeadership(int index);
  bool LetAStrangerCome(const FaultAction& fault);
  bool CanDoWithout(int index, int leader);

  FaultTarget& target_;

  std::unique_ptr<Stranger> stranger_;
  int removals_ = 0;  // in flight
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_QUORUM_FAULTS_H_
