// File: raft/core_state.h
//
// The state that all parts of the Raft protocol share (protocol.h): the persistent state, the role, the time, and the
// effects (I/O requests and results) that the current event has produced. State that only one part needs is private to
// that part.
//
// Each role is a struct (role_state.h). Leader-only functions take the Leader struct as an argument. A role transition
// (roles.h) destroys the previous struct. So code that may have caused a transition must return, or look the role up
// again with As<R>().
#ifndef QUORATE_RAFT_CORE_STATE_H_
#define QUORATE_RAFT_CORE_STATE_H_

#include <cstdint>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "quorate/messages.h"
#include "quorate/status.h"
#include "raft/disk_wait.h"
#include "raft/engine_core.h"
#include "raft/leader_watch.h"
#include "raft/lost_records.h"
#include "raft/outbox.h"
#include "raft/peers.h"
#include "raft/progress.h"
#include "raft/receive_window.h"
#include "raft/replica_log.h"
#include "raft/role_state.h"
#include "raft/timing.h"
#include "raft/voter_set.h"

namespace quorate::raft {

enum class Life : uint8_t { kNew, kRuns, kHalted };

struct CoreState {
  CoreState(EngineConfig core_config, const RecoveredState& recovered, Random* source);

  // ---- The role ----
  // Returns the current role if its type is R, and otherwise null. A halted replica has no role.
  template <typename R>
  R* As() {
    return life == Life::kHalted ? nullptr : std::get_if<R>(&role);
  }
  template <typename R>
  const R* As() const {
    return life == Life::kHalted ? nullptr : std::get_if<R>(&role);
  }
  // Returns the Leader role if this replica is the leader of the given epoch, and otherwise null.
  Leader* LeaderOf(Epoch asked) { return asked == epoch ? As<Leader>() : nullptr; }
  PeerError WhyNotLeaderOf(Epoch asked) const;
  absl::Status NotLeaderError() const;
  // Whether this replica was asked to resign, and is still waiting for the voters to acknowledge its EndQuorumEpoch.
  bool handing_over() const;
  ElectionRound* Round();  // null unless an election round is running
  // The deadline of the next election step; null if the current role has no such deadline.
  Instant* ElectionDeadline();
  ElectionState election_state() const { return {epoch, voted_for, leader.id(), stored}; }
  void StoreElection();
  void StoreInBackground();  // for a change that no message depends on
  // Returns true while a new epoch or vote is being written to disk. During that time, no new message can be sent, and
  // the election timer is suspended.
  bool SaysNothingNew() const { return disk_wait.storing_since().has_value(); }

  // ---- The history (history.h) ----
  bool log_is_empty() const { return log.end_offset() == Offset(0); }
  // A blank replica without records has nothing to keep, so it may still join another history.
  bool is_bound() const { return !stored.history.is_zero() && !(stored.blank && log_is_empty()); }
  HistoryId history() const { return stored.history.is_zero() ? log.voters().notes().history : stored.history; }
  bool is_restoring() const { return config.backup != 0 && log_is_empty(); }
  Standing standing() const;
  // Whether `replica` may have lost records of this replica's history: it is blank, and had no part in the founding.
  bool MayHaveLostDisk(const Standing& replica) const {
    return replica.blank && !log_is_empty() && (replica.founding.is_zero() || replica.founding != history());
  }

  // ---- The voters ----
  const VoterSet& voters_in_force() const { return log.voters(); }
  bool is_voter() const { return voters_in_force().Contains(config.self); }
  bool passes_log_on() const { return high_watermark < config.leads_until && !is_voter(); }  // M-205
  bool HasListedMajority() const { return voters_in_force().size() >= MajorityOf(config.initial_voters.size()); }
  const std::vector<Voter>* committed_voters() const;
  std::vector<ReplicaKey> OtherVoters() const;
  std::vector<Voter> FoundingVoters() const;  // for the first voters record
  // With monitored links, the voters agree on one first candidate per group. That avoids split votes when thousands of
  // groups elect at once, and spreads their leaders. Without, each voter is first.
  bool IsFirstToCampaign() const;
  std::vector<Endpoint> EndpointsOf(NodeId id) const;
  bool FetchedLately(const Leader& leading, const ReplicaKey& key) const;
  // Returns the largest value that a majority of the current voters has reached. For example, if three voters are at
  // the offsets 5, 7 and 9, the result is 7. Replicas that aren't voters don't count (M-07, I-16). `own` is this
  // replica's value, and `none` is the value for a voter whose progress is unknown.
  template <typename T, typename ValueOf>
  T MajorityReached(const Leader& leading, T own, T none, ValueOf value_of) const;

  // ---- Messages ----
  void AskLeader(uint64_t request_id, MessageBody body);
  const LeaderInfo& LeaderForPeers() const;
  // Fills in the fields that all responses share: the outcome, this replica's epoch, and its leader.
  template <typename T>
  T Response(PeerError error) const {
    T response;
    response.error = error;
    response.epoch = epoch;
    response.leader = LeaderForPeers();
    return response;
  }
  void Reply(const Message& request, MessageBody body) { outbox.Answer(Asker::Of(request), std::move(body)); }

  const EngineConfig config;
  Timing timing;
  Random* const random;
  const uint32_t initial_voters_digest;
  bool shutting_down = false;
  Life life = Life::kNew;
  Instant now;
  Outbox outbox;
  Effects effects;
  uint64_t last_work_id = 0;  // the id of the most recent request to read, write or verify data

  // Raft's persistent state, and the state derived from it.
  ReplicaLog log;
  Epoch epoch;
  ReplicaKey voted_for;
  Offset high_watermark;
  LostRecords lost_records;
  StoredStanding stored;
  // M-204. It stands in for stored.founding, and ends with the process, so that no copy of the disk has it.
  HistoryId late_founding;
  bool may_found = false;  // FoundingSurvey's verdict
  // The directories that answered the survey, if config.links_are_monitored. The first record names them, which saves
  // each of a host's many groups one voter change per voter.
  std::map<NodeId, DirectoryId> founders;
  int16_t founding_level = 0;  // for the first record
  DiskWait disk_wait;

  Role role;
  LeaderWatch leader;  // the leader of `epoch`; a Prospective replica keeps its last leader here
  ReceiveWindow window;
  bool disk_is_full = false;  // see EngineCore::SetDiskRoom
  uint32_t disk_credit_bytes = UINT32_MAX;
  Peers peers;
};

template <typename T, typename ValueOf>
T CoreState::MajorityReached(const Leader& leading, T own, T none, ValueOf value_of) const {
  absl::InlinedVector<T, 8> values;
  for (const Voter& voter : voters_in_force().voters()) {
    const Progress* replica = leading.replicas.Find(voter.key);
    if (voter.key.Matches(config.self)) {
      values.push_back(own);
    } else {
      values.push_back(replica == nullptr ? none : value_of(*replica));
    }
  }
  return ReachedByMajority(absl::MakeSpan(values), none);
}

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CORE_STATE_H_
