// File: raft/leader.h
//
// The leader's logic: it appends records, serves fetch sessions and advances the high watermark. It resigns when it
// loses contact with a majority. A follower opens a fetch session with one request. The leader then pushes new records
// to the follower, without waiting for further requests. docs/internals/replication.md has the details.
#ifndef QUORATE_RAFT_LEADER_H_
#define QUORATE_RAFT_LEADER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "raft/core_state.h"
#include "raft/roles.h"
#include "raft/snapshots.h"
#include "raft/transfer.h"

namespace quorate::raft {

class Leading {
 public:
  Leading(CoreState& state, Roles& roles, Transfers& transfers, Snapshots& snapshots)
      : state_(state), roles_(roles), transfers_(transfers), snapshots_(snapshots) {}

  absl::StatusOr<Offset> Propose(BatchKind kind, absl::Span<const absl::string_view> records, int64_t wall_ms);
  absl::StatusOr<Offset> AppendAsLeader(Leader& role, BatchKind kind, absl::Span<const absl::string_view> records,
                                        int64_t wall_ms);
  void AppendLeaderChange(Leader& role, const std::vector<ReplicaKey>& granting);
  void SendBeginEpoch(Leader& role);
  void AnnounceLongWork(Leader& role);
  void On(const Message& message, const BeginEpochResponse& response);
  void On(const Message& message, const FetchRequest& request);
  void OnRequestPart(Leader& role, NodeId from, IncarnationId process, size_t bytes);
  // Appends a barrier if a blank voter needs one, and serves the replicas whose wait is over (readmission.h).
  void StepReadmissions(Leader& role);
  void PushAll(Leader& role);
  // Call it after the log start offset has advanced. Followers that are now below that offset need a snapshot.
  void OfferSnapshot(Leader& role);
  void LogRead(uint64_t id, absl::StatusOr<std::vector<Batch>> batches);
  void AdvanceHighWatermark(Leader& role);
  void RunTimersOf(Leader& role);
  Instant DeadlineOf(const Leader& role) const;

 private:
  void OpenFetch(Leader& role, const Message& message, const FetchRequest& request, Progress& replica);
  // Handles a fetch from an unknown incarnation (process run) of a replica. The fetch may be a delayed message from an
  // earlier process. So the leader asks for proof that the fetch came from the replica's current process.
  void AskForProof(Leader& role, const Message& message, const FetchRequest& request, const Progress& replica);
  std::optional<FetchResponse> CheckPosition(const Message& message, const FetchRequest& request) const;
  void PushTo(Leader& role, const ReplicaKey& key, Progress& replica);
  void SendBatches(const Leader& role, const ReplicaKey& key, Progress& replica, std::vector<Batch> batches);
  FetchResponse FetchAnswer(PeerError error, uint64_t session) const;
  FetchResponse PushMessage(const Leader& role, const Progress& replica) const;
  void SendPush(const ReplicaKey& key, Progress& replica, FetchResponse response);
  // Returns the latest time at which a majority of the voters was in two-way contact with this leader (M-09).
  Instant MajorityContact(const Leader& role) const;
  bool DiskHangs(const Leader& role) const;

  CoreState& state_;
  Roles& roles_;
  Transfers& transfers_;
  Snapshots& snapshots_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_LEADER_H_
