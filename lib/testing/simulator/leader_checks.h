// File: testing/simulator/leader_checks.h
//
// The invariant checks on leaders, and on the leaders that other replicas follow: I-01, I-12, I-16, I-26.
#ifndef QUORATE_TESTING_SIMULATOR_LEADER_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_LEADER_CHECKS_H_

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

class LeaderChecks {
 public:
  explicit LeaderChecks(Evidence& evidence) : evidence_(evidence) {}

  void CheckLeading(Replica* replica, const raft::Core& core);
  void NoteLoss(const ReplicaKey& key);
  void Delivers(int node, const Message& message);
  void CheckFenced(const Replica& leader, const Message& message);

 private:
  void CheckHeardMajority(Replica* replica);

  Evidence& evidence_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_LEADER_CHECKS_H_
