// A replica's knowledge of the leader of the present epoch: who it is, and whether it is alive and still leads.
//
// The leader's name is known for one epoch, and forgotten with it. This replica's patience with a silent leader is
// learned over many of them, and stays (raft/silence.h).
//
// There are three kinds of bad news, and they weigh differently:
//
//   gone      Its connection broke, the host says that it is dead, or another message says so. It may be back in a
//             moment, as the same leader.
//   deposed   The leader has said itself that it leads no more. That is final for this epoch (M-02): whoever still
//   names
//             it only hasn't heard. Without this, such hearsay and the denial chase each other as fast as the network
//             goes.
//   silent    This replica gave it up after a silence. Until it speaks again its vote isn't waited for, and nobody is
//             told that it leads.
//
// A leader that was given up for its silence, and speaks again in a later epoch, had only paused: that teaches
// patience.
//
// Single-threaded, like everything here.
#ifndef QUORATE_RAFT_LEADER_WATCH_H_
#define QUORATE_RAFT_LEADER_WATCH_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/messages.h"
#include "raft/silence.h"
#include "raft/timing.h"

namespace quorate::raft {

class LeaderWatch {
 public:
  LeaderWatch(NodeId self, const Timing& timing)
      : self_(self), silence_(timing.SilenceMin(), timing.Fetch(), timing.KeepAlive()) {}

  // ---- Who leads. -------------------------------------------------------------------------------------
  [[nodiscard]] NodeId id() const { return info_.id; }  // kNoNode: nobody is known
  [[nodiscard]] const std::vector<Endpoint>& endpoints() const { return info_.endpoints; }
  [[nodiscard]] const LeaderInfo& info() const { return info_; }
  // Another epoch begins; whoever leads it may be known already.
  void EnterEpoch(Instant now, const LeaderInfo& leader);
  // Somebody turns out to lead the present epoch.
  void Found(const LeaderInfo& leader);
  void MovedTo(std::vector<Endpoint> endpoints) { info_.endpoints = std::move(endpoints); }
  // Nobody is followed any more. The evidence against the leader of this epoch stays.
  void Forget() { info_ = LeaderInfo(); }

  // ---- Whether it lives, and leads. -------------------------------------------------------------------
  // A message came from `peer`, in this life of its process.
  void Spoke(Instant now, NodeId peer, const IncarnationId& life);
  // The leader gave a sign of life that only the leader can give. A leader's requests come on its own connection, and
  // may be read after ours to it broke though it died before; if it lives, ours stands again in a moment.
  void Heard(Instant now, bool connected);
  void IsGone() { gone_ = true; }
  void IsBack() { gone_ = false; }
  void IsDeposed() { deposed_ = true; }
  // A leader other than this replica is given up for its silence.
  void IsSilent();
  [[nodiscard]] bool gone() const { return gone_; }
  [[nodiscard]] bool deposed() const { return deposed_; }
  [[nodiscard]] NodeId silent() const { return silent_; }  // kNoNode: none
  // There is a leader, as far as this replica can tell others.
  [[nodiscard]] bool MayBeNamed() const { return !deposed_ && !gone_ && info_.id != silent_; }
  // For half of this replica's patience nothing was heard of it, or more is wrong.
  [[nodiscard]] bool IsInDoubt(Instant now) const;
  // For how long it may be silent.
  [[nodiscard]] absl::Duration patience() const { return silence_.Timeout(); }
  // This replica stood still itself: the silence that runs says nothing.
  void Interrupted() { silence_.Interrupted(); }

  // ---- The latest read round that it told of, to be echoed (M-28). ------------------------------------------
  [[nodiscard]] uint64_t read_round() const { return read_round_; }
  // True: the round is new.
  bool NoteReadRound(uint64_t round);

 private:
  // The epoch ends. Its leader may have been given up for a silence that is only a pause.
  void NoteGivenUp(Instant now);

  const NodeId self_;
  LeaderInfo info_;
  std::optional<Instant> heard_;
  IncarnationId life_;  // that spoke last
  bool gone_ = false;
  bool deposed_ = false;
  uint64_t read_round_ = 0;

  NodeId silent_ = kNoNode;
  struct GivenUp {
    NodeId id;
    IncarnationId life;
    Instant heard;
  };
  std::optional<GivenUp> given_up_;  // the last one, until it speaks
  SilenceDetector silence_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LEADER_WATCH_H_
