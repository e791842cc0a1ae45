// File: raft/history.h
//
// Keeps a replica in one history (rules M-41 to M-46; docs/internals/history.md has the reasoning).
//
// A replica that starts with an empty log is *blank*: it can't tell a first start from a lost disk. It stays blank,
// also across restarts, until it has caught up with a leader. It *binds* itself to its leader's history once that
// history's id is committed. From then on it refuses the members of any other history, keeps its files, and reports the
// conflict.
#ifndef QUORATE_RAFT_HISTORY_H_
#define QUORATE_RAFT_HISTORY_H_

#include <map>
#include <string>

#include "quorate/history.h"
#include "raft/core_state.h"
#include "raft/roles.h"

namespace quorate::raft {

inline bool HasHistory(const Standing& replica) { return replica.bound || replica.has_data; }
inline bool KnowsOfHistory(const Standing& replica) { return HasHistory(replica) || replica.heard_of_history; }

// Begins the text of History::DescribeBlankVoters if no election can succeed any more.
inline constexpr char kTooManyEmptyVoters[] = "too many voters";

class History {
 public:
  History(CoreState& state, Roles& roles) : state_(state), roles_(roles) {}

  // Reconciles the stored standing with the log.
  void Start();
  // Learns from the sender's standing. Returns false if no other part of the protocol may see the message.
  bool Screen(const Message& message);
  void HearOfHistory();  // a blank replica then never founds a quorum

  // The caller of Campaigns and VotedFor stores the standing together with the vote.
  void Campaigns();
  void VotedFor(const Message& message, const LogPosition& candidate_end);
  Epoch DrawNextEpoch();  // for a candidate
  // The id that `candidate` drew after it had heard from this process, or zero.
  HistoryId AnnouncedBy(NodeId candidate) const;

  // Call with each response of the leader. Returns true if this replica, still empty, has changed its history.
  bool Follow(const Standing& leader, bool is_served);
  // Call with the high watermark of this epoch's leader, whose log this log is a prefix of.
  void NoteCommitted(Offset high_watermark);
  // Binds this replica and ends its blank state, as soon as its log allows.
  void Settle();
  // Whether this replica leads a founding whose first batch isn't committed yet.
  bool IsFounding() const;
  void Stored();  // call it when an election state has reached the disk
  const StoredStanding& on_disk() const { return on_disk_; }

  void CheckPeersNow();
  void CheckLater();  // arms the timer, which a replica with monitored links otherwise leaves off
  void RunTimers();
  Instant deadline() const { return check_at_; }

  std::string DescribeConflict() const;  // empty if there is none
  // Says which voters are blank, and what that means for an election. Empty if none is known to be, or if there is a
  // leader.
  std::string DescribeBlankVoters() const;

 private:
  struct Conflict {
    HistoryId history;
    Instant seen_at;
  };

  void Store(const StoredStanding& next);
  bool RefusesRestore(const Message& message);
  void WitnessFounding(const Message& message);
  void ClaimOneLife(const Standing& peer);
  void NoteDisk(const Message& message);
  bool NeedsCheck(NodeId peer, const Endpoint& address) const;
  bool IsReachedByOldQuorum(const Message& message) const;
  bool HasFutileFounding(const Message& message) const;
  void DropLog();
  void NoteConflict(const Message& message);
  bool Misleads(const Message& message) const;
  void Refuse(const Message& message);

  CoreState& state_;
  Roles& roles_;
  StoredStanding on_disk_;
  uint64_t last_store_ = 0;          // of the standing, while it is under way
  Offset caught_up_at_ = kNoOffset;  // a log that is durable up to here has all that was committed before this start
  std::map<NodeId, ReplicaKey> new_disks_;  // other voters' nodes that are blank or have a new directory
  std::map<NodeId, Conflict> conflicts_;
  // While this replica is empty, by voter:
  std::map<NodeId, Asker> processes_;      // its process that spoke last
  std::map<NodeId, HistoryId> witnessed_;  // an id that it drew after it had heard from this process
  Instant check_at_ = Instant::Infinite();
  bool peers_changed_ = false;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_HISTORY_H_
