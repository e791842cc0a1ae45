// The roles of a replica, as data: everything that it remembers because it has this role.
//
// The core holds exactly one of them (core_state.h), and puts the next one in its place when the role changes. So all
// that belonged to a role is gone with it, and nothing of a former life is taken for something of this one: no late
// vote counts in a new election, and no position of a follower in a new epoch (M-17). The log, the epoch, the vote and
// the leader outlast roles, and are the core's.
//
// Plain data; the rules are the core's. Not thread-safe.
#ifndef QUORATE_RAFT_ROLE_STATE_H_
#define QUORATE_RAFT_ROLE_STATE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/quorum_types.h"
#include "quorate/raft/core.h"
#include "quorate/types.h"
#include "raft/disk_wait.h"
#include "raft/progress.h"
#include "raft/running_change.h"
#include "raft/snapshot_download.h"
#include "raft/snapshot_reads.h"
#include "raft/votes.h"

namespace quorate::raft {

// When followers hear of a high watermark that no batch takes along.
//
// At once, as a rule: what is committed is to be applied everywhere (KIP-1166 has the same aim). But where writes
// follow one another, each waiting for the one before, the next batch is about to leave and carries the high watermark
// for nothing. Without that a commit of three nodes takes six messages where four do, and each message wakes a thread
// at either end, which is what a commit of one caller mostly costs. So in a row - kRow batches, each of which came soon
// upon a commit - the high watermark waits for the next batch; when none comes within kWait, the row was over, and it
// is told. Lone writes, and the first few of a new leader, never wait.
//
// Followers apply the end of a row of writes late, by kWait at most. A linearizable read there doesn't wait for
// it: the round that confirms a read tells the high watermark.
class WatermarkPace {
 public:
  // Longer than a client that gets an answer needs for its next call, shorter than anybody minds.
  static constexpr absl::Duration kWait = absl::Milliseconds(1);
  static constexpr int kRow = 4;
  // Takes the place of kWait on a busy host (M-191), where a group's next write queues behind those of other groups.
  static constexpr absl::Duration kBusyWait = absl::Milliseconds(100);

  void set_busy(bool is_busy) { is_busy_ = is_busy; }
  // A follower waits for the next commit, and probably for later ones too. Returns true if a notice was waiting.
  bool Hurry() {
    const bool waited = std::exchange(*this, {}).waits();
    is_awaited_ = true;
    return waited;
  }

  // The high watermark moved.
  void Moved(Instant now) {
    if (waits_) return;  // and has since then: nothing waits for longer than kWait
    soon_until_ = now + (is_busy_ && !is_awaited_ ? kBusyWait : kWait);
    waits_ = row_ >= kRow;
    if (waits_) due_ = soon_until_;
  }
  // A batch is about to leave to everybody who has room for it; who hasn't is told without.
  void Appended(Instant now) {
    row_ = now <= soon_until_ ? std::min(row_ + 1, kRow) : 0;
    waits_ = false;
  }
  // True if what waited waited for nothing.
  bool Tick(Instant now) {
    if (now < due_) return false;
    due_ = Instant::Infinite();
    if (waits_) row_ = 0;
    return std::exchange(waits_, false);
  }
  [[nodiscard]] bool waits() const { return waits_; }
  // When to Tick. A batch doesn't change it: the timer that is set may stay.
  [[nodiscard]] Instant due() const { return due_; }

