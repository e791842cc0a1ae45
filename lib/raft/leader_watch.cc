#include "raft/leader_watch.h"

#include "base/invariant.h"

namespace quorate::raft {

void LeaderWatch::EnterEpoch(Instant now, const LeaderInfo& leader) {
  NoteGivenUp(now);
  deposed_ = false;
  Found(leader);
}

void LeaderWatch::Found(const LeaderInfo& leader) {
  info_ = leader;
  gone_ = false;
  heard_.reset();
  read_round_ = 0;
  silence_.Reset();
}

void LeaderWatch::Spoke(Instant now, NodeId peer, const IncarnationId& life) {
  if (peer == silent_) silent_ = kNoNode;
  if (peer == info_.id) life_ = life;
  if (!given_up_.has_value() || given_up_->id != peer) return;
  // A new incarnation means that the leader had died, not paused.
  if (life == given_up_->life) silence_.GaveUpTooSoon(now, now - given_up_->heard);
  given_up_.reset();
}

void LeaderWatch::Heard(Instant now, bool connected) {
  heard_ = now;
  gone_ = !connected;
  silence_.Heard(now);
}

void LeaderWatch::IsSilent() {
  QUORATE_INVARIANT(info_.id != kNoNode && info_.id != self_, "leader=", info_.id.value(), " self=", self_.value());
  silent_ = info_.id;
}

bool LeaderWatch::IsInDoubt(Instant now) const {
  return gone_ || !heard_.has_value() || now - *heard_ >= silence_.Timeout() / 2;
}

void LeaderWatch::NoteGivenUp(Instant now) {
  // A resignation or a broken connection doesn't count as silence.
  const bool silent = heard_.has_value() && now - *heard_ >= silence_.Timeout() / 2;
  const bool followed = info_.id != kNoNode && info_.id != self_;
  if (followed && silent && !gone_ && !deposed_) given_up_ = GivenUp{info_.id, life_, *heard_};
}

bool LeaderWatch::NoteReadRound(uint64_t round) {
  if (round <= read_round_) return false;
  read_round_ = round;
  return true;
}

}  // namespace quorate::raft
