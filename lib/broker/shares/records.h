// File: broker/shares/records.h
//
// The records of __share_group_state, in Kafka's format (docs/internals/formats/share-state.md). Each record is a
// ShareSnapshot: the whole state of one group in one partition.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_SHARES_RECORDS_H_
#define QUORATE_BROKER_SHARES_RECORDS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/metadata.h"
#include "wire/messages/share_state.h"

namespace quorate::shares {

// The numbers of the stored states, which are the first three, are Kafka's.
enum class RecordState : int8_t {
  kAvailable = 0,
  kAccepted = 2,
  kArchived = 4,  // rejected, at its delivery limit, no record at all, or a mix of these and accepted ones
  kAcquired = 1,
  kReserved = 5,  // chosen for a response that hasn't been sent yet
};
constexpr bool IsFinished(RecordState state) {
  return state == RecordState::kAccepted || state == RecordState::kArchived;
}

// No record is delivered while it is this far from the start offset, so that any state fits into one record.
inline constexpr int64_t kWindowMax = 16'384;

// Counts the finished records from the start offset on.
int64_t FinishedCount(const wire::ShareState& state);

struct StateKey {
  std::string group;
  PartitionId id;
};

std::string EncodeStateKey(const StateKey& key);
std::string EncodeStateValue(const wire::ShareState& state, int64_t wall_ms);
absl::StatusOr<StateKey> DecodeStateKey(absl::string_view key);
// Leaves the topic and the partition unset.
absl::StatusOr<wire::ShareState> DecodeStateValue(absl::string_view value);

}  // namespace quorate::shares

#endif  // QUORATE_BROKER_SHARES_RECORDS_H_
