#include "broker/shares/records.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "wire/codec.h"
#include "wire/fields.h"

namespace quorate::shares {
namespace {

constexpr int16_t kSnapshotType = 0;
constexpr int16_t kSnapshotVersion = 0;

struct SnapshotKey {
  std::string group;
  Uuid topic_id;
  int32_t partition = 0;
};

struct SnapshotBatch {
  wire::ShareStateBatch batch;
};

struct SnapshotValue {
  int32_t sequence = 0;
  int32_t owner = 0;
  int32_t leader_epoch = -1;
  int64_t start_offset = -1;
  int64_t created_ms = 0;
  int64_t written_ms = 0;
  std::vector<SnapshotBatch> batches;
  int32_t finished_count = -1;
  int32_t first_partition_count = 0;
};

void Describe(wire::Fields& f, SnapshotKey& m) {
  f("GroupId", m.group);
  f("TopicId", m.topic_id);
  f("Partition", m.partition);
}

void Describe(wire::Fields& f, SnapshotBatch& m) {
  f("FirstOffset", m.batch.first_offset);
  f("LastOffset", m.batch.last_offset);
  f("DeliveryState", m.batch.delivery_state);
  f("DeliveryCount", m.batch.delivery_count);
}

void Describe(wire::Fields& f, SnapshotValue& m) {
  f("SnapshotEpoch", m.sequence);
  f("StateEpoch", m.owner);
  f("LeaderEpoch", m.leader_epoch);
  f("StartOffset", m.start_offset);
  f("CreateTimestamp", m.created_ms);
  f("WriteTimestamp", m.written_ms);
  f("StateBatches", m.batches);
  f("DeliveryCompleteCount", m.finished_count, wire::Tag(0));
  f("FirstPartitionCount", m.first_partition_count, wire::Tag(100));  // quorate's own
}

// A key begins with its type, and a value with its version. Only values have tagged fields.
template <typename Fields>
std::string EncodeWithHead(int16_t head, const Fields& fields, bool flexible) {
  wire::Writer out;
  out.Int(head);
  wire::WriteFields(wire::ValueOf(fields), 0, flexible, &out);
  return std::string(out.own());
}

template <typename Fields>
absl::Status DecodeWithHead(absl::string_view bytes, int16_t head, bool flexible, Fields* fields) {
  wire::Reader in(bytes);
  if (const auto found = in.Int<int16_t>(); in.ok() && found != head)
    return absl::DataLossError(absl::StrCat("__share_group_state: the type or version ", found, " is unknown"));
  wire::ReadFields(wire::ValueOf(*fields), 0, flexible, &in);
  return in.ok() ? absl::OkStatus() : absl::DataLossError("__share_group_state: a record is truncated");
}

}  // namespace

int64_t FinishedCount(const wire::ShareState& state) {
  int64_t count = 0;
  for (const wire::ShareStateBatch& batch : state.batches) {
    if (IsFinished(RecordState{batch.delivery_state})) count += batch.last_offset - batch.first_offset + 1;
  }
  return count;
}

std::string EncodeStateKey(const StateKey& key) {
  return EncodeWithHead(kSnapshotType, SnapshotKey{key.group, key.id.topic.value(), key.id.partition}, false);
}

std::string EncodeStateValue(const wire::ShareState& state, int64_t wall_ms) {
  const auto finished = static_cast<int32_t>(std::min<int64_t>(FinishedCount(state), INT32_MAX));
  SnapshotValue value{state.sequence, state.owner, state.leader_epoch, state.start_offset,         wall_ms,
                      wall_ms,        {},          finished,           state.first_partition_count};
  for (const wire::ShareStateBatch& batch : state.batches) value.batches.push_back({batch});
  return EncodeWithHead(kSnapshotVersion, value, true);
}

absl::StatusOr<StateKey> DecodeStateKey(absl::string_view key) {
  SnapshotKey fields;
  if (absl::Status bad = DecodeWithHead(key, kSnapshotType, false, &fields); !bad.ok()) return bad;
  return StateKey{std::move(fields.group), {TopicId(fields.topic_id), fields.partition}};
}

absl::StatusOr<wire::ShareState> DecodeStateValue(absl::string_view value) {
  SnapshotValue fields;
  if (absl::Status bad = DecodeWithHead(value, kSnapshotVersion, true, &fields); !bad.ok()) return bad;
  wire::ShareState state;
  state.owner = fields.owner;
  state.sequence = fields.sequence;
  state.leader_epoch = fields.leader_epoch;
  state.first_partition_count = fields.first_partition_count;
  state.start_offset = fields.start_offset;
  for (const SnapshotBatch& stored : fields.batches) state.batches.push_back(stored.batch);
  return state;
}

}  // namespace quorate::shares
