// File: cluster/data_plane/silent_followers.h
//
// The followers whose acknowledgement this node's leaders still await. A new topic or term begins with an ISR that the
// controller has chosen, so the metadata look well even if the application never acknowledges, and nothing can commit.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_DATA_PLANE_SILENT_FOLLOWERS_H_
#define QUORATE_CLUSTER_DATA_PLANE_SILENT_FOLLOWERS_H_

#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/health.h"
#include "quorate/metadata.h"

namespace quorate::shards {

// The manual asks a follower for an acknowledgement about every second.
inline constexpr absl::Duration kFollowerSilenceMin = absl::Seconds(2);

struct SilentFollower {
  NodeId id;
  bool is_in_isr = false;

  // For the end of a sentence.
  [[nodiscard]] std::string Describe() const;
};

class SilentFollowers {
 public:
  // Replaces the partition's list. `since` is when its shard began.
  void Set(const PartitionId& id, const std::string& topic, Instant since, std::vector<SilentFollower> followers);
  // At most three, for all partitions.
  [[nodiscard]] std::vector<HealthProblem> Problems(Instant now) const;

 private:
  struct Partition {
    std::string topic;
    Instant since;
    std::vector<SilentFollower> followers;
  };

  mutable Mutex mutex_;
  std::map<PartitionId, Partition> partitions_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_SILENT_FOLLOWERS_H_
