// File: testing/simulator/invariant_checks.h
//
// The simulator's checks of the invariants (docs/internals/rules.md), and the state that these checks share. The
// invariant checker (class Referee, referee.h) calls the checks.
#ifndef QUORATE_TESTING_SIMULATOR_INVARIANT_CHECKS_H_
#define QUORATE_TESTING_SIMULATOR_INVARIANT_CHECKS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/messages.h"
#include "quorate/storage.h"
#include "raft/engine_core.h"
#include "testing/simulator/history.h"
#include "testing/simulator/plan.h"
#include "testing/simulator/scheduler.h"

namespace quorate::testing::simulator {

// ---- Evidence -------------------------------------------------------------------------------------------------------
//
// Evidence holds the invariant checker's observations of replicas, leaders and commits. It also holds the first
// violation. All checks share this state.
//
// Calls must all come from one thread.

struct Violation {
  std::string invariant;  // "I-08"
  std::string what;
  Instant when;
};

// The checker's record of one replica. A replica is identified by its disk, so the record survives process restarts.
struct Replica {
  ReplicaKey key;
  int node = 0;
  ShadowLog log;
  Offset durable;  // the durable end of `log`, as its store reported
  // The end of the log on disk. It differs from `durable` during a truncation: `durable` falls when the truncation
  // begins, and `on_disk` falls only when the truncation is complete.
  Offset on_disk;
  // The end offset of the last snapshot that replaced the log. The log needn't keep the records below this offset.
  Offset reset_to;
  std::optional<ElectionState> persisted;
  std::map<Epoch, ReplicaKey> votes;  // the votes that the replica has sent, by epoch
  Epoch epoch;                        // the replica's highest observed epoch
  std::vector<std::pair<Offset, raft::VoterSet>> voter_records;
  raft::VoterSet initial_voters;
  // The ranges of offsets whose copy on this disk is damaged, until the repair is seen (record_rot.h).
  std::vector<std::pair<Offset, Offset>> damage;
  bool damaged_since_open = false;
  // The fields below describe the replica's current process (its incarnation).
  bool alive = false;
  Epoch epoch_at_start;
  ReplicaRole role = ReplicaRole::kUnattached;
  Offset high_watermark;
  Offset applied;
  std::optional<Epoch> leads;  // the last epoch in which the replica became the leader
  uint64_t truncations = 0;
  IncarnationId incarnation;               // from its latest message
  HistoryId history;                       // likewise
  uint64_t session = 0;                    // the session id of its latest fetch
  const raft::EngineCore* core = nullptr;  // null before the incarnation's first step, and after it ends
  absl::Duration fetch_timeout;
  std::pair<Epoch, NodeId> followed{Epoch(-1), kNoNode};  // the epoch and leader at the last check
  std::map<uint64_t, LogPosition> asked_votes;            // the log end in each recent vote request, by request id
  // The fields below apply while the replica leads.
  Instant leads_since;
  std::map<ReplicaKey, Instant> heard;             // when each replica's latest fetch arrived
  std::optional<Instant> overdue_since;            // when the leader was first seen to have lost its majority
  std::map<ReplicaKey, Offset> lost_acknowledged;  // the offset a follower had acknowledged before its disk rolled back

  [[nodiscard]] const raft::VoterSet& voters() const {
    return voter_records.empty() ? initial_voters : voter_records.back().second;
  }
};

struct Evidence {
  explicit Evidence(Scheduler* run) : scheduler(run) {}

  void Fail(absl::string_view invariant, std::string what) {
    if (violation.has_value()) return;
    violation = Violation{std::string(invariant), std::move(what), scheduler->now()};
  }

  Replica* Find(const ReplicaKey& key) {
    for (auto& [known, replica] : replicas) {
      if (known.Matches(key)) return replica.get();
    }
    return nullptr;
  }

  [[nodiscard]] Replica& At(int node) { return *nodes.at(node); }
  [[nodiscard]] bool Has(int node) const { return nodes.contains(node); }
  [[nodiscard]] Epoch newest_epoch() const { return leaders.empty() ? Epoch(0) : leaders.rbegin()->first; }

