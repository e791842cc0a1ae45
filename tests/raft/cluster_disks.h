// The simulated disks of a CoreCluster. Writes complete in order, after a delay. A test can also stall the writes.
//
// A simulated snapshot file lists every batch that it covers. Two snapshots at the same position are therefore equal
// only if both nodes applied the same records (I-18).
#ifndef QUORATE_TESTS_RAFT_CLUSTER_DISKS_H_
#define QUORATE_TESTS_RAFT_CLUSTER_DISKS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "raft/cluster_nodes.h"
#include "raft/core_driver.h"

namespace quorate::raft {

class ClusterDisks {
 public:
  ClusterDisks(ClusterNodes& nodes, CoreDriver& driver) : nodes_(nodes), driver_(driver) {}

  // While `hold` is true, the node's log writes don't complete.
  void HoldDisk(int id, bool hold);
  void HoldStores(int id, bool hold);
  // Preloads the node's disk before the node starts. This is for tests that don't begin with an empty log.
  void SetLog(int id, std::vector<Batch> log, std::optional<ElectionState> election);
  // Rolls the stopped node's disk back to its first `batches` batches (fault F-P11).
  void RollBack(int id, size_t batches);
  void OnTask(DrivenCore& driven, const DiskTask& task, std::function<void()> done);
  void OnCrash(ClusterNode& n);
  void MaybeTakeSnapshot(ClusterNode& n);
  // Takes a snapshot of the node's log, up to the node's high watermark.
  void TakeSnapshot(int id);
  bool SnapshotFails() {
    return nodes_.random().Below(1000) < static_cast<uint64_t>(nodes_.options().snapshot_fault_permille) && !is_healed_;
  }
  void Heal() { is_healed_ = true; }

 private:
  absl::Duration DiskTime();
  std::string HistoryOf(const ClusterNode& n, Offset end) const;

  ClusterNodes& nodes_;
  CoreDriver& driver_;
  bool is_healed_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CLUSTER_DISKS_H_
