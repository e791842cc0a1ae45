// A replica's knowledge of the current epoch's leader: which node it is, and whether it is alive and still leads.
//
// The leader's id is kept for one epoch only. The failure-detection timeout is learned across epochs (SilenceDetector).
//
// There are three kinds of evidence against a leader, of different weight:
//
//   gone      The connection to the leader broke, or the application or a peer reports that the leader is dead. The
//             leader may still come back and continue to lead.
//   deposed   The leader itself has said that it no longer leads. That is final for this epoch (M-02), so this replica
//             ignores peers that still name that leader. Otherwise this replica would keep returning to the old leader,
//             and would be refused each time.
//   silent    The leader has sent nothing for the whole timeout. This replica stops naming that node as the leader, and
//             doesn't wait for its vote in an election. The next message from that node ends this state.
//
// If a silent leader sends a message in a later epoch and hasn't restarted in between, it was only paused. This replica
// then increases the timeout.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_LEADER_WATCH_H_
#define QUORATE_RAFT_LEADER_WATCH_H_

#include <array>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/messages.h"
#include "raft/arriving_message.h"
#include "raft/timing.h"

namespace quorate::raft {

// Computes the failure-detection timeout: how long a follower waits for a silent leader.
//
// A follower that has heard nothing for a heartbeat interval sends a fetch, and a healthy leader responds at once. So
// the gap between two messages is at most that interval plus the delay that the network, schedulers and event loops
// add. On an idle machine this delay is negligible, so a silence of a few intervals means that the leader has failed.
// On a busy machine or an unsteady network, even a healthy leader can be silent for that long. A fixed timeout must
// suit the worst case, and so slows down every failover.
//
// This class therefore estimates the delay as TCP estimates round trips (Jacobson 1988; the phi accrual detector of
// Hayashibara et al., 2004, is similar). The timeout is two intervals, plus the mean delay, plus four mean deviations.
// The timeout stays within configured bounds, so that a bad estimate can't depose a healthy leader or keep a dead
// leader in place.
//
// The mean covers only the last few seconds, and misses rare delays that recur. For example, a lost packet on an idle
// connection may cost a quarter of a second every few minutes. So this class also remembers the worst delays of the
// last five to ten minutes. The timeout is at least two intervals plus 1.25 times the third worst. A delay that recurs
// thus causes no election, and one outlier doesn't slow failover down for minutes.
//
// Details:
//  - Each heartbeat interval gives one sample: the longest gap between two messages. Under load there are thousands of
//    tiny gaps. Sampling all of them would lower the estimate, and the timeout would be too short once the load ends.
//  - The estimate rises quickly and falls slowly.
//  - A sample counts towards the mean only up to the current timeout, so that one long pause is soon forgotten.
//  - A gap isn't sampled if this replica's own process was paused during the gap.
//  - The timeout stays at the upper bound until there are eight samples, three of them from the current leader. Samples
//    from earlier leaders stay valid, because most delay comes from this machine and the network. Three samples are
//    enough to adapt to a slow new leader, because the estimate rises quickly.
//  - A leader that pauses for longer than the timeout is replaced, so the samples miss that pause. If the old leader is
//    heard again in a later epoch, the timeout covers twice that delay for five to ten minutes. An equal pause then
//    causes no second election. A pause that reaches the upper bound is ignored, as no timeout could cover it.
//
// Followers needn't agree on the timeout. If one follower times out too early, the other voters still hear the leader,
// and refuse that follower's pre-vote. The follower then keeps following that leader.
//
// Single-threaded. It uses no clock and no randomness.

class SilenceDetector {
 public:
  // The timeout stays within [shortest, longest]. `beat` is the heartbeat interval.
  SilenceDetector(absl::Duration shortest, absl::Duration longest, absl::Duration beat);
  void SetBounds(absl::Duration shortest, absl::Duration longest);

  // Call when the leader changes. Keeps the estimate, but uses the upper bound until the new leader has been sampled.
  void Reset();
  // Records a message from the leader.
  void Heard(Instant now);
  // Call it when a replaced leader turns out to have only paused. `silence` is how long it was silent.
  void GaveUpTooSoon(Instant now, absl::Duration silence);
  // Discards the current gap, because this replica was paused or wasn't listening.
  void Interrupted() { last_.reset(); }

  [[nodiscard]] absl::Duration Timeout() const { return timeout_; }
  [[nodiscard]] absl::Duration longest() const { return longest_; }

 private:
  static constexpr int kSamplesMin = 8;
  static constexpr int kSamplesOfLeaderMin = 3;
  static constexpr absl::Duration kMemory = absl::Minutes(5);

  struct Period {
    void Add(absl::Duration late);
    std::array<absl::Duration, 3> worst = {};  // the longest delay first
    absl::Duration false_alarm = {};           // the longest delay that has cost a living leader its epoch
  };

  void TakeSample(Instant now);
  void UpdateTimeout();
  // Returns the current period, which begins anew after kMemory.
  Period& PeriodAt(Instant now);

