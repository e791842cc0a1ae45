// File: quorate/raft/core.h
//
// The Raft core: one replica's consensus as a function of its inputs. For hosts with an event loop, a disk and a
// network of their own; all others take a QuorumNode (quorate/quorum_node.h), which drives it.
//
//   auto core = raft::Core::Make(config, recovery.Finish(bounds, election_state), random);   // raft/recovery.h
//   core->Start(now);
//   …                                             // then, after each event:
//   raft::Effects effects = core->TakeEffects();  // store, append and send; say when it is on disk
//   core->LogDurable(now, end, effects.log_generation);
//
// The core takes one event at a time - a message, the time, "this much is on disk", "that connection broke", a
// proposal - and leaves effects: messages to send, log operations, election state to store, reads to
// make. It has no thread, clock, file, socket, log line or randomness of its own: all is handed in, so that
// the same events give the same effects, byte for byte, and a failure replays from its seed. Its driver
// (lib/quorum) owns the order "store, then speak"; the core makes that order impossible to get wrong by
// holding back every message until the election state that it speaks for is stored, and by
// acknowledging only offsets that it was told are durable.
//
// Why events as methods and effects as data, and not callbacks: a callback runs in the middle of a
// transition, sees half of it, and may call back in. Effects are looked at when the event is over.
//
// The protocol is KRaft's (KIP-595, 853, 996): followers fetch, the leader never pushes to somebody who did not ask.
// Where it departs from KRaft and from the Raft paper, and why, is docs/manual/kafka-compatibility.md.
//
// Link quorate::raft. Single-threaded: one thread at a time, in any way the driver likes.
#ifndef QUORATE_RAFT_CORE_H_
#define QUORATE_RAFT_CORE_H_

#include <cstdint>
#include <functional>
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
  bool may_vote = true;  // false: an observer for ever
  uint8_t priority = kPriorityDefault;
  std::vector<Endpoint> advertised_endpoints;  // ours; empty: as the voter set says
  bool auto_join = false;
  int16_t kraft_version_min = 0;  // what this build supports
  int16_t kraft_version_max = 1;
  uint64_t snapshot_bytes_per_second = 0;   // sent, to all together; 0: no limit
  std::vector<Voter> initial_voters;        // in force while the log has no voters record
  std::vector<Endpoint> bootstrap_servers;  // asked for the leader; become peers -2, -3, …
  QuorumTimeouts timeouts;
  uint32_t fetch_credit_bytes = 4u << 20;
  size_t tail_cache_bytes = 8u << 20;
  // Enables the rules of quorate/history.h. The driver must then store ElectionState::standing, carry
  // Message::standing, and obey holds_proposals() and Effects::forget_applied.
  bool keeps_history = true;
  Founding founding = Founding::kMajority;
  // The snapshots of SnapshotTaken are of no use to followers. They get the one of OfferSnapshot instead.
  bool offers_on_demand = false;
  // The state has data that no record contains, so an empty follower needs a snapshot even while the log is whole.
  bool state_precedes_log = false;
  // An idle replica may sleep: it sends nothing, and needs no timer (docs/internals/many-groups.md). The driver must
  // then call PeerDisconnected when a peer falls silent or its replica ends, and PeerConnected after any lost message.
  bool links_are_monitored = false;
  // How much of the driver's time so far doesn't count towards the core's timeouts. It never shrinks. Null: none.
  std::function<absl::Duration()> time_lost = {};
  // The state machine has applied records of some log. Even with an empty log, this replica then lets nobody found.
  bool has_surviving_state = false;
  // With state_precedes_log: the last epoch of the quorum that the state comes from. A founding begins far above it.
  Epoch state_epoch = {};
  // With state_precedes_log and keeps_history: a checksum of the backup that the state comes from, or 0. Once all
  // others answer that they are empty, this replica founds the quorum alone, and they join it.
  uint64_t backup = 0;
  // With links_are_monitored. The bytes of records that one push to this peer may have. After 0, the driver must call
  // TakeEffects once there is room. Null: any.
  std::function<size_t(NodeId)> push_room = {};
  // Likewise. Whether PeerConnected will come before this peer can be reached again. Null: that is never known.
  std::function<bool(NodeId)> is_host_down = {};
  // No other process has ever had the identity `self`, so an empty log has lost nothing.
  bool has_one_life = false;
  // The observers keep data of their own, and serve them without a leader. So an empty voter gives them time to call
  // before it founds, and a replica whose sole voter has founded again reports that instead of halting.
  bool observers_keep_data = false;
  static constexpr NodeId kDisklessIdMin{1'000'000'000};  // observers with such ids keep none
  // While the high watermark is below this offset, even an observer may lead, to pass its log on to the voters.
  Offset leads_until = {};
  // How long committed records wait for threads that this replica shares with others, while the same overload holds up
  // its peers. That part of its lag doesn't make a leader slow. Null: none.
  std::function<absl::Duration()> shared_lag = {};
  // Whether this leader refuses proposals while its state machine hardly rests. It is then slow even without a lag, but
  // only beside a voter with spare time. Null: never.
  std::function<bool()> is_saturated = {};
  // Whether that voter's state machine rests for most of the time. Null or nullopt: only its busy bit counts.
  std::function<std::optional<bool>(const ReplicaKey&)> has_spare_time = {};
};

