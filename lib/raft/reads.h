// File: raft/reads.h
//
// Linearizable reads without log entries (thesis section 6.4): a read may be served at the high watermark of its
// arrival, once a majority has confirmed *after* its arrival that this node still leads.
#ifndef QUORATE_RAFT_READS_H_
#define QUORATE_RAFT_READS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "raft/core_state.h"
#include "raft/leader_link.h"
#include "raft/read_queue.h"
#include "raft/roles.h"
#include "raft/transfer.h"

namespace quorate::raft {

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
