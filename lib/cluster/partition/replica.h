// File: cluster/partition/replica.h
//
// One replica of a partition, as a pure state machine. The replica assigns offsets. It decides when a write is
// acknowledged, and which records readers may see. It also decides which replicas are in sync, and which batches a
// follower appends or truncates.
//
// The replica uses no files, sockets or clock, and never sees the records' bytes. Its owner passes in events and the
// time, and gets back effects. An effect is an action, such as a truncation. The owner carries out the effects in
// order, and reports the results.
//
//   Effects effects;
//   Admission admission = replica.Append(now, batch, …, &effects);
//   if (admission.append) → write the batch at admission.base, then replica.OnDurable(now, end, &effects)
//
// The metadata assigns the replica a role: leader or follower. This class passes each event to the role's object
// (leading.h, following.h). That object lasts for one leader epoch. The log's state lasts across epochs (log_state.h).
//
// This file uses these terms:
// * The store is the component that keeps the log on disk.
// * A damaged range is a range of offsets that the store can't read.
// * A leader resigns by proposing an ISR without itself.
// * A partition is dormant while it exists in the metadata but hasn't been opened yet.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_CLUSTER_PARTITION_REPLICA_H_
#define QUORATE_CLUSTER_PARTITION_REPLICA_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/partition/events.h"
#include "cluster/partition/following.h"
#include "cluster/partition/leading.h"
#include "cluster/partition/log_state.h"
#include "wire/errors.h"

namespace quorate::partition {

class Replica {
 public:
  enum class Role : uint8_t { kNone, kLeader, kFollower };

  explicit Replica(ReplicaOptions options) { Forget(options); }
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // ---- Lifecycle ----
  void OnOpened(Instant now, StoredLog log, Effects* out);
  // Applies the partition's metadata, unless its partition epoch is outdated (K-R1). `peers` are the registered brokers
  // of the other replicas.
  void OnAssignment(Instant now, const PartitionInfo& partition, std::vector<Peer> peers, Effects* out);
  void SetMinInsyncReplicas(Instant now, int32_t min, Effects* out);
  void SetCompacted(bool compacted) { options_.compacted = compacted; }
  void SetIsolated(bool isolated) { options_.isolated = isolated; }
  void SetDiskHangs(bool hangs) { options_.disk_hangs = hangs; }
  void SetRecoveryEpoch(int32_t epoch) { options_.recovery_epoch = epoch; }
  void SetSuccessorEpoch(int32_t epoch) { options_.successor_epoch = epoch; }
  // Reports that the log has failed. A leader resigns. Pending and later requests fail with KAFKA_STORAGE_ERROR until
  // the owner calls OnOpened.
  //
  // If no other replica has taken over by then, the leader continues in the same leader epoch. The reopened log must
  // therefore contain every batch that the store accepted before the failure. If a batch were missing, the leader would
  // write different records at the same offsets in the same epoch. A follower with the old batch couldn't detect that.
  void OnFailed(Instant now, Effects* out);
  // Reports all damaged ranges that the store knows of. A leader with damage resigns. A follower fetches the damaged
  // ranges again (following.h).
  void OnDamage(Instant now, std::vector<OffsetRange> damaged, Effects* out);
  // Resigns if the ISR has another member. After a resignation, further calls do nothing until a backoff has passed.
  // The backoff matters when all replicas have the same fault, such as a full disk. Without it, the replicas would pass
  // the leadership around for ever.
  void HandOver(Instant now, Effects* out);
  // Ends the replica for good, for example after its topic was deleted. Pending and later requests fail with `error`.
  void Close(wire::ErrorCode error, Effects* out);
  // Resets all state, without effects, as if the replica had just been constructed with these options.
  void Forget(ReplicaOptions options);
  // Handles every deadline that has passed.
  void OnTime(Instant now, Effects* out);
  [[nodiscard]] Instant next_deadline() const;

  // ---- Writing ----
  Admission Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out);
  // Whether appending `batch` would open a transaction here. If so, the transaction coordinator must confirm the
  // transaction before the append (K-T10).
  [[nodiscard]] bool NeedsVerification(const BatchInfo& batch, size_t producers_max) const;
  // Checks whether the group coordinator may append the offsets that a producer commits in a transaction. Returns the
  // error that Append would return, or NONE. `verification` is the transaction coordinator's confirmation that the
  // transaction is open.
  [[nodiscard]] wire::ErrorCode CheckVerified(const Verification& verification, int64_t producer_id,
                                              int16_t epoch) const;
  void OnDurable(Instant now, Offset end, Effects* out);
  void OnEpochDurable(Instant now, int32_t epoch, Effects* out);

