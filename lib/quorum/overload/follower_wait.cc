#include "quorum/overload/follower_wait.h"

namespace quorate::quorum {
namespace {

// A follower that needs half as long again as the leader catches up within these two spans.
constexpr absl::Duration kAwaitBusyAfter = absl::Milliseconds(1500);
constexpr absl::Duration kAwaitBusyFor = absl::Milliseconds(2500);

}  // namespace

bool FollowerWait::Watch(Instant now, absl::Span<const Follower> followers) {
  bool pauses = false;
  bool are_all_behind = true;
  for (const Follower& follower : followers) {
    Instant& from = awaited_from_.try_emplace(follower.id, now).first->second;
    if (!follower.is_busy) from = now + kAwaitBusyAfter;
    pauses |= from <= now && now < from + kAwaitBusyFor;
    are_all_behind &= now >= from + kAwaitBusyFor + kAwaitBusyAfter;
  }
  // Then no member could take over, so the leader pauses again.
  if (are_all_behind) awaited_from_.clear();
  return pauses;
}

}  // namespace quorate::quorum
