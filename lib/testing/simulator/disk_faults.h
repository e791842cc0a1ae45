// File: testing/simulator/disk_faults.h
//
// Faults of disks: they stall, fail, fill up, rot, go back in time, or are replaced.
//
// Damage is kept within what the library promises to survive (an atlas of faults, as TigerBeetle calls it): rot only
// where it can be told from a torn write, a disk is rolled back or replaced only while a majority of the voters
// holds everything that was committed without it. A fault that nobody could survive is a test of nothing.
#ifndef QUORATE_TESTING_SIMULATOR_DISK_FAULTS_H_
#define QUORATE_TESTING_SIMULATOR_DISK_FAULTS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "testing/simulator/fault_target.h"

namespace quorate::testing::simulator {

class DiskFaults {
 public:
  explicit DiskFaults(FaultTarget& target) : target_(target) {
    damages_.resize(static_cast<size_t>(target_.cluster->size()));
    old_disks_.resize(static_cast<size_t>(target_.cluster->size()));
    old_votes_.resize(static_cast<size_t>(target_.cluster->size()));
  }

  bool DoToDisk(const FaultAction& fault, int index);
  // `node`'s process is buried; its disk lies open.
  void OnBurial(int index);

 private:
  void FailACall(int index, int64_t nth, int64_t what);
  bool MayLose(int index);

  FaultTarget& target_;

  struct Damage {  // for a machine that is about to be buried
    std::optional<FaultKind> kind;
    uint64_t lot = 0;
  };

  std::vector<Damage> damages_;
  std::vector<std::optional<SimDisk>> old_disks_;  // by node
  std::vector<std::optional<ElectionState>> old_votes_;
  int lost_ = 0;  // disks that were rolled back or replaced
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_DISK_FAULTS_H_
