// File: partition/replica.h
//
// One replica of a partition, as a function of its inputs: events and the time go in, effects come out. It decides
// which batch gets which offset, what is acknowledged and when, what readers may see, who is in sync, and what a
// follower takes from its leader or cuts off. It has no bytes, no files, no sockets, no clock: whoever holds it carries
// out the effects, in their order, and reports how they went.
//
//   Effects effects;
//   Replica::Admission admission = replica.Append(now, batch, …, &effects);
//   if (admission.append) → write the batch at admission.base, then replica.OnDurable(now, end, &effects)
//
// Offsets: start <= last stable <= high watermark <= end, and `durable` <= end: up to where this replica's own log is
// on disk. Followers are sent what lies below the end; the leader counts itself, like everybody else, only as far as it
// is durable. What consumers see is on the disks of all replicas in sync (K-R24). What else holds between any two
// events stands in replica_invariants.cc, and is checked after each one that moves something of this.
//
// A leader leads a leader epoch in one life only. What it sent to followers before its own disk had it may be missing
// after a crash, and offsets that were used twice in one epoch could never be told apart. So a replica that finds the
// epoch in its log waits for the next one (K-R6). For the same reason followers get nothing of an epoch before it is
// durable that the epoch began.
//
// While the log is cut (Truncate) or not read yet, the replica is closed: OnOpened brings what is left.
//
// One thread at a time.
#ifndef QUORATE_PARTITION_REPLICA_H_
#define QUORATE_PARTITION_REPLICA_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "partition/batch_info.h"
#include "partition/epoch_list.h"
#include "partition/followers.h"
#include "partition/producers.h"
#include "partition/waits.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::partition {

// A change of the stored log, besides appends.
struct LogChange {
  enum class Kind : uint8_t {
    kStartEpoch,  // `epoch` begins at `offset`. Report with OnEpochDurable
    kRaiseStart,  // the log begins at `offset`. Report with OnStartDurable
    kReset,       // the log is empty and goes on at `offset`. Report with OnDurable
    kTruncate,    // nothing at or above `offset` stays. Then read the log anew and report with OnOpened
  };
  Kind kind = Kind::kStartEpoch;
  int32_t epoch = -1;
  Offset offset = kNoOffset;
  friend bool operator==(const LogChange&, const LogChange&) = default;
};

// What there is to do after an event. `log` comes first and in order, before any later append.
struct Effects {
  std::vector<LogChange> log;
  std::vector<Finished> finished;  // writes and deletions of records
  std::vector<uint64_t> wake;      // readers that should look again
  bool fetch = false;              // NextFetch may have changed
  bool isr = false;                // ProposeIsr may have something
  void clear();
};

// What a store knows of a log when it is opened.
struct StoredLog {
  Offset start;
  Offset high_watermark;  // a lower bound
  Offset end;
  EpochList epochs;
  Producers producers;
};

class Replica {
 public:
  struct Options {
    NodeId self = kNoNode;
    absl::Duration lag_time_max = absl::Seconds(30);
    int32_t min_insync_replicas = 1;
  };
  enum class Role : uint8_t { kNone, kLeader, kFollower };

  explicit Replica(Options options) : options_(options) {
    assignment_.leader_epoch = -1;
    assignment_.partition_epoch = -1;
  }

  // ---- Life ----
  void OnOpened(Instant now, StoredLog log, Effects* out);
  // `peers`: the brokers of the other replicas, as far as they are registered. Older news are ignored (K-R1).
  void OnAssignment(Instant now, const PartitionInfo& partition, std::vector<Peer> peers, Effects* out);
  void SetMinInsyncReplicas(Instant now, int32_t min, Effects* out);
  // The topic is gone, or this replica: whatever waits ends with `error`. So does what comes later.
  void Close(int16_t error, Effects* out);
  // Ends waits that are over.
  void OnTime(Instant now, Effects* out);
  [[nodiscard]] Instant next_deadline() const;

  // ---- Writing (replica_leader.cc) ----
  struct Write {
    uint64_t token = 0;
    int16_t acks = -1;  // 0 and 1: this replica alone has to have it
    Instant deadline = Instant::Infinite();
    int16_t refused = 0;  // what the batch's contents are refused with; matters only if this replica leads (K-P8)
    int64_t wall_ms = 0;  // by which producers expire
  };
  struct Admission {
    int16_t error = 0;
    Offset base = kNoOffset;  // where the batch goes, or where the same one went before
    bool append = false;      // write it; `token` is finished later unless acks is 0
  };
  Admission Append(Instant now, const BatchInfo& batch, const Write& write, Effects* out);
  void OnDurable(Instant now, Offset end, Effects* out);
  void OnEpochDurable(Instant now, int32_t epoch, Effects* out);

