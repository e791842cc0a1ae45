// File: testing/simulator/disk_faults.h
//
// Injects disk faults. A disk may stall, fail, fill up, corrupt data, roll back to an earlier state, or be replaced.
//
// Like the simulator of the TigerBeetle database, this class injects only faults that the library promises to survive.
// Data is corrupted only where recovery can distinguish the corruption from a torn write. A disk is rolled back or
// replaced only if that is safe: a majority of the voters must still hold every committed record afterwards.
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
  // Applies the damage that is pending for the node's disk. Call this method after the node's process is destroyed.
  void OnBurial(int index);

 private:
  // Makes the `nth` upcoming file system call on node `index` fail. `what` selects the calls that are counted: 0 for
  // all calls, 1 for writes, 2 for syncs and 3 for reads.
  void FailACall(int index, int64_t nth, int64_t what);
  bool RotMembers(const FaultAction& fault, int index);
  bool MayLose(int index);

  FaultTarget& target_;

  struct Damage {  // damage that OnBurial applies once the node's process is destroyed
    std::optional<FaultKind> kind;
    uint64_t lot = 0;  // the random seed that chooses what is damaged
  };

  std::vector<Damage> damages_;
  std::vector<std::optional<SimDisk>> old_disks_;  // each node's saved disk, which a rollback restores
  std::vector<std::optional<ElectionState>> old_votes_;
  int lost_ = 0;  // the number of disks that were rolled back or replaced
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_DISK_FAULTS_H_
