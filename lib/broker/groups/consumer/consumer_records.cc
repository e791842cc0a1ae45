#include "broker/groups/consumer/consumer_records.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/groups/record_codec.h"

namespace quorate::groups {
namespace {

using wire::kBytes;
using wire::Tag;

constexpr ValueVersions kOnlyVersion{.max = 0, .flexible_since = 0};

struct ConsumerGroupKey {
  std::string group;
};
struct ItemKey {
  std::string group;
  std::string item;
};

struct TopicPartitions {
  Uuid topic_id;
  std::vector<int32_t> partitions;
  std::optional<std::vector<int32_t>> epochs;  // since Kafka 4.2; only in current assignments
};
struct TargetFields {
  std::vector<TopicPartitions> topics;
};
struct AssignmentFields {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  int8_t state = 0;
  std::vector<TopicPartitions> assigned;
  std::vector<TopicPartitions> revoking;
};

void Describe(wire::Fields& f, ConsumerGroupKey& m) { f("GroupId", m.group); }

void Describe(wire::Fields& f, ItemKey& m) {
  f("GroupId", m.group);
  f("MemberId", m.item);
}

void Describe(wire::Fields& f, TopicPartitions& m) {
  f("TopicId", m.topic_id);
  f("Partitions", m.partitions);
  f("AssignmentEpochs", m.epochs, Tag(0));
}

void Describe(wire::Fields& f, TargetFields& m) { f("TopicPartitions", m.topics); }

void Describe(wire::Fields& f, AssignmentFields& m) {
  f("MemberEpoch", m.epoch);
  f("PreviousMemberEpoch", m.previous_epoch);
  f("State", m.state);
  f("AssignedPartitions", m.assigned);
  f("PartitionsPendingRevocation", m.revoking);
}

std::vector<TopicPartitions> ByTopic(const std::vector<OwnedPartition>& partitions) {
  std::vector<TopicPartitions> out;
  for (const OwnedPartition& owned : partitions) {
    if (out.empty() || out.back().topic_id != owned.id.topic.value()) {
      out.push_back({.topic_id = owned.id.topic.value(), .partitions = {}, .epochs = std::vector<int32_t>()});
    }
    out.back().partitions.push_back(owned.id.partition);
    out.back().epochs->push_back(owned.epoch);
  }
  return out;
}

// Flattens per-topic lists into one sorted list. Records from Kafka before 4.2 have no epoch per partition, so their
// partitions get `member_epoch`.
std::vector<OwnedPartition> Flat(const std::vector<TopicPartitions>& topics, int32_t member_epoch) {
  std::vector<OwnedPartition> out;
  for (const TopicPartitions& topic : topics) {
    const bool dated = topic.epochs.has_value() && topic.epochs->size() == topic.partitions.size();
    for (size_t i = 0; i < topic.partitions.size(); ++i) {
      out.push_back(
          {.id = {TopicId(topic.topic_id), topic.partitions[i]}, .epoch = dated ? (*topic.epochs)[i] : member_epoch});
    }
  }
  std::sort(out.begin(), out.end());
  const auto same = [](const OwnedPartition& a, const OwnedPartition& b) { return a.id == b.id; };
  out.erase(std::unique(out.begin(), out.end(), same), out.end());
  return out;
}

// EncodeMember and DecodeMember use the helpers below instead of a Describe function, because the member record has a
// tagged field with a special encoding. That field is a nullable struct, which Kafka writes as a varint (0 for null,
// otherwise 1) followed by the struct.

void PutText(wire::Writer* out, absl::string_view text) {
  out->Uvarint(static_cast<uint32_t>(text.size() + 1));
  out->Bytes(text);
}

void PutNullable(wire::Writer* out, const std::optional<std::string>& text) {
  if (text.has_value()) return PutText(out, *text);
  out->Uvarint(0);
}

std::optional<std::string> TakeNullableText(wire::Reader* in) {
  const uint32_t length = in->Uvarint();
  if (length == 0) return std::nullopt;
  const absl::string_view bytes = in->Bytes(length - 1);
  return std::string(bytes.data(), bytes.size());
}

}  // namespace

void Describe(wire::Fields& f, GroupEpochValue& m) {
  f("Epoch", m.epoch);
  f("MetadataHash", m.topics_hash, Tag(0));
}

void Describe(wire::Fields& f, TargetEpochValue& m) {
  f("AssignmentEpoch", m.epoch);
  f("AssignmentTimestamp", m.computed_ms, Tag(0));
}

void Describe(wire::Fields& f, MemberValue::Protocol& m) {
  f("Name", m.name);
  f("Metadata", m.metadata, kBytes);
}

void Describe(wire::Fields& f, MemberValue::Classic& m) {
  f("SessionTimeoutMs", m.session_timeout_ms);
  f("SupportedProtocols", m.protocols);
}

void Describe(wire::Fields& f, RegexValue& m) {
  f("Topics", m.topics);
  f("Version", m.metadata_offset);
  f("Timestamp", m.resolved_ms);
}

std::string EncodeConsumerKey(RecordType type, const std::string& group) {
  return EncodeKey(type, ConsumerGroupKey{group});
}

std::string EncodeConsumerKey(RecordType type, const std::string& group, const std::string& item) {
  return EncodeKey(type, ItemKey{group, item});
}

std::string EncodeGroupEpoch(const GroupEpochValue& value) { return EncodeValue(value, 0, kOnlyVersion); }

std::string EncodeTargetEpoch(const TargetEpochValue& value) { return EncodeValue(value, 0, kOnlyVersion); }

std::string EncodeRegex(const RegexValue& value) { return EncodeValue(value, 0, kOnlyVersion); }

std::string EncodeTarget(const Partitions& value) {
  TargetFields fields;
  for (const PartitionId& id : value) {
    if (fields.topics.empty() || fields.topics.back().topic_id != id.topic.value()) {
      fields.topics.push_back({.topic_id = id.topic.value(), .partitions = {}, .epochs = std::nullopt});
    }
    fields.topics.back().partitions.push_back(id.partition);
  }
  return EncodeValue(fields, 0, kOnlyVersion);
}

std::string EncodeMemberAssignment(const MemberAssignmentValue& value) {
  const AssignmentFields fields{.epoch = value.epoch,
                                .previous_epoch = value.previous_epoch,
                                .state = static_cast<int8_t>(value.state),
                                .assigned = ByTopic(value.assigned),
                                .revoking = ByTopic(value.revoking)};
  return EncodeValue(fields, 0, kOnlyVersion);
}

std::string EncodeMember(const MemberValue& value) {
  wire::Writer out;
  out.Int(int16_t{0});
  PutNullable(&out, value.instance_id);
  PutNullable(&out, value.rack_id);
  PutText(&out, value.client_id);
  PutText(&out, value.client_host);
  out.Uvarint(static_cast<uint32_t>(value.topics.size() + 1));
  for (const std::string& topic : value.topics) PutText(&out, topic);
  PutText(&out, value.regex);
  out.Int(value.rebalance_timeout_ms);
  PutNullable(&out, value.assignor);
  wire::Writer classic;
  classic.Uvarint(value.classic.has_value() ? 1 : 0);
  if (value.classic.has_value()) wire::WriteFields(wire::ValueOf(*value.classic), 0, true, &classic);
  out.Uvarint(1);  // one tagged field
  out.Uvarint(0);
  out.Uvarint(static_cast<uint32_t>(classic.size()));
  out.Bytes(classic.own());
  return std::string(out.own());
}

absl::StatusOr<MemberValue> DecodeMember(absl::string_view value) {
  wire::Reader in(value);
  const auto version = in.Int<int16_t>();
  MemberValue out;
  out.instance_id = TakeNullableText(&in);
  out.rack_id = TakeNullableText(&in);
  out.client_id = TakeNullableText(&in).value_or("");
  out.client_host = TakeNullableText(&in).value_or("");
  for (uint32_t left = in.Uvarint(); left > 1 && in.ok(); --left)
    out.topics.push_back(TakeNullableText(&in).value_or(""));
  out.regex = TakeNullableText(&in).value_or("");
  out.rebalance_timeout_ms = in.Int<int32_t>();
  out.assignor = TakeNullableText(&in);
  for (uint32_t left = in.Uvarint(); left > 0 && in.ok(); --left) {
    const uint32_t tag = in.Uvarint();
    wire::Reader field(in.Bytes(in.Uvarint()));
    if (tag != 0 || field.Uvarint() == 0) continue;
    wire::ReadFields(wire::ValueOf(out.classic.emplace(MemberValue::Classic())), 0, true, &field);
    if (!field.ok()) in.Fail();
  }
  if (!in.ok() || version != 0) {
    return absl::DataLossError(
        absl::StrCat("can't decode the record of a consumer group member (version ", version, ")"));
  }
  std::sort(out.topics.begin(), out.topics.end());
  out.topics.erase(std::unique(out.topics.begin(), out.topics.end()), out.topics.end());
  return out;
}

absl::StatusOr<std::string> DecodeConsumerItem(absl::string_view key) {
  absl::StatusOr<ItemKey> fields = DecodeKey<ItemKey>(key);
  if (!fields.ok()) return fields.status();
  return std::move(fields->item);
}

absl::StatusOr<GroupEpochValue> DecodeGroupEpoch(absl::string_view value) {
  return DecodeValue<GroupEpochValue>(value, kOnlyVersion);
}

absl::StatusOr<TargetEpochValue> DecodeTargetEpoch(absl::string_view value) {
  return DecodeValue<TargetEpochValue>(value, kOnlyVersion);
}

absl::StatusOr<RegexValue> DecodeRegex(absl::string_view value) {
  absl::StatusOr<RegexValue> fields = DecodeValue<RegexValue>(value, kOnlyVersion);
  if (fields.ok()) std::sort(fields->topics.begin(), fields->topics.end());
  return fields;
}

absl::StatusOr<Partitions> DecodeTarget(absl::string_view value) {
  const absl::StatusOr<TargetFields> fields = DecodeValue<TargetFields>(value, kOnlyVersion);
  if (!fields.ok()) return fields.status();
  Partitions out;
  for (const OwnedPartition& owned : Flat(fields->topics, 0)) out.push_back(owned.id);
  return out;
}

// An unknown member state may come from a newer release. This function decodes an unknown state as kUnreleased. The
// coordinator then reconciles the member's assignment again at the member's next heartbeat.
absl::StatusOr<MemberAssignmentValue> DecodeMemberAssignment(absl::string_view value) {
  const absl::StatusOr<AssignmentFields> fields = DecodeValue<AssignmentFields>(value, kOnlyVersion);
  if (!fields.ok()) return fields.status();
  const bool known = fields->state >= 0 && fields->state <= static_cast<int8_t>(MemberState::kUnreleased);
  return MemberAssignmentValue{.epoch = fields->epoch,
                               .previous_epoch = fields->previous_epoch,
                               .state = known ? MemberState(fields->state) : MemberState::kUnreleased,
                               .assigned = Flat(fields->assigned, fields->epoch),
                               .revoking = Flat(fields->revoking, fields->epoch)};
}

}  // namespace quorate::groups