  // Records below `offset` (-1: the high watermark) go. `token` is finished when all live replicas know (K-L32).
  void DeleteRecords(Instant now, Offset offset, uint64_t token, Instant deadline, Effects* out);
  // Retention: the same without anybody who waits.
  void RaiseStart(Offset offset, Effects* out);
  void OnStartDurable(Instant now, Offset start, Effects* out);

  // ---- The replicas in sync (replica_leader.cc) ----
  struct IsrMember {
    NodeId id = kNoNode;
    BrokerEpoch epoch = kNoBrokerEpoch;  // of the broker that said what it has; unknown before its first fetch
  };
  struct IsrProposal {
    std::vector<IsrMember> isr;
    int32_t leader_epoch = -1;
    int32_t partition_epoch = -1;
  };
  // What to ask of the controller; it counts from now on (K-R22). The same again until it is answered or overtaken;
  // one request at a time: when one is answered, none before it may still be under way.
  std::optional<IsrProposal> ProposeIsr(Instant now, Effects* out);
  // `error` is Kafka's number for this partition.
  void OnIsrAnswer(Instant now, const IsrProposal& proposal, int16_t error, Effects* out);
  // Before the log is open: this was proposed while the partition was dormant, and counts like the replica's own.
  void InheritProposal(IsrProposal proposal) { inherited_ = std::move(proposal); }
  // Followers in service that may not know that the partition is in use: they haven't fetched from this leader in their
  // present life, and nothing proves that they have records. Changes for the worse come with Effects::isr.
  [[nodiscard]] ReplicaList FollowersToWake() const;

  // ---- Reading (replica_reads.cc) ----
  struct ReadPlan {
    int16_t error = 0;
    std::optional<EpochEnd> diverging = std::nullopt;  // the reader has another history from there on
    Offset limit = kNoOffset;                          // read below it
    Offset high_watermark = kNoOffset;
    Offset last_stable = kNoOffset;
    Offset start = kNoOffset;
  };
  struct ClientRead {
    Offset from;
    int32_t leader_epoch = -1;  // the one that the client knows
    int32_t last_epoch = -1;    // of what it read last
    bool stable_only = false;   // read_committed
    bool from_follower = true;  // Fetch from version 11 on
  };
  [[nodiscard]] ReadPlan PlanRead(const ClientRead& read) const;

  struct FollowerFetch {
    NodeId replica = kNoNode;
    BrokerEpoch epoch = kNoBrokerEpoch;
    Offset from;
    Offset start = kNoOffset;
    int32_t leader_epoch = -1;
    int32_t last_epoch = -1;
  };
  [[nodiscard]] ReadPlan PlanFollowerRead(const FollowerFetch& fetch) const;
  // The fetch offset says up to where that replica is durable. Once for each fetch, before the answer to it is made.
  void OnFollowerFetch(Instant now, const FollowerFetch& fetch, Effects* out);

  void WaitForData(uint64_t token, ReadLimit limit, Offset after) { readers_.Add(token, limit, after); }
  void StopWaiting(uint64_t token) { readers_.Remove(token); }

  // The error of a request that only the leader answers, made by somebody who knows `leader_epoch` (-1: he doesn't
  // say).
  [[nodiscard]] int16_t CheckLeader(int32_t leader_epoch) const;
  // Whether the high watermark is what consumers were shown before; until then "latest" has no answer.
  [[nodiscard]] bool KnowsLatest() const;

  // ---- Following (replica_follower.cc) ----
  struct FetchPosition {
    NodeId leader = kNoNode;
    int32_t leader_epoch = -1;
    int32_t last_epoch = -1;
    Offset from;
    Offset start;
    bool ask_offsets = false;  // first ask the leader where its log begins and ends (K-R32)
    friend bool operator==(const FetchPosition&, const FetchPosition&) = default;
  };
  // Where to fetch from; nothing while something is being written, or during a pause.
  [[nodiscard]] std::optional<FetchPosition> NextFetch(Instant now) const;
  [[nodiscard]] Instant paused_until() const { return paused_until_; }
  [[nodiscard]] bool stands_still() const { return stands_still_; }

