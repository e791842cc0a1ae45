#include "broker/groups/share/share_records.h"

#include <algorithm>
#include <utility>

#include "broker/groups/record_codec.h"

namespace quorate::groups {
namespace {

constexpr ValueVersions kShareVersions{.max = 0, .flexible_since = 0};

struct ShareKey {
  std::string group;
};
struct ShareMemberKey {
  std::string group;
  std::string member;
};
struct SharedPartitions {
  Uuid topic_id;
  std::vector<int32_t> partitions;
};
struct ShareAssignmentFields {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  int8_t state = 0;  // stable, because a share group's member has nothing to revoke
  std::vector<SharedPartitions> assigned;
};

void Describe(wire::Fields& f, ShareKey& m) { f("GroupId", m.group); }

void Describe(wire::Fields& f, ShareMemberKey& m) {
  f("GroupId", m.group);
  f("MemberId", m.member);
}

void Describe(wire::Fields& f, SharedPartitions& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
}

void Describe(wire::Fields& f, ShareAssignmentFields& m) {
  f("MemberEpoch", m.epoch);
  f("PreviousMemberEpoch", m.previous_epoch);
  f("State", m.state);
  f("AssignedPartitions", m.assigned);
}

template <typename Fields>
absl::Status DecodeShareFields(absl::string_view bytes, Fields* fields) {
  absl::StatusOr<Fields> decoded = DecodeValue<Fields>(bytes, kShareVersions);
  if (!decoded.ok()) return decoded.status();
  *fields = *std::move(decoded);
  return absl::OkStatus();
}

}  // namespace

void Describe(wire::Fields& f, ShareGroupValue& m) {
  f("Epoch", m.epoch);
  f("MetadataHash", m.topics_hash);
}

void Describe(wire::Fields& f, ShareMemberValue& m) {
  f("RackId", m.rack_id);
  f("ClientId", m.client_id);
  f("ClientHost", m.client_host);
  f("SubscribedTopicNames", m.topics);
}

std::string EncodeShareGroupKey(const std::string& group) {
  return EncodeKey(RecordType::kShareGroup, ShareKey{group});
}

std::string EncodeShareMemberKey(RecordType type, const std::string& group, const std::string& member) {
  return EncodeKey(type, ShareMemberKey{group, member});
}

absl::StatusOr<std::string> DecodeShareMemberId(absl::string_view key) {
  absl::StatusOr<ShareMemberKey> fields = DecodeKey<ShareMemberKey>(key);
  if (!fields.ok()) return fields.status();
  return std::move(fields->member);
}

std::string EncodeShareValue(const ShareGroupValue& value) { return EncodeValue(value, 0, kShareVersions); }
std::string EncodeShareValue(const ShareMemberValue& value) { return EncodeValue(value, 0, kShareVersions); }

std::string EncodeShareValue(const ShareAssignmentValue& value) {
  ShareAssignmentFields fields{value.epoch, value.previous_epoch, 0, {}};
  for (const PartitionId& id : value.assigned) {
    if (fields.assigned.empty() || fields.assigned.back().topic_id != id.topic.value())
      fields.assigned.push_back({id.topic.value(), {}});
    fields.assigned.back().partitions.push_back(id.partition);
  }
  return EncodeValue(fields, 0, kShareVersions);
}

absl::Status DecodeShareValue(absl::string_view bytes, ShareGroupValue* value) {
  return DecodeShareFields(bytes, value);
}
absl::Status DecodeShareValue(absl::string_view bytes, ShareMemberValue* value) {
  return DecodeShareFields(bytes, value);
}

absl::Status DecodeShareValue(absl::string_view bytes, ShareAssignmentValue* value) {
  ShareAssignmentFields fields;
  if (absl::Status bad = DecodeShareFields(bytes, &fields); !bad.ok()) return bad;
  *value = {fields.epoch, fields.previous_epoch, {}};
  for (const SharedPartitions& topic : fields.assigned) {
    for (const int32_t partition : topic.partitions) value->assigned.push_back({TopicId(topic.topic_id), partition});
  }
  std::sort(value->assigned.begin(), value->assigned.end());
  return absl::OkStatus();
}

}  // namespace quorate::groups
