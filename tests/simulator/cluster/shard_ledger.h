// The safety checker for the application's topics (quorate/data_plane.h). It hears what applications hear, and sees
// their logs.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_SHARD_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_SHARD_LEDGER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "quorate/data_plane.h"
#include "simulator/cluster/report.h"

namespace quorate::cluster_simulator {

struct ShardRecord {
  int32_t epoch = 0;
  uint32_t id = 0;
  friend bool operator==(const ShardRecord&, const ShardRecord&) = default;
};

struct ShardLog {
  std::vector<ShardRecord> records;
  size_t durable = 0;  // the records that survive a power loss
};
using ShardLogs = std::map<PartitionId, ShardLog>;

class ShardLedger {
 public:
  ShardLedger(Scheduler* scheduler, Report* report) : scheduler_(scheduler), report_(report) {}

  uint32_t NewId() { return ++last_id_; }
  // `logs` must stay valid while applications run.
  void AddDisk(NodeId node, const ShardLogs* logs) { disks_[node] = logs; }

  void OnAcquired(const ShardPtr& shard, uint32_t process, const std::vector<ShardRecord>& log);
  // HoldsLease has been true for `span` of the simulator's own time.
  void OnPromise(const Shard& shard, absl::Duration span);
  void OnReleased(const Shard& shard);
  void OnAcknowledged(const Shard& shard, size_t offset, ShardRecord record);

  // Without a lost disk, even an election that is marked as lossy must keep all records.
  void OnDataDestroyed() { ++losses_; }
  // Nothing can expose a sole replica whose disk has forgotten synced writes.
  void OnWritesForgotten(NodeId node) { forgotten_in_[node] = ++losses_; }
  // A backup may lack an earlier recovery. The next one then draws its epochs from the same range.
  void OnRestored();
  // The recovered metadata may assign a partition to nodes that have given it up.
  void OnRecovery() { ++losses_; }
  // The faults so far no longer excuse the loss of a write that all replicas have.
  void NoteRepairs(const MetadataImage& image);

  [[nodiscard]] bool HasLeaseHolder(const PartitionId& id) const;
  [[nodiscard]] uint64_t AcknowledgedIn(const PartitionId& id) const;

 private:
  struct Term {
    ShardPtr shard;
    uint32_t process = 0;
    Instant promised_until = {};
    std::vector<ShardRecord> first_log = {};
    PartitionInfo info = {};
  };
  struct Write {
    size_t offset = 0;
    ShardRecord record;
    int survived = 0;  // losses_, when all replicas last had the write
  };
  struct History {
    std::map<int32_t, Term> terms;  // by their tokens
    std::vector<Write> writes;      // acknowledged, and not excused
    uint64_t acknowledged = 0;
  };

  // Returns false if the write is lost, with or without an excuse.
  bool CheckKept(const Write& write, const Term& later);
  [[nodiscard]] bool Holds(NodeId replica, const PartitionId& id, const Write& write) const;
  [[nodiscard]] bool HasCopy(const Write& write, const Term& term) const;

  Scheduler* const scheduler_;
  Report* const report_;
  std::map<PartitionId, History> histories_;
  uint32_t last_id_ = 0;
  int losses_ = 0;                      // numbers the faults that may have destroyed a copy
  std::map<NodeId, int> forgotten_in_;  // the last of them that has shortened the node's logs
  std::map<NodeId, const ShardLogs*> disks_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_SHARD_LEDGER_H_
