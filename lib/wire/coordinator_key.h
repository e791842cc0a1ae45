// File: wire/coordinator_key.h
//
// Maps a group id to a partition of __consumer_offsets, or a transactional id to a partition of __transaction_state.
// The leader of that partition is the id's coordinator (K-M7). Kafka's tools and brokers also compute this mapping, so
// quorate must get the same result as they do.
// The function keeps no state and has no side effects.
#ifndef QUORATE_WIRE_COORDINATOR_KEY_H_
#define QUORATE_WIRE_COORDINATOR_KEY_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorate::wire {

inline constexpr absl::string_view kGroupsTopic = "__consumer_offsets";
inline constexpr absl::string_view kTransactionsTopic = "__transaction_state";
inline constexpr absl::string_view kShareStateTopic = "__share_group_state";

// The absolute value of Java's String.hashCode, modulo the number of partitions. `key` is UTF-8; `partitions` > 0.
int32_t CoordinatorPartition(absl::string_view key, int32_t partitions);

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_COORDINATOR_KEY_H_
