// File: quorate/member_event.h
//
// What QuorumNode::WatchMembers reports: changes of the voter set, and followers that are lost or have caught up.
//
// A watcher gets the difference between what it was told and what is true now. So it begins with the present state, and
// a slow watcher misses what was superseded meanwhile, but never the newest. It runs on the apply thread. Any member
// may come to lead, so register it on all of them.
//
// Plain values.
#ifndef QUORATE_MEMBER_EVENT_H_
#define QUORATE_MEMBER_EVENT_H_

#include <cstdint>
#include <vector>

#include "quorate/types.h"

namespace quorate {

struct MemberEvent {
  enum class Kind : uint8_t {
    // On every member: another voter set is committed, or a voter has another address.
    kVotersChanged,
    // On the leader: a voter or an observer hasn't fetched for QuorumTimeouts::fetch. It is lost until it catches up.
    kFollowerLost,
    // On the leader: a new or lost follower has stored the log, and isn't far behind in applying it. Each epoch's
    // leader reports all its followers anew.
    kFollowerCaughtUp,
  };
  Kind kind = Kind::kVotersChanged;
  std::vector<Voter> voters = {};  // the committed voter set, in events of every kind
  // The follower, and the epoch in which this node leads it. Not set for kVotersChanged.
  ReplicaKey follower = {};
  Epoch epoch = {};
};

}  // namespace quorate

#endif  // QUORATE_MEMBER_EVENT_H_