// The state that Start continues from. Filled by Recovery (quorate/raft/recovery.h) while the log is opened.
struct RecoveredState {
  struct EpochStart {
    Epoch epoch;
    Offset start;
    uint32_t fingerprint = 0;  // the checksum of the epoch's first batch; 0: the log begins after it
  };
  struct VotersAt {
    Offset offset;  // of the control record
    std::vector<Voter> voters;
    std::vector<ReplicaKey> removed;  // replicas that were removed, the oldest first, and opaque entries; keep all
  };
  std::optional<ElectionState> election;
  // As it is after the driver has reset it to the newest snapshot, should that be ahead of it.
  LogBounds log;
  // The newest snapshot that was verified, with the voter set as of its end.
  struct Snapshot {
    SnapshotInfo info;
    VotersAt voters;  // offset kNoOffset: none recorded up to there
  };
  std::optional<Snapshot> snapshot;
  // A snapshot that was being received when the node stopped.
  std::optional<SnapshotInfo> partial_snapshot;
  uint64_t partial_snapshot_bytes = 0;
  std::vector<EpochStart> epochs;  // ascending
  std::vector<VotersAt> voters;    // ascending; what the log says
  // The log ended here or later, and lost what was there (LogStore::lost_end).
  std::optional<LogPosition> lost_end = std::nullopt;
  Offset first_data = kNoOffset;  // of the log's first record that isn't the quorum's own; kNoOffset: it has none
  LogPosition applied = {};       // a state machine on disk reflects the log up to here, which is therefore committed
};

// ---- Effects, in the order in which a driver should begin them ------------------------------------

struct TruncateLog {
  Offset new_end;
};
struct AppendLog {
  Batch batch;
};
// The leader's log begins after ours ends: a snapshot was installed, the log goes on behind it.
struct ResetLog {
  LogPosition start;
};
using LogOperation = std::variant<TruncateLog, AppendLog, ResetLog>;

