// The operator of --operator takes the next step as soon as a probe allows it. The checks then look behind the probe,
// at the replicas themselves.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_OPERATOR_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_OPERATOR_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "simulator/cluster/admin.h"
#include "simulator/cluster/cluster.h"
#include "simulator/cluster/store.h"

namespace quorate::cluster_simulator {

class Operator {
 public:
  Operator(Cluster* cluster, Store* store) : cluster_(*cluster), store_(*store), admin_(cluster, nullptr) {}

  // Does one task, which begins and ends with a cluster that is in sync.
  void Perform(const Event& event);
  // Asks random instances until one passes /health/in-sync.
  void AwaitInSync();
  void AwaitHealth();

 private:
  // ---- The probes. Each returns the causes of a failure.
  std::string AskInSync(StoreInstance& instance);
  static std::string AskHealth(StoreInstance& instance);
  void Await(const std::string& property, absl::FunctionRef<std::string()> probe);
  void AwaitReady(StoreInstance& instance, const std::vector<PartitionId>& lost);

  // ---- The truth
  void NoteCommitted();
  bool HasCopy(const PartitionId& id, StoreInstance& instance);
  void CheckCopies(const StoreInstance& asked);

  // ---- The tasks
  void RollThrough(EventKind kind);
  void Stop(StoreInstance& instance);
  void Grow();
  void Assign(const PartitionId& id, const std::vector<int32_t>& hosts);
  void SufferOutage(EventKind kind);
  void CheckFailuresShow(StoreInstance& instance);

  std::vector<StoreInstance*> Running();  // in random order, without the frozen ones
  void HoldLargeReplica(StoreInstance& instance);

  Cluster& cluster_;
  Store& store_;
  Admin admin_;
  Report& report_ = cluster_.report();
  Xoshiro random_{cluster_.plan().seed};
  std::map<PartitionId, Offset> committed_;  // before the last step
  // A hold passes only while the operator waits, so a step that comes too early finds the replica still missing.
  std::map<int, absl::Duration> holds_;
};

void RunOperator(Cluster& cluster);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_OPERATOR_H_
