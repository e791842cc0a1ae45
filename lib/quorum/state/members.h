// File: quorum/state/members.h
//
// What a node knows of the quorum's members, and the events that lead from one such view to another.
//
// Plain values.
#ifndef QUORATE_QUORUM_STATE_MEMBERS_H_
#define QUORATE_QUORUM_STATE_MEMBERS_H_

#include <map>
#include <vector>

#include "quorate/member_event.h"
#include "quorate/types.h"

namespace quorate::quorum {

struct Members {
  std::vector<Voter> voters;  // the committed set
  Epoch epoch;                // in which this node leads `followers`
  // The last event of each follower. One that is neither lost nor caught up yet has no entry.
  std::map<ReplicaKey, MemberEvent::Kind> followers;
};

inline std::vector<MemberEvent> EventsBetween(const Members& before, const Members& now) {
  std::vector<MemberEvent> events;
  if (now.voters != before.voters) events.push_back({.kind = MemberEvent::Kind::kVotersChanged, .voters = now.voters});
  for (const auto& [key, kind] : now.followers) {
    const auto known = before.followers.find(key);
    if (now.epoch == before.epoch && known != before.followers.end() && known->second == kind) continue;
    events.push_back({.kind = kind, .voters = now.voters, .follower = key, .epoch = now.epoch});
  }
  return events;
}

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_MEMBERS_H_
