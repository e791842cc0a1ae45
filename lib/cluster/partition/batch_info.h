// File: cluster/partition/batch_info.h
//
// The header fields of a record batch that a replica needs: its offsets and its producer. BatchInfo holds no records.
// These types only hold data, and do no locking.
#ifndef QUORATE_CLUSTER_PARTITION_BATCH_INFO_H_
#define QUORATE_CLUSTER_PARTITION_BATCH_INFO_H_

#include <cstdint>

#include "quorate/types.h"

namespace quorate::partition {

// A transaction marker is the single record of a control batch, and ends its producer's transaction. kEmptied stands
// for a control batch that is empty, because compaction has removed its marker.
enum class Marker : uint8_t { kNone, kAbort, kCommit, kEmptied };

// Sequence numbers go from 0 to 2^31 - 1 and then begin again.
constexpr int32_t SequenceAfter(int32_t sequence, int32_t steps) {
  return static_cast<int32_t>((int64_t{sequence} + steps) & INT32_MAX);
}

// Returns whether `sequence` comes after `other`. Sequence numbers wrap around, so "after" means ahead by less than
// half of their range.
constexpr bool IsSequenceAhead(int32_t sequence, int32_t other) {
  const int64_t distance = (int64_t{sequence} - other) & INT32_MAX;
  return distance > 0 && distance <= INT32_MAX / 2;
}

struct BatchInfo {
  Offset base;  // the first record's offset, which the leader assigns
  int32_t last_delta = 0;
  int32_t leader_epoch = -1;
  int64_t producer_id = -1;  // -1 if the producer isn't idempotent
  int16_t producer_epoch = -1;
  int32_t first_sequence = -1;
  bool transactional = false;
  Marker marker = Marker::kNone;
  int32_t coordinator_epoch = -1;  // set only for a marker
  int64_t max_timestamp = -1;
  // True if the producer uses a new epoch for each transaction. The transaction's marker then has the next epoch
  // (K-T11). This flag comes from the request and isn't stored in the batch, so only the leader knows it.
  bool bumps_epoch = false;
  bool is_placeholder = false;  // the batch is empty, and doesn't say which producer wrote its records

  [[nodiscard]] Offset last() const { return base + last_delta; }
  [[nodiscard]] Offset end() const { return base + last_delta + 1; }
  [[nodiscard]] int32_t last_sequence() const { return SequenceAfter(first_sequence, last_delta); }
};

}  // namespace quorate::partition

#endif  // QUORATE_CLUSTER_PARTITION_BATCH_INFO_H_
