#include "metadata/partition_codec.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include "base/little_endian.h"
#include "metadata/record_codec.h"
#include "quorate/limits.h"

namespace quorate::metadata {
namespace {

// The protobuf tags of the fields in proto/quorate/v1/records.proto. A tag is the field number * 8 + the wire type.
constexpr uint8_t kPartition = 0x32;
constexpr uint8_t kPartitionChange = 0x3a;
constexpr uint8_t kTopicId = 0x0a;
constexpr uint8_t kIdHigh = 0x09;
constexpr uint8_t kIdLow = 0x11;
constexpr uint8_t kIndex = 0x10;
constexpr uint8_t kReplicas = 0x1a;
constexpr uint8_t kIsr = 0x22;
constexpr uint8_t kLeader = 0x28;
constexpr uint8_t kLeaderEpoch = 0x30;
constexpr uint8_t kPartitionEpoch = 0x38;
constexpr uint8_t kRecovery = 0x60;
constexpr uint8_t kNewIsr = 0x1a;
constexpr uint8_t kNewLeader = 0x20;
constexpr uint8_t kNewReplicas = 0x2a;
constexpr uint8_t kNewRecovery = 0x30;
constexpr uint8_t kIds = 0x0a;

constexpr size_t kVarintBytesMax = 10;
constexpr size_t kHeadBytes = 1 + 1 + 2;  // frame version, type, length
// An upper bound on a record's size. A record has at most two replica lists, and its other fields take less than 100
// bytes.
constexpr size_t kRecordBytesMax = kHeadBytes + 2 * (limits::kReplicasMax * kVarintBytesMax + 8) + 100;

uint32_t ZigZag(int32_t value) {
  return (static_cast<uint32_t>(value) << 1) ^ (value < 0 ? std::numeric_limits<uint32_t>::max() : 0);
}
int32_t UnZigZag(uint32_t value) { return static_cast<int32_t>((value >> 1) ^ (~(value & 1) + 1)); }

class Writer {
 public:
  void Byte(uint8_t byte) { bytes_[size_++] = static_cast<char>(byte); }
  void Varint(uint64_t value) {
    for (; value >= 0x80; value >>= 7) Byte(static_cast<uint8_t>(value | 0x80));
    Byte(static_cast<uint8_t>(value));
  }
  // Negative numbers take ten bytes, as in protobuf.
  void Int(int32_t value) { Varint(static_cast<uint64_t>(int64_t{value})); }
  void Fixed(uint8_t tag, uint64_t value) {
    if (value == 0) return;
    Byte(tag);
    WriteLittleEndian(value, bytes_ + size_);
    size_ += sizeof(value);
  }
  // Writes nothing for 0, because protobuf omits default values.
  void Field(uint8_t tag, int32_t value) {
    if (value == 0) return;
    Byte(tag);
    Int(value);
  }
  void Leader(uint8_t tag, NodeId leader) {
    Byte(tag);
    Varint(ZigZag(leader.value()));
  }
  void Id(const PartitionId& id) {
    const Uuid& topic = id.topic.value();
    Byte(kTopicId);
    Byte(static_cast<uint8_t>((topic.high() == 0 ? 0 : 9) + (topic.low() == 0 ? 0 : 9)));
    Fixed(kIdHigh, topic.high());
    Fixed(kIdLow, topic.low());
    Field(kIndex, id.partition);
  }
  static size_t SizeOf(const ReplicaList& ids) {
    size_t size = 0;
    for (const NodeId id : ids) {
      uint64_t rest = static_cast<uint64_t>(int64_t{id.value()});
      for (++size; rest >= 0x80; rest >>= 7) ++size;
    }
    return size;
  }
  void List(uint8_t tag, const ReplicaList& ids) {
    if (ids.empty()) return;
    Byte(tag);
    Varint(SizeOf(ids));
    for (const NodeId id : ids) Int(id.value());
  }
  // Writes a nested message that holds a list. The list may be empty.
  void Message(uint8_t tag, const std::optional<ReplicaList>& ids) {
    if (!ids.has_value()) return;
    const size_t size = SizeOf(*ids);
    Byte(tag);
    Varint(ids->empty() ? 0 : 1 + (size < 0x80 ? 1 : 2) + size);
    List(kIds, *ids);
  }
  // Writes the frame header in front of the fields, and returns the whole record.
  [[nodiscard]] absl::string_view Take(uint8_t type) {
    const size_t length = size_ - kHeadBytes;
    const bool is_short = length < 0x80;
    char* head = bytes_ + (is_short ? 1 : 0);
    head[0] = static_cast<char>(kRecordFrameVersion);
    head[1] = static_cast<char>(type);
    head[2] = static_cast<char>(is_short ? length : (length & 0x7f) | 0x80);
    if (!is_short) head[3] = static_cast<char>(length >> 7);
    return absl::string_view(head, static_cast<size_t>(bytes_ + size_ - head));
  }

