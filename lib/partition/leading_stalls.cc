// The part of Leading that finds a replica which holds up the others.
//
// A round begins with an append and ends when every replica that counts for the high watermark has the log up to there.
// Replicas are judged against each other: the timeout runs only once enough of them have the records, so nothing
// happens while all disks are slow. An idle partition has no round and no timer.
#include <algorithm>

#include "partition/leading.h"

namespace quorate::partition {

size_t Leading::EarlyIsrFloor() const { return static_cast<size_t>(std::max(options_.min_insync_replicas, 2)); }

// A follower can't be blamed for records that the leader doesn't show yet.
bool Leading::HasRound(const Follower& follower) const {
  return follower.end >= std::min(round_->end, FollowerLimit());
}

Leading::RoundProgress Leading::ProgressOfRound(Instant now) const {
  RoundProgress progress;
  progress.leader_lags = log_.durable() < round_->end;
  if (!progress.leader_lags) ++progress.members_done;
  for (const Follower& follower : followers_.all()) {
    if (HasRound(follower)) {
      if (Contains(assignment_.isr, follower.id)) ++progress.members_done;
    } else if (!follower.stalled && CountsForWatermark(follower, now)) {
      progress.follower_lags = true;
    }
  }
  return progress;
}

void Leading::TrackRound(Instant now) {
  if (!options_.silence.enabled() || followers_.all().empty()) return;
  if (round_.has_value()) {
    const RoundProgress progress = ProgressOfRound(now);
    if (!progress.leader_lags) disk_stalled_ = false;
    if (!round_->others_done && progress.members_done >= std::min(EarlyIsrFloor(), assignment_.isr.size())) {
      round_->others_done = true;
      round_->next_check = now + options_.silence.check_interval();
      timeout_.Observe(now, now - round_->began);
    }
    if (progress.leader_lags || progress.follower_lags) return;
    // The slowest replica buys itself only a little time, or one that keeps getting slower would never be dropped.
    if (!round_->found_stall) timeout_.Observe(now, std::min(now - round_->began, options_.silence.min / 2));
    const bool has_more = log_.end() > round_->end;
    round_.reset();
    if (!has_more) return;
  } else if (log_.end() <= last_round_end_) {
    return;
  }
  last_round_end_ = log_.end();
  round_ = Round{.end = log_.end(), .began = now, .next_check = now + options_.silence.check_interval()};
}

void Leading::CheckRound(Instant now, Effects* out) {
  if (!round_.has_value() || now < round_->next_check) return;
  round_->next_check = now + options_.silence.check_interval();
  if (round_->others_done) round_->waited += options_.silence.check_interval();
  const absl::Duration timeout = timeout_.Get(now, options_.silence);
  const RoundProgress progress = ProgressOfRound(now);
  const bool is_early_allowed = progress.members_done >= EarlyIsrFloor();
  if (progress.leader_lags && !disk_stalled_ && progress.members_done > 0) {
    // Below the floor a leader gets as long as Kafka gives a follower.
    disk_stalled_ = (is_early_allowed && round_->waited >= timeout) || now - round_->began > options_.lag_time_max;
    out->isr = out->isr || disk_stalled_;
  }
  // A lag that no producer waits for is a backlog.
  const absl::Duration allowed = committed_writes_.size() > 0 ? timeout : options_.silence.max;
  for (const Follower& follower : followers_.all()) {
    if (follower.stalled || HasRound(follower) || !CountsForWatermark(follower, now)) continue;
    if (Contains(assignment_.isr, follower.id) && !is_early_allowed) continue;
    // Before its first fetch a follower has to learn of this leader and open its log.
    if (round_->waited < (follower.end == kNoOffset ? std::min(2 * allowed, options_.silence.max) : allowed)) continue;
    followers_.MarkStalled(now, follower.id);
    round_->found_stall = true;
    backoff_end_ = std::min(backoff_end_, follower.rejoin_at);
    out->isr = true;
  }
  AdvanceWatermark(now, out);
}

}  // namespace quorate::partition
