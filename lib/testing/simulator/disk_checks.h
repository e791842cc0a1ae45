// File: testing/simulator/disk_checks.h
//
// The invariant checks on the contents of disks: I-03, I-05, I-11, I-12.
#ifndef QUORATE_TESTING_SIMULATOR_DISK_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_DISK_CHECKS_H_

#include <optional>
#include <vector>

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

class DiskChecks {
 public:
  explicit DiskChecks(Evidence& evidence) : evidence_(evidence) {}

  // Reports the contents of a log that was just opened.
  void LogOpened(int node, const LogBounds& bounds, const std::vector<Batch>& batches);
  // Reports the synced contents of a running node's disk.
  void Audited(int node, const std::optional<ElectionState>& vote, const LogBounds& bounds,
               const std::vector<Batch>& batches);
  void ElectionStateLoaded(int node, const std::optional<ElectionState>& state);
  void ElectionStatePersisted(int node, const ElectionState& state);

 private:
  Evidence& evidence_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_DISK_CHECKS_H_
