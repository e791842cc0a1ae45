#include "multiraft/overload/common_pause.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "raft/apply_backlog.h"

namespace quorate::multiraft {
namespace {

constexpr absl::Duration kApplyPaceMemory = absl::Seconds(1);
// A host would be idle for so long while it waits for the other.
constexpr absl::Duration kBacklogGapMax = absl::Seconds(1);
// A pause interrupts the signs of overload, so they count for longer than it lasts.
constexpr absl::Duration kStrainMemory = absl::Seconds(3);
// The backlog of a host that hangs stays finite.
constexpr double kAppliedMin = 0.01;

}  // namespace

absl::Duration CommonPause::MeasureBacklog(int64_t unapplied, int64_t applied, bool has_queue) {
  if (has_queue) queued_until_ = now_ + kApplyPaceMemory * 2;
  if (unapplied <= 0) return absl::ZeroDuration();
  // The last groups of a queue leave threads idle. Their pace would overstate the backlog, and so prolong a pause.
  if (has_queue || now_ >= queued_until_) {
    const double kept = absl::FDivDuration(kApplyPaceMemory, kApplyPaceMemory + beat_);
    applied_ = std::max(applied_ * kept + static_cast<double>(applied), kAppliedMin);
    applying_ = applying_ * kept + beat_;
  }
  return applying_ * (static_cast<double>(unapplied) / applied_);
}

bool CommonPause::Beat(const Vitals& own, absl::Span<const Witness> peers) {
  now_ = now_ + beat_;
  if (now_ >= strained_until_) strained_since_ = now_;
  if (own.is_overloaded) overloaded_until_ = now_ + kStrainMemory;
  std::vector<quorum::FollowerWait::Follower> hosts = {{kNoNode, own.backlog >= raft::kBusyLag}};
  for (const Witness& peer : peers) {
    if (peer.vitals.is_sick() || absl::AbsDuration(peer.vitals.backlog - own.backlog) > kBacklogGapMax) continue;
    hosts.push_back({peer.host, peer.vitals.backlog >= raft::kBusyLag});
    if (!hosts.front().is_busy || !hosts.back().is_busy) continue;
    strained_until_ = now_ + kStrainMemory;
    if (peer.vitals.is_overloaded) overloaded_until_ = now_ + kStrainMemory;
  }
  // An early pause would hide the lag by which slow leaders are found.
  const bool may_pause = now_ < overloaded_until_ && now_ - strained_since_ >= quorum::kHandOverWithin;
  // A group can wait for a thread longer than the backlog lasts, because those before it get more records meanwhile.
  shared_lag_ = may_pause && hosts.size() > 1 ? std::max(own.backlog, own.oldest_work) : absl::ZeroDuration();
  const bool has_paused = std::exchange(pauses_, may_pause && wait_.Watch(now_, hosts));
  if (!may_pause) {
    wait_ = {};
  } else if (has_paused && !pauses_) {
    // One group's long batch can outlast a pause. So only the gap leaves a host behind, and all others begin anew.
    for (quorum::FollowerWait::Follower& host : hosts) host.is_busy = false;
    wait_.Watch(now_, hosts);
  }
  return pauses_;
}

}  // namespace quorate::multiraft
