// File: cluster/partition/leading.h
//
// The leader role of a replica, for one leader epoch. The leader assigns offsets to batches, acknowledges them,
// advances the high watermark, and decides which followers are in sync.
//
// Followers may fetch all records up to the log end, even those that aren't on the leader's disk yet. But the high
// watermark passes a record only when all in-sync replicas, including the leader, have it on disk. So consumers see
// only durable records (K-R24). A write with acks=1 waits for the in-sync replicas too, unless they are fewer than
// min.insync.replicas.
//
// A broker that restarts must not go on leading in the same leader epoch. A crash may lose records that the leader had
// already sent to followers. If the restarted leader wrote new records with the same offsets and epoch, followers
// couldn't tell the new records from the lost records. So if a replica's log already contains the epoch, the replica
// waits for the next epoch before it leads (K-R6), unless the partition has no other replica. This check needs the
// epoch to be on disk. Followers therefore get no records of a new epoch until the leader has stored the epoch's start
// offset.
//
// A follower that holds up the high watermark is removed from the ISR early, before replica.lag.time.max.ms has passed.
// A leader whose own disk stalls removes itself in the same way.
//
// replica.h documents the events. Calls must come from one thread at a time.
#ifndef QUORATE_CLUSTER_PARTITION_LEADING_H_
#define QUORATE_CLUSTER_PARTITION_LEADING_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/partition/events.h"
#include "cluster/partition/log_state.h"
#include "wire/errors.h"

namespace quorate::partition {

// Whether the ISR is large enough for writes with acks=all.
[[nodiscard]] bool HasMinIsr(const PartitionInfo& partition, int32_t min_insync_replicas);

// The last retriable error with which this replica refused a batch. The producer may already have sent further batches,
// which then look out of order. Until `successors_until`, such batches get the same error, even if this replica has
// become the leader meanwhile.
struct LastRefusal {
  wire::ErrorCode error = wire::kNone;
  Instant successors_until;

  wire::ErrorCode Remember(Instant now, wire::ErrorCode refused_with);  // returns the error
};

class Leading {
 public:
  // Returns whether the epochs in `log` allow this replica to lead. Call it when `assignment` names the replica as the
  // leader.
  [[nodiscard]] static bool MayBegin(const LogState& log, const PartitionInfo& assignment);

  // The arguments belong to the replica, and must outlive this object.
  Leading(const ReplicaOptions& options, const Placement& placement, LogState* log, LastRefusal* refusal)
      : options_(options), assignment_(placement.partition), peers_(placement.peers), log_(*log), refusal_(*refusal) {}

  void Begin(Instant now, std::optional<IsrProposal> inherited, Effects* out);
  // Call it when the partition's metadata has changed but its leader epoch hasn't.
  void OnPlacement(Instant now, Effects* out);
  // Fails all waiting writes and deletions with `error`.
  void End(wire::ErrorCode error, Effects* out);
  void OnTime(Instant now, Effects* out);
  [[nodiscard]] Instant next_deadline() const;

  Admission Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out);
  [[nodiscard]] bool StillHolds(const Verification& verification, int64_t producer_id) const;
  void OnDurable(Instant now, Effects* out);
  void OnEpochDurable(Instant now, int32_t epoch, Effects* out);
  void AdvanceWatermark(Instant now, Effects* out);
  void DeleteRecords(Instant now, Offset offset, uint64_t token, Instant deadline, Effects* out);
  void FinishDeletions(Effects* out);

  [[nodiscard]] ReadPlan PlanFollowerRead(const FollowerFetch& fetch) const;
  void OnFollowerFetch(Instant now, const FollowerFetch& fetch, Effects* out);
  // Returns the ISR to request from the controller, if any. If `resigns` is set and another ISR member can take over,
  // the proposed ISR omits this leader. The controller then elects a new leader.
  std::optional<IsrProposal> ProposeIsr(Instant now, bool resigns, Effects* out);
  void OnIsrResponse(Instant now, const IsrProposal& proposal, wire::ErrorCode error, Effects* out);
  [[nodiscard]] ReplicaList FollowersToWake() const;

  [[nodiscard]] const Follower* FindFollower(NodeId id) const { return followers_.Find(id); }
  // If `follower` has reported a damaged range at `offset`, returns the end of that range. Otherwise returns `offset`.
  [[nodiscard]] Offset DamageEndOf(NodeId follower, Offset offset) const;
  [[nodiscard]] bool KnowsLatest() const { return log_.high_watermark() >= epoch_start_; }
  void CheckInvariants() const;

