// The safety checker for the metadata log. The cluster commits one history, and no node erases its copy of a committed
// record. Only an operator's recovery begins another history.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_METADATA_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_METADATA_LEDGER_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "quorate/metadata.h"
#include "raft/observer.h"
#include "simulator/cluster/report.h"

namespace quorate::cluster_simulator {

class MetadataLedger {
 public:
  explicit MetadataLedger(Report* report) : report_(report) {}

  void OnCommitted(int node, Offset offset, Epoch epoch);
  void OnImage(int node, const MetadataImage& image);
  void BeginHistory();

  // An image may skip an election, so the lossy ones are read from the log.
  void OnAppended(const Batch& batch);
  // Returns the winners of the partition's lossy elections up to `image`, each election only once.
  ReplicaList TakeLossyWinners(const PartitionId& id, const MetadataImage& image);

 private:
  struct LossyElection {
    Offset offset;  // of its batch
    Epoch epoch;
    NodeId winner;
  };

  Report* const report_;
  std::map<Offset, Epoch> epochs_;
  std::map<Offset, MetadataDigest> digests_;            // by the image's end
  std::set<std::pair<Offset, uint32_t>> read_batches_;  // by base offset and CRC
  std::map<PartitionId, std::vector<LossyElection>> lossy_elections_;
};

// Watches the metadata log on one volume, across the restarts of its node.
class MetadataWatch final : public raft::Observer {
 public:
  struct State {
    Offset log_start = Offset(0);
    Offset log_end = Offset(0);
    Offset committed_end = Offset(0);  // the records below it are on this disk, and the node knew them as committed
    std::map<Offset, Offset> damaged_batches = {};  // maps the end of each one to its base offset
    // The volume is part of a blank majority, so whatever it commits belongs to a second history.
    bool is_foreign = false;
  };

  MetadataWatch(int node, MetadataLedger* ledger, Report* report) : node_(node), ledger_(ledger), report_(report) {}

  void OnStep(const raft::EngineCore& core, const raft::Effects& effects) override;
  State& state() { return state_; }

 private:
  const int node_;
  MetadataLedger* const ledger_;
  Report* const report_;
  State state_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_METADATA_LEDGER_H_
