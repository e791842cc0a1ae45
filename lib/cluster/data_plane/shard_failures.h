// File: cluster/data_plane/shard_failures.h
//
// What a node remembers about partitions whose shards have failed. It delays the next shard, lists the problem, and
// asks the controller for another owner. A replicated partition asks through its LogMemory instead.
//
// Runs on the table's thread.
#ifndef QUORATE_CLUSTER_DATA_PLANE_SHARD_FAILURES_H_
#define QUORATE_CLUSTER_DATA_PLANE_SHARD_FAILURES_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/problem_list.h"
#include "cluster/data_plane/shard_context.h"

namespace quorate::shards {

class ShardFailures {
 public:
  static constexpr int32_t kNoTerm = -1;

  ShardFailures(std::shared_ptr<ShardContext> context, ProblemList* problems)
      : context_(std::move(context)), problems_(problems) {}

  // `term` is the leader epoch in which this node has failed as the leader, or kNoTerm.
  void OnFailed(const PartitionId& id, const std::string& topic, int32_t term, absl::string_view cause);
  // The application has taken this shard without failing.
  void OnBegun(const Shard& shard);
  // `info` is null if this node needs no shard of the partition.
  void Update(const PartitionId& id, const PartitionInfo* info, bool is_replicated);
  [[nodiscard]] bool MayBegin(const PartitionId& id) const;

 private:
  class Resignation;
  struct Failure {
    int count = 0;
    int32_t term = kNoTerm;
    Instant retry_at = {};
    std::shared_ptr<Resignation> resignation = nullptr;
  };

  void EndProblem(const PartitionId& id, Failure& failure);

  const std::shared_ptr<ShardContext> context_;
  ProblemList* const problems_;
  std::map<PartitionId, Failure> failures_;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_SHARD_FAILURES_H_
