#include "broker/batches/batch_builder.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "broker/batches/compression.h"
#include "broker/batches/records.h"

namespace quorate::wire {
namespace {

int64_t ZigZagBytes(int64_t value) {
  const uint64_t encoded = (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63);
  return static_cast<int64_t>((std::bit_width(encoded | 1) + 6) / 7);
}

int64_t NullableBytes(const std::optional<absl::string_view>& bytes) {
  const int64_t length = bytes.has_value() ? static_cast<int64_t>(bytes->size()) : 0;
  return ZigZagBytes(length) + length;  // null's length of -1 encodes to one byte, just as 0 does
}

// Collects a record's varints in a small stack buffer, and passes several of them to the Writer at once. Each call to a
// Writer costs a capacity check and a size update.
class SmallFields {
 public:
  void ZigZag(int64_t value) {
    uint64_t rest = (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63);
    for (; rest >= 0x80; rest >>= 7) bytes_[size_++] = static_cast<char>(rest | 0x80);
    bytes_[size_++] = static_cast<char>(rest);
  }
  // Adds the length of `bytes` to the collected fields. If `bytes` isn't empty, writes the collected fields and then
  // `bytes` to `out`.
  void Nullable(const std::optional<absl::string_view>& bytes, Writer* out) {
    ZigZag(bytes.has_value() ? static_cast<int64_t>(bytes->size()) : -1);
    if (!bytes.has_value() || bytes->empty()) return;
    out->Bytes({bytes_, std::exchange(size_, 0)});
    out->Bytes(*bytes);
  }
  void Flush(Writer* out) {
    for (size_t i = 0; i < size_; ++i) out->Int(static_cast<uint8_t>(bytes_[i]));
    size_ = 0;
  }

 private:
  char bytes_[7 * 10];  // a record has seven numbers before its headers, each of at most ten bytes
  size_t size_ = 0;
};

}  // namespace

BatchBuilder::BatchBuilder(const Options& options) {
  header_.base_offset = options.base_offset;
  header_.partition_leader_epoch = options.leader_epoch;
  header_.attributes = static_cast<int16_t>(options.compression);
  if (options.transactional) header_.attributes |= kTransactionalBit;
  if (options.control) header_.attributes |= kControlBit;
  header_.producer_id = options.producer_id;
  header_.producer_epoch = options.producer_epoch;
  header_.base_sequence = options.base_sequence;
  constexpr char kNoHeader[kBatchHeaderBytes] = {};
  batch_.Bytes({kNoHeader, kBatchHeaderBytes});
}

[[gnu::flatten]] void BatchBuilder::Add(const NewRecord& record) {
  if (header_.records_count == 0) header_.base_timestamp = record.timestamp;
  header_.max_timestamp = std::max(header_.max_timestamp, record.timestamp);
  const int64_t timestamp_delta = record.timestamp - header_.base_timestamp;
  const auto headers = static_cast<int64_t>(record.headers.size());
  int64_t length = 1 + ZigZagBytes(timestamp_delta) + ZigZagBytes(header_.records_count) + NullableBytes(record.key) +
                   NullableBytes(record.value) + ZigZagBytes(headers);
  for (const auto& [key, value] : record.headers) length += NullableBytes(key) + NullableBytes(value);
  SmallFields fields;
  fields.ZigZag(length);
  fields.ZigZag(0);  // the attributes
  fields.ZigZag(timestamp_delta);
  fields.ZigZag(header_.records_count);
  fields.Nullable(record.key, &batch_);
  fields.Nullable(record.value, &batch_);
  fields.ZigZag(headers);
  fields.Flush(&batch_);
  for (const auto& [key, value] : record.headers) {
    WriteNullable(key, &batch_);
    WriteNullable(value, &batch_);
  }
  ++header_.records_count;
  ++header_.last_offset_delta;
}

std::string BatchBuilder::Build() {
  const auto compression = static_cast<Compression>(header_.codec());
  std::string batch = compression == Compression::kNone
                          ? batch_.TakeOwn()
                          : absl::StrCat(batch_.own().substr(0, kBatchHeaderBytes),
                                         CompressRecords(&header_, batch_.own().substr(kBatchHeaderBytes)));
  const absl::string_view records = absl::string_view(batch).substr(kBatchHeaderBytes);
  QUORATE_INVARIANT(header_.records_count > 0 && header_.last_offset_delta == header_.records_count - 1,
                    "records=", header_.records_count, " last_delta=", header_.last_offset_delta);
  QUORATE_INVARIANT(records.size() <= INT32_MAX - kBatchHeaderBytes, "bytes=", records.size());
  header_.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd + records.size());
  header_.crc = CrcOf(header_, records);
  WriteBatchHeader(header_, batch.data());
  return batch;
}

std::string EmptyBatch(int64_t offset, int32_t leader_epoch) {
  BatchHeader header;
  header.base_offset = offset;
  header.partition_leader_epoch = leader_epoch;
  header.last_offset_delta = 0;
  header.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd);
  header.crc = CrcOf(header, {});
  std::string batch(kBatchHeaderBytes, '\0');
  WriteBatchHeader(header, batch.data());
  return batch;
}

std::string EndTransactionMarker(bool commit, int64_t producer_id, int16_t producer_epoch, int32_t coordinator_epoch,
                                 int64_t timestamp) {
  Writer key;
  key.Int<int16_t>(0);  // the version
  key.Int<int16_t>(commit ? 1 : 0);
  Writer value;
  value.Int<int16_t>(0);
  value.Int(coordinator_epoch);
  BatchBuilder builder(
      {.producer_id = producer_id, .producer_epoch = producer_epoch, .transactional = true, .control = true});
  builder.Add({.timestamp = timestamp, .key = key.own(), .value = value.own()});
  return builder.Build();
}

}  // namespace quorate::wire
