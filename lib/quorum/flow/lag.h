// File: quorum/flow/lag.h
//
// A leader's one measure of its followers (M-74; docs/internals/overload.md). A follower's *lag* is the time since the
// leader applied the first record that the follower hasn't. A follower that isn't busy has none. A busy one sends
// *notes* of its position, and only after progress, so silence is growing lag.
//
// A note also has the sender's *busy share*: the part of the last second in which it had records to apply. A leader
// that may be slow asks for it (quorum/flow/slow_leader.h).
//
// A majority sets the pace. So the leader is throttled only while no majority is caught up, or while somebody waits for
// a replica that gains. Any other slow replica falls behind.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_FLOW_LAG_H_
#define QUORATE_QUORUM_FLOW_LAG_H_

#include <map>
#include <optional>
#include <vector>

#include "quorum/context/engine_context.h"
#include "quorum/context/side_link.h"
#include "quorum/state/apply/catch_up.h"

namespace quorate::quorum {

class Lag {
 public:
  Lag(EngineContext& context, const CommitFeed& feed, SideLink& link) : context_(context), feed_(feed), link_(link) {}

  void AfterEvents(const CatchUp& catch_up);
  void Listen() {
    link_.Register(SideTopic::kLag, [this](const SideMessage& message) { Receive(message); });
  }
  void Receive(const SideMessage& message);

  // Whether the replica's notes show that it isn't caught up now.
  [[nodiscard]] bool IsBehind(const raft::ReplicaProgress& replica) const;
  [[nodiscard]] std::vector<ReplicaKey> Behind() const;
  // Whether the replica has said lately, and not before `since`, that it has applied the log up to `end`.
  [[nodiscard]] bool HasApplied(const ReplicaKey& replica, Offset end, Instant since) const;
  // The busy followers that haven't said so of any offset: they load, replay or hang.
  [[nodiscard]] std::vector<ReplicaKey> Loading() const;

  // A voter change or a move waits for this node, and for the voters that stay. Repeat the call while it does.
  void ExpectNewcomer(NodeId node);
  // The replica for which the leader is throttled; kNoNode if it isn't.
  [[nodiscard]] NodeId awaited() const { return awaited_; }
  // The share of its time that the leader may work meanwhile.
  [[nodiscard]] double share() const { return share_; }

  // How long this replica's own committed records have lately waited, at worst.
  [[nodiscard]] absl::Duration own_wait() const;
  [[nodiscard]] bool IsSaturated() const;
  // Asks the voter, and returns its last answer if that is recent.
  std::optional<bool> HasSpareTime(const ReplicaKey& voter);

 private:
  struct Note {
    Offset applied = kNoOffset;  // kNoOffset until the sender is ready
    Offset reached = kNoOffset;  // as in CommitFeed
    double busy_share = 0;
    bool is_starting = false;  // the sender, or another group of its host, isn't ready yet
    Instant at = {};
    absl::Duration lag_before = {};  // just before this note arrived
  };
  struct Milestone {
    Offset end;
    Instant at;
  };
  // Of a replica that somebody waits for.
  struct Review {
    Instant at;
    int64_t gap = 0;  // in records
    bool gains = true;
  };

  void MeasureOwnWait(const CatchUp& catch_up);
  void MeasureWork(bool works);
  [[nodiscard]] double BusyShare(Instant now) const;
  void SendNoteIfDue(const CatchUp& catch_up);
  void SendNote(NodeId leader);
  void NoteMilestone(Instant now);
  void WatchFollowers(Instant now);
  [[nodiscard]] std::optional<Review> ReviewOf(Instant now, const ReplicaKey& replica, const Note& note) const;
  [[nodiscard]] const Note* NoteOf(const ReplicaKey& replica) const;
  [[nodiscard]] absl::Duration LagAt(Instant now, Offset reached) const;
  [[nodiscard]] absl::Duration LagBy(Instant now, const Note& note) const;

  EngineContext& context_;
  const CommitFeed& feed_;
  SideLink& link_;

  bool is_working_ = false;
  double busy_share_ = 0;
  Instant share_at_;
  Offset measured_end_;
  absl::Duration own_wait_;
  Milestone timed_ = {{}, Instant::Infinite()};  // the record before `end` was committed then; infinite: not yet
  absl::Duration timed_wait_;                    // of the last such record
  bool is_ready_ = false;
  bool owes_last_note_ = false;
  Note sent_;

  // Of this epoch.
  Epoch epoch_;
  Instant leads_since_;
  std::vector<Milestone> milestones_;  // when the leader reached each end; the first one is too old to matter
  std::map<ReplicaKey, Note> received_;
  std::map<NodeId, Instant> newcomers_;  // until then; also the voters that aren't ready
  std::vector<NodeId> to_ask_;
  Instant asked_at_;
  Instant watched_at_;
  std::map<ReplicaKey, Review> reviews_;
  NodeId awaited_ = kNoNode;
  double share_ = 1;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_LAG_H_
