// File: testing/simulator/election_checks.h
//
// The invariant checks on votes, epochs and messages: I-01, I-02, I-03, I-06, I-12, I-16, I-29.
#ifndef QUORATE_TESTING_SIMULATOR_ELECTION_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_ELECTION_CHECKS_H_

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

// The invariant checks on leaders, and on the leaders that other replicas follow: I-01, I-12, I-16, I-26.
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
