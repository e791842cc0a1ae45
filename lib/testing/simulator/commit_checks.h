// File: testing/simulator/commit_checks.h
//
// The invariant checks on commits: I-07 to I-10.
#ifndef QUORATE_TESTING_SIMULATOR_COMMIT_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_COMMIT_CHECKS_H_

#include <set>

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

class CommitChecks {
 public:
  explicit CommitChecks(Evidence& evidence) : evidence_(evidence) {}

  void CheckHighWatermark(Replica* replica, const raft::Core& core);
  // Whether `replica` durably holds everything that was committed, as far as the checker knows.
  [[nodiscard]] bool HoldsCommitted(const Replica& replica) const;
  // Whether a majority of the voters holds everything that was committed, not counting the replicas `without`. This
  // must hold for the current voter set of every other replica that has all committed records.
  [[nodiscard]] bool CommittedIsSafeWithout(const std::set<ReplicaKey>& without) const;

 private:
  void CheckBacking(const Replica& replica, Offset high);

  Evidence& evidence_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_COMMIT_CHECKS_H_
