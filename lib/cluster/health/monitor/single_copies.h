// File: cluster/health/monitor/single_copies.h
//
// Finds the topics that have only one copy in a cluster of several brokers, although nobody has asked for that, and
// those that have yet to finish their growth.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_SINGLE_COPIES_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_SINGLE_COPIES_H_

#include <cstdint>
#include <vector>

#include "cluster/health/monitor/last_result.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::node {

class SingleCopies {
 public:
  // `default_factor` is this node's default.replication.factor.
  explicit SingleCopies(int32_t default_factor) : default_factor_(default_factor) {}

  // It scans the partitions, so the result is kept until the metadata change.
  [[nodiscard]] std::vector<HealthProblem> Problems(const MetadataImage& image) const;

 private:
  [[nodiscard]] std::vector<HealthProblem> Find(const MetadataImage& image) const;

  const int32_t default_factor_;
  LastResult<MetadataDigest, std::vector<HealthProblem>> last_;
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_SINGLE_COPIES_H_
