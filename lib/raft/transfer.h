// File: raft/transfer.h
//
// Hands leadership over on request (Raft thesis, section 3.10).
//
// The leader first waits until its successor has nearly caught up. It then holds back proposals until the successor has
// the whole log on disk. Finally the leader resigns, and lists that successor first in its EndQuorumEpoch request. That
// successor skips the pre-vote (election.cc), so the quorum is without a leader only for two syncs and two round trips.
//
// The leader waits because a successor with an incomplete log could lose the election. Such a successor could also win,
// and the uncommitted records that it lacks would then be lost. If the successor stops fetching, or the deadline passes
// before the leader resigns, the leader simply keeps leading.
//
// A successor has nearly caught up if it has all committed records, or if it passes the catch-up test for new voters
// (raft/running_change.h). Until then, the leader accepts proposals as usual. So writes don't stop while a successor
// loads a snapshot.
//
// A leader that is ready also waits while its successor is busy (candidacy.h), and takes another successor if the
// caller named none. A busy or stuck leader doesn't wait for that, because it serves no better than its successor
// would.
//
// The leader holds back proposals for at most an election timeout (thesis, 3.10). This limit keeps a transfer from
// blocking writes for longer than a failover would.
#ifndef QUORATE_RAFT_TRANSFER_H_
#define QUORATE_RAFT_TRANSFER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"
#include "raft/candidacy.h"
#include "raft/core_state.h"
#include "raft/roles.h"
#include "raft/running_change.h"

namespace quorate::raft {

// RankSuccessors orders the possible successors of a leader. It is used when the leader resigns, when a transfer is
// requested, and when the leader starts a transfer itself.
//
// If the leader resigns at once, the longest logs rank first, because a replica that lacks records can't win. The
// configured priority then breaks ties. In a transfer, the leader waits for its successor to catch up, so priority
// counts for more than log length. A ready successor ranks before a busy one of any priority. It also ranks before a
// busy one with a longer log, if the rest of the log is on its way to it. RankSuccessors has no side effects.

struct Successor {
  ReplicaKey key;
  uint8_t priority = kPriorityDefault;  // kPriorityNever means not eligible
  Offset durable_end = kNoOffset;
  bool chosen = false;  // this successor is the target of the transfer in progress
  bool busy = false;
  bool sent_all = false;     // it fetches, and was sent the whole log
  bool joined_busy = false;  // under overload, a new voter keeps the lag of its copy, while all voters are busy
};

enum class Handover {
  kAtOnce,         // the successor campaigns with the log that it has
  kOnceCommitted,  // like kOnceCaughtUp, but successors that already have all committed records rank first
  kOnceCaughtUp,   // the leader waits until the successor has caught up
};

// Returns the best successor first; ties keep their input order. `committed` is the leader's high watermark.
std::vector<ReplicaKey> RankSuccessors(std::vector<Successor> successors, Handover handover, Offset committed);

// A leadership transfer in progress. This state is kept after the leader resigns, because the TransferLeadership call
// completes only when another replica leads.
struct RunningTransfer {
  std::optional<uint64_t> id;  // nullopt if the leader started the transfer itself
  ReplicaKey target;
  bool named = false;  // the caller chose this target
  Instant deadline;
  Epoch epoch;  // the epoch whose leadership is given away
  CatchUp catch_up;
  // While `stands_still` is true, the leader holds back proposals so that the target can catch up. It does so at most
  // until `stands_still_until`.
  bool stands_still = false;
  Instant stands_still_until;
  bool handed_over = false;
};

class Transfers {
 public:
  Transfers(CoreState& state, Roles& roles, Candidacy& candidacy)
      : state_(state), roles_(roles), candidacy_(candidacy) {}

  void TransferLeadership(uint64_t id, std::optional<NodeId> to, Instant deadline);
  bool transferring() const;  // whether this leader is holding back proposals for a transfer
  void StepTransfer();
  Instant TransferDeadline() const;
  // Starts a transfer that no caller requested. The leader does so if its priority is 0, or if it
  // was elected long before it can serve (candidacy.h).
  void SeekRelief(Leader& role);
  // EngineCore::HandOver.
  bool HandOver(const Leader& role, absl::Span<const ReplicaKey> voters);
  bool is_running() const { return transfer_.has_value(); }
  // Returns the other voters, as possible successors. With `only_fetching`, omits voters that haven't fetched recently.
  std::vector<Successor> Successors(const Leader& role, bool only_fetching) const;
  void FailTransfer(Reason reason, absl::string_view why);
  // Valid only while transferring().
  const ReplicaKey& target() const { return transfer_->target; }

 private:
  void BeginTransfer(std::optional<uint64_t> id, const ReplicaKey& target, bool named, Instant deadline);
  absl::StatusOr<ReplicaKey> NamedSuccessor(const Leader& role, NodeId id) const;
  absl::StatusOr<ReplicaKey> BestSuccessor(const Leader& role) const;
  bool AwaitsApply(const Progress& successor) const;
  void ReplaceBusyTarget(const Leader& role);
  void StepHandedOver();
  void EndTransfer(absl::Status status);

  CoreState& state_;
  Roles& roles_;
  Candidacy& candidacy_;

  std::optional<RunningTransfer> transfer_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_TRANSFER_H_
