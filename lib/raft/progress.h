// A leader's view of each other replica, for one epoch of leadership: its fetch session and how far it is durable.
//
// Two positions, never confused. `fetch_offset` is what has arrived there and says what to send next; only
// `durable_end` counts for a commit (M-13). Both start anew with each epoch: what a follower held under an
// earlier leader may since have been truncated, and only a position that was validated in *this* epoch backs
// anything (M-17).
//
// Within one epoch a replica's durable end only grows: its log is a prefix of ours and we only append. A life that
// reports less has a disk that went back in time - a restored backup, a lying drive - and is refused (F-P11). Is what
// the life before acknowledged gone, then? If it was the same disk; not if somebody started a copy of its directory
// while it runs. So the replica counts for nothing from that moment on, until the life that we know speaks again, and
// it is the life that is fenced, not the replica: a copy must not be able to stop the original. A lower `fetch_offset`
// alone is fine: bytes that were received but not yet synced die with a process (M-20).
//
// Late messages must not fake such a regression, nor put a dead session in the place of the living one. Within a
// session positions are maxima, and the sessions of one life of a process are numbered. Lives are not: an incarnation
// id says "another", not "later", and a duplicate of a past life may arrive after the first word of the present one. So
// a new life has to prove that it came after the one we know: by echoing a read round that was begun since we took that
// one up. That costs a restarted replica one round trip, and nobody else anything. A life that was doubted proves in
// the same way that it lives.
//
// Single-threaded, like everything here.
#ifndef QUORATE_RAFT_PROGRESS_H_
#define QUORATE_RAFT_PROGRESS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/messages.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"
#include "raft/arriving_message.h"
#include "raft/voter_set.h"

namespace quorate::raft {

// A blank process of a replica that waits for readmission (readmission.h).
struct BlankLife {
  IncarnationId process = {};
  uint64_t round = 0;         // the read round that began when the leader first heard from it
  Offset barrier_end = {};    // a log that reaches this offset has a record that was appended since
  uint64_t echoed_round = 0;  // the newest round that it has seen
};

class Progress {
 public:
  // The kind of a FetchRequest, by its incarnation and session.
  enum class Arrival {
    kNewSession,
    kSameSession,
    kStale,     // of an earlier session: drop it
    kUnproven,  // of another life, perhaps an earlier one: ask for an echo of a round after adopted_round()
  };
  [[nodiscard]] Arrival Classify(const Message& message, const FetchRequest& request) const;

  // Before a session begins: whether this life has less than the replica acknowledged. It is to be refused.
  bool WentBack(const Message& message, const FetchRequest& request, uint64_t round);
  // Whether that was said of this life before.
  [[nodiscard]] bool Refuses(IncarnationId life) const { return life == refused_life_; }
  // A session begins, at a position that was validated.
  void Open(const Message& message, const FetchRequest& request, uint64_t round);
  // A session whose position isn't ours: it stays closed. The replica truncates and comes back with another one, or, if
  // our answer was lost, repeats its request.
  void Refuse(const Message& message, const FetchRequest& request, uint64_t round);
  // A further request of the session, which is open. True when it acknowledges something new; else it asks for a sign
  // of life.
  bool Acknowledge(const FetchRequest& request);
  // Nothing can be sent in this session any more; the next request of it is looked at like a first one.
  void Close() { open_ = false; }

  // Updates last_caught_up after a fetch. Under steady writes a replica never has the present end of the log. It then
  // counts as caught up at the time when the log ended at an offset that it has stored since.
  void CompareWith(Instant now, Offset leader_end);

  // `bytes` were sent, from send_position() up to `end`.
  void Sent(Offset end, size_t bytes);
  // How much more may be on its way. Never nothing when all is durable there: one batch may be larger than the credit.
  [[nodiscard]] size_t SendRoom() const;

  [[nodiscard]] bool open() const { return open_; }
  // It may have forgotten what it acknowledged: it counts for nothing.
  [[nodiscard]] bool fenced() const { return doubted_; }
  [[nodiscard]] uint64_t session() const { return session_; }
  [[nodiscard]] IncarnationId incarnation() const { return incarnation_; }
  [[nodiscard]] Offset send_position() const { return send_position_; }
  [[nodiscard]] Offset fetch_offset() const { return fetch_offset_; }
  [[nodiscard]] Offset durable_end() const { return durable_end_; }
  // The latest read round of the leader when it took up the present life, or began to doubt it.
  [[nodiscard]] uint64_t adopted_round() const { return adopted_round_; }
  [[nodiscard]] uint64_t read_round() const { return read_round_; }

