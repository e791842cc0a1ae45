// File: groups/consumer_records.h
//
// The records of __consumer_offsets that hold a group of KIP-848, in Kafka's format: the group's epoch, its members,
// what each of them is to read, what it reads, and what expressions stand for. All keys begin with the group's id.
// records.h has the rest of that topic.
//
// What a record says is what the group keeps in memory (consumer_group.h), so that nothing is translated.
//
// Pure functions; any thread.
#ifndef QUORATE_GROUPS_CONSUMER_RECORDS_H_
#define QUORATE_GROUPS_CONSUMER_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "groups/assignor.h"
#include "groups/records.h"
#include "quorate/metadata.h"

namespace quorate::groups {

// Type 3. The epoch grows whenever the group has to be assigned anew.
struct GroupEpochValue {
  int32_t epoch = 0;
  int64_t topics_hash = 0;  // of the topics that the group reads, as they were then
  friend bool operator==(const GroupEpochValue&, const GroupEpochValue&) = default;
};

// Type 5: what a member said of itself.
struct MemberValue {
  struct Protocol {
    std::string name;
    std::string metadata;
    friend bool operator==(const Protocol&, const Protocol&) = default;
  };
  // A member that speaks the classic protocol (JoinGroup, SyncGroup) in a group of KIP-848.
  struct Classic {
    int32_t session_timeout_ms = 0;
    std::vector<Protocol> protocols;
    friend bool operator==(const Classic&, const Classic&) = default;
  };

  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  std::vector<std::string> topics;  // ascending, none twice
  std::string expression;           // empty: none
  int32_t rebalance_timeout_ms = -1;
  std::optional<std::string> assignor;
  std::optional<Classic> classic;
  friend bool operator==(const MemberValue&, const MemberValue&) = default;
};

// Type 6: the epoch of the group for which the targets of its members were computed.
struct TargetEpochValue {
  int32_t epoch = 0;
  int64_t computed_ms = 0;
  friend bool operator==(const TargetEpochValue&, const TargetEpochValue&) = default;
};

// Kafka's numbers.
enum class MemberState : int8_t {
  kStable = 0,      // it has all that it was to have in its epoch
  kUnrevoked = 1,   // it still has to give something up
  kUnreleased = 2,  // it waits for what others have to give up
};

struct OwnedPartition {
  PartitionId id;
  int32_t epoch = 0;  // the member's when it was given the partition
  friend auto operator<=>(const OwnedPartition&, const OwnedPartition&) = default;
};

// Type 8: how far a member has come towards its target. Both lists ascend.
struct MemberAssignmentValue {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  MemberState state = MemberState::kStable;
  std::vector<OwnedPartition> assigned;
  std::vector<OwnedPartition> revoking;  // to be given up
  friend bool operator==(const MemberAssignmentValue&, const MemberAssignmentValue&) = default;
};

// Type 16: the topics whose names match an expression.
struct ExpressionValue {
  std::vector<std::string> topics;  // ascending
  int64_t metadata_offset = 0;      // of the image in which they were looked up
  int64_t resolved_ms = 0;
  friend bool operator==(const ExpressionValue&, const ExpressionValue&) = default;
};

// Types 3, 4 and 6.
std::string EncodeConsumerKey(RecordType type, const std::string& group);
// Types 5, 7, 8 and 16: of a member, or of an expression.
std::string EncodeConsumerKey(RecordType type, const std::string& group, const std::string& item);
std::string EncodeGroupEpoch(const GroupEpochValue& value);
std::string EncodeMember(const MemberValue& value);
std::string EncodeTargetEpoch(const TargetEpochValue& value);
std::string EncodeTarget(const Partitions& value);  // type 7
std::string EncodeMemberAssignment(const MemberAssignmentValue& value);
std::string EncodeExpression(const ExpressionValue& value);

// What a key of types 5, 7, 8 and 16 names beside its group.
absl::StatusOr<std::string> DecodeConsumerItem(absl::string_view key);
absl::StatusOr<GroupEpochValue> DecodeGroupEpoch(absl::string_view value);
absl::StatusOr<MemberValue> DecodeMember(absl::string_view value);
absl::StatusOr<TargetEpochValue> DecodeTargetEpoch(absl::string_view value);
absl::StatusOr<Partitions> DecodeTarget(absl::string_view value);
absl::StatusOr<MemberAssignmentValue> DecodeMemberAssignment(absl::string_view value);
absl::StatusOr<ExpressionValue> DecodeExpression(absl::string_view value);

// Takes a decoded value over, unless it is an error.
template <typename Value>
absl::Status TakeDecoded(absl::StatusOr<Value> decoded, Value* into) {
  if (decoded.ok()) *into = std::move(*decoded);
  return decoded.status();
}

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CONSUMER_RECORDS_H_
