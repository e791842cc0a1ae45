// File: quorate/raft/core.h
//
// The Raft core: one replica's consensus, as a deterministic state machine. Use it if your application has its own
// event loop, storage and network. Otherwise use QuorumNode (quorate/quorum_node.h), which drives a core for you.
//
//   auto core = raft::Core::Make(config, recovery.Finish(bounds, election_state), random);   // raft/recovery.h
//   core->Start(now);
//   …                                             // then, after each event:
//   raft::Effects effects = core->TakeEffects();  // store, append and send; say when it is on disk
//   core->LogDurable(now, end, effects.log_generation);
//
// The core takes one event at a time: a message, the time, a completed disk sync, a broken connection or a proposal. It
// produces effects, which the caller (the driver, such as lib/quorum) carries out: messages to send, log operations,
// election state to store, and log reads. The core has no thread, clock, file, socket, logging or randomness of its
// own. So the same events give the same effects, byte for byte, and a failure replays from its seed.
//
// Raft requires state to be durable before a message reveals it. The core enforces that itself: it holds each message
// back until the election state behind it is stored, and it acknowledges only offsets that the driver has reported as
// durable.
//
// Effects are data instead of callbacks, because a callback would run in the middle of a transition, see half-updated
// state, and might reenter the core. The driver takes the effects after the event has ended.
//
// The protocol is KRaft's (KIP-595, 853, 996): followers fetch, and the leader sends records only to replicas that have
// requested them. docs/manual/kafka-compatibility.md explains where it departs from KRaft and from the Raft paper.
//
// Link quorate::raft. Not thread-safe: any thread may call the core, but only one at a time.
#ifndef QUORATE_RAFT_CORE_H_
#define QUORATE_RAFT_CORE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/batch.h"
#include "quorate/environment.h"
#include "quorate/messages.h"
#include "quorate/quorum_types.h"
#include "quorate/storage.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate::raft {

struct CoreConfig {
  ClusterId cluster_id;
  ReplicaKey self;
  IncarnationId incarnation;
  bool may_vote = true;  // if false, this replica always stays an observer
  uint8_t priority = kPriorityDefault;
  std::vector<Endpoint> advertised_endpoints;  // this replica's endpoints; empty means those in the voter set
  bool auto_join = false;
  int16_t kraft_version_min = 0;  // the kraft.version range that this build supports
  int16_t kraft_version_max = 1;
  uint64_t snapshot_bytes_per_second = 0;   // the send rate to all followers together; 0 means no limit
  std::vector<Voter> initial_voters;        // the voters until the log has a voters record
  std::vector<Endpoint> bootstrap_servers;  // asked who leads; they get the peer ids -2, -3, …
  QuorumTimeouts timeouts;
  uint32_t fetch_credit_bytes = 4u << 20;
  size_t tail_cache_bytes = 8u << 20;
};

// The state that Start continues from. Filled by Recovery (quorate/raft/recovery.h) while the log is opened.
struct RecoveredState {
  struct EpochStart {
    Epoch epoch;
    Offset start;
  };
  struct VotersAt {
    Offset offset;  // the control record's offset
    std::vector<Voter> voters;
    std::vector<ReplicaKey> removed;  // replicas that were removed, the oldest first
  };
  std::optional<ElectionState> election;
  // The log's bounds, after the driver has reset the log to the newest snapshot if that was necessary.
  LogBounds log;
  // The newest snapshot that was verified, with the voter set as of its end.
  struct Snapshot {
    SnapshotInfo info;
    VotersAt voters;  // the offset is kNoOffset if no voters record precedes the snapshot's end
  };
  std::optional<Snapshot> snapshot;
  // A snapshot that was being received when the node stopped.
  std::optional<SnapshotInfo> partial_snapshot;
  uint64_t partial_snapshot_bytes = 0;
  std::vector<EpochStart> epochs;  // ascending
  std::vector<VotersAt> voters;    // the log's voters records, ascending
  // Set if the log has lost records. It once reached at least this position (LogStore::lost_end).
  std::optional<LogPosition> lost_end = std::nullopt;
};

// ---- Effects, in the order in which a driver should begin them ------------------------------------

struct TruncateLog {
  Offset new_end;
};
struct AppendLog {
  Batch batch;
};
// Empties the log and restarts it at `start`, the end of a snapshot that was installed from the leader.
struct ResetLog {
  LogPosition start;
};
using LogOperation = std::variant<TruncateLog, AppendLog, ResetLog>;

struct StoreElectionState {
  ElectionState state;
  uint64_t sequence = 0;  // pass it to ElectionStateStored
};
struct ReadLog {
  uint64_t id = 0;  // pass it to LogRead
  Offset from;
  size_t bytes_max = 0;
};
struct ReadOutcome {
  uint64_t id = 0;
  absl::StatusOr<Offset> offset;  // serve the read once the log is applied up to this offset
};
struct VoterChangeOutcome {
  uint64_t id = 0;
  absl::Status status;
};
struct TransferOutcome {
  uint64_t id = 0;
  absl::Status status;
};

