// File: testing/simulator/election_checks.h
//
// The invariant checks on votes, epochs and messages: I-01, I-02, I-03, I-06, I-12, I-16, I-29.
#ifndef QUORATE_TESTING_SIMULATOR_ELECTION_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_ELECTION_CHECKS_H_

#include "testing/simulator/evidence.h"
#include "testing/simulator/leader_checks.h"

namespace quorate::testing::simulator {

class ElectionChecks {
 public:
  ElectionChecks(Evidence& evidence, LeaderChecks& leading) : evidence_(evidence), leading_(leading) {}

  void CheckEpoch(Replica* replica, const raft::Core& core);
  void CheckNewLeader(Replica* replica, const raft::Core& core);
  void Sends(int node, const Message& message);

 private:
  void NoteVote(Replica* replica, Epoch epoch, const ReplicaKey& candidate);
  void CheckGrant(const Replica& replica, const Message& message, const VoteResponse& vote);
  void CheckNamedLeader(const Replica& replica, const Message& message);

  Evidence& evidence_;
  LeaderChecks& leading_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_ELECTION_CHECKS_H_
