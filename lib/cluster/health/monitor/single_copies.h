// File: cluster/health/monitor/single_copies.h
//
// Finds the topics that have only one copy in a cluster of several brokers, although nobody has asked for that.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_SINGLE_COPIES_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_SINGLE_COPIES_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::node {

class SingleCopies {
 public:
  using Names = std::set<std::string, std::less<>>;

  // `default_factor` is this node's default.replication.factor. `declared` are the topics whose replicas it names.
  SingleCopies(NodeId self, int32_t default_factor, Names declared)
      : self_(self), default_factor_(default_factor), declared_(std::move(declared)) {}

  // It scans the partitions, so the result is kept until the metadata change.
  [[nodiscard]] std::vector<HealthProblem> Problems(const MetadataImage& image) const;

 private:
  [[nodiscard]] std::vector<HealthProblem> Find(const MetadataImage& image) const;

  const NodeId self_;
  const int32_t default_factor_;
  const Names declared_;
  mutable Mutex mutex_;
  mutable std::optional<std::pair<MetadataDigest, std::vector<HealthProblem>>> last_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_SINGLE_COPIES_H_
