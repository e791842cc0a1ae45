// File: raft/sleep.h
//
// Lets an idle replica sleep, if its driver monitors the links (EngineConfig::links_are_monitored).
//
// A monitored link loses no message unnoticed, and reports a peer that has ended. So the silence of a peer that was
// caught up means that it still is. Each side decides by itself, and no message announces sleep: at every event, a
// replica counts its sleeping peers as just heard. If only the follower sleeps, the leader's BeginEpoch wakes it. If
// only the leader sleeps, it answers the follower's fetches as usual.
//
// Sleep never confirms a read or a commit. A mistake here can cost availability, but no record.
#ifndef QUORATE_RAFT_SLEEP_H_
#define QUORATE_RAFT_SLEEP_H_

#include "raft/candidacy.h"
#include "raft/committed_prefix.h"
#include "raft/core_state.h"
#include "raft/history.h"
#include "raft/joining.h"
#include "raft/leader_link.h"
#include "raft/reads.h"
#include "raft/snapshot_fetch.h"

namespace quorate::raft {

class Sleep {
 public:
  Sleep(CoreState& state, History& history, CommittedPrefix& committed, Candidacy& candidacy, LeaderLink& link,
        Joining& joining, Reads& reads, SnapshotFetch& snapshot_fetch)
      : state_(state),
        history_(history),
        committed_(committed),
        candidacy_(candidacy),
        link_(link),
        joining_(joining),
        reads_(reads),
        snapshot_fetch_(snapshot_fetch) {}

  // Call it when an event begins, before the timers run.
  void Wake();
  // Call it before the message's own handler.
  void On(const Message& message);
  void PeerConnected(NodeId peer);
  // Returns true if this replica has lost its leader, and leaves the election to another voter.
  bool PeerDisconnected(NodeId peer);
  // Call it when the events' effects are complete.
  void Settle();
  bool asleep() const { return asleep_ && state_.life == Life::kRuns; }

 private:
  Progress* VoterOn(NodeId node, Leader& role);
  bool IsOnDeadHost(NodeId voter) const;
  bool SettleFollowers(Leader& role);
  bool MaySleep(const Follower& role) const;
  void AnnounceEpoch();

  CoreState& state_;
  History& history_;
  CommittedPrefix& committed_;
  Candidacy& candidacy_;
  LeaderLink& link_;
  Joining& joining_;
  Reads& reads_;
  SnapshotFetch& snapshot_fetch_;

  bool asleep_ = false;
  Epoch epoch_;
  NodeId leader_ = kNoNode;  // of epoch_, unless it has resigned
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_SLEEP_H_
