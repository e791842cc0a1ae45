// File: cluster/partition/events.h
//
// The inputs and outputs of Replica, the state machine of one partition on one broker (replica.h).
#ifndef QUORATE_CLUSTER_PARTITION_EVENTS_H_
#define QUORATE_CLUSTER_PARTITION_EVENTS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "cluster/partition/adaptive_timeout.h"
#include "cluster/partition/batch_info.h"
#include "cluster/partition/epoch_list.h"
#include "cluster/partition/followers.h"
#include "cluster/partition/producers.h"
#include "config/topic_settings.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::partition {

struct ReplicaOptions {
  NodeId self = kNoNode;
  absl::Duration lag_time_max = BrokerOptions{}.replica_lag_time_max;
  int32_t min_insync_replicas = config::TopicDefaults().min_insync_replicas;
  SilenceBounds silence = {};  // bounds on the timeout after which a silent peer is suspected to have failed
  bool compacted = false;      // the topic is compacted, so gaps between batches are normal
  bool isolated = false;       // this broker can't reach other brokers or the controller
  // Counts how often each follower has held up the high watermark. A leader gives a follower with a high count a
  // shorter timeout. The object must outlive the replica. If this is null, no timeout is shortened.
  StallCounts* stalls = nullptr;
  bool disk_hangs = false;  // a write to one of this broker's disks has taken longer than silence.max
  // The leader epoch at which the last quorum recovery continued; 0 if there was none.
  int32_t recovery_epoch = 0;
  int32_t successor_epoch = 0;  // see metadata::LossRecord
};

struct OffsetRange {
  Offset begin;
  Offset end;  // exclusive
  friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

// A decision that must be logged for the operator. Each kind except kGapCopied is reported at most once per leader
// epoch.
struct Incident {
  enum class Kind : uint8_t {
    kTruncationRefused,  // leader `peer` lacks committed records, starting at `offset`; this follower keeps its copy
    kFollowerAhead,      // this leader lacks committed records, starting at `offset`, but follower `peer` has them
    kRepairStarted,      // this follower fetches its damaged ranges from `peer`, the first at `offset`
    kRepairImpossible,   // the log of leader `peer` is damaged at `offset`, too
    kGapCopied,          // no replica has the records at `offset`, so the log of follower `peer` gets a gap there
    kCopiedAgain,        // leader `peer` has removed tombstones below `offset`, so this follower copies the log again
    kLogsDiffer,         // leader `peer` has other records at `offset`, in the same epoch; this log is set aside
  };
  Kind kind = Kind::kTruncationRefused;
  NodeId peer = kNoNode;
  Offset offset = kNoOffset;
  friend bool operator==(const Incident&, const Incident&) = default;
};

// The partition as the metadata describes it.
struct Placement {
  PartitionInfo partition;
  std::vector<Peer> peers;  // the registered brokers of the other replicas
};

// A change to the stored log, other than an append. The replica's owner makes the change, and then calls the Replica
// method that is named below.
struct LogChange {
  enum class Kind : uint8_t {
    kStartEpoch,       // `epoch` begins at `offset`. Report with OnEpochDurable
    kAdvanceLogStart,  // the log begins at `offset`. Report with OnStartDurable
    kReset,            // the log is empty and goes on at `offset`. Report with OnDurable
    kTruncate,         // drop everything at or above `offset`. Then reload the log and report with OnOpened
  };
  Kind kind = Kind::kStartEpoch;
  int32_t epoch = -1;
  Offset offset = kNoOffset;
  bool sets_aside = false;  // for kTruncate: save a copy of the dropped records first
  friend bool operator==(const LogChange&, const LogChange&) = default;
};

// The result of a write, or of a deletion of records.
struct Finished {
  uint64_t token = 0;
  wire::ErrorCode error = wire::kNone;  // a Kafka error code
  Offset offset;  // a write's base offset, even after an error; for a deletion, the new log start offset
  friend bool operator==(const Finished&, const Finished&) = default;
};

// How far a reader may read: followers to the log end, consumers to the high watermark or the last stable offset.
enum class ReadLimit : uint8_t { kEnd, kHighWatermark, kLastStable };

// The work that the replica's owner must do after an event. The owner must start with the changes in `log`. It must
// apply them in order, and before any later append.
struct Effects {
  std::vector<LogChange> log;
  std::vector<Finished> finished;  // writes and deletions of records
  std::vector<uint64_t> wake;      // waiting readers that should retry their read
  std::vector<Incident> incidents;
  // If set, the fetched batches replace this damaged range. The owner must store the batches, and then call OnRepaired.
  std::optional<OffsetRange> repair;
  // If set, the owner must compare the first fetched batch with its own at the fetch offset, and then call OnCompared.
  bool compare = false;
  bool fetch = false;  // the result of Replica::NextFetch may have changed
  bool isr = false;    // Replica::ProposeIsr may have an ISR change to send to the controller