 private:
  // A round measures how long the replicas take to reach the offset `end`. The leader uses rounds to detect a replica
  // that stalls.
  struct Round {
    Offset end;
    Instant began;
    Instant next_check = {};
    absl::Duration check_interval = {};  // the time from the previous check to next_check
    // True once EarlyIsrFloor() members of the ISR have reached `end`. If the ISR is smaller than that, all its members
    // must have reached `end`. The timeout for the remaining replicas starts then.
    bool others_done = false;
    absl::Duration waited = {};  // time since others_done was set; each check adds to it
    bool found_stall = false;
  };
  struct FollowerDamage {
    NodeId follower = kNoNode;
    OffsetRange range;
  };
  struct RoundProgress {
    size_t members_done = 0;  // ISR members that have reached the round's end
    bool leader_lags = false;
    bool follower_lags = false;
  };

  [[nodiscard]] bool HasMinIsr() const;
  [[nodiscard]] Producers::Verdict CheckProducer(const BatchInfo& batch, const Write& write) const;
  [[nodiscard]] Offset FollowerLimit() const;
  [[nodiscard]] bool CountsForWatermark(const Follower& follower, Instant now) const;
  void AnswerDurableWrites(Instant now, Effects* out);
  // A follower joins the ISR only with all records below this offset.
  [[nodiscard]] Offset AcknowledgedEnd() const { return std::max(log_.high_watermark(), answered_end_); }
  [[nodiscard]] bool HasWaitingProducer() const { return committed_writes_.size() + durable_writes_.size() > 0; }
  [[nodiscard]] bool MayJoinIsr(const Follower& follower) const;
  [[nodiscard]] bool IsJoining(const Follower& follower, Instant now) const;
  [[nodiscard]] std::vector<IsrMember> WantedIsr(Instant now) const;
  [[nodiscard]] std::vector<IsrMember> Successors(Instant now, bool resigns) const;

  // The early removal of a stalled replica never shrinks the ISR below this size. Kafka's usual timeouts, such as
  // replica.lag.time.max.ms, can still shrink the ISR further.
  [[nodiscard]] size_t EarlyIsrFloor() const;
  [[nodiscard]] bool HasRound(const Follower& follower) const;
  [[nodiscard]] bool IsOwnDiskLate(Instant now) const;
  [[nodiscard]] RoundProgress ProgressOfRound(Instant now) const;
  [[nodiscard]] bool IsCutOff(Instant now) const;
  [[nodiscard]] bool DoesOwnDiskHang(Instant now) const;
  [[nodiscard]] bool MayStall(const Follower& follower, Instant now, const RoundProgress& progress) const;
  [[nodiscard]] absl::Duration Shortened(absl::Duration time, const Follower& follower) const;
  void ScheduleCheck(Instant now);
  [[nodiscard]] bool MayBeReceiving(const Follower& follower, Instant now) const;
  void TrackRound(Instant now);
  void CheckRound(Instant now, Effects* out);

  const ReplicaOptions& options_;
  const PartitionInfo& assignment_;
  const std::vector<Peer>& peers_;
  LogState& log_;
  LastRefusal& refusal_;

  Followers followers_;
  // The ranges that followers have asked to repair, but that this leader can't supply. The first offset of each range
  // is damaged in the leader's log too.
  std::vector<FollowerDamage> shared_damage_;
  Offset first_end_;           // the log end when this role began
  Offset epoch_start_;         // the log end when this leader epoch began
  bool epoch_durable_ = true;  // whether the epoch's start is on disk
  std::optional<IsrProposal> proposal_;
  size_t refused_proposals_ = 0;    // consecutive proposals that got INELIGIBLE_REPLICA
  WaitingWrites committed_writes_;  // acks=all
  WaitingWrites durable_writes_;    // acks=1
  WaitingWrites deletions_;
  Offset answered_end_;  // of the writes with acks=1; above the high watermark only after too small an ISR

  std::optional<Round> round_;
  Offset last_round_end_;
  AdaptiveTimeout timeout_;
  bool disk_stalled_ = false;                  // the followers have records that this leader's disk still lacks
  Instant backoff_end_ = Instant::Infinite();  // the earliest Follower::rejoin_at that is still to come
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_LEADING_H_
