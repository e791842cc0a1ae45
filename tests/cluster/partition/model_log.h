// A partition's log as plain data. It replaces the real storage in the simulation.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_MODEL_LOG_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_MODEL_LOG_H_

#include <cstdint>
#include <vector>

#include "cluster/partition/replica.h"

namespace quorate::partition {

struct StoredBatch {
  BatchInfo info;
  int64_t record = 0;  // a unique id that represents the batch's contents
};

struct ModelLog {
  Offset start, high_watermark, end;
  std::vector<EpochStart> epochs;
  std::vector<StoredBatch> batches;  // batches below `start` stay here, so that Opened() can rebuild producer state

  void Append(const std::vector<StoredBatch>& appended, Offset high_watermark_then);
  void Change(const LogChange& change);
  [[nodiscard]] StoredLog Opened() const;
  [[nodiscard]] const StoredBatch* At(Offset offset) const;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_MODEL_LOG_H_
