// A replica's knowledge of the leader of the present epoch: who it is, and whether it is alive and still leads.
//
// The leader's id is kept for one epoch only. The failure-detection timeout is learned over many epochs, and is kept
// (below).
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
#include "raft/timing.h"

namespace quorate::raft {

// How long a follower waits in silence before it takes its leader for gone.
//
// The intuition. A follower that has heard nothing for a while asks for a sign of life, and a healthy leader answers at
// once. So the longest gap between two signs, in a short window of time, is the rhythm of asking plus what the network,
// both schedulers and both event loops add to it. On an idle machine that addition is nothing, and five missed beats
// are proof enough. On a machine whose cores are all busy, or over a network that hiccups, beats come late, and the
// same silence proves nothing. A fixed timeout has to be chosen for the worst of these, and then every hung leader
// costs that much on the best.
//
// So we measure how late the signs come, as TCP measures round trips (Jacobson 1988; the phi accrual detector of
// Hayashibara et al., 2004, is the same thought with a distribution instead of two numbers): a mean of the lateness and
// its mean deviation, and we wait two beats, plus the mean, plus four deviations - within bounds that the operator
// sets, because a measurement that has gone astray must neither depose a healthy leader nor keep a dead one.
//
// That is the weather of the last seconds. Some things are rare and come back all the same: a lost packet on an idle
// connection costs a retransmission timeout, a quarter of a second, every few minutes. A mean has forgotten the last
// one when the next one comes. So we also remember the worst lateness of the last five to ten minutes, and wait two
// beats plus twice that, if it is more. So a pause that happened once causes no election the second time.
//
// Details that matter:
//  - A sample is the longest gap in a window of one beat, not each gap: under load signs come by the thousand, and
//    their tiny gaps would talk the estimate down just before the load ends.
//  - Up quickly, down slowly. One late beat says "be careful" now; only many punctual ones say that it is over.
//  - A single gap counts at most as much as the present timeout. Else one pause of a second would blind us for
//    minutes.
//  - A pause of *ours* isn't the leader's silence: the driver says so, and that gap is not sampled.
//  - Until some beats were heard, the answer is the upper bound: eight of any leader's, and three of this one's. For
//    most lateness is made by our own machine and the network, and outlives a leader; so what was measured stays, and
//    a new leader only has to show that it beats at all. One that is late itself says so with these three, as
//    patience grows at once.
//  - A leader that was deposed in a pause and speaks again is the best sample there is, and no gap between two of its
//    signs would ever show it: the silence that was too long for us ended in another epoch. It counts in full, since
//    it has cost an election, and for as long as the worst lateness does. Without it quorums on machines that pause now
//    and then for longer than the lower bound change their leader at each pause, for ever.
//
// Which of several followers is right doesn't matter much: whoever is too quick asks for pre-votes, is refused by those
// who hear the leader, and goes on.
//
// Single-threaded. No clock, no randomness.

class SilenceDetector {
 public:
  // The answer stays in [shortest, longest]; `beat` is how often a silent leader is asked.
  SilenceDetector(absl::Duration shortest, absl::Duration longest, absl::Duration beat);

  // Another leader: nothing is known of its rhythm, but what was measured of our surroundings stays.
  void Reset();
  // A sign of life.
  void Heard(Instant now);
  // A leader that others took the place of, because it was silent for so long, lives: it had only paused.
  void GaveUpTooSoon(Instant now, absl::Duration silence);
  // We were paused, or not listening: the gap that runs says nothing.
  void Interrupted() { last_.reset(); }

  [[nodiscard]] absl::Duration Timeout() const { return timeout_; }

 private:
  static constexpr int kSamplesMin = 8;
  static constexpr int kSamplesOfLeaderMin = 3;
  static constexpr absl::Duration kMemory = absl::Minutes(5);

  void TakeSample(Instant now);
  // The worst lateness since between one and two kMemory ago.
  absl::Duration RememberWorst(Instant now, absl::Duration late);

  const absl::Duration shortest_;
  const absl::Duration longest_;
  const absl::Duration beat_;
  absl::Duration timeout_;
  std::optional<Instant> last_;
  Instant window_begun_;
  absl::Duration longest_gap_;  // in this window
  int samples_ = 0;             // ever, up to kSamplesMin
  int samples_of_leader_ = 0;   // of these, up to kSamplesOfLeaderMin
  absl::Duration mean_;         // of the lateness: how much the longest gap exceeds a beat
  absl::Duration deviation_;    // from that mean
  std::optional<Instant> worst_begun_;
  absl::Duration worst_;         // lateness since then
  absl::Duration worst_before_;  // and in the kMemory before
};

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
