// File: cluster/partition/producers.h
//
// The state of a partition's idempotent and transactional producers (KIP-98). It deduplicates retried batches, and
// tells readers which transactions are open or were aborted.
//
// This class keeps each producer's epoch and last five batches, because a client has at most five batches in flight.
// Each replica learns these batches from the log (Observe), and saves them in a producer snapshot (Encode). So the
// information survives a restart and a leader change. At its partition's limit, a leader refuses new producers. The
// broker's memory budget evicts idle ones (broker/replicas/producer_budget.h).
//
// Only one thread at a time may use each object.
#ifndef QUORATE_CLUSTER_PARTITION_PRODUCERS_H_
#define QUORATE_CLUSTER_PARTITION_PRODUCERS_H_

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cluster/partition/batch_info.h"
#include "wire/errors.h"

namespace quorate::partition {

class Producers {
 public:
  // The most producers without a memory budget. This many still fit into a producer snapshot of 1 MiB.
  static constexpr size_t kProducersMax = 50'000;
  static constexpr size_t kBatchesKept = 5;
  static constexpr size_t kAbortedMax = 8192;

  Producers() = default;
  explicit Producers(size_t aborted_max) : aborted_max_(aborted_max) {}

  struct Verdict {
    // POLICY_VIOLATION (too many producers), OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH or INVALID_TXN_STATE.
    // A marker (the control batch that ends a transaction) may also get TRANSACTION_COORDINATOR_FENCED.
    wire::ErrorCode error = wire::kNone;
    std::optional<Offset> duplicate_of = std::nullopt;  // the base offset that the same batch got before
    Offset duplicate_end = kNoOffset;
    // True if the batch is accepted although this partition hasn't seen the producer's preceding batches.
    bool begins_late = false;
  };
  // Whether a leader that keeps at most `producers_max` producers may append `batch`.
  [[nodiscard]] Verdict Check(const BatchInfo& batch, size_t producers_max) const;
  // Checks only the epochs. Use it for a batch that has no sequence numbers: a marker, or a batch that a coordinator
  // writes (K-T24).
  [[nodiscard]] wire::ErrorCode CheckEpochs(const BatchInfo& batch) const;

  // Updates the state for a `batch` that is in the log. The batch isn't checked, because a follower must accept every
  // batch that its leader accepted. The producer's idle time counts from `now_ms` (see Expire).
  //
  // `is_backlog` says that the batch was committed before this replica copied it. Only its timestamp then tells Evict
  // how long the producer has been idle.
  void Observe(const BatchInfo& batch, int64_t now_ms, bool is_backlog = false);

  // Replaces kProducersMax with the most producers that a leader's memory budget allows; nullopt if there is no budget.
  void SetCapacity(std::optional<size_t> capacity) { capacity_ = capacity; }
  // Forgets up to `count` producers that have been idle since `until_ms` or earlier, the longest idle first. A producer
  // with an open transaction isn't idle.
  void Evict(size_t count, int64_t until_ms);
  // Returns since when the next producer to evict has been idle, or INT64_MAX if there is none.
  [[nodiscard]] int64_t LongestIdleSinceMs() const { return idle_.empty() ? INT64_MAX : idle_.begin()->first; }

  // Call it when the log has a gap before the next batch, because batches were deleted, compacted or damaged. Any known
  // producer may have written the missing batches. So each producer's next batch is allowed to skip sequence numbers.
  void OnGap() { ++gaps_; }

  // Forgets producers that were idle for `after_ms` and have no open transaction. Idle time normally counts from when
  // this replica last saw the producer.
  //
  // A replica that copies an old log sees all of that log's producers within a short time. Even long-idle producers
  // then look active, and could fill the table. So once the table holds half of `producers_max`, idle time counts from
  // the timestamp of each producer's last batch instead, as in Kafka.
  void Expire(int64_t now_ms, int64_t after_ms, size_t producers_max = kProducersMax);

