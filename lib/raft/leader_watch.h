// A replica's knowledge of the leader of the present epoch: who it is, and whether it is alive and still leads.
//
// The leader's id is kept for one epoch only. The failure-detection timeout is learned over many epochs, and is kept
// (raft/silence.h).
//
// There are three kinds of evidence against a leader, of different weight:
//
//   gone      Its connection broke, or the application or a message reports it dead. It may be back in a moment, as
//             the same leader.
//   deposed   The leader itself has said that it no longer leads. That is final for this epoch (M-02): a peer that
//             still names it is out of date. Otherwise stale hints and denials would chase each other as fast as the
//             network allows.
//   silent    This replica gave up on it after a silence. Until it speaks again, its vote isn't awaited, and it isn't
//             reported to peers as the leader.
//
// If a leader that timed out speaks again in a later epoch, it had only paused, and the timeout grows.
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

  // ---- The leader's identity. -------------------------------------------------------------------------
  [[nodiscard]] NodeId id() const { return info_.id; }  // kNoNode: unknown
  [[nodiscard]] const std::vector<Endpoint>& endpoints() const { return info_.endpoints; }
  [[nodiscard]] const LeaderInfo& info() const { return info_; }
  // A new epoch begins; its leader may be known already.
  void EnterEpoch(Instant now, const LeaderInfo& leader);
  // The leader of the present epoch has become known.
  void Found(const LeaderInfo& leader);
  void MovedTo(std::vector<Endpoint> endpoints) { info_.endpoints = std::move(endpoints); }
  // Stops following the leader. The evidence against it stays for this epoch.
  void Forget() { info_ = LeaderInfo(); }

  // ---- Whether it is alive and still leads. -----------------------------------------------------------
  // A message came from this incarnation of `peer`.
  void Spoke(Instant now, NodeId peer, const IncarnationId& life);
  // Records a message that only the leader can send. A leader's requests arrive on its own connection, so they may be
  // read after it died and our connection to it broke. If it is alive, ours is soon established again.
  void Heard(Instant now, bool connected);
  void IsGone() { gone_ = true; }
  void IsBack() { gone_ = false; }
  void IsDeposed() { deposed_ = true; }
  // Gives up on a leader other than this replica because of its silence.
  void IsSilent();
  [[nodiscard]] bool gone() const { return gone_; }
  [[nodiscard]] bool deposed() const { return deposed_; }
  [[nodiscard]] NodeId silent() const { return silent_; }  // kNoNode: none
  // Whether this replica may report the leader to its peers.
  [[nodiscard]] bool MayBeNamed() const { return !deposed_ && !gone_ && info_.id != silent_; }
  // Whether the leader has been silent for half of the timeout, or there is stronger evidence against it.
  [[nodiscard]] bool IsInDoubt(Instant now) const;
  // The failure-detection timeout: how long the leader may be silent.
  [[nodiscard]] absl::Duration patience() const { return silence_.Timeout(); }
  // This replica was paused itself, so the current silence proves nothing.
  void Interrupted() { silence_.Interrupted(); }

  // ---- The leader's latest read round, to be echoed (M-28). -------------------------------------------------
  [[nodiscard]] uint64_t read_round() const { return read_round_; }
  // True: the round is new.
  bool NoteReadRound(uint64_t round);

 private:
  // Called when the epoch ends. Remembers a leader that timed out, in case it has only paused.
  void NoteGivenUp(Instant now);

  const NodeId self_;
  LeaderInfo info_;
  std::optional<Instant> heard_;
  IncarnationId life_;  // the incarnation that spoke last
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