  struct Fetched {
    int16_t error = 0;
    std::optional<EpochEnd> diverging = std::nullopt;
    Offset high_watermark = kNoOffset;
    Offset start = kNoOffset;
    absl::Span<const BatchInfo> batches = {};
  };
  // How many of the batches are to be appended, after the effects. `asked` is what NextFetch said.
  size_t OnFetched(Instant now, const FetchPosition& asked, const Fetched& answer, int64_t wall_ms, Effects* out);
  void OnLeaderOffsets(Instant now, const FetchPosition& asked, Offset leader_start, Offset leader_end, Effects* out);
  // Nothing is fetched before `until`.
  void Pause(Instant until) { paused_until_ = until; }

  // ---- What it knows ----
  [[nodiscard]] bool open() const { return open_; }
  [[nodiscard]] Role role() const { return role_; }
  [[nodiscard]] const PartitionInfo& assignment() const { return assignment_; }
  [[nodiscard]] Offset start() const { return start_; }
  [[nodiscard]] Offset high_watermark() const { return high_watermark_; }
  [[nodiscard]] Offset last_stable() const { return producers_.LastStable(high_watermark_); }
  [[nodiscard]] Offset end() const { return end_; }
  [[nodiscard]] Offset durable() const { return durable_; }
  [[nodiscard]] const EpochList& epochs() const { return epochs_; }
  [[nodiscard]] const Producers& producers() const { return producers_; }
  [[nodiscard]] Producers& producers() { return producers_; }
  [[nodiscard]] const Followers& followers() const { return followers_; }

 private:
  [[nodiscard]] bool IsSole() const { return assignment_.replicas.size() <= 1; }
  [[nodiscard]] bool HasMinIsr() const;
  // A batch is refused whose sender had better try again. So had those that follow it: returns `error`, for them, too.
  int16_t RefuseForNow(Instant now, int16_t error);
  [[nodiscard]] Offset FollowerLimit() const;
  [[nodiscard]] int16_t CheckEpoch(int32_t leader_epoch) const;
  [[nodiscard]] std::optional<ReadPlan> CheckHistory(Offset from, int32_t last_epoch) const;
  [[nodiscard]] bool CountsForWatermark(const Follower& follower, Instant now) const;
  [[nodiscard]] bool MayJoinIsr(const Follower& follower) const;
  [[nodiscard]] std::vector<IsrMember> WantedIsr(Instant now) const;

  [[nodiscard]] bool IsCurrent(Instant now, const FetchPosition& asked) const;
  size_t TakeAnswer(Instant now, const FetchPosition& asked, const Fetched& answer, int64_t wall_ms, Effects* out);

  // At the end of each event that changes the log, the role or who waits (replica_invariants.cc).
  void CheckInvariants() const;

  void BeginRole(Instant now, Effects* out);
  void EndRole(Effects* out);
  void BeginLeading(Instant now, Effects* out);
  void AdvanceWatermark(Instant now, Effects* out);
  void SetWatermark(Offset offset, Effects* out);
  void FinishDeletions(Effects* out);
  void Truncate(Offset offset, Effects* out);
  void Reset(Offset offset, Effects* out);

  Options options_;
  PartitionInfo assignment_;
  std::vector<Peer> peers_;
  Role role_ = Role::kNone;
  bool open_ = false;
  int16_t closed_with_ = 0;

  // ---- The log ----
  Offset start_;
  Offset high_watermark_;
  Offset durable_;
  Offset end_;
  EpochList epochs_;
  Producers producers_;

  // ---- Leading ----
  Followers followers_;
  Offset epoch_start_;         // the end when this leader epoch began
  bool epoch_durable_ = true;  // that it began
  std::optional<IsrProposal> proposal_;
  std::optional<IsrProposal> inherited_;  // until it leads
  int16_t refused_with_ = 0;              // the last batch whose sender had better try again,
  Instant successors_until_;              // and until when those may arrive that it had sent behind it
  WaitingWrites committed_writes_;        // acks=all
  WaitingWrites durable_writes_;          // acks=1
  WaitingWrites deletions_;
  Offset durable_start_;  // what others are told, so that no deleted record comes back
  WaitingReaders readers_;

  // ---- Following ----
  bool ask_offsets_ = false;
  bool stands_still_ = false;  // until the next leader epoch (K-R36)
  Instant paused_until_;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_REPLICA_H_
