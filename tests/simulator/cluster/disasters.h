// Faults that the cluster can't get over by itself, each followed by the operator's steps from
// docs/manual/recover.md. Each one expects a whole quorum, and no other fault.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_DISASTERS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_DISASTERS_H_

#include <vector>

#include "simulator/cluster/volume_faults.h"

namespace quorate::cluster_simulator {

class Disasters {
 public:
  Disasters(Cluster* cluster, Ledger* ledger, Workload* workload, Events* events, VolumeFaults* volumes)
      : cluster_(cluster), ledger_(ledger), workload_(workload), events_(events), volumes_(volumes) {}

  // The two other voters return on blank volumes. The operator recovers from `survivor`.
  void LoseMajority(Machine& survivor, Random& random);
  // The sole controller returns on a blank volume. The operator brings the old volume back.
  void LoseController(Machine& controller, Random& random);
  // `voter` misses some changes. The operator recovers from it nevertheless, and the other nodes rejoin.
  void RecoverFromBehind(Machine& voter, Random& random);
  // Backs up the machines at different times, and later restores them all, sometimes twice.
  void RestoreBackups(Random& random);

 private:
  // Runs the traffic for a while, and changes leaders, topics, settings and producer ids.
  void MakeHistory(Random& random);
  void StopClients();
  void StopAll(Random& random);
  void WipeForeign(Machine& machine, Random& random);
  // Lets the volumes of two histories meet, and checks that the cluster isn't called healthy.
  void RunInConflict();
  Machine* BestVoter();
  // Runs recover-quorum on `chosen` and --rejoin on `rejoining`, and brings the stopped cluster back.
  void Recover(Machine& chosen, const std::vector<Machine*>& rejoining, Random& random);
  void AddVoters();
  void Confirm();
  std::vector<Machine*> AllBut(const Machine& machine);
  bool Succeeds(const Machine& machine, const absl::Status& step);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Workload* const workload_;
  Events* const events_;
  VolumeFaults* const volumes_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_DISASTERS_H_
