#include "broker/groups/records.h"

#include "broker/groups/record_codec.h"
#include "wire/reader.h"

namespace quorate::groups {
namespace {

using wire::kBytes;
using wire::Since;
using wire::Tag;

constexpr ValueVersions kOffsetVersions{.max = 4, .flexible_since = 4};
constexpr ValueVersions kGroupVersions{.max = 4, .flexible_since = 4};

// quorate's own tags, which Kafka skips.
constexpr uint32_t kLossyEpochTag = 10'000;
constexpr uint32_t kExpiryTag = 10'001;

struct GroupKey {
  std::string group;
};

void Describe(wire::Fields& f, GroupKey& m) { f("group", m.group); }

}  // namespace

void Describe(wire::Fields& f, OffsetKey& m) {
  f("group", m.group);
  f("topic", m.topic);
  f("partition", m.partition);
}

void Describe(wire::Fields& f, OffsetValue& m) {
  f("offset", m.offset);
  f("leaderEpoch", m.leader_epoch, Since(3));
  f("metadata", m.metadata);
  f("commitTimestamp", m.commit_ms);
  f("expireTimestamp", m.expire_ms, Since(1).Until(1));
  f("topicId", m.topic_id, Tag(0).Since(4));
  f("lossyEpoch", m.lossy_epoch, Tag(kLossyEpochTag).Since(4).Default(-1));
  f("expiry", m.expire_ms, Tag(kExpiryTag).Since(4).Default(-1));
}

void Describe(wire::Fields& f, GroupValue::Member& m) {
  f("memberId", m.member_id);
  f("groupInstanceId", m.group_instance_id, Since(3));
  f("clientId", m.client_id);
  f("clientHost", m.client_host);
  f("rebalanceTimeout", m.rebalance_timeout_ms, Since(1));
  f("sessionTimeout", m.session_timeout_ms);
  f("subscription", m.subscription, kBytes);
  f("assignment", m.assignment, kBytes);
}

void Describe(wire::Fields& f, GroupValue& m) {
  f("protocolType", m.protocol_type);
  f("generation", m.generation);
  f("protocol", m.protocol);
  f("leader", m.leader);
  f("currentStateTimestamp", m.state_ms, Since(2));
  f("members", m.members);
}

absl::StatusOr<RecordHead> ReadRecordHead(absl::string_view key) {
  absl::StatusOr<GroupKey> group = DecodeKey<GroupKey>(key);
  if (!group.ok()) return group.status();
  return RecordHead{.type = RecordType(wire::ReadBigEndian<int16_t>(key.data())), .group = std::move(group->group)};
}

bool IsOffsetKey(absl::string_view key) {
  if (key.size() < sizeof(int16_t)) return false;
  const auto type = RecordType(wire::ReadBigEndian<int16_t>(key.data()));
  return type == RecordType::kOffset || type == RecordType::kOffsetOfOld;
}

std::string EncodeOffsetKey(const OffsetKey& key) { return EncodeKey(RecordType::kOffset, key); }

// Normally writes version 4 of the record. An offset with an explicit expiry time is written as version 1, the only
// version with that field. Only old clients set an expiry time (OffsetCommit v4 and earlier).
std::string EncodeOffsetValue(const OffsetValue& value) {
  // Kafka has the expiry only in version 1, which has no tags.
  return EncodeValue(value, value.expire_ms >= 0 && value.lossy_epoch < 0 ? 1 : 4, kOffsetVersions);
}

absl::StatusOr<OffsetKey> DecodeOffsetKey(absl::string_view key) { return DecodeKey<OffsetKey>(key); }

absl::StatusOr<OffsetValue> DecodeOffsetValue(absl::string_view value) {
  return DecodeValue<OffsetValue>(value, kOffsetVersions);
}

std::string EncodeGroupKey(const std::string& group) { return EncodeKey(RecordType::kGroup, GroupKey{group}); }

std::string EncodeGroupValue(const GroupValue& value) { return EncodeValue(value, 3, kGroupVersions); }

absl::StatusOr<GroupValue> DecodeGroupValue(absl::string_view value) {
  return DecodeValue<GroupValue>(value, kGroupVersions);
}

}  // namespace quorate::groups
