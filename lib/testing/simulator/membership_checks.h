// File: testing/simulator/membership_checks.h
//
// The invariant checks on membership: I-14, I-15.
#ifndef QUORATE_TESTING_SIMULATOR_MEMBERSHIP_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_MEMBERSHIP_CHECKS_H_

#include <set>

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

class MembershipChecks {
 public:
  explicit MembershipChecks(Evidence& evidence) : evidence_(evidence) {}

  void NoteVoters(Replica* replica, const raft::Core& core, const Batch& batch);
  void CheckVotersInForce(const Replica& replica, const raft::Core& core);
  // An operator wants this replica to vote.
  void Asked(const ReplicaKey& key) { asked_.insert(key); }

 private:
  void CheckNewVoters(const Replica& leader, const raft::Core& core, const raft::VoterSet& before,
                      const raft::VoterSet& after);
  void CheckMajoritiesIntersect();

  Evidence& evidence_;

  std::set<ReplicaKey> asked_;  // replicas that an operator asked to add as voters
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_MEMBERSHIP_CHECKS_H_
