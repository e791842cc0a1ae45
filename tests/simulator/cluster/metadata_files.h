// Finds the intact parts of the quorum's log and snapshots on a disk, without asking the node.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_METADATA_FILES_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_METADATA_FILES_H_

#include <cstddef>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "simulator/cluster/disk.h"

namespace quorate::cluster_simulator {

// A frame of the log, or a whole snapshot. It holds the records in [from, to), or their effect.
struct MetadataPiece {
  std::string path;
  size_t position = 0;
  size_t bytes = 0;
  Offset from;
  Offset to;
  bool is_snapshot = false;
  friend bool operator==(const MetadataPiece&, const MetadataPiece&) = default;
};

std::vector<MetadataPiece> IntactPieces(Disk& disk, const std::string& directory);
// The offset up to which `pieces` can rebuild the metadata.
Offset ReachOf(std::vector<MetadataPiece> pieces);

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_METADATA_FILES_H_
