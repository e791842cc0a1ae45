// File: cluster/partition/following.h
//
// The follower role of a replica, for one leader epoch. The follower chooses the fetch offset, appends the fetched
// batches, and truncates records that the leader never had. Only a follower truncates; the leader's log is
// authoritative.
//
// A follower protects records that may be the last copy of committed data:
//   - It refuses to truncate below its own high watermark. The exception is an election that is allowed to lose
//     committed records, such as an unclean election. If such an election took place after the last epoch in the
//     follower's log, the follower sets the records aside and truncates.
//   - If its log is damaged, it fetches only the damaged ranges, and the replica's owner writes them into the log. The
//     follower stays out of the ISR meanwhile. If the leader's copy of a range is damaged too, the repair waits for the
//     next leader.
//   - Before it joins the ISR with a log from before a quorum recovery, it compares its last batch with the leader's.
//     If they differ, it sets the whole log aside.
//
// replica.h documents the events. Calls must come from one thread at a time.
#ifndef QUORATE_CLUSTER_PARTITION_FOLLOWING_H_
#define QUORATE_CLUSTER_PARTITION_FOLLOWING_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/partition/events.h"
#include "cluster/partition/log_state.h"

namespace quorate::partition {

// Whether an election after `last_epoch` may have lost committed records. `last_epoch` is the last epoch in this
// replica's log.
[[nodiscard]] bool MayHaveLostRecords(const PartitionInfo& assignment, int32_t last_epoch);

class Following {
 public:
  // The first three arguments belong to the replica, and must outlive this object. If an append has failed in this
  // leader epoch, `unstored_end` is the end offset of that append. Otherwise it is kNoOffset.
  Following(const ReplicaOptions& options, const PartitionInfo& assignment, LogState* log, Offset unstored_end)
      : options_(options), assignment_(assignment), log_(*log), unstored_end_(unstored_end) {}

  [[nodiscard]] std::optional<FetchPosition> NextFetch(Instant now) const;
  size_t OnFetched(Instant now, const FetchPosition& requested, const Fetched& response, int64_t wall_ms, Effects* out);
  void OnLeaderOffsets(Instant now, const FetchPosition& requested, Offset leader_start, Offset leader_end,
                       Effects* out);
  void OnRepaired(Instant now, const FetchPosition& requested, std::optional<Offset> reached, Effects* out);
  void OnCompared(Instant now, const FetchPosition& requested, std::optional<bool> differs, Effects* out);
  // After a repair, the producer state may lack the repaired batches. In that case, this function asks the replica's
  // owner to reopen the log, which rebuilds the producer state.
  void ReloadIfDue(Effects* out);
  void BackOff(Instant until) { backoff_until_ = until; }
  [[nodiscard]] Instant backoff_until() const { return backoff_until_; }
  [[nodiscard]] bool stands_still() const { return stands_still_; }

 private:
  [[nodiscard]] bool IsCurrent(Instant now, const FetchPosition& requested) const;
  [[nodiscard]] bool MayHideRecords() const;
  size_t AppendBatches(Instant now, const Fetched& response, int64_t wall_ms, Effects* out);
  // Returns true if the response must be dropped, because this log may hold keys whose tombstones the leader has
  // removed.
  bool CopyAgainIfOutdated(Instant now, const Fetched& response, Effects* out);
  void TakeLeaderStart(Offset leader_start, Effects* out);
  // Call it when the leader lacks the records at and after `offset`. Drops those records from this log, unless they may
  // be the last copy of committed data.
  void Discard(Instant now, Offset offset, Offset leader_start, Effects* out);
  // Truncates at `offset` and keeps a copy, if that drops records from before the last lossy election. Otherwise does
  // nothing, and returns false.
  bool SetAsideOldHistory(Offset offset, Effects* out);

  // ---- Comparison after a recovery ----
  [[nodiscard]] bool PrecedesRecovery() const;
  [[nodiscard]] bool MustCompare() const;
  void Compare(const FetchPosition& requested, const Fetched& response, Effects* out);

  // ---- Repair of a damaged log ----
  // Returns the first damaged range that this leader may still be able to supply.
  [[nodiscard]] std::optional<OffsetRange> NextRepair() const;
  void Repair(Instant now, const FetchPosition& requested, const Fetched& response, Effects* out);

  const ReplicaOptions& options_;
  const PartitionInfo& assignment_;
  LogState& log_;
  const Offset unstored_end_;
  bool history_matches_ = false;  // the leader has accepted this log's end and last epoch
  bool refusal_reported_ = false;
  bool repair_reported_ = false;
  bool repair_in_flight_ = false;
  bool comparison_in_flight_ = false;
  Offset compared_end_ = kNoOffset;         // this log's end when its last batch was compared
  OffsetRange repaired_;                    // offsets already repaired, which the log may still list as damaged
  std::vector<OffsetRange> leader_damage_;  // the ranges that this leader can't supply, sorted
  bool request_offsets_ = false;
  bool stands_still_ = false;  // fetching is suspended until the next leader epoch (K-R36)
  Instant backoff_until_;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_FOLLOWING_H_