  // ---- Contact: it takes both directions (M-09). ------------------------------------------------------
  // A replica that doesn't hear its leader gives its session up within its patience, finds that others do hear it, and
  // opens another one, again and again. So a new session proves nothing until something came back in it that only this
  // leader can have sent: an acknowledgement, or the answer to BeginEpoch.
  void Fetched(Instant now) {
    last_fetch = now;
    may_sleep = true;
    gone_at = Instant::Infinite();
    if (hears_) last_contact = now;
  }
  void Hears(Instant contact) {
    hears_ = true;
    last_contact = contact;
  }
  [[nodiscard]] bool hears() const { return hears_; }

  // A static voter's seat matches every directory until the voter set names one. Another directory must not inherit
  // the acknowledgements of the one that holds the seat.
  [[nodiscard]] bool IsHeldByAnother(DirectoryId directory) const {
    return durable_end_ > Offset(0) && directory != directory_;
  }
  [[nodiscard]] DirectoryId directory() const { return directory_; }

  // ---- Notes of the leader, without rules of their own. --------------------------------------------
  Offset told_high_watermark = kNoOffset;
  uint64_t told_read_round = 0;
  uint64_t checked_round = 0;         // the last round that went to its host instead (SessionCheck); 0: may be lost
  uint64_t confirmed_round = 0;       // the last one that its host has confirmed
  bool owes_answer = false;           // the replica asked for a sign of life
  uint64_t pending_read = 0;          // the one outstanding ReadLog, 0: none
  bool begin_acknowledged = false;    // it knows that we lead
  std::optional<Instant> begin_sent;  // BeginEpoch, last time
  uint64_t begin_id = 0;              // the request that only counts as heard in this session; 0: none was sent in it
  std::optional<Instant> last_fetch;
  std::optional<Instant> last_contact;  // the last fetch of a replica that hears us
  uint8_t priority = kPriorityDefault;  // as its last fetch said
  bool busy = false;                    // likewise
  bool joined_busy = false;             // it has been busy ever since this leader added it
  Instant measured_since;               // since when it has been present as a voter that may lead
  std::optional<Instant> last_caught_up;
  LogPosition whole_snapshot;  // the last one that it was sent to the end
  bool contested = false;      // another directory has asked for this seat
  BlankLife blank;
  ArrivingMessage arriving;  // the requests since its last fetch
  // For sleep.h: no message has been lost since its last fetch; and its silence means that it is caught up.
  bool may_sleep = false;
  bool asleep = false;
  Instant gone_at = Instant::Infinite();  // its monitored link broke, and it counts as dead from then unless it fetches

 private:
  void Enter(const Message& message, const FetchRequest& request, uint64_t round);
  void ForgetStored();

  DirectoryId directory_;
  IncarnationId incarnation_;
  uint64_t adopted_round_ = 0;
  uint64_t session_ = 0;
  bool open_ = false;
  std::optional<IncarnationId> refused_life_;  // the last one that went back
  bool doubted_ = false;                       // since then the one that we know hasn't spoken
  bool hears_ = false;
  uint32_t credit_bytes_ = 0;
  Offset send_position_;
  Offset fetch_offset_ = kNoOffset;
  Offset durable_end_ = kNoOffset;
  uint64_t read_round_ = 0;
  Offset goal_;  // where the leader's log ended at goal_at_
  std::optional<Instant> goal_at_;
  struct InFlight {
    Offset end;
    size_t bytes;
  };
  std::deque<InFlight> in_flight_;
  size_t in_flight_bytes_ = 0;
  // The pushes that the replica hasn't synced yet. The replica holds them in memory, also across sessions.
  std::deque<InFlight> unstored_;
  size_t unstored_bytes_ = 0;
  size_t uncounted_bytes_ = 0;  // sent since the last entry of unstored_ was added
};

// All replicas that a leader knows, in key order. A voter is found under its key in the voter set.
class ReplicaTable {
 public:
  using Map = std::map<ReplicaKey, Progress>;

  // The entry of a voter; made when missing.
  Progress& ForVoter(const ReplicaKey& key) { return replicas_[key]; }
  // The entry for a fetching replica, or null when there are too many observers. Observers that were silent for
  // kObserverExpiry make room.
  Progress* FindOrAdd(const ReplicaKey& key, const VoterSet& voters, Instant now);
  // A voter whose directory wasn't recorded before is found under its full key from now on, also once it is removed.
  void AdoptKeys(const VoterSet& voters);
  [[nodiscard]] const Progress* Find(const ReplicaKey& key) const;
  void ExpireObservers(const VoterSet& voters, Instant now);

  Map& replicas() { return replicas_; }
  [[nodiscard]] const Map& replicas() const { return replicas_; }

  static constexpr absl::Duration kObserverExpiry = absl::Seconds(300);

 private:
  Map replicas_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_PROGRESS_H_
