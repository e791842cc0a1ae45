// File: broker/groups/share/share_records.h
//
// The records of share groups in __consumer_offsets, in Kafka's format (docs/internals/formats/consumer-offsets.md).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_SHARE_SHARE_RECORDS_H_
#define QUORATE_BROKER_GROUPS_SHARE_SHARE_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/groups/consumer/assignor.h"
#include "broker/groups/records.h"

namespace quorate::groups {

struct ShareGroupValue {
  int32_t epoch = 0;
  int64_t topics_hash = 0;
};

struct ShareMemberValue {
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  std::vector<std::string> topics;  // ascending
  friend bool operator==(const ShareMemberValue&, const ShareMemberValue&) = default;
};

struct ShareAssignmentValue {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  Partitions assigned;
};

std::string EncodeShareGroupKey(const std::string& group);
std::string EncodeShareMemberKey(RecordType type, const std::string& group, const std::string& member);
absl::StatusOr<std::string> DecodeShareMemberId(absl::string_view key);

std::string EncodeShareValue(const ShareGroupValue& value);
std::string EncodeShareValue(const ShareMemberValue& value);
std::string EncodeShareValue(const ShareAssignmentValue& value);
absl::Status DecodeShareValue(absl::string_view bytes, ShareGroupValue* value);
absl::Status DecodeShareValue(absl::string_view bytes, ShareMemberValue* value);
absl::Status DecodeShareValue(absl::string_view bytes, ShareAssignmentValue* value);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_SHARE_SHARE_RECORDS_H_