  // Deletes the records below `offset`. An `offset` of -1 stands for the high watermark. Effects::finished reports
  // `token` when all live replicas have the new log start offset (K-L32).
  void DeleteRecords(Instant now, Offset offset, uint64_t token, Instant deadline, Effects* out);
  // Deletes the records below `offset` for retention. Unlike in DeleteRecords, no caller waits for the followers.
  void AdvanceLogStart(Offset offset, Effects* out) { log_.AdvanceLogStart(offset, out); }
  void OnStartDurable(Instant now, Offset start, Effects* out);

  // ---- The ISR ----
  // Returns a proposal: an ISR change that the caller must request from the controller. The caller must send only one
  // request at a time. Further calls return the same proposal until the controller responds or the proposal is
  // superseded. After this call, the high watermark also waits for the proposed members to replicate each record
  // (K-R22).
  std::optional<IsrProposal> ProposeIsr(Instant now, Effects* out);
  // `error` is the Kafka error code for this partition.
  void OnIsrResponse(Instant now, const IsrProposal& proposal, wire::ErrorCode error, Effects* out);
  // Gives up the leadership, because this replica can't serve. For the rest of this leader epoch, the replica proposes
  // an ISR without itself whenever another ISR member can take over.
  //
  // The replica may already have stopped acting as leader, for example after OnFailed. In that case it may even propose
  // an empty ISR. The controller then elects an eligible leader replica (ELR).
  //
  // The call needs no open log, and does nothing unless the metadata names this replica as the leader. Calling Forget
  // cancels the resignation.
  void Resign(Instant now, Effects* out);
  // Takes over an ISR proposal that the broker sent while the partition was dormant. The controller may still accept
  // that proposal, so the replica treats it as its own. Call this function before the log is open.
  void InheritProposal(IsrProposal proposal) { inherited_ = std::move(proposal); }
  // Returns the unfenced followers that haven't fetched from this leader since their broker started. Such a follower
  // may not have opened the partition yet. The replica sets Effects::isr when the list grows.
  [[nodiscard]] ReplicaList FollowersToWake() const;

  // ---- Reading ----
  [[nodiscard]] ReadPlan PlanRead(const ClientRead& read) const;
  // Returns the offset where a read_committed consumer must stop if it starts at `from`. Beyond that offset, the
  // outcome of transactions is unknown, because their commit or abort markers may lie in a damaged range.
  [[nodiscard]] Offset UndecidedFrom(Offset from) const;

  [[nodiscard]] ReadPlan PlanFollowerRead(const FollowerFetch& fetch) const;
  // Notes that the follower's log is durable up to the fetch offset. Call once per fetch, before building the response.
  void OnFollowerFetch(Instant now, const FollowerFetch& fetch, Effects* out);

  // The leader's view of a follower; null if this replica doesn't lead.
  [[nodiscard]] const Follower* FindFollower(NodeId id) const {
    return leading() == nullptr ? nullptr : leading()->FindFollower(id);
  }

  void WaitForData(uint64_t token, ReadLimit limit, Offset after) { log_.readers().Add(token, limit, after); }
  void StopWaiting(uint64_t token) { log_.readers().Remove(token); }

  // Returns the error code for a request that only the leader serves, or NONE. `leader_epoch` is the epoch that the
  // client sent, or -1 if the client sent none.
  [[nodiscard]] wire::ErrorCode CheckLeader(int32_t leader_epoch) const;
  // Whether the high watermark has reached the first offset of this leader epoch. Until then, this leader can't report
  // the latest offset, because the previous leader may have reported a higher offset.
  [[nodiscard]] bool KnowsLatest() const;

  // ---- Following ----
  // The position to fetch from; nullopt while a write is in flight, or during a backoff.
  [[nodiscard]] std::optional<FetchPosition> NextFetch(Instant now) const;
  [[nodiscard]] Instant backoff_until() const;
  [[nodiscard]] bool stands_still() const;  // whether fetching is suspended until the next leader epoch

