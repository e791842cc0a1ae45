// Wipes and damages the volumes that hold the metadata log. These faults always leave a majority of the voters and an
// intact copy of each committed record, so the cluster must get over them without an operator.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_VOLUME_FAULTS_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_VOLUME_FAULTS_H_

#include <set>
#include <string>
#include <vector>

#include "simulator/cluster/events.h"
#include "simulator/cluster/metadata_files.h"

namespace quorate::cluster_simulator {

class VolumeFaults {
 public:
  VolumeFaults(Cluster* cluster, Ledger* ledger, Events* events)
      : cluster_(cluster), ledger_(ledger), events_(events) {}

  // Restarts the machine on a blank volume, once the voters that were blank before it say that they are ready.
  bool Blank(Machine& machine, Random& random);
  // One voter lags while `machine` gets a blank volume. All nodes restart during the catch-up, the best log last.
  void BlankAndRestart(Machine& machine, Random& random);
  // Flips a bit in the log or in a snapshot, or removes a snapshot, while the node runs or between two of its starts.
  void Damage(EventKind kind, Machine& machine, Random& random);
  // The same, but only where the machine's own files hold another copy. Neither starts nor stops the node.
  void DamageCovered(Machine& machine, Random& random);

  // Each function describes what is still wrong, or returns "".
  std::string MissingVoter();
  std::string UnrepairedVolume();
  // Call this when neither function finds anything.
  void OnWhole();

 private:
  std::vector<MetadataPiece> CopiesOnOtherVoters(const Machine& machine);
  void DamagePiece(EventKind kind, Machine& machine, const std::vector<MetadataPiece>& elsewhere, Random& random);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Events* const events_;
  std::set<int> blank_;             // the voters that haven't been seen ready since their volume was wiped
  Offset damaged_end_ = Offset(0);  // no voter has damage at or beyond it
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_VOLUME_FAULTS_H_
