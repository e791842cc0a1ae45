// File: raft/engine_core.h
//
// The Raft core as quorate's own engine (lib/quorum) drives it: all of quorate/raft/core.h, and what only hosts,
// databases, levels and health reports need. Both interfaces have one implementation, in core.cc.
#ifndef QUORATE_RAFT_ENGINE_CORE_H_
#define QUORATE_RAFT_ENGINE_CORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorate/raft/core.h"

namespace quorate::raft {

struct EngineConfig : CoreConfig {
  int16_t kraft_version_min = 0;  // what this build supports
  int16_t kraft_version_max = 1;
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
  // With state_precedes_log: a checksum of the backup that the state comes from, or 0. Once all others answer that they
  // are empty, this replica founds the quorum alone, and they join it.
  uint64_t backup = 0;
  // With links_are_monitored. The bytes of records that one push to this peer may have. After 0, the driver must call
  // TakeEffects once there is room. Null: any.
  std::function<size_t(NodeId)> push_room = {};
  // Likewise. Whether PeerConnected will come before this peer can be reached again. Null: that is never known.
  std::function<bool(NodeId)> is_host_down = {};
  // Likewise. The driver asks and answers each SessionCheck.
  bool checks_sessions = false;
  // No other process has ever had the identity `self`, so an empty log has lost nothing.
  bool has_one_life = false;
  // The observers keep data of their own, and serve them without a leader. So an empty voter gives them time to call
  // before it founds, and a replica whose sole voter has founded again reports that instead of halting.
  bool observers_keep_data = false;
  static constexpr NodeId kDisklessIdMin{1'000'000'000};  // observers with such ids keep none
  // While the high watermark is below this offset, even an observer may lead, to pass its log on to the voters.
  Offset leads_until = {};
  // The replica's directory as a word of the shell, for the commands that messages advise.
  std::string directory_argument = "DIR";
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

class ApplyBacklog;
class DiskWait;
class DisksElsewhere;

// What a leader has measured of its own disk and state machine, for its driver to judge. The pointers last until the
// next event. All times are by the core's clock.
struct LeaderVitals {
  Instant now;               // of the last event
  absl::Duration time_lost;  // the driver's clock is so far ahead
  absl::Duration fetch_timeout;
  const ApplyBacklog* backlog = nullptr;
  const DiskWait* own_disk = nullptr;
  const DisksElsewhere* other_disks = nullptr;
  bool apply_stalled = false;
  bool is_sole_voter = false;
  bool has_transfer = false;
  bool has_voter_change = false;
};

// A leader's question whether a follower still has its fetch session. The follower's host answers it, and a yes counts
// as the follower's echo of the read round (M-177; docs/internals/shared-reads.md).
struct SessionCheck {
  NodeId peer = kNoNode;
  IncarnationId process = {};  // of the follower
  uint64_t session = 0;
  uint64_t round = 0;
};

// What a driver of monitored links needs to ask and answer those questions.
struct SessionNews {
  uint64_t fetch_session = 0;          // of this follower; 0: none
  uint64_t oldest_round = UINT64_MAX;  // this leader awaits no confirmation of an earlier one
  std::vector<SessionCheck> checks = {};
};

// When a piece of a snapshot may be sent, and how large it may be.
struct SnapshotTurn {
  Instant at;
  uint32_t bytes_max = 0;
};

class EngineCore : public Core {
 public:
  // Null if `random` is null.
  static std::unique_ptr<EngineCore> Make(EngineConfig config, RecoveredState recovered, Random* random);

  // ---- Events ----
  // `bytes` more of a response have arrived, and its rest is on its way (PeerHandler::OnPeerMessagePart).
  // A leader is told of the parts of a request instead.
  virtual void ReceiveResponsePart(Instant now, NodeId from, IncarnationId process, size_t bytes) = 0;
  // As Propose, for the records of client sessions, which go into a control batch. QuorumNode's driver encodes them.
  virtual absl::StatusOr<Offset> ProposeInSessions(Instant now, absl::Span<const absl::string_view> records,
                                                   int64_t wall_ms) = 0;
  // The driver's state machine takes nothing any more, or it does again. While it doesn't, this node doesn't stand for
  // election. A leader leads on until the driver calls HandOver.
  virtual void ApplyStalled(Instant now, bool stalled) = 0;
  // How far the driver's state machine has applied the log. Call it after every event or every few. A replica that is
  // far behind lets others lead; without these calls it never counts as behind.
  virtual void NoteApplied(Offset end) = 0;
  // Leader: begins a transfer to the best of `voters`, as of the last event. Returns false if none of them can lead.
  // Either way, a replica whose links are monitored has at most priority 1 for the time `rest`.
  virtual bool HandOver(absl::Span<const ReplicaKey> voters, absl::Duration rest) = 0;
  // The host is sure that this leader is dead.
  virtual void SuspectLeader(Instant now, NodeId leader) = 0;
  // Replaces CoreConfig::priority. Values above kPriorityMax count as that.
  virtual void SetPriority(Instant now, uint8_t priority) = 0;
  // A replica whose disk is full has priority 0. As a follower, it lets its leader send at most
  // `credit_bytes` ahead, and so no records at all with 0.
  virtual void SetDiskRoom(Instant now, bool is_full, uint32_t credit_bytes) = 0;
  // The driver is about to do work that delays the next events. A leader asks its followers for patience.
  virtual void AnnounceLongWork(Instant now) = 0;
  // The driver's own failure (storage): becomes halted with this cause, silently.
  virtual void Halt(absl::Status cause) = 0;

  // ---- The quorum's own records ----
  // Leader: while `hold` is set, the quorum's own records wait. A driver that promises offsets to queued proposals sets
  // it until they are appended, but not while holds_proposals.
  virtual void HoldControlRecords(bool hold) = 0;
  // Leader: notes `version` in the log, if it differs from the agreed one.
  virtual void AgreeOnHostVersion(int32_t version) = 0;
  // The host version that all voters could read when a leader last noted it in the log (quorate/host_version.h).
  virtual int32_t agreed_host_version() const = 0;
  // All voters and observers know `level`. A leader raises the quorum to it. Any other replica uses it only if it
  // founds the quorum.
  virtual void AgreeOnLevel(int16_t level) = 0;
  virtual NotedLevel level() const = 0;
  // Leader: notes in the log that a replica joins by itself only to replace a voter's lost disk.
  virtual void CloseMembership() = 0;

  // ---- Snapshots ----
  // With EngineConfig::offers_on_demand: the snapshot that followers get from now on; an empty one withdraws the offer.
  virtual void OfferSnapshot(const SnapshotInfo& info) = 0;
  // Charges CoreConfig::snapshot_bytes_per_second for a piece of up to `bytes_max` that the driver sends by itself.
  virtual SnapshotTurn BookSnapshotPiece(Instant now, uint32_t bytes_max) = 0;
  // Adds what a snapshot up to `end` should remember of the log's epochs to that snapshot's voter set.
  virtual RecoveredState::VotersAt WithLineage(RecoveredState::VotersAt voters, Offset end) const = 0;
  virtual LogPosition snapshot() const = 0;  // the newest; {0, 0}: none
  // Leader: when somebody last asked for a piece of a snapshot that is to be had here. nullopt: nobody has.
  virtual std::optional<Instant> snapshot_asked_at() const = 0;

  // ---- Pacing, and many cores in one process ----
  // Leader: a follower waits for the next commit, so the high watermark shouldn't wait for a batch to carry it.
  virtual void AnnounceCommitsAtOnce() = 0;
  // Leader: the driver is busy with many quorums, so the high watermark may wait longer for a batch to carry it.
  virtual void DelayCommitNotices(bool delay) = 0;
  // Leader: tells a replica outside the voter set who leads. That replica may know only voters that have left.
  virtual void AnnounceTo(const ReplicaKey& replica) = 0;
  // Whether it sleeps (EngineConfig::links_are_monitored). Any event wakes it; call Tick before another TakeEffects.
  virtual bool asleep() const = 0;
  // With EngineConfig::checks_sessions, call it after each TakeEffects. From then on, and before it performs those
  // effects, the driver must deny every session but the one that it returns.
  virtual SessionNews TakeSessionNews() = 0;
  virtual void SessionChecked(Instant now, const SessionCheck& check, bool is_open) = 0;
  // A hint from a driver of many cores: an event is about to come, and this core has probably left the CPU's caches.
  virtual void Prefetch() const = 0;
  // Batches from `from` on that are still in memory, at most `bytes_max` (but at least one). Empty: read the log.
  virtual std::vector<Batch> ReadTail(Offset from, size_t bytes_max) const = 0;
  // Drops the batches below `end` from memory. Returns the bytes that ReadTail still has.
  virtual size_t TrimTail(Offset end) = 0;

  // ---- State ----
  virtual bool is_voter() const = 0;
  // A sentence on the records that this replica has lost, or may have, and on its vote; empty: it lost none.
  virtual std::string missing_records() const = 0;
  virtual Offset durable_end() const = 0;
  // Follower: for how long its leader may be silent at present (raft/leader_watch.h); zero in every other role.
  virtual absl::Duration silence_timeout() const = 0;
  // Since when the oldest append or vote waits for the disk; nullopt: none does.
  virtual std::optional<Instant> disk_waits_since() const = 0;
  virtual Offset epoch_start() const = 0;  // leader: offset of its LeaderChange record
  // The set before the one in force, while that isn't committed.
  virtual const std::vector<Voter>* committed_voters() const = 0;  // null: voters() is
  virtual Epoch EpochAt(Offset offset) const = 0;                  // of a record in the log
  virtual std::optional<PendingVoterChange> voter_change() const = 0;
  // Leadership is about to be handed over: no proposals are taken.
  virtual bool transferring() const = 0;
  virtual std::vector<ReplicaProgress> Progress() const = 0;  // leader: voters and observers
  virtual std::optional<LeaderVitals> vitals() const = 0;     // nullopt unless it leads
  virtual Backlog backlog() const = 0;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ENGINE_CORE_H_
