// File: testing/simulator/commit_checks.h
//
// The referee on commits: I-07 to I-10.
#ifndef QUORATE_TESTING_SIMULATOR_COMMIT_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_COMMIT_CHECKS_H_

#include <set>

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

class CommitChecks {
 public:
  explicit CommitChecks(Evidence& evidence) : evidence_(evidence) {}

  void CheckHighWatermark(Replica* replica, const raft::Core& core);
  // Entries of `replica`'s log that are committed and durable there, as far as the referee knows, up to which offset?
  [[nodiscard]] bool HoldsCommitted(const Replica& replica) const;
  // Whether a majority of the voters holds everything that was committed, without the replicas `without`; by whatever
  // set any of the others that hold it has in force.
  [[nodiscard]] bool CommittedIsSafeWithout(const std::set<ReplicaKey>& without) const;

 private:
  void CheckBacking(const Replica& replica, Offset high);

  Evidence& evidence_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_COMMIT_CHECKS_H_