  void clear() {
    log.clear();
    finished.clear();
    wake.clear();
    incidents.clear();
    repair.reset();
    compare = false;
    fetch = false;
    isr = false;
  }
};

// The state of a log, as read from disk when the log is opened.
struct StoredLog {
  Offset start;
  Offset high_watermark;  // may be lower than the actual high watermark
  Offset end;
  EpochList epochs;
  Producers producers;
  uint64_t replayed_bytes = 0;            // size of the batches replayed after the producer snapshot
  std::vector<OffsetRange> damaged = {};  // offsets whose records are lost, in order
  bool producers_partial = false;         // some batches were unreadable, so `producers` is incomplete
};

// Before a leader appends a transactional batch, it asks the transaction coordinator whether the transaction includes
// this partition. This struct holds the partition's state at the time of that request (K-T10).
struct Verification {
  int32_t leader_epoch = -1;
  Offset log_end = kNoOffset;
  int32_t coordinator_epoch = -1;
};

struct Write {
  uint64_t token = 0;
  int16_t acks = -1;  // with acks 0 or 1, the write is also taken below min.insync.replicas
  Instant deadline = Instant::Infinite();
  // The error from validating the batch. The producer gets this error only if this replica is the leader (K-P8).
  wire::ErrorCode refused = wire::kNone;
  int64_t wall_ms = 0;  // the wall-clock time, used to expire idle producers
  // `deadline` comes from the client's timeout, which is meant to limit the wait for followers. A client with acks=1
  // expects no such wait, and a leader that is alone in the ISR has none. Such a write times out at `flush_deadline` or
  // `deadline`, whichever is later.
  Instant flush_deadline = {};
  // True if this broker may have refused an earlier batch of the same producer a moment ago. That refusal can make
  // this batch look out of order. The producer then gets a retriable error, not OUT_OF_ORDER_SEQUENCE_NUMBER (K-I5).
  bool follows_refusal = false;
  size_t producers_max = Producers::kProducersMax;
  std::optional<Verification> verification = std::nullopt;  // an outdated verification fails the write
  // Set only if a group or transaction coordinator writes the batch. The value is the leader epoch in which that
  // coordinator loaded the log. A coordinator's batches have no sequence numbers.
  std::optional<int32_t> coordinator_of_epoch = std::nullopt;
};

struct Admission {
  wire::ErrorCode error = wire::kNone;
  Offset base = kNoOffset;  // the batch's base offset; for a duplicate, the base offset of the first copy
  // If set, the caller must append the batch. Unless acks is 0, the result comes later in Effects::finished.
  bool append = false;
};

struct IsrMember {
  NodeId id = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;  // the broker epoch in the member's last fetch, if there was one
};

struct IsrProposal {
  std::vector<IsrMember> isr;
  int32_t leader_epoch = -1;
  int32_t partition_epoch = -1;
};

struct ReadPlan {
  wire::ErrorCode error = wire::kNone;
  std::optional<EpochEnd> diverging = std::nullopt;  // the point where the reader's log diverges from this log
  Offset limit = kNoOffset;                          // the read must stop below this offset
  Offset high_watermark = kNoOffset;
  Offset last_stable = kNoOffset;
  Offset start = kNoOffset;
  Offset skip_to = kNoOffset;  // if set, the fetch offset is in a damaged range; read from here instead
  // Set if a follower asks for a range that is damaged on the leader too. Holds the end of the leader's damaged range.
  // The Fetch response carries this offset in its log start offset field.
  Offset damage_end = kNoOffset;
};

struct ClientRead {
  Offset from;
  int32_t leader_epoch = -1;  // the leader epoch that the client knows
  int32_t last_epoch = -1;    // the leader epoch of the last record that the client read
  bool stable_only = false;   // read_committed
  bool from_follower = true;  // a follower may serve the read (Fetch version 11 and later)
};

// A follower sends this value as its last fetched epoch when it fetches a damaged range to repair its log. The fetch's
// high watermark field then carries the end of that range. Leaders of earlier releases treat such a request as a fetch
// without an epoch.
inline constexpr int32_t kRepairEpoch = -2;

struct FollowerFetch {
  NodeId replica = kNoNode;
  BrokerEpoch epoch = kNoBrokerEpoch;
  Offset from;
  // The follower's log start offset. It is kNoOffset while the follower checks or repairs its log. The leader then
  // keeps the follower from joining the ISR.
  Offset start = kNoOffset;
  int32_t leader_epoch = -1;
  int32_t last_epoch = -1;
  Offset high_watermark = kNoOffset;  // the follower's high watermark, if the fetch carries it
};

struct FetchPosition {
  NodeId leader = kNoNode;
  int32_t leader_epoch = -1;
  int32_t last_epoch = -1;
  Offset from;
  Offset start;
  bool request_offsets = false;  // ask the leader for its log start and end offsets before fetching (K-R32)
  // Whether this follower is in the ISR. A follower that has left the ISR can rejoin only after it fetches the
  // partition again. But an incremental fetch omits a partition whose FetchPosition is unchanged. Because this field
  // changes when the follower leaves the ISR, the next fetch includes the partition even if it is idle.
  bool in_isr = true;
  Offset repair_end = kNoOffset;  // end of the damaged range, if last_epoch is kRepairEpoch
  friend bool operator==(const FetchPosition&, const FetchPosition&) = default;
};

struct Fetched {
  wire::ErrorCode error = wire::kNone;
  std::optional<EpochEnd> diverging = std::nullopt;
  Offset high_watermark = kNoOffset;
  Offset start = kNoOffset;
  absl::Span<const BatchInfo> batches = {};
  // Set if the leader has removed tombstones or markers below this offset, and this replica hasn't compacted that far.
  Offset missed_purge = kNoOffset;
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_EVENTS_H_
