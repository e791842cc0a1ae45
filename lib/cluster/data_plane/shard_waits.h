// File: cluster/data_plane/shard_waits.h
//
// The partitions that nobody serves because of an earlier term, as far as this node knows. The metadata show such a
// wait only once the former owner is fenced (metadata/waiting_partitions.h). Until then it looks like a drain.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_DATA_PLANE_SHARD_WAITS_H_
#define QUORATE_CLUSTER_DATA_PLANE_SHARD_WAITS_H_

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/problem_kinds.h"
#include "quorate/environment.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::shards {

class ShardWaits {
 public:
  // The wait is a problem from `overdue_at` on. The earliest such time counts, until End.
  void Note(const PartitionId& id, const std::string& topic, Instant overdue_at) {
    const MutexLock lock(mutex_);
    Wait& wait = waits_[id];
    wait = {topic, std::min(wait.overdue_at, overdue_at)};
  }
  void End(const PartitionId& id) {
    const MutexLock lock(mutex_);
    waits_.erase(id);
  }

  // At most one, for all partitions.
  [[nodiscard]] std::vector<HealthProblem> Problems(Instant now) const {
    const MutexLock lock(mutex_);
    size_t count = 0;
    std::string example;
    for (const auto& [id, wait] : waits_) {
      if (wait.overdue_at > now) continue;
      if (++count == 1) example = absl::StrCat(wait.topic, "-", id.partition);
    }
    if (count == 0) return {};
    return {MakeProblem("partitions_waiting/lease",
                        absl::StrCat("a former owner hasn't released its lease, so no instance serves ", example,
                                     count > 1 ? absl::StrCat(" (and ", count - 1, " more)") : ""))};
  }

 private:
  struct Wait {
    std::string topic;
    Instant overdue_at = Instant::Infinite();
  };

  mutable Mutex mutex_;
  std::map<PartitionId, Wait> waits_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_SHARD_WAITS_H_
