#include "cluster/partition/followers.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/retry.h"
#include "base/simulation.h"

namespace quorate::partition {
namespace {

// The leader marks a follower as stalled if the follower holds up the high watermark for too long (see leading.cc).
// Every stall delays producers, so a stalled follower may rejoin the ISR only after a backoff.
constexpr absl::Duration kRejoinBackoffMin = absl::Seconds(1);
constexpr absl::Duration kRejoinBackoffMax = absl::Seconds(64);
constexpr absl::Duration kStallsForgottenAfter = absl::Minutes(2);

}  // namespace

void Followers::Reset(Instant now, const PartitionInfo& partition, NodeId self) {
  followers_.clear();
  SetReplicas(partition, self, kNoOffset);
  for (Follower& follower : followers_) {
    if (Contains(partition.isr, follower.id)) follower.caught_up = now;
  }
}

void Followers::SetReplicas(const PartitionInfo& partition, NodeId self, Offset leader_end) {
  std::erase_if(followers_, [&](const Follower& follower) { return !Contains(partition.replicas, follower.id); });
  for (const NodeId id : partition.replicas) {
    if (id != self && Find(id) == nullptr) {
      Follower follower;
      follower.id = id;
      followers_.push_back(follower);
    }
  }
  for (Follower& follower : followers_) {
    const bool was_in_isr = std::exchange(follower.in_isr, Contains(partition.isr, follower.id));
    if (!was_in_isr || follower.in_isr) continue;
    follower.just_left = true;
    // The high watermark waits not only for the ISR, but also for followers that are ready to rejoin it. A follower
    // that has just left the ISR may look ready, because its last fetch is recent. It would then go on holding up the
    // high watermark. So if the follower is behind, mark it as stalled. A stalled follower doesn't count as ready.
    if (follower.end < leader_end) follower.stalled = true;
  }
}

void Followers::OnFetch(Instant now, NodeId id, BrokerEpoch epoch, Offset from, Offset start, Offset leader_end) {
  const auto found =
      std::find_if(followers_.begin(), followers_.end(), [id](const Follower& follower) { return follower.id == id; });
  if (found == followers_.end()) return;
  // A fetch beyond the log end never gets here: the leader responds with a diverging epoch or an error.
  QUORATE_INVARIANT(from >= Offset(0) && from <= leader_end, "follower=", id.value(), " from=", from.value(),
                    " leader_end=", leader_end.value());
  Follower& follower = *found;
  if (from < follower.end) {
    // The follower has lost records that it had acknowledged, and must catch up again. This happens if it was restored
    // from an old copy of its disk, or if its disk ignores fsync.
    follower.caught_up.reset();
  } else if (from >= leader_end) {
    follower.caught_up = now;
  } else if (follower.leader_end_at_last_fetch != kNoOffset && from >= follower.leader_end_at_last_fetch) {
    follower.caught_up = std::max(follower.caught_up.value_or(follower.last_fetch), follower.last_fetch);
  }
  if (epoch != follower.epoch && follower.epoch != kNoBrokerEpoch) {  // a restarted broker has no backoff
    follower.stalls = 0;
    follower.rejoin_at = Instant();
  }
  if (from > follower.end || from >= leader_end) follower.stalled = false;
  follower.just_left = false;
  follower.end = from;
  follower.start = start;
  follower.epoch = epoch;
  follower.leader_end_at_last_fetch = leader_end;
  follower.last_fetch = now;
}

void Followers::OnAppend(Instant now, Offset end) {
  for (Follower& follower : followers_) {
    if (follower.end == end) follower.caught_up = now;
  }
}

void Followers::MarkBehind(NodeId id) {
  for (Follower& follower : followers_) {
    if (follower.id == id) follower.caught_up.reset();
  }
}

void Followers::MarkStalled(Instant now, NodeId id) {
  for (Follower& follower : followers_) {
    if (follower.id != id) continue;
    if (now - follower.rejoin_at > kStallsForgottenAfter) follower.stalls = 0;
    follower.stalled = true;
    follower.rejoin_at = now + ExponentialBackoff(kRejoinBackoffMin, kRejoinBackoffMax, follower.stalls++);
  }
}

const Follower* Followers::Find(NodeId id) const {
  for (const Follower& follower : followers_) {
    if (follower.id == id) return &follower;
  }
  return nullptr;
}

}  // namespace quorate::partition