  Scheduler* const scheduler;
  std::function<void(int node, Moment moment)> on_moment;
  std::optional<Violation> violation;
  History history;
  std::map<ReplicaKey, std::unique_ptr<Replica>> replicas;
  std::map<int, Replica*> nodes;        // the replica whose disk is in each machine
  std::map<Epoch, ReplicaKey> leaders;  // the leader of each epoch (I-01)
};

// ---- Election checks ------------------------------------------------------------------------------------------------
//
// The invariant checks on votes, epochs and messages: I-01, I-02, I-03, I-06, I-12, I-16, I-29.

// Checks the behavior of leaders, and checks that each follower follows the real leader of its epoch: I-01, I-12, I-16,
// I-26.
class LeaderChecks {
 public:
  explicit LeaderChecks(Evidence& evidence) : evidence_(evidence) {}

  void CheckLeading(Replica* replica, const raft::EngineCore& core);
  void NoteLoss(const ReplicaKey& key);
  void Delivers(int node, const Message& message);
  void CheckFenced(const Replica& leader, const Message& message);

 private:
  void CheckHeardMajority(Replica* replica);

  Evidence& evidence_;
};

class ElectionChecks {
 public:
  ElectionChecks(Evidence& evidence, LeaderChecks& leading) : evidence_(evidence), leading_(leading) {}

  void CheckEpoch(Replica* replica, const raft::EngineCore& core);
  void CheckNewLeader(Replica* replica, const raft::EngineCore& core);
  void Sends(int node, const Message& message);

 private:
  void NoteVote(Replica* replica, Epoch epoch, const ReplicaKey& candidate);
  void CheckGrant(const Replica& replica, const Message& message, const VoteResponse& vote);
  void CheckNamedLeader(const Replica& replica, const Message& message);

  Evidence& evidence_;
  LeaderChecks& leading_;
};

// ---- Disk checks ----------------------------------------------------------------------------------------------------
//
// The invariant checks on the contents of disks: I-03, I-05, I-11, I-12.

class DiskChecks {
 public:
  explicit DiskChecks(Evidence& evidence) : evidence_(evidence) {}

  // Checks and records the contents of a log that was just opened.
  void LogOpened(int node, const LogBounds& bounds, const std::vector<Batch>& batches);
  // Checks the synced contents of a running node's disk.
  void Audited(int node, const std::optional<ElectionState>& vote, const LogBounds& bounds,
               const std::vector<Batch>& batches);
  void ElectionStateLoaded(int node, const std::optional<ElectionState>& state);
  void ElectionStatePersisted(int node, const ElectionState& state);

 private:
  Evidence& evidence_;
};

// ---- Commit checks --------------------------------------------------------------------------------------------------
//
// The invariant checks on commits: I-07 to I-10.

class CommitChecks {
 public:
  explicit CommitChecks(Evidence& evidence) : evidence_(evidence) {}

  void CheckHighWatermark(Replica* replica, const raft::EngineCore& core);
  // Whether `replica` durably holds everything that was committed, as far as the checker knows.
  [[nodiscard]] bool HoldsCommitted(const Replica& replica) const;
  // Whether a majority of the voters would still hold all committed records if the replicas in `without` were lost.
  // Replicas may disagree on who the voters are, so several voter sets are checked. Each remaining replica that has all
  // committed records could become leader, and its voter set must pass the check.
  [[nodiscard]] bool CommittedIsSafeWithout(const std::set<ReplicaKey>& without) const;

 private:
  void CheckBacking(const Replica& replica, Offset high);

  Evidence& evidence_;
};

// ---- Membership checks ----------------------------------------------------------------------------------------------
//
// The invariant checks on membership: I-14, I-15.

class MembershipChecks {
 public:
  explicit MembershipChecks(Evidence& evidence) : evidence_(evidence) {}

  void NoteVoters(Replica* replica, const raft::EngineCore& core, const Batch& batch);
  void CheckVotersInForce(const Replica& replica, const raft::EngineCore& core);
  // Records that an operator has asked to add this replica as a voter.
  void Asked(const ReplicaKey& key) { asked_.insert(key); }

 private:
  void CheckNewVoters(const Replica& leader, const raft::EngineCore& core, const raft::VoterSet& before,
                      const raft::VoterSet& after);
  void CheckMajoritiesIntersect();

  Evidence& evidence_;

  std::set<ReplicaKey> asked_;  // replicas that an operator asked to add as voters
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_INVARIANT_CHECKS_H_
