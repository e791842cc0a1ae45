// File: partition/following.h
//
// A replica while it follows the leader of one leader epoch: it says where to fetch from, appends the batches that
// come, and cuts off records that the leader never had. Only a follower cuts its log: a leader's is the truth.
//
// replica.h documents the events. One thread at a time.
#ifndef QUORATE_PARTITION_FOLLOWING_H_
#define QUORATE_PARTITION_FOLLOWING_H_

#include <cstdint>
#include <optional>

#include "partition/events.h"
#include "partition/log_state.h"

namespace quorate::partition {

class Following {
 public:
  // The log outlives the role.
  Following(NodeId leader, int32_t leader_epoch, LogState* log)
      : leader_(leader), leader_epoch_(leader_epoch), log_(*log) {}

  [[nodiscard]] std::optional<FetchPosition> NextFetch(Instant now) const;
  size_t OnFetched(Instant now, const FetchPosition& asked, const Fetched& answer, int64_t wall_ms, Effects* out);
  void OnLeaderOffsets(Instant now, const FetchPosition& asked, Offset leader_start, Offset leader_end, Effects* out);
  void Pause(Instant until) { paused_until_ = until; }
  [[nodiscard]] Instant paused_until() const { return paused_until_; }
  [[nodiscard]] bool stands_still() const { return stands_still_; }

 private:
  [[nodiscard]] bool IsCurrent(Instant now, const FetchPosition& asked) const;

  const NodeId leader_;
  const int32_t leader_epoch_;
  LogState& log_;
  bool ask_offsets_ = false;
  bool stands_still_ = false;  // until the next leader epoch (K-R36)
  Instant paused_until_;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_FOLLOWING_H_