 private:
  Instant soon_until_ = Instant::FromNanos(0);
  int row_ = 0;  // batches that came soon upon a commit, one after the other; counted up to kRow
  bool waits_ = false;
  bool is_busy_ = false;
  bool is_awaited_ = false;
  Instant due_ = Instant::Infinite();
};

// ---- Without a leader. ----------------------------------------------------------------------------------

// Knows no leader of its epoch: waits for one, and asks its peers for one.
struct Unattached {
  Instant election_deadline = Instant::Infinite();  // when it stands for election
  uint64_t first_request_id = 0;                    // answers to this and later questions count
  Instant ask_at = Instant::Infinite();             // the next peer
  uint64_t asked = 0;                               // peers so far
  std::optional<Epoch> older_leader = {};           // a leader's answer had this epoch, which is below the own one
};

// One question to all voters, for pre-votes or for votes.
struct ElectionRound {
  VoteTally tally;
  uint64_t request_id = 0;
  Instant began;
  Instant resend_at;  // to those that haven't answered
};

// Asks whether it could win an election.
struct Prospective {
  ElectionRound round;
  Instant election_deadline;      // when this wait ends
  bool saw_better_asker = false;  // somebody with a better claim asks, too
  bool deferring = false;         // has its majority, and lets the better one go first
};

// Asks for votes in an epoch of its own.
struct Candidate {
  ElectionRound round;
  Instant election_deadline;
  uint64_t own_vote_store = 0;  // its own vote counts once this is stored
  bool backing_off = false;     // it has lost, and waits for the next round
};

// ---- With one. ------------------------------------------------------------------------------------------

struct FetchSession {
  uint64_t id = 0;
  Instant last_sent;            // a FetchRequest of it
  uint64_t unacknowledged = 0;  // bytes received since the last FetchRequest
  std::optional<Instant> reopen_at;
  bool is_probe = false;  // the session asks for no records (receive_window.h)
  // For sleep.h: the leader's last message left nothing to fetch; and the last FetchRequest said "busy".
  bool may_sleep = false;
  bool said_busy = false;
};

struct Follower {
  Instant fetch_deadline = Instant::Infinite();  // how long the leader may be silent
  std::optional<FetchSession> session;           // nullopt: the leader said goodbye, and a successor is awaited
  // The newest question to the leader that the reads of this replica wait for.
  uint64_t read_request_id = 0;
  Instant read_resend_at = Instant::Infinite();
};

struct Leader {
  ReplicaTable replicas;
  Offset epoch_start = kNoOffset;  // of the LeaderChange record
  Instant since;
  Instant quorum_deadline;  // when to look whether a majority still fetches
  Instant tick_at;          // when to remind voters that don't
  Instant announce_at;      // the earliest time for the next notice of long work
  // When a leader that only leads because nobody better could looks for a successor (again).
  Instant relief_at = Instant::Infinite();

  DisksElsewhere disks_elsewhere;
  WatermarkPace watermark_pace;
  bool push_needed = false;  // the followers may have to hear of something

  // Rounds that confirm this leadership for reads (M-28).
  uint64_t read_round = 0;  // the newest

  // The last fetch of each blank replica that waits, and where the newest of their barriers ends (readmission.h).
  struct HeldFetch {
    Message message;
    Instant until;
  };
  std::map<ReplicaKey, HeldFetch> held_fetches;
  Offset barrier_end;

  std::optional<RunningChange> change;
  std::optional<int32_t> host_version;  // that the log is to note as agreed
  int16_t level = 0;                    // likewise, unless the log has a higher one
  bool closes_membership = false;       // likewise
  bool holds_control_records = false;   // the driver has promised the next offsets

  SnapshotReads snapshot_reads;
  Instant snapshot_send_at = Instant::Infinite();
  std::optional<Instant> snapshot_asked_at;
};

// Led until a moment ago, and tells the others so.
struct Resigned {
  Instant election_deadline;
  uint64_t request_id = 0;             // of its goodbye
  std::vector<ReplicaKey> successors;  // the best first
  std::set<ReplicaKey> untold;
  Instant resend_at;
  Instant hand_over_until;  // shutting down waits no longer than this for successors to know
  bool requested = false;   // by the host, not by check-quorum
};

// In the order of ReplicaRole, which has one more: a replica that halts keeps the role that it had, for whoever wants
// to know why.
using Role = std::variant<Unattached, Prospective, Candidate, Leader, Follower, Resigned>;

template <ReplicaRole role>
using RoleOf = std::variant_alternative_t<static_cast<size_t>(role), Role>;
static_assert(std::is_same_v<RoleOf<ReplicaRole::kUnattached>, Unattached>);
static_assert(std::is_same_v<RoleOf<ReplicaRole::kProspective>, Prospective>);
static_assert(std::is_same_v<RoleOf<ReplicaRole::kCandidate>, Candidate>);
static_assert(std::is_same_v<RoleOf<ReplicaRole::kLeader>, Leader>);
static_assert(std::is_same_v<RoleOf<ReplicaRole::kFollower>, Follower>);
static_assert(std::is_same_v<RoleOf<ReplicaRole::kResigned>, Resigned>);

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ROLE_STATE_H_
