// File: broker/transactions/records.h
//
// The records of __transaction_state, in Kafka's format (docs/internals/formats/transaction-state.md). The key is a
// transactional id, and the value is the complete state of that id.
//
// The functions keep no state and the types only hold data, so any thread may use them.
#ifndef QUORATE_BROKER_TRANSACTIONS_RECORDS_H_
#define QUORATE_BROKER_TRANSACTIONS_RECORDS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorate::transactions {

inline constexpr size_t kTransactionalIdBytesMax = INT16_MAX;

// The states have the same numeric values as in Kafka. kDead and kPrepareEpochFence are never written to the log.
enum class State : int8_t {
  kEmpty = 0,
  kOngoing = 1,
  kPrepareCommit = 2,
  kPrepareAbort = 3,
  kCompleteCommit = 4,
  kCompleteAbort = 5,
  kDead = 6,
  kPrepareEpochFence = 7,
};
absl::string_view NameOf(State state);
std::optional<State> StateNamed(absl::string_view name);

using TopicPartitions = std::map<std::string, std::set<int32_t>>;

struct Transaction {
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  int64_t previous_producer_id = -1;  // the former producer_id, replaced because its epochs ran out
  int64_t next_producer_id = -1;      // replaces producer_id once the markers are written
  // The value of producer_epoch before it was last bumped. A producer that still sends this old epoch may have missed
  // the response with the new epoch. So the coordinator doesn't fence it, and lets it request the new epoch again. The
  // value is -1 if the purpose of the bump was to fence the producer.
  int16_t last_producer_epoch = -1;
  int32_t timeout_ms = 0;
  State state = State::kEmpty;
  TopicPartitions partitions = {};
  int64_t update_ms = -1;
  int64_t start_ms = -1;
  int16_t client_version = 0;  // the client's transaction.version; at 2, each EndTxn bumps the epoch (K-T11)
  friend bool operator==(const Transaction&, const Transaction&) = default;
};

std::string EncodeKey(absl::string_view transactional_id);
std::string EncodeValue(const Transaction& transaction);
absl::StatusOr<std::string> DecodeKey(absl::string_view key);
absl::StatusOr<Transaction> DecodeValue(absl::string_view value);

}  // namespace quorate::transactions

#endif  // QUORATE_BROKER_TRANSACTIONS_RECORDS_H_