  absl::Duration shortest_;
  absl::Duration longest_;
  const absl::Duration beat_;
  absl::Duration timeout_;
  std::optional<Instant> last_;
  Instant window_begun_;
  absl::Duration longest_gap_;  // the longest gap since window_begun_
  int samples_ = 0;             // from all leaders; capped at kSamplesMin
  int samples_of_leader_ = 0;   // from the current leader; capped at kSamplesOfLeaderMin
  absl::Duration mean_;         // the mean delay: how far the longest gap exceeds the interval
  absl::Duration deviation_;    // the mean deviation from mean_
  std::optional<Instant> period_begun_;
  Period period_;
  Period period_before_;
};

// A BeginEpoch with this request id, which no other request has, is a notice of long work (M-62). A follower of an
// earlier release takes it for an ordinary reminder.
inline constexpr uint64_t kLongWorkNoticeId = 0;

class LeaderWatch {
 public:
  LeaderWatch(NodeId self, const Timing& timing)
      : self_(self), silence_(timing.SilenceMin(), timing.Fetch(), timing.KeepAlive()) {}
  void SetBounds(const Timing& timing) { silence_.SetBounds(timing.SilenceMin(), timing.Fetch()); }

  // ---- The leader's identity. -------------------------------------------------------------------------
  [[nodiscard]] NodeId id() const { return info_.id; }  // kNoNode if unknown
  [[nodiscard]] const std::vector<Endpoint>& endpoints() const { return info_.endpoints; }
  [[nodiscard]] const LeaderInfo& info() const { return info_; }
  // A new epoch begins; its leader may be known already.
  void EnterEpoch(Instant now, const LeaderInfo& leader);
  // The leader of the present epoch has become known.
  void Found(const LeaderInfo& leader);
  void MovedTo(std::vector<Endpoint> endpoints) { info_.endpoints = std::move(endpoints); }
  // Forgets the leader's identity. gone(), deposed() and silent() keep their values.
  void Forget() { info_ = LeaderInfo(); }

  // ---- Whether it is alive and still leads. -----------------------------------------------------------
  // Records a message from the given incarnation (process run) of `peer`.
  void Spoke(Instant now, NodeId peer, const IncarnationId& life);
  // Records a message that only the leader can send. Each direction has its own connection, and `connected` says
  // whether the connection from this replica to the leader is up. If it is down, the leader counts as gone despite the
  // message, because the leader may have died after sending it. If the leader is alive, this replica soon reconnects.
  void Heard(Instant now, bool connected);
  // Records bytes of an unfinished response. Returns true if they show that the leader lives (arriving_message.h).
  bool CountsPart(Instant now, NodeId peer, const IncarnationId& life, size_t bytes);
  void ResponseEnded() { arriving_.Ended(); }
  // Call it before Heard. The notice outlasts the leader's next one, which comes after a fetch timeout and a long turn.
  void ExpectLongWork(Instant now) { works_until_ = now + 3 * silence_.longest(); }
  void IsGone() { gone_ = true; }
  void IsBack() { gone_ = false; }
  void IsDeposed() { deposed_ = true; }
  // Records that the leader has timed out. The leader must be another node.
  void IsSilent();
  [[nodiscard]] bool gone() const { return gone_; }
  [[nodiscard]] bool deposed() const { return deposed_; }
  [[nodiscard]] NodeId silent() const { return silent_; }  // kNoNode if there is none
  // Whether this replica may report the leader to its peers.
  [[nodiscard]] bool MayBeNamed() const { return !deposed_ && !gone_ && info_.id != silent_; }
  // Whether the leader has been silent for half of the timeout, or there is stronger evidence against it.
  [[nodiscard]] bool IsInDoubt(Instant now) const;
  // The failure-detection timeout: how long the leader may be silent.
  [[nodiscard]] absl::Duration patience() const { return silence_.Timeout(); }
  // The timeout for the present silence. In the middle of a response it is the upper bound: a large message fills the
  // link's queues until packets are dropped, and TCP then stalls for longer than any heartbeat has shown.
  // It is the upper bound after a notice of long work, too.
  [[nodiscard]] absl::Duration present_patience() const {
    return arriving_.is_under_way() || IsAtLongWork() ? silence_.longest() : patience();
  }
  // Call it when this replica's own process was paused. The current silence then proves nothing about the leader.
  void Interrupted() { silence_.Interrupted(); }

  // ---- Read rounds. ------------------------------------------------------------------------------------
  // Before a linearizable read, the leader sends a new round number to its followers. A follower echoes the latest
  // number in its fetches, which confirms that the leader still leads (M-28).
  [[nodiscard]] uint64_t read_round() const { return read_round_; }
  // Returns true if the round is new.
  bool NoteReadRound(uint64_t round);

 private:
  // Called when the epoch ends. Remembers a leader that timed out, in case it has only paused.
  void NoteGivenUp(Instant now);
  [[nodiscard]] bool IsAtLongWork() const { return heard_.has_value() && *heard_ < works_until_; }

  const NodeId self_;
  LeaderInfo info_;
  std::optional<Instant> heard_;
  IncarnationId life_;  // the incarnation that spoke last
  bool gone_ = false;
  bool deposed_ = false;
  uint64_t read_round_ = 0;
  ArrivingMessage arriving_;
  Instant works_until_;

  NodeId silent_ = kNoNode;
  struct GivenUp {
    NodeId id;
    IncarnationId life;
    Instant heard;
  };
  std::optional<GivenUp> given_up_;  // the last leader that timed out, until it is heard again
  SilenceDetector silence_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LEADER_WATCH_H_
