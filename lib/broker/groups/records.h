// File: broker/groups/records.h
//
// Encodes and decodes two kinds of records of __consumer_offsets: committed offsets, and classic groups with their
// members. The format is Kafka's, so that Kafka's tools can read the records. The records of KIP-848 groups are in
// consumer_records.h.
//
// The encoders write the same versions as Kafka 4.4. The decoders read all versions.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_RECORDS_H_
#define QUORATE_BROKER_GROUPS_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/types.h"

namespace quorate::groups {

// The first two bytes of a key. Kafka uses further values for streams groups, and for parts of share groups.
enum class RecordType : int16_t {
  kOffsetOfOld = 0,  // an older form of an offset's key; decoded like kOffset
  kOffset = 1,
  kGroup = 2,
  kConsumerGroup = 3,
  kConsumerPartitionMetadata = 4,
  kConsumerMember = 5,
  kConsumerTargetAssignment = 6,
  kConsumerTargetOfMember = 7,
  kConsumerAssignmentOfMember = 8,
  kShareMember = 10,
  kShareGroup = 11,
  kShareAssignment = 14,
  kConsumerRegularExpression = 16,
};

// All keys begin with their type and the name of the group.
struct RecordHead {
  RecordType type{};
  std::string group;
};
absl::StatusOr<RecordHead> ReadRecordHead(absl::string_view key);
// Returns whether `key` belongs to a committed offset. The check is cheap, because it decodes only the key's record
// type.
bool IsOffsetKey(absl::string_view key);

// The longest string that a record can hold, because a string's length is stored in two bytes.
inline constexpr size_t kRecordTextMax = INT16_MAX;

struct OffsetKey {
  std::string group;
  std::string topic;
  int32_t partition = 0;
  friend bool operator==(const OffsetKey&, const OffsetKey&) = default;
};

struct OffsetValue {
  int64_t offset = -1;
  int32_t leader_epoch = -1;
  std::string metadata;
  int64_t commit_ms = -1;
  int64_t expire_ms = -1;  // if -1, offsets.retention.minutes determines the expiry
  Uuid topic_id;           // zero if the writer didn't know the id
  // quorate's own: the partition's last lossy election before this commit (metadata/losses_section.h); -1 for none.
  int32_t lossy_epoch = -1;
  friend bool operator==(const OffsetValue&, const OffsetValue&) = default;
};

std::string EncodeOffsetKey(const OffsetKey& key);
std::string EncodeOffsetValue(const OffsetValue& value);
absl::StatusOr<OffsetKey> DecodeOffsetKey(absl::string_view key);
absl::StatusOr<OffsetValue> DecodeOffsetValue(absl::string_view value);

struct GroupValue {
  struct Member {
    std::string member_id;
    std::optional<std::string> group_instance_id;
    std::string client_id;
    std::string client_host;
    int32_t rebalance_timeout_ms = -1;
    int32_t session_timeout_ms = 0;
    std::string subscription;
    std::string assignment;
    friend bool operator==(const Member&, const Member&) = default;
  };

  std::string protocol_type;
  int32_t generation = 0;
  std::optional<std::string> protocol;
  std::optional<std::string> leader;
  int64_t state_ms = -1;  // when the group came into its present state
  std::vector<Member> members;
  friend bool operator==(const GroupValue&, const GroupValue&) = default;
};

std::string EncodeGroupKey(const std::string& group);
std::string EncodeGroupValue(const GroupValue& value);
absl::StatusOr<GroupValue> DecodeGroupValue(absl::string_view value);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_RECORDS_H_
