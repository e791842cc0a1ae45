// File: raft/reads.h
//
// Linearizable reads without log entries (thesis section 6.4): a read may be served at the high watermark of its
// arrival, once a majority has confirmed *after* its arrival that this node still leads.
#ifndef QUORATE_RAFT_READS_H_
#define QUORATE_RAFT_READS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "raft/core_state.h"
#include "raft/leader_link.h"
#include "raft/outbox.h"
#include "raft/roles.h"
#include "raft/transfer.h"

namespace quorate::raft {

// A read of this node, or, with `asker`, of a follower that asked us.
struct PendingRead {
  uint64_t id = 0;
  std::optional<Asker> asker;
};

// Linearizable reads that wait for proof of leadership, in two groups: those that wait for the next round and those
// whose round runs (thesis section 6.4, ReadIndex).
//
// A read may only use a round that began after the read did; one that arrives while a round runs waits for the next
// (M-28). That is why there are two groups and no way to join the running one. The same shape serves a leader, whose
// round is an exchange with a majority, and a follower, whose round is a question to the leader: either way
// any number of reads share one round.
//
// Bounded by limits::kPendingReadsMax.
class ReadQueue {
 public:
  // False: full.
  bool Add(PendingRead read);
  // Forgets a read of this node.
  void Cancel(uint64_t id);

  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }
  [[nodiscard]] bool round_runs() const { return round_runs_; }
  // The waiting reads become the round's. Only when none runs.
  void BeginRound();
  // The round is done: its reads.
  std::vector<PendingRead> EndRound();
  // The round proves nothing any more: its reads wait for the next.
  void AbandonRound();
  // Every read there is.
  std::vector<PendingRead> TakeAll();

 private:
  std::vector<PendingRead> waiting_;
  std::vector<PendingRead> running_;
  bool round_runs_ = false;
};

class Reads {
 public:
  Reads(CoreState& state, Roles& roles, LeaderLink& link, Transfers& transfers)
      : state_(state), roles_(roles), link_(link), transfers_(transfers) {}

  void RequestRead(uint64_t id);
  void RunReads();
  void On(const Message& message, const ReadRequest& request);
  void On(const Message& message, const ReadResponse& response);
  void FailReads(Reason reason, absl::string_view why);
  void CancelRead(uint64_t id) { queue_.Cancel(id); }
  void AbandonRound() { queue_.AbandonRound(); }
  bool round_runs() const { return queue_.round_runs(); }

 private:
  void StartLeaderRound(Leader& role);
  void FinishLeaderRound(const Leader& role);
  void ForwardReads(Follower& role);
  void Answer(const PendingRead& read, absl::StatusOr<Offset> offset);

  CoreState& state_;
  Roles& roles_;
  LeaderLink& link_;
  Transfers& transfers_;

  ReadQueue queue_;  // empty in roles that serve none
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_READS_H_
