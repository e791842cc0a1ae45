// What the default settings promise, checked in a cluster without faults (Plan::has_defaults). The Ledger checks the
// promise about a lost disk.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_DEFAULTS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_DEFAULTS_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "simulator/cluster/admin.h"

namespace quorate::cluster_simulator {

// Writes with acks=1, one record after the other. Like a real client, it stays with a broker until that fails a write,
// and so reaches a leader that is already being replaced.
class LeaderAckProducer {
 public:
  explicit LeaderAckProducer(Cluster* cluster) : cluster_(cluster) {}

  void Start(const PartitionId& id);
  // Waits for the last response.
  void Stop();
  // The values of the acknowledged records, by offset.
  [[nodiscard]] const std::map<int64_t, std::string>& acknowledged() const { return acknowledged_; }

 private:
  void Send();
  void SendAfter(absl::Duration pause);

  Cluster* const cluster_;
  PartitionId id_;
  NodeId leader_ = kNoNode;
  int sent_ = 0;
  bool runs_ = false;
  bool is_busy_ = false;
  std::map<int64_t, std::string> acknowledged_;
};

class Defaults {
 public:
  Defaults(Cluster* cluster, Ledger* ledger) : cluster_(cluster), ledger_(ledger), admin_(cluster, ledger) {}

  // Restarts, preferred elections and moves must lose no record that a leader has acknowledged. `await_in_sync` runs
  // the cluster until all replicas are in sync.
  void CheckHandOvers(absl::FunctionRef<void()> await_in_sync);
  // Creates kGrowingTopic while only one broker takes replicas, and then admits the others.
  void BeginGrowth();
  // Whether the partition must still get further replicas.
  [[nodiscard]] bool MustGrow(const PartitionHistory& partition, const PartitionInfo& info) const;

 private:
  [[nodiscard]] PartitionHistory* Create(const std::string& topic, int32_t partitions);
  void HandOver(PartitionHistory* partition, Random& random);
  void CheckAcknowledged(const PartitionId& id);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Admin admin_;
  LeaderAckProducer producer_{cluster_};
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_DEFAULTS_H_
