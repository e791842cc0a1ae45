// File: testing/simulator/disk_checks.h
//
// The referee on what disks turn out to hold: I-03, I-05, I-11, I-12.
#ifndef QUORATE_TESTING_SIMULATOR_DISK_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_DISK_CHECKS_H_

#include <optional>
#include <vector>

#include "testing/simulator/evidence.h"

namespace quorate::testing::simulator {

class DiskChecks {
 public:
  explicit DiskChecks(Evidence& evidence) : evidence_(evidence) {}

  // The log was opened and holds this.
  void LogOpened(int node, const LogBounds& bounds, const std::vector<Batch>& batches);
  // This is what is synced on the disk of a node that runs.
  void Audited(int node, const std::optional<ElectionState>& vote, const LogBounds& bounds,
               const std::vector<Batch>& batches);
  void ElectionStateLoaded(int node, const std::optional<ElectionState>& state);
  void ElectionStatePersisted(int node, const ElectionState& state);

 private:
  Evidence& evidence_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_DISK_CHECKS_H_