 private:
  char bytes_[kRecordBytesMax];
  size_t size_ = kHeadBytes;
};

// Returns a view into `out`, or an empty view if the record needs the general encoder in record_codec.cc.
absl::string_view Encode(const PartitionRecord& record, Writer& out) {
  const PartitionInfo& info = record.info;
  if (IsExtended(info)) return {};
  if (info.replicas.size() > limits::kReplicasMax || info.isr.size() > limits::kReplicasMax) return {};
  out.Id(record.id);
  out.List(kReplicas, info.replicas);
  out.List(kIsr, info.isr);
  if (info.leader != NodeId(0)) out.Leader(kLeader, info.leader);
  out.Field(kLeaderEpoch, info.leader_epoch);
  out.Field(kPartitionEpoch, info.partition_epoch);
  out.Field(kRecovery, static_cast<int32_t>(info.recovery));
  return out.Take(kPartition);
}

absl::string_view Encode(const PartitionChangeRecord& record, Writer& out) {
  if (record.is_extended()) return {};
  if ((record.isr && record.isr->size() > limits::kReplicasMax) ||
      (record.replicas && record.replicas->size() > limits::kReplicasMax)) {
    return {};
  }
  out.Id(record.id);
  out.Message(kNewIsr, record.isr);
  if (record.leader) out.Leader(kNewLeader, *record.leader);
  out.Message(kNewReplicas, record.replicas);
  if (record.recovery) {
    out.Byte(kNewRecovery);
    out.Int(static_cast<int32_t>(*record.recovery));
  }
  return out.Take(kPartitionChange);
}

// Reads fields in the order in which Writer emits them. This class needn't detect all malformed input: `Checked()`
// encodes the decoded record again and compares the result with the input.
class Reader {
 public:
  explicit Reader(absl::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool AtEnd() const { return ok_ && rest_.empty(); }
  bool Next(uint8_t tag) {
    if (rest_.empty() || static_cast<uint8_t>(rest_.front()) != tag) return false;
    rest_.remove_prefix(1);
    return true;
  }
  uint64_t Varint() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      value |= uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return value;
    }
    ok_ = false;
    return 0;
  }
  // Accepts only 0 to INT32_MAX, which covers every valid value in these records.
  int32_t Int() {
    const uint64_t value = Varint();
    ok_ = ok_ && value <= static_cast<uint64_t>(std::numeric_limits<int32_t>::max());
    return static_cast<int32_t>(value);
  }
  int32_t Field(uint8_t tag) { return Next(tag) ? Int() : 0; }
  uint64_t Fixed(uint8_t tag) {
    if (!Next(tag)) return 0;
    ok_ = ok_ && rest_.size() >= sizeof(uint64_t);
    if (!ok_) return 0;
    const uint64_t value = ReadLittleEndian<uint64_t>(rest_.data());
    rest_.remove_prefix(sizeof(value));
    return value;
  }
  PartitionId Id() {
    ok_ = ok_ && Next(kTopicId) && Varint() <= 18;
    const uint64_t high = Fixed(kIdHigh);
    const uint64_t low = Fixed(kIdLow);
    return {TopicId(Uuid(high, low)), Field(kIndex)};
  }
  ReplicaList List(uint8_t tag) {
    ReplicaList ids;
    if (!Next(tag)) return ids;
    const uint64_t size = Varint();
    ok_ = ok_ && size <= rest_.size() && size > 0;
    if (!ok_) return ids;
    const size_t behind = rest_.size() - size;
    ids.reserve(std::min<size_t>(size, limits::kReplicasMax));
    while (ok_ && rest_.size() > behind && ids.size() < limits::kReplicasMax) ids.push_back(NodeId(Int()));
    ok_ = ok_ && rest_.size() == behind;
    return ids;
  }
  std::optional<ReplicaList> Message(uint8_t tag) {
    if (!Next(tag)) return std::nullopt;
    return Varint() == 0 ? ReplicaList() : List(kIds);
  }
  LeaderRecoveryState Recovery(int32_t value) {
    ok_ = ok_ && value <= 1;
    return static_cast<LeaderRecoveryState>(value);
  }
  NodeId Leader(int32_t value) {
    const int32_t id = UnZigZag(static_cast<uint32_t>(value));
    ok_ = ok_ && id >= -1;
    return NodeId(id);
  }

 private:
  absl::string_view rest_;
  bool ok_ = true;
};

PartitionRecord ReadPartition(Reader& in) {
  PartitionRecord record;
  record.id = in.Id();
  record.info.replicas = in.List(kReplicas);
  record.info.isr = in.List(kIsr);
  record.info.leader = in.Leader(in.Field(kLeader));
  record.info.leader_epoch = in.Field(kLeaderEpoch);
  record.info.partition_epoch = in.Field(kPartitionEpoch);
  record.info.recovery = in.Recovery(in.Field(kRecovery));
  return record;
}

PartitionChangeRecord ReadPartitionChange(Reader& in) {
  PartitionChangeRecord record;
  record.id = in.Id();
  record.isr = in.Message(kNewIsr);
  if (in.Next(kNewLeader)) record.leader = in.Leader(in.Int());
  record.replicas = in.Message(kNewReplicas);
  if (in.Next(kNewRecovery)) record.recovery = in.Recovery(in.Int());
  return record;
}

template <typename R>
std::optional<Record> Checked(R record, const Reader& in, absl::string_view bytes) {
  Writer out;
  if (!in.AtEnd() || Encode(record, out) != bytes) return std::nullopt;
  return std::optional<Record>(std::in_place, std::move(record));
}

}  // namespace

std::string EncodePartitionRecord(const Record& record) {
  Writer out;
  if (const auto* change = std::get_if<PartitionChangeRecord>(&record)) return std::string(Encode(*change, out));
  if (const auto* partition = std::get_if<PartitionRecord>(&record)) return std::string(Encode(*partition, out));
  return {};
}

std::optional<Record> DecodePartitionRecord(absl::string_view bytes) {
  if (bytes.size() < kHeadBytes || static_cast<uint8_t>(bytes[0]) != kRecordFrameVersion) return std::nullopt;
  const auto type = static_cast<uint8_t>(bytes[1]);
  if (type != kPartition && type != kPartitionChange) return std::nullopt;
  Reader in(bytes.substr(2));
  if (in.Varint() == 0) return std::nullopt;
  return type == kPartition ? Checked(ReadPartition(in), in, bytes) : Checked(ReadPartitionChange(in), in, bytes);
}

}  // namespace quorate::metadata