// ---- Snapshots. The driver keeps the files; the core decides what is done with them. ----------------

// On the leader: a follower has requested a snapshot chunk. Read it, and pass it to SnapshotChunkRead.
struct ReadSnapshotChunk {
  uint64_t id = 0;
  LogPosition snapshot;
  uint64_t position = 0;
  uint32_t bytes_max = 0;
};
struct SnapshotChunk {
  SnapshotInfo info;  // describes the whole file
  Bytes data;
};
// On a follower: a snapshot chunk has arrived. Write it at `position`, and call SnapshotChunkWritten. `begin` marks the
// first chunk of a download, or the first after a restart.
struct WriteSnapshotChunk {
  uint64_t id = 0;
  SnapshotInfo info;
  bool begin = false;
  uint64_t position = 0;
  Bytes data;
};
// On a follower: all chunks have arrived. Finish the file, verify it, and call SnapshotVerified. Leave the log and the
// state machine unchanged until the core issues ResetLog and InstallSnapshot.
struct VerifySnapshot {
  uint64_t id = 0;
  SnapshotInfo info;
};
// Load this snapshot into the state machine. `Effects::log` resets the log to it. Older snapshots may be deleted.
struct InstallSnapshot {
  SnapshotInfo info;
};

// Reports a download that was abandoned, because the leader has replaced that snapshot with newer ones.
struct OvertakenDownload {
  NodeId follower;
  LogPosition snapshot;
  uint64_t bytes = 0;  // received before the download was abandoned
};

// Reports a fenced incarnation of a replica: its disk has fewer records than the replica had acknowledged.
struct RefusedLife {
  ReplicaKey replica;
  Offset durable_end;
  Offset acknowledged;
};

struct PeerAddress {
  NodeId id;
  std::optional<Endpoint> endpoint;  // if unset, the peer is to be forgotten
};

struct Effects {
  std::vector<LogOperation> log;            // perform them in order
  uint64_t log_generation = 0;              // pass it to LogDurable
  std::optional<StoreElectionState> store;  // supersedes any earlier state
  std::vector<PeerAddress> peers;
  std::vector<Message> send;
  std::vector<ReadLog> read_log;
  std::vector<ReadOutcome> reads;
  std::vector<VoterChangeOutcome> voter_changes;
  std::vector<TransferOutcome> transfers;
  std::vector<ReadSnapshotChunk> read_snapshot;
  std::optional<WriteSnapshotChunk> write_snapshot;
  std::optional<VerifySnapshot> verify_snapshot;
  std::optional<InstallSnapshot> install_snapshot;
  // On the leader: a follower received this whole snapshot and then started over, so the file may be corrupt. Verify
  // it, and call SnapshotDamaged if it is.
  std::optional<LogPosition> check_snapshot;
  std::optional<RefusedLife> refused_life;
  std::optional<OvertakenDownload> overtaken_download;  // this replica's download, or a follower's
  bool abandon_snapshot = false;         // delete the partly received snapshot, before doing write_snapshot
  std::optional<Offset> high_watermark;  // the new value, if it has moved
  bool leadership_changed = false;       // the role, epoch or known leader changed; see Core's accessors
  // An invariant is violated, so the node must stop. The core ignores every later event.
  std::optional<absl::Status> halt;
};

// The leader's view of another replica; for Describe.
struct ReplicaProgress {
  ReplicaKey key;
  Offset durable_end = kNoOffset;
  std::optional<Instant> last_fetch;
  std::optional<Instant> last_caught_up;
};

class Core {
 public:
  // Returns null if `random` is null.
  static std::unique_ptr<Core> Make(CoreConfig config, RecoveredState recovered, Random* random);
  virtual ~Core() = default;