struct StoreElectionState {
  ElectionState state;
  uint64_t sequence = 0;  // give it back with ElectionStateStored
};
struct ReadLog {
  uint64_t id = 0;  // give it back with LogRead
  Offset from;
  size_t bytes_max = 0;
  NodeId peer = kNoNode;  // who will be sent the batches
};
struct ReadOutcome {
  uint64_t id = 0;
  absl::StatusOr<Offset> offset;  // serve once applied up to here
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

// Leader: a follower asked for a piece. Give it back with SnapshotChunkRead.
struct ReadSnapshotChunk {
  uint64_t id = 0;
  LogPosition snapshot;
  uint64_t position = 0;
  uint32_t bytes_max = 0;
  NodeId peer = kNoNode;             // who will be sent the chunk
  uint64_t bytes_left = UINT64_MAX;  // in the file, from `position` on
};
struct SnapshotChunk {
  SnapshotInfo info;  // of the whole file
  Bytes data;
};
// Follower: a piece arrived. Report with SnapshotChunkWritten. `begin`: the file begins here, or goes on after a
// restart.
struct WriteSnapshotChunk {
  uint64_t id = 0;
  SnapshotInfo info;
  bool begin = false;
  uint64_t position = 0;
  Bytes data;
};
// Follower: all pieces are there. Finish the file, verify it, and report with SnapshotVerified; the log and what was
// applied stay as they are until the core says ResetLog and InstallSnapshot.
struct VerifySnapshot {
  uint64_t id = 0;
  SnapshotInfo info;
};
// Replace what was applied by this snapshot; the log was reset to it (`Effects::log`). Older snapshots may go.
struct InstallSnapshot {
  SnapshotInfo info;
};

// A download that ended because the leader has only newer snapshots by now: work that was for nothing.
struct OvertakenDownload {
  NodeId follower;
  LogPosition snapshot;
  uint64_t bytes = 0;  // that were received
};

// A process with a replica's identity that has less on its disk than the replica acknowledged: it was told to stop.
struct RefusedLife {
  ReplicaKey replica;
  Offset durable_end;
  Offset acknowledged;
};

struct PeerAddress {
  NodeId id;
  std::optional<Endpoint> endpoint;  // nullopt: forget it
};

enum class SlowPart : uint8_t { kDisk, kStateMachine };

struct Effects {
  std::vector<LogOperation> log;            // do in order
  uint64_t log_generation = 0;              // give it back with LogDurable
  std::optional<StoreElectionState> store;  // only the newest counts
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
  // Leader: a follower that had received all of it begins anew. Read it back, and report SnapshotDamaged if it is bad.
  std::optional<LogPosition> check_snapshot;
  std::optional<RefusedLife> refused_life;
  std::optional<OvertakenDownload> overtaken_download;  // here, or of a follower of ours
  bool abandon_snapshot = false;         // what was received so far is of no use: remove it. Before write_snapshot
  std::optional<Offset> high_watermark;  // moved to
  bool leadership_changed = false;       // role, epoch or known leader; look at the accessors
  // A rule that must hold doesn't: the node must stop. Every later event is ignored.
  std::optional<absl::Status> halt;
  bool history_changed = false;  // look at history()
  // The log had only the quorum's own records, and is emptied to join another history: apply from offset 0 again.
  bool forget_applied = false;
  bool snapshot_wanted = false;  // leader: a follower needs one; see CoreConfig::offers_on_demand
  // Leader: it begins to hand over, because this part has stayed much slower than another voter's. For the log.
  std::optional<SlowPart> slow_leader = std::nullopt;
};

// This replica's place in the quorum's history. The texts are as in QuorumDescription.
struct HistoryStatus {
  HistoryId id = {};
  HistoryId parent = {};  // the history that `id` was recovered from, or zero
  std::string conflict = {};
  std::string not_ready = {};  // a missing leader isn't among its reasons
  bool superseded = false;     // see StoredStanding; true once that is on disk
  bool removed = false;        // `not_ready` only says that this replica was removed from the voters
  bool is_restored = false;    // `id` or an ancestor began with a backup, or with existing state
};

// The quorum's level (quorate/quorum_level.h) as the log notes it; 0: it has never risen.
struct NotedLevel {
  int16_t latest = 0;
  int16_t committed = 0;
};

// What a follower last heard from a leader about its own backlog.
struct Backlog {
  Offset committed = {};        // that leader's high watermark; 0: not heard yet
  bool needs_snapshot = false;  // that leader's log no longer has what this replica lacks
};

// The leader's view of another replica; for Describe.
struct ReplicaProgress {
  ReplicaKey key;
  Offset durable_end = kNoOffset;
  std::optional<Instant> last_fetch;
  std::optional<Instant> last_caught_up;
  bool busy = false;  // see FetchRequest
  uint8_t priority = kPriorityDefault;
  bool asleep = false;  // it is caught up and reachable now, however old the two times are
};

// When a piece of a snapshot may be sent, and how large it may be.
struct SnapshotTurn {
  Instant at;
  uint32_t bytes_max = 0;
};

class Core {
 public:
  // Null if `random` is null.
  static std::unique_ptr<Core> Make(CoreConfig config, RecoveredState recovered, Random* random);
  virtual ~Core() = default;

