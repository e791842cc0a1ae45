// Moves replicas between a broker's data directories, and lets faults strike at a random file operation of a move.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_DIRECTORY_MOVES_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_DIRECTORY_MOVES_H_

#include <cstddef>
#include <string>

#include "simulator/cluster/admin.h"

namespace quorate::cluster_simulator {

class DirectoryMoves {
 public:
  DirectoryMoves(Cluster* cluster, Ledger* ledger) : cluster_(cluster), ledger_(ledger), admin_(cluster, ledger) {}

  // Takes kMoveReplicas or kInterruptMove.
  void Apply(EventKind kind, Machine& broker, Random& random);
  // Asks for a move of each undamaged replica of kPermanentTopic's first partition. Describes a replica that hasn't
  // arrived yet, or a file that an earlier move has left behind. Returns "" if there is neither.
  std::string Finish();

 private:
  struct Move {
    size_t source = 0;
    size_t target = 0;
  };

  Move Request(Machine& broker, const PartitionHistory& partition, Random& random);
  void Send(const Machine& broker, const PartitionHistory& partition, size_t target);
  void Interrupt(Machine& broker, Move move, Random& random);

  Cluster* const cluster_;
  Ledger* const ledger_;
  Admin admin_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_DIRECTORY_MOVES_H_
