// Carries out the events of a simulation's Plan. An event is either a fault or an operator's action.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_EVENTS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_EVENTS_H_

#include <vector>

#include "simulator/cluster/admin.h"
#include "simulator/cluster/workload.h"

namespace quorate::cluster_simulator {

class Events {
 public:
  Events(Cluster* cluster, Ledger* ledger, Workload* workload)
      : cluster_(cluster), ledger_(ledger), workload_(workload), admin_(cluster, ledger) {}

  // The events that hit the metadata log belong to VolumeFaults and Disasters instead.
  void Apply(const Event& event);
  // Ends every fault, reverts the settings from RestartWithExtremeSettings, and starts every node.
  void Heal();
  // Starts every node that is down, has halted, or has lost a directory that works again. A node that refuses its
  // damaged journal or catalog gets an empty disk.
  void Supervise();
  void CreateTopics();
  // Deletes the throttle rates, because a throttled replica may never catch up.
  void EndThrottles();
  std::vector<Machine*> Shuffled(Random& random);
  void StartAll(Random& random);

 private:
  void ApplyToBroker(EventKind kind, Machine& broker, Random& random);
  void ApplyToPartition(EventKind kind, PartitionHistory* partition, Random& random);
  void ApplyToReassignments(EventKind kind, Random& random);
  void CreateTopic(const std::string& name, Random& random);
  void StopGracefully(Machine& machine);
  void CutPower(Machine& machine);
  void ReplaceDisk(Machine& broker, bool keep_directory_id);
  // 1. Turns on a cleanup policy (retention or compaction) for a topic.
  // 2. Takes a metadata snapshot on every node, and then turns the policy off.
  // 3. Restarts all nodes. They load the stale policy from their snapshots, but must not apply it.
  void RestartFromStalePolicy(Random& random);
  // Restarts this machine, or all machines, with a few settings drawn from their whole allowed range.
  void RestartWithExtremeSettings(Machine& machine, Random& random);
  // The cluster has three brokers: `last`, and two others that are called A and B here.
  // 1. Stops A, which then misses the newest records.
  // 2. Stops B, so that `last` is the only running broker.
  // 3. Flips a bit in a segment on `last`.
  // 4. Restarts A.
  void DamageLastReplica(Machine& last, Random& random);
  void Damage(EventKind kind, Machine& broker, Random& random);
  // Two nodes restart with each other's address, and the names stay stale for some seconds.
  void SwapAddresses(Machine& one, Machine& other, Random& random);
  // Gives a topic a week of retention, and puts the machine's clock off by days for some seconds.
  void LeapClock(Machine& machine, Random& random);
  // Lets a busy topic's segments expire quickly, so that the brokers overwrite their files.
  void RecycleSegments(Random& random);
  // All machines lose power, and the broker's data disks forget their last synced writes. That broker returns first.
  void ForgetWrites(Machine& broker, Random& random);
  void SetLinks(int node, Link out, Link in);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Workload* const workload_;
  Admin admin_;
  Machine* leaper_ = nullptr;  // only one clock leaps in a run, because two wrong clocks can outvote a right one
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_EVENTS_H_