  // ---- Transactions ----
  struct Aborted {
    int64_t producer_id = -1;
    Offset first;
    // The offset of the abort marker. If the marker is lost, this is an offset before the producer's next batch.
    Offset last;
    friend bool operator==(const Aborted&, const Aborted&) = default;
  };
  // A range of the log that was unreadable when this state was built. Any open transaction may have ended there.
  struct Hole {
    // The first offset of the oldest transaction that was open where the hole begins. If no transaction was open there,
    // this field equals `begin`.
    Offset undecided_from;
    Offset begin;
    Offset end;
  };
  // At most kAbortedMax aborted transactions are remembered, and the transactions that span the fewest offsets are
  // forgotten first. This struct summarizes the forgotten transactions. A reader must search the log for their abort
  // markers.
  struct Forgotten {
    Offset below = kNoOffset;  // the markers of all forgotten transactions lie below this offset
    int64_t length = 0;        // each marker is at most this many offsets after its transaction's first record
  };
  // Call it when a damaged range of the log is skipped. The open transactions count as aborted, and later batches begin
  // new transactions.
  void OnHole(Offset begin, Offset end);
  [[nodiscard]] const std::vector<Hole>& holes() const { return holes_; }
  [[nodiscard]] const Forgotten& forgotten() const { return forgotten_; }
  // Returns the last stable offset: the first offset of the oldest undecided transaction (K-T2). A transaction is
  // undecided until its marker is below `high_watermark`. If no transaction is undecided, returns `high_watermark`.
  [[nodiscard]] Offset LastStable(Offset high_watermark) const;
  void OnHighWatermark(Offset high_watermark);
  // The aborted transactions that overlap [from, to), and aren't forgotten.
  [[nodiscard]] std::vector<Aborted> AbortedIn(Offset from, Offset to) const;
  void AdvanceLogStart(Offset start);
  [[nodiscard]] bool HasAbortedFrom(Offset from) const {
    return from < forgotten_.below || (!aborted_.empty() && aborted_.back().last >= from);
  }
  // Whether the batch belongs to a transaction that is open here.
  [[nodiscard]] bool ContinuesTransaction(const BatchInfo& batch) const;
  // Returns whether the producer's transaction may have ended since the coordinator confirmed that it was open.
  // `log_end` and `coordinator_epoch` are the log end offset and the coordinator's epoch at the time of that check. The
  // result is true if the producer has a marker at or above `log_end`, or a marker from a later coordinator epoch.
  [[nodiscard]] bool MayHaveEnded(int64_t producer_id, Offset log_end, int32_t coordinator_epoch) const;
  // Returns whether the producer's open transaction began at or above `from`, and no earlier marker is known. The
  // producer may then have expired after a marker that MayHaveEnded would have reported.
  [[nodiscard]] bool MayHaveForgottenMarker(int64_t producer_id, Offset from) const;
  // Returns the time at which this replica saw the oldest open transaction begin, or nullopt if no transaction is open.
  [[nodiscard]] std::optional<int64_t> OldestOpenSinceMs() const;

  struct Description {
    int64_t id = -1;
    int16_t epoch = -1;
    int32_t last_sequence = -1;
    int64_t timestamp_ms = -1;
    int32_t coordinator_epoch = -1;
    Offset transaction = kNoOffset;  // first offset of the open transaction
  };
  // Sorted by producer id.
  [[nodiscard]] std::vector<Description> Describe() const;
  [[nodiscard]] std::optional<int16_t> EpochOf(int64_t producer_id) const;

  [[nodiscard]] size_t size() const { return producers_.size(); }

  // Encode and Decode convert to and from a producer snapshot (docs/internals/formats/producer-note.md). Decode fails
  // on invalid bytes. Encode tries fixed-size fields first, and then varints. If the result still exceeds `bytes_max`,
  // Encode keeps only each producer's last batch. As a last resort it also drops the aborted transactions.
  [[nodiscard]] std::string Encode(size_t bytes_max) const;
  static absl::StatusOr<Producers> Decode(absl::string_view snapshot);

 private:
  struct Sent {
    int32_t first_sequence = -1;
    int32_t last_delta = 0;
    Offset base;
  };
  struct Producer {
    int16_t epoch = -1;
    uint8_t batches = 0;      // number of valid entries in `sent`, the newest last
    bool is_backlog = false;  // of its last batch (see Observe)
    int32_t coordinator_epoch = -1;
    int64_t last_seen_ms = 0;
    int64_t timestamp_ms = 0;        // timestamp of its last batch, at most last_seen_ms
    uint64_t gaps = 0;               // the value of gaps_ at the producer's last batch (see OnGap)
    Offset transaction = kNoOffset;  // first offset of the open transaction
    // When the open transaction began. Snapshots don't store this time, so Decode sets it to last_seen_ms.
    int64_t transaction_ms = 0;
    // The offset of the producer's last marker, ignoring markers that bump its epoch. Snapshots don't store this field.
    Offset last_marker = kNoOffset;
    std::array<Sent, kBatchesKept> sent;

    [[nodiscard]] std::optional<int64_t> IdleSinceMs() const {
      if (transaction != kNoOffset) return std::nullopt;
      return is_backlog ? timestamp_ms : last_seen_ms;
    }
  };
  struct Ended {  // a transaction whose marker isn't below the high watermark yet
    Offset first;
    Offset marker;
  };

  void Apply(const BatchInfo& batch, int64_t now_ms, Producer& producer);
  void Reindex(int64_t producer_id, std::optional<int64_t> before_ms, std::optional<int64_t> after_ms);
  void ObserveMarker(const BatchInfo& batch, Producer& producer);
  void EndTransaction(int64_t producer_id, Producer& producer, Offset last, bool aborts);
  void ForgetOldest(size_t kept);
  void ForgetAborted(size_t among, int64_t length_max);
  [[nodiscard]] std::string EncodeAs(bool varints, size_t batches_max) const;

  // A tree, because a hash table would pause a write to grow, and keep its memory after evictions.
  std::map<int64_t, Producer> producers_;
  absl::btree_set<std::pair<int64_t, int64_t>> idle_;  // IdleSinceMs and id of each producer that is idle
  std::optional<size_t> capacity_;
  std::set<std::pair<Offset, int64_t>> open_;  // open transactions: first offset and producer id
  std::vector<Ended> ended_;                   // sorted by marker offset
  std::vector<Aborted> aborted_;               // sorted by marker offset
  int64_t longest_aborted_ = 0;                // the longest span in aborted_; limits AbortedIn's search
  uint64_t gaps_ = 0;                          // counts the calls of OnGap
  size_t aborted_max_ = kAbortedMax;
  Forgotten forgotten_;
  std::vector<Hole> holes_;  // in order
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_PRODUCERS_H_
