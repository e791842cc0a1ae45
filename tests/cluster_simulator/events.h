// Carries out the events of a plan: faults, and the operator's actions.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_EVENTS_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_EVENTS_H_

#include <vector>

#include "cluster_simulator/admin.h"
#include "cluster_simulator/workload.h"

namespace quorate::cluster_simulator {

class Events {
 public:
  Events(Cluster* cluster, Ledger* ledger, Workload* workload)
      : cluster_(cluster), ledger_(ledger), workload_(workload), admin_(cluster, ledger) {}

  void Apply(const Event& event);
  // Ends every fault and extreme setting, and starts every node.
  void Heal();
  // Restarts the nodes that have halted, and replaces a damaged disk on which its node can't run.
  void Supervise();
  void CreateTopics();
  // Deletes the throttle rates, under which a replica may never catch up.
  void EndThrottles();

 private:
  void ApplyToBroker(EventKind kind, Machine& broker, Random& random);
  void ApplyToPartition(EventKind kind, PartitionHistory* partition, Random& random);
  void ApplyToReassignments(EventKind kind, Random& random);
  void CreateTopic(const std::string& name, Random& random);
  void StopGracefully(Machine& machine);
  void CutPower(Machine& machine);
  void ReplaceDisk(Machine& broker, bool keep_directory_id);
  // Restarts all nodes from snapshots that hold a cleanup policy which has since been removed.
  void RestartFromStalePolicy(Random& random);
  // Restarts this machine, or all of them.
  void RestartWithExtremeSettings(Machine& machine, Random& random);
  // Two brokers stop in turn, and `last` gets a flipped bit. Then the first broker, which lacks records, returns.
  void DamageLastReplica(Machine& last, Random& random);
  void Damage(EventKind kind, Machine& broker, Random& random);
  void StartAll(Random& random);
  void SetLinks(int node, Link out, Link in);
  std::vector<Machine*> Shuffled(Random& random);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Workload* const workload_;
  Admin admin_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_EVENTS_H_
