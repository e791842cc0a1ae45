// File: broker/groups/consumer/consumer_records.h
//
// The records of __consumer_offsets that hold a KIP-848 group, in Kafka's format. They store the group epoch, the
// members, their target and current assignments, and the resolved regular expressions. "Type N" below is Kafka's record
// type (RecordType). All keys begin with the group id. The other records of __consumer_offsets are in
// broker/groups/records.h.
//
// ConsumerGroup uses the same structs for its in-memory state (consumer_group.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_RECORDS_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/groups/consumer/assignor.h"
#include "broker/groups/records.h"
#include "quorate/metadata.h"

namespace quorate::groups {

// Type 3. The epoch rises whenever the group needs a new assignment.
struct GroupEpochValue {
  int32_t epoch = 0;
  int64_t topics_hash = 0;  // hash of the subscribed topics at the start of the epoch
  friend bool operator==(const GroupEpochValue&, const GroupEpochValue&) = default;
};

// Type 5: a member's identity, subscription and settings.
struct MemberValue {
  struct Protocol {
    std::string name;
    std::string metadata;
    friend bool operator==(const Protocol&, const Protocol&) = default;
  };
  // A member that speaks the classic protocol (JoinGroup, SyncGroup) in a KIP-848 group.
  struct Classic {
    int32_t session_timeout_ms = 0;
    std::vector<Protocol> protocols;
    friend bool operator==(const Classic&, const Classic&) = default;
  };

  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  std::vector<std::string> topics;  // ascending, without duplicates
  std::string regex;                // empty if there is none
  int32_t rebalance_timeout_ms = -1;
  std::optional<std::string> assignor;
  std::optional<Classic> classic;
  friend bool operator==(const MemberValue&, const MemberValue&) = default;
};

// Type 6: the group epoch for which the members' target assignments were computed.
struct TargetEpochValue {
  int32_t epoch = 0;
  int64_t computed_ms = 0;
  friend bool operator==(const TargetEpochValue&, const TargetEpochValue&) = default;
};

// A member's progress towards its target assignment. The numeric values are the same as in Kafka's records.
enum class MemberState : int8_t {
  kStable = 0,      // the member has its whole assignment for its epoch
  kUnrevoked = 1,   // the member has yet to revoke some partitions
  kUnreleased = 2,  // the member waits for other members to revoke partitions
};

struct OwnedPartition {
  PartitionId id;
  int32_t epoch = 0;  // the member's epoch when it received the partition
  friend auto operator<=>(const OwnedPartition&, const OwnedPartition&) = default;
};

// Type 8: a member's current assignment, which moves step by step towards its target. Both lists are sorted.
struct MemberAssignmentValue {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  MemberState state = MemberState::kStable;
  std::vector<OwnedPartition> assigned;
  std::vector<OwnedPartition> revoking;  // the partitions that the member must give up
  friend bool operator==(const MemberAssignmentValue&, const MemberAssignmentValue&) = default;
};

// Type 16: the topics whose names match a regular expression.
struct RegexValue {
  std::vector<std::string> topics;  // ascending
  int64_t metadata_offset = 0;      // the metadata log offset at which the regex was resolved
  int64_t resolved_ms = 0;
  friend bool operator==(const RegexValue&, const RegexValue&) = default;
};

// Encodes a key of type 3, 4 or 6. These keys name only the group.
std::string EncodeConsumerKey(RecordType type, const std::string& group);
// Encodes a key of type 5, 7, 8 or 16. `item` is a member id or a regular expression.
std::string EncodeConsumerKey(RecordType type, const std::string& group, const std::string& item);
std::string EncodeGroupEpoch(const GroupEpochValue& value);
std::string EncodeMember(const MemberValue& value);
std::string EncodeTargetEpoch(const TargetEpochValue& value);
std::string EncodeTarget(const Partitions& value);  // type 7
std::string EncodeMemberAssignment(const MemberAssignmentValue& value);
std::string EncodeRegex(const RegexValue& value);

// Returns the member id or regular expression in a key of type 5, 7, 8 or 16.
absl::StatusOr<std::string> DecodeConsumerItem(absl::string_view key);
absl::StatusOr<GroupEpochValue> DecodeGroupEpoch(absl::string_view value);
absl::StatusOr<MemberValue> DecodeMember(absl::string_view value);
absl::StatusOr<TargetEpochValue> DecodeTargetEpoch(absl::string_view value);
absl::StatusOr<Partitions> DecodeTarget(absl::string_view value);
absl::StatusOr<MemberAssignmentValue> DecodeMemberAssignment(absl::string_view value);
absl::StatusOr<RegexValue> DecodeRegex(absl::string_view value);

// Moves the value of `decoded` into `*into` if decoding succeeded. Returns the status of `decoded`.
template <typename Value>
absl::Status TakeDecoded(absl::StatusOr<Value> decoded, Value* into) {
  if (decoded.ok()) *into = std::move(*decoded);
  return decoded.status();
}

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_RECORDS_H_