  // Handles the leader's response to a fetch. `requested` is the position that NextFetch returned. Returns how many of
  // the response's batches the owner must append. The owner must carry out the effects before it appends the batches.
  size_t OnFetched(Instant now, const FetchPosition& requested, const Fetched& response, int64_t wall_ms, Effects* out);
  void OnLeaderOffsets(Instant now, const FetchPosition& requested, Offset leader_start, Offset leader_end,
                       Effects* out);
  // Reports the result of Effects::repair. The store has written the fetched batches up to `reached`. If the store
  // refused the batches, `reached` is nullopt. Call OnDamage first, with the remaining damaged ranges.
  void OnRepaired(Instant now, const FetchPosition& requested, std::optional<Offset> reached, Effects* out);
  // Reports the result of Effects::compare. `differs` is nullopt if this replica's batch couldn't be read.
  void OnCompared(Instant now, const FetchPosition& requested, std::optional<bool> differs, Effects* out);
  // A follower fetches nothing before `until`.
  void BackOff(Instant until);

  // ---- Its state ----
  [[nodiscard]] bool open() const { return log_.open(); }
  [[nodiscard]] bool compacted() const { return options_.compacted; }
  [[nodiscard]] Role role() const { return static_cast<Role>(role_.index()); }
  [[nodiscard]] const PartitionInfo& assignment() const { return placement_.partition; }
  [[nodiscard]] Offset start() const { return log_.start(); }
  [[nodiscard]] Offset high_watermark() const { return log_.high_watermark(); }
  [[nodiscard]] Offset last_stable() const { return log_.last_stable(); }
  [[nodiscard]] Offset end() const { return log_.end(); }
  [[nodiscard]] Offset durable() const { return log_.durable(); }
  [[nodiscard]] const EpochList& epochs() const { return log_.epochs(); }
  [[nodiscard]] const std::vector<OffsetRange>& damaged() const { return log_.damaged(); }
  // Whether the producer state is incomplete because some batches were damaged, and another replica may still supply
  // those batches. If so, the caller must not save the producer state as a snapshot.
  [[nodiscard]] bool awaits_producers() const { return log_.producers_partial() && assignment().replicas.size() > 1; }
  // Whether this leader had to skip a damaged range when it built its producer state, and that range is readable again.
  // If so, the owner must reopen the log to rebuild the state.
  [[nodiscard]] bool LeadsWithOutdatedProducers() const;
  [[nodiscard]] const Producers& producers() const { return log_.producers(); }
  [[nodiscard]] Producers& producers() { return log_.producers(); }

 private:
  // Returns null if the replica has another role.
  [[nodiscard]] Leading* leading() { return std::get_if<Leading>(&role_); }
  [[nodiscard]] const Leading* leading() const { return std::get_if<Leading>(&role_); }
  [[nodiscard]] Following* following() { return std::get_if<Following>(&role_); }
  [[nodiscard]] const Following* following() const { return std::get_if<Following>(&role_); }

  void BeginRole(Instant now, Effects* out);
  void EndRole(wire::ErrorCode error, Effects* out);
  // Returns the error for all requests to a closed or failed replica. Otherwise returns NONE.
  [[nodiscard]] wire::ErrorCode CheckAvailable() const;
  [[nodiscard]] bool HasFailedForLong(Instant now) const;
  [[nodiscard]] Instant NextHandOver() const;
  [[nodiscard]] bool IsDamagedLeader() const { return leading() != nullptr && !log_.damaged().empty(); }
  void HandOverIfDamaged(Instant now, Effects* out);
  [[nodiscard]] Offset LostEverywhereUntil(const FollowerFetch& fetch) const;
  [[nodiscard]] bool LacksRecordsOf(const FollowerFetch& fetch, const ReadPlan& plan) const;
  [[nodiscard]] wire::ErrorCode CheckEpoch(int32_t leader_epoch) const;
  // Called at the end of each event that changes the log or the role.
  void CheckInvariants() const;

  ReplicaOptions options_;
  Placement placement_;
  LogState log_;
  bool failed_ = false;                     // set by OnFailed, until the log is open again
  Instant failed_at_;                       // when failed_ was set
  std::optional<int32_t> resumable_epoch_;  // the leader epoch that a failure of the log interrupted
  Instant hand_over_at_;                    // the earliest time for the next hand-over
  int hand_overs_ = 0;                      // number of recent hand-overs; each doubles the backoff
  wire::ErrorCode closed_with_ = wire::kNone;
  LastRefusal refusal_;
  std::optional<int32_t> resigns_from_;   // the leader epoch in which this replica is resigning
  std::optional<IsrProposal> inherited_;  // a pending proposal that the next leader role takes over
  EpochEnd unstored_ = {};                // the leader epoch and log end at which a follower's append last failed
  std::variant<std::monostate, Leading, Following> role_;  // in the order of Role
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_REPLICA_H_