  // ---- Events. `now` never goes back. -------------------------------------------------------------
  virtual void Start(Instant now) = 0;  // once, first
  virtual void Tick(Instant now) = 0;   // at or after NextDeadline(); earlier is harmless
  virtual void Receive(Instant now, const Message& message) = 0;
  virtual void PeerConnected(Instant now, NodeId peer) = 0;
  virtual void PeerDisconnected(Instant now, NodeId peer) = 0;
  virtual void ElectionStateStored(Instant now, uint64_t sequence) = 0;
  // The log is on disk up to `durable_end`, as of the truncations that `generation` counts.
  virtual void LogDurable(Instant now, Offset durable_end, uint64_t generation) = 0;
  virtual void LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) = 0;
  // Appends one batch of records, in this node's epoch. Returns its base offset. Refuses with
  // kNotLeader (and a hint), kTooLarge. `wall_ms` is only recorded.
  virtual absl::StatusOr<Offset> Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) = 0;
  // The same for the records of client sessions, which go into a control batch. QuorumNode's driver encodes them.
  virtual absl::StatusOr<Offset> ProposeInSessions(Instant now, absl::Span<const absl::string_view> records,
                                                   int64_t wall_ms) = 0;
  // A linearizable read; the answer comes as Effects::reads with this id, exactly once (also when it
  // fails). Any role. `id` is the caller's, unique.
  virtual void RequestRead(Instant now, uint64_t id) = 0;
  // Gives the answer kDeadlineExceeded up: forgets the read without an outcome.
  virtual void CancelRead(uint64_t id) = 0;
  // Asks for a change of the voter set; the end comes as Effects::voter_changes with this id, exactly once. Refused
  // at once elsewhere than on the leader. `deadline` ends the waiting, not a change that is in the log. `dry_run`: only
  // the checks that need no waiting.
  virtual void RequestVoterChange(Instant now, uint64_t id, const VoterChange& change, Instant deadline,
                                  bool dry_run) = 0;
  // Hands leadership over: to `to`, or to the best voter. The end comes as Effects::transfers with this id.
  virtual void TransferLeadership(Instant now, uint64_t id, std::optional<NodeId> to, Instant deadline) = 0;
  // The driver's state machine takes nothing any more, or it does again. While it doesn't, this node doesn't stand for
  // election, and a leader hands over as soon as there is somebody who can.
  virtual void ApplyStalled(Instant now, bool stalled) = 0;
  // The host is sure that this leader is dead.
  virtual void SuspectLeader(Instant now, NodeId leader) = 0;
  // A snapshot of this node's own is durable and verified; `trim_to` is where the log may begin from now on (at most
  // its position; the end of the snapshot before it).
  virtual void SnapshotTaken(Instant now, const SnapshotInfo& info, LogPosition trim_to) = 0;
  // A snapshot that is to be had here has rotted, and was removed.
  virtual void SnapshotDamaged(Instant now, LogPosition id) = 0;
  virtual void SnapshotChunkRead(Instant now, uint64_t id, absl::StatusOr<SnapshotChunk> chunk) = 0;
  virtual void SnapshotChunkWritten(Instant now, uint64_t id, absl::Status written) = 0;
  // `voters`: as the snapshot says. An error: the file is bad, and was removed. kUnsupportedVersion: it is good,
  // and written by a later version; the node stops.
  virtual void SnapshotVerified(Instant now, uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) = 0;
  // Gives leadership up and says so, the best successor first (KIP-595 EndQuorumEpoch); no-op elsewhere.
  // `shutting_down`: and doesn't stand for election again.
  virtual void Resign(Instant now, bool shutting_down) = 0;
  // The driver's own failure (storage): becomes halted with this cause, silently.
  virtual void Halt(absl::Status cause) = 0;

  // The effects since the last call. Call after every event or every few.
  virtual Effects TakeEffects() = 0;

  // ---- State. ------------------------------------------------------------------------------------
  virtual Instant NextDeadline() const = 0;
  virtual ReplicaRole role() const = 0;
  virtual bool is_voter() const = 0;
  virtual Epoch epoch() const = 0;
  virtual const LeaderInfo& leader() const = 0;  // as known until the next event; id kNoNode when unknown
  virtual LogPosition log_start() const = 0;
  virtual LogPosition snapshot() const = 0;  // the newest; {0, 0}: none
  // A sentence on the records that this replica has lost, or may have, and on its vote; empty: it lost none.
  virtual std::string missing_records() const = 0;
  // Leader: when somebody last asked for a piece of a snapshot that is to be had here. nullopt: nobody has.
  virtual std::optional<Instant> snapshot_asked_at() const = 0;
  virtual LogPosition log_end() const = 0;
  virtual Offset durable_end() const = 0;
  // Follower: for how long its leader may be silent at present (raft/leader_watch.h); zero in every other role.
  virtual absl::Duration silence_timeout() const = 0;
  // Since when the oldest append or vote waits for the disk; nullopt: none does.
  virtual std::optional<Instant> disk_waits_since() const = 0;
  virtual Offset high_watermark() const = 0;
  virtual Offset epoch_start() const = 0;  // leader: offset of its LeaderChange record
  // True while resigned on request but successors were not all told yet: shutdown should wait for false.
  virtual bool handing_over() const = 0;
  virtual const std::vector<Voter>& voters() const = 0;
  // The set before the one in force, while that isn't committed.
  virtual const std::vector<Voter>* committed_voters() const = 0;  // null: voters() is
  // The voter set in force at `end`, for a snapshot of it; offset kNoOffset: no record says.
  virtual RecoveredState::VotersAt VotersAsOf(Offset end) const = 0;
  virtual Epoch EpochAt(Offset offset) const = 0;  // of a record in the log
  virtual std::optional<PendingVoterChange> voter_change() const = 0;
  // Leadership is about to be handed over: no proposals are taken.
  virtual bool transferring() const = 0;
  virtual std::vector<ReplicaProgress> Progress() const = 0;  // leader: voters and observers
  // Batches from `from` on that are still in memory, at most `bytes_max` (but at least one). Empty: read the log.
  virtual std::vector<Batch> ReadTail(Offset from, size_t bytes_max) const = 0;
  virtual HistoryStatus history() const { return {}; }
  // Leader: proposals must wait, because a record of the quorum's own has to come first.
  virtual bool holds_proposals() const { return false; }
  // The host version that all voters could read when a leader last noted it in the log (quorate/host_version.h).
  virtual int32_t agreed_host_version() const { return 0; }
  // Leader: notes `version` in the log, if it differs from the agreed one.
  virtual void AgreeOnHostVersion(int32_t /*version*/) {}
  // With CoreConfig::offers_on_demand: the snapshot that followers get from now on; an empty one withdraws the offer.
  virtual void OfferSnapshot(const SnapshotInfo& /*info*/) {}
  // How far the driver's state machine has applied the log. Call it after every event or every few. A replica that is
  // far behind lets others lead; without these calls it never counts as behind.
  virtual void NoteApplied(Offset /*end*/) {}
  // An event: replaces CoreConfig::priority. Values above kPriorityMax count as that.
  virtual void SetPriority(Instant /*now*/, uint8_t /*priority*/) {}
  // Whether it sleeps (CoreConfig::links_are_monitored). Any event wakes it; call Tick before another TakeEffects.
  virtual bool asleep() const { return false; }
  // Drops the batches below `end` from memory. Returns the bytes that ReadTail still has.
  virtual size_t TrimTail(Offset /*end*/) { return 0; }
  virtual NotedLevel level() const { return {}; }
  // All voters and observers know `level`. A leader raises the quorum to it. Any other replica uses it only if it
  // founds the quorum.
  virtual void AgreeOnLevel(int16_t /*level*/) {}
  // Leader: while `hold` is set, the quorum's own records wait. A driver that promises offsets to queued proposals sets
  // it until they are appended, but not while holds_proposals.
  virtual void HoldControlRecords(bool /*hold*/) {}
  // An event: `bytes` more of a response have arrived, and its rest is on its way (PeerHandler::OnPeerMessagePart).
  // A leader is told of the parts of a request instead.
  virtual void ReceiveResponsePart(Instant /*now*/, NodeId /*from*/, IncarnationId /*process*/, size_t /*bytes*/) {}
  virtual Backlog backlog() const { return {}; }
  // An event: the driver is about to do work that delays the next events. A leader asks its followers for patience.
  virtual void AnnounceLongWork(Instant /*now*/) {}
  // Leader: a follower waits for the next commit, so the high watermark shouldn't wait for a batch to carry it.
  virtual void AnnounceCommitsAtOnce() {}
  // Leader: the driver is busy with many quorums, so the high watermark may wait longer for a batch to carry it.
  virtual void DelayCommitNotices(bool /*delay*/) {}
  // Leader: tells a replica outside the voter set who leads. That replica may know only voters that have left.
  virtual void AnnounceTo(const ReplicaKey& /*replica*/) {}
  // A hint from a driver of many cores: an event is about to come, and this core has probably left the CPU's caches.
  virtual void Prefetch() const {}
  // Leader, from level 3 on: notes in the log that a replica joins by itself only to replace a voter's lost disk.
  virtual void CloseMembership() {}
  // Charges CoreConfig::snapshot_bytes_per_second for a piece of up to `bytes_max` that the driver sends by itself.
  virtual SnapshotTurn BookSnapshotPiece(Instant now, uint32_t bytes_max) { return {now, bytes_max}; }
  // An event: a replica whose disk is full has priority 0. As a follower, it lets its leader send at most
  // `credit_bytes` ahead, and so no records at all with 0.
  virtual void SetDiskRoom(Instant /*now*/, bool /*is_full*/, uint32_t /*credit_bytes*/) {}
  // Adds what a snapshot up to `end` should remember of the log's epochs to that snapshot's voter set.
  virtual RecoveredState::VotersAt WithLineage(RecoveredState::VotersAt voters, Offset /*end*/) const { return voters; }
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CORE_H_