  // ---- Events. `now` never goes back. -------------------------------------------------------------
  virtual void Start(Instant now) = 0;  // call it once, before any other event
  virtual void Tick(Instant now) = 0;   // at or after NextDeadline(); earlier is harmless
  virtual void Receive(Instant now, const Message& message) = 0;
  virtual void PeerConnected(Instant now, NodeId peer) = 0;
  virtual void PeerDisconnected(Instant now, NodeId peer) = 0;
  virtual void ElectionStateStored(Instant now, uint64_t sequence) = 0;
  // The log is durable up to `durable_end`. `generation` is the Effects::log_generation of those writes, so that the
  // core can recognize a report from before a truncation.
  virtual void LogDurable(Instant now, Offset durable_end, uint64_t generation) = 0;
  virtual void LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) = 0;
  // Appends one batch of records, in this node's epoch. Returns its base offset. Refuses with
  // kNotLeader (and a hint), kTooLarge. `wall_ms` is only recorded.
  virtual absl::StatusOr<Offset> Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) = 0;
  // The same for the records of client sessions, which go into a control batch. QuorumNode's driver encodes them.
  virtual absl::StatusOr<Offset> ProposeInSessions(Instant now, absl::Span<const absl::string_view> records,
                                                   int64_t wall_ms) = 0;
  // Starts a linearizable read, in any role. The caller chooses a unique `id`. The outcome, success or failure, appears
  // exactly once in Effects::reads.
  virtual void RequestRead(Instant now, uint64_t id) = 0;
  // Drops a read whose caller has timed out. No outcome is reported for it.
  virtual void CancelRead(uint64_t id) = 0;
  // Requests a change of the voter set. The outcome appears exactly once in Effects::voter_changes, under `id`. A node
  // that isn't the leader refuses at once. `deadline` ends the wait, but doesn't undo a change that is already in the
  // log. `dry_run` runs only the checks that need no waiting.
  virtual void RequestVoterChange(Instant now, uint64_t id, const VoterChange& change, Instant deadline,
                                  bool dry_run) = 0;
  // Transfers leadership to `to`, or else to the best voter. The outcome appears in Effects::transfers, under `id`.
  virtual void TransferLeadership(Instant now, uint64_t id, std::optional<NodeId> to, Instant deadline) = 0;
  // Reports that the driver's state machine has stopped or resumed applying records. While it is stalled, this node
  // doesn't become a candidate, and as leader it hands over once another voter can take over.
  virtual void ApplyStalled(Instant now, bool stalled) = 0;
  // Reports that the application is sure that `leader` is dead.
  virtual void SuspectLeader(Instant now, NodeId leader) = 0;
  // Reports that a local snapshot is durable and verified. The log may be trimmed up to `trim_to`, which is the
  // previous snapshot's end, and never beyond this snapshot's.
  virtual void SnapshotTaken(Instant now, const SnapshotInfo& info, LogPosition trim_to) = 0;
  // Reports that a local snapshot was corrupt and has been removed, so the core stops offering it.
  virtual void SnapshotDamaged(Instant now, LogPosition id) = 0;
  virtual void SnapshotChunkRead(Instant now, uint64_t id, absl::StatusOr<SnapshotChunk> chunk) = 0;
  virtual void SnapshotChunkWritten(Instant now, uint64_t id, absl::Status written) = 0;
  // `voters` is the snapshot's voter set. An error means that the file was corrupt and has been removed. The exception
  // is kUnsupportedVersion: a later release wrote the file, and the node halts.
  virtual void SnapshotVerified(Instant now, uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) = 0;
  // Resigns leadership, and sends EndQuorumEpoch with the best successor first (KIP-595). Only a leader resigns, but
  // with `shutting_down` a node in any role never becomes a candidate again.
  virtual void Resign(Instant now, bool shutting_down) = 0;
  // Halts the core after a failure in the driver, such as a storage error. The peers aren't notified.
  virtual void Halt(absl::Status cause) = 0;

  // The effects since the last call. Call after every event or every few.
  virtual Effects TakeEffects() = 0;

  // ---- State. ------------------------------------------------------------------------------------
  virtual Instant NextDeadline() const = 0;
  virtual ReplicaRole role() const = 0;
  virtual bool is_voter() const = 0;
  virtual Epoch epoch() const = 0;
  virtual const LeaderInfo& leader() const = 0;  // valid until the next event; the id is kNoNode if unknown
  virtual LogPosition log_start() const = 0;
  virtual LogPosition snapshot() const = 0;  // the newest; {0, 0}: none
  // A message about the records that this replica has lost or may have lost, and how that limits its vote. Empty if it
  // has lost none.
  virtual std::string missing_records() const = 0;
  // On the leader: when a follower last requested a chunk of an available snapshot; nullopt if none has.
  virtual std::optional<Instant> snapshot_asked_at() const = 0;
  virtual LogPosition log_end() const = 0;
  virtual Offset durable_end() const = 0;
  // On a follower: the current failure-detection timeout for its leader (raft/leader_watch.h). Zero in other roles.
  virtual absl::Duration silence_timeout() const = 0;
  // The time at which the oldest pending append or vote began to wait for the disk; nullopt if none is pending.
  virtual std::optional<Instant> disk_waits_since() const = 0;
  virtual Offset high_watermark() const = 0;
  virtual Offset epoch_start() const = 0;  // on the leader: the offset of its LeaderChange record
  // True after Resign while some successors haven't been notified yet. A shutdown should wait until it is false.
  virtual bool handing_over() const = 0;
  virtual const std::vector<Voter>& voters() const = 0;
  // The previous voter set, while the current one isn't committed yet.
  virtual const std::vector<Voter>* committed_voters() const = 0;  // returns null if voters() is committed
  // The effective voter set at `end`, for a snapshot that ends there. Its offset is kNoOffset without a voters record.
  virtual RecoveredState::VotersAt VotersAsOf(Offset end) const = 0;
  virtual Epoch EpochAt(Offset offset) const = 0;  // the epoch of the record at `offset`
  virtual std::optional<PendingVoterChange> voter_change() const = 0;
  // True while leadership is being transferred. Proposals are refused meanwhile.
  virtual bool transferring() const = 0;
  virtual std::vector<ReplicaProgress> Progress() const = 0;  // on the leader: all voters and observers
  // Returns cached batches from `from` on, up to `bytes_max` but at least one. If it returns none, read the log.
  virtual std::vector<Batch> ReadTail(Offset from, size_t bytes_max) const = 0;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CORE_H_
