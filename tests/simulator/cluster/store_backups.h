// The operator of --raft backs the topic up, and restores it, with the requests of `quorate partitions`.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_BACKUPS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_BACKUPS_H_

#include <optional>
#include <string>
#include <vector>

#include "simulator/cluster/admin.h"
#include "simulator/cluster/store.h"
#include "wire/messages/raft_replicas.h"

namespace quorate::cluster_simulator {

class StoreBackups {
 public:
  StoreBackups(Cluster& cluster, Store& store, Xoshiro& random) : cluster_(cluster), store_(store), random_(random) {}

  // Tries once, amid the present faults, and keeps the last backup if that fails.
  bool TryBackUp();
  // Heals, and replaces the topic by the last backup. Without one it takes one first.
  void Restore();

 private:
  struct Copy {
    std::string folder;
    StoreLedger::Extent writes;
  };

  wire::RaftReplicasRequest NewRequest(int8_t action, const PartitionId& id);
  bool Download(const PartitionId& id, const std::string& folder);
  bool Upload(const PartitionId& id, NodeId founder);
  // Returns what is left to do.
  std::string StepRestore(const std::string& mark);
  void MaybeInterrupt(NodeId node);

  Cluster& cluster_;
  Store& store_;
  Xoshiro& random_;
  Report& report_ = cluster_.report();
  Admin admin_{&cluster_, nullptr};
  testing::SimFileSystem files_;  // of the operator's machine
  std::vector<Copy> backup_;      // by partition
  int last_name_ = 0;
  int interruptions_left_ = 0;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_STORE_BACKUPS_H_
