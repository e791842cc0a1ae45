// File: raft/core_impl.h
//
// The façade of the core: events come in, due timers run first, the parts of the protocol (protocol.h) handle them, and
// effects go out.
#ifndef QUORATE_RAFT_CORE_IMPL_H_
#define QUORATE_RAFT_CORE_IMPL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/raft/core.h"
#include "raft/core_state.h"
#include "raft/protocol.h"
#include "raft/roles.h"

namespace quorate::raft {

class CoreImpl final : public Core {
 public:
  CoreImpl(CoreConfig config, RecoveredState recovered, Random* random);

  void Start(Instant now) override;
  void Tick(Instant now) override;
  void Receive(Instant now, const Message& message) override;
  void PeerConnected(Instant now, NodeId peer) override;
  void PeerDisconnected(Instant now, NodeId peer) override;
  void ElectionStateStored(Instant now, uint64_t sequence) override;
  void LogDurable(Instant now, Offset durable_end, uint64_t generation) override;
  void LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) override;
  absl::StatusOr<Offset> Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) override;
  absl::StatusOr<Offset> ProposeInSessions(Instant now, absl::Span<const absl::string_view> records,
                                           int64_t wall_ms) override;
  void RequestRead(Instant now, uint64_t id) override;
  void CancelRead(uint64_t id) override { protocol_.reads.CancelRead(id); }
  void RequestVoterChange(Instant now, uint64_t id, const VoterChange& change, Instant deadline, bool dry_run) override;
  void TransferLeadership(Instant now, uint64_t id, std::optional<NodeId> to, Instant deadline) override;
  void ApplyStalled(Instant now, bool stalled) override;
  void SuspectLeader(Instant now, NodeId leader) override;
  void SnapshotTaken(Instant now, const SnapshotInfo& info, LogPosition trim_to) override;
  void SnapshotDamaged(Instant now, LogPosition id) override;
  void SnapshotChunkRead(Instant now, uint64_t id, absl::StatusOr<SnapshotChunk> chunk) override;
  void SnapshotChunkWritten(Instant now, uint64_t id, absl::Status written) override;
  void SnapshotVerified(Instant now, uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) override;
  void Resign(Instant now, bool shutting_down) override;
  void Halt(absl::Status cause) override { roles_.Halt(cause); }
  Effects TakeEffects() override;

  Instant NextDeadline() const override;
  ReplicaRole role() const override {
    return state_.life == Life::kHalted ? ReplicaRole::kHalted : static_cast<ReplicaRole>(state_.role.index());
  }
  bool is_voter() const override { return state_.is_voter(); }
  Epoch epoch() const override { return state_.epoch; }
  const LeaderInfo& leader() const override { return state_.LeaderForPeers(); }
  LogPosition log_start() const override { return state_.log.start(); }
  LogPosition snapshot() const override { return protocol_.snapshots.snapshot(); }
  std::string missing_records() const override { return state_.lost_records.Describe(state_.log.end(), state_.epoch); }
  std::optional<Instant> snapshot_asked_at() const override;
  LogPosition log_end() const override { return state_.log.end(); }
  Offset durable_end() const override { return state_.log.durable_end(); }
  absl::Duration silence_timeout() const override {
    return state_.As<Follower>() != nullptr ? state_.leader.patience() : absl::ZeroDuration();
  }
  std::optional<Instant> disk_waits_since() const override { return state_.disk_wait.since(); }
  Offset high_watermark() const override { return state_.high_watermark; }
  Offset epoch_start() const override;
  bool handing_over() const override { return state_.handing_over(); }
  const std::vector<Voter>& voters() const override { return state_.voters_in_force().voters(); }
  const std::vector<Voter>* committed_voters() const override { return state_.committed_voters(); }
  RecoveredState::VotersAt VotersAsOf(Offset end) const override;
  Epoch EpochAt(Offset offset) const override;
  std::optional<PendingVoterChange> voter_change() const override { return protocol_.membership.voter_change(); }
  bool transferring() const override { return protocol_.transfers.transferring(); }
  std::vector<ReplicaProgress> Progress() const override;
  std::vector<Batch> ReadTail(Offset from, size_t bytes_max) const override {
    return state_.log.tail().Read(from, bytes_max);
  }

 private:
  // Begins an event: time moves, and timers that are due run before the event does (F-P06). False: halted.
  bool Begin(Instant now);
  void RunTimers();
  bool IsForUs(const Message& message) const;
  bool HaltIfLeftBehind(const Message& message);
  void UpdatePeers();
  Peers::Addresses WantedPeers() const;

  CoreState state_;
  Roles roles_{state_, protocol_};
  Protocol protocol_{state_, roles_};

  // As the driver last saw it, to tell whether leadership changed.
  struct Seen {
    ReplicaRole role = ReplicaRole::kUnattached;
    Epoch epoch;
    NodeId leader = kNoNode;
    friend bool operator==(const Seen&, const Seen&) = default;
  };
  Seen seen_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CORE_IMPL_H_
