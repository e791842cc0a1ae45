// File: raft/reads.h
//
// Linearizable reads without log entries (thesis section 6.4): a read may be served at the high watermark of its
// arrival, once a majority has confirmed *after* its arrival that this node still leads.
#ifndef QUORATE_RAFT_READS_H_
#define QUORATE_RAFT_READS_H_

#include <cstddef>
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

// A leader's exchange with a majority, or a follower's question to the leader. Any number of reads share it.
struct ReadRound {
  uint64_t id = 0;     // the leader's read round, or the follower's request id
  Offset offset = {};  // the high watermark when it began
  std::vector<PendingRead> reads = {};
};

// Linearizable reads that wait for proof of leadership (thesis section 6.4, ReadIndex).
//
// A read may only use a round that began after the read did (M-28), so there is no way to join a running one. Rounds
// overlap instead. The end of a round also ends all earlier ones, because their reads are older still.
//
// Bounded by limits::kPendingReadsMax.
class ReadQueue {
 public:
  // False: full.
  bool Add(PendingRead read);
  // Forgets a read of this node.
  void Cancel(uint64_t id);

  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }
  [[nodiscard]] bool round_runs() const { return !rounds_.empty(); }
  [[nodiscard]] uint64_t oldest_round() const { return rounds_.empty() ? UINT64_MAX : rounds_.front().id; }
  [[nodiscard]] bool has_waiting_follower() const;
  [[nodiscard]] bool wants_round() const { return has_waiting() && rounds_.size() < kRoundsMax; }
  // The running round with this id, or null.
  [[nodiscard]] const ReadRound* Find(uint64_t id) const;
  // The waiting reads become a new round's. Ids ascend.
  void BeginRound(uint64_t id, Offset offset);
  // Removes the oldest round, if its id is at most `confirmed`.
  std::optional<ReadRound> EndRound(uint64_t confirmed);
  // The running rounds prove nothing any more: their reads wait for the next.
  void AbandonRound();
  // Every read there is.
  std::vector<PendingRead> TakeAll();

 private:
  static constexpr size_t kRoundsMax = 64;

  std::vector<PendingRead> waiting_;
  std::vector<ReadRound> rounds_;  // the oldest first
  size_t size_ = 0;                // the reads in both
};

class Reads {
 public:
  Reads(CoreState& state, Roles& roles, LeaderLink& link, Transfers& transfers)
      : state_(state), roles_(roles), link_(link), transfers_(transfers) {}

  void RequestRead(uint64_t id);
  void RunReads();
  void On(const Message& message, const ReadRequest& request);
  void On(const Message& message, const ReadResponse& response);
  SessionNews TakeSessionNews();
  void SessionChecked(const SessionCheck& check, bool is_open);
  void FailReads(Reason reason, absl::string_view why);
  void CancelRead(uint64_t id) { queue_.Cancel(id); }
  void AbandonRound() { queue_.AbandonRound(); }
  bool round_runs() const { return queue_.round_runs(); }

 private:
  void StartLeaderRound(Leader& role);
  void CheckSessions(Leader& role, bool serves_follower);
  void FinishLeaderRound(const Leader& role);
  void ForwardReads(Follower& role);
  void Answer(const PendingRead& read, absl::StatusOr<Offset> offset);

  CoreState& state_;
  Roles& roles_;
  LeaderLink& link_;
  Transfers& transfers_;

  ReadQueue queue_;  // empty in roles that serve none
  std::vector<SessionCheck> checks_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_READS_H_
