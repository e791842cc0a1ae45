// File: wire/producer_epochs.h
//
// What Kafka's transaction protocol says about producers' epochs.
#ifndef QUORATE_WIRE_PRODUCER_EPOCHS_H_
#define QUORATE_WIRE_PRODUCER_EPOCHS_H_

#include <cstdint>

namespace quorate::wire {

// At this transaction.version and above, the producer's epoch is bumped at the end of each transaction (K-T11).
inline constexpr int16_t kBumpsEpochs = 2;

// Detects that a transaction's commit or abort marker is missing from the log. The caller is reading the log in order.
// It has seen a transaction's records, with producer epoch `open_epoch`, but no marker yet. `epoch` and `is_marker`
// describe the next batch from the same producer. Returns true if that batch proves that the marker is missing. There
// are two such cases.
//
// First, the batch holds data and has an epoch above `open_epoch`. A producer writes data in a new epoch only after its
// previous transaction has ended, so the marker should have come before this batch.
//
// Second, the batch is a marker with an epoch above `open_epoch + 1`. The transaction's own marker has epoch
// `open_epoch` or `open_epoch + 1`, so this marker belongs to a later transaction.
constexpr bool FollowsLostMarker(int16_t epoch, bool is_marker, int16_t open_epoch) {
  return epoch > open_epoch + (is_marker ? 1 : 0);
}

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_PRODUCER_EPOCHS_H_
