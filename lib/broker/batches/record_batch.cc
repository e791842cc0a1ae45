#include "broker/batches/record_batch.h"

#include "base/crc32c.h"
#include "wire/big_endian.h"

namespace quorate::wire {
namespace {

// The byte offsets of the fields in a batch's header.
constexpr size_t kLengthAt = 8;
constexpr size_t kLeaderEpochAt = 12;
constexpr size_t kMagicAt = 16;
constexpr size_t kCrcAt = 17;
constexpr size_t kLastOffsetDeltaAt = 23;
constexpr size_t kBaseTimestampAt = 27;
constexpr size_t kMaxTimestampAt = 35;
constexpr size_t kProducerIdAt = 43;
constexpr size_t kProducerEpochAt = 51;
constexpr size_t kBaseSequenceAt = 53;
constexpr size_t kRecordsCountAt = 57;
static_assert(kRecordsCountAt + sizeof(int32_t) == kBatchHeaderBytes);

}  // namespace

absl::string_view ToString(Compression compression) {
  constexpr absl::string_view kNames[] = {"none", "gzip", "snappy", "lz4", "zstd"};
  return kNames[static_cast<size_t>(compression)];
}

int32_t BatchHeader::last_sequence() const {
  const int64_t last = int64_t{base_sequence} + last_offset_delta;
  return static_cast<int32_t>(last & INT32_MAX);
}

BatchHeader ReadBatchHeader(const char* at) {
  BatchHeader header;
  header.base_offset = ReadBigEndian<int64_t>(at);
  header.batch_length = ReadBigEndian<int32_t>(at + kLengthAt);
  header.partition_leader_epoch = ReadBigEndian<int32_t>(at + kLeaderEpochAt);
  header.magic = ReadBigEndian<int8_t>(at + kMagicAt);
  header.crc = ReadBigEndian<uint32_t>(at + kCrcAt);
  header.attributes = ReadBigEndian<int16_t>(at + kBatchCrcStart);
  header.last_offset_delta = ReadBigEndian<int32_t>(at + kLastOffsetDeltaAt);
  header.base_timestamp = ReadBigEndian<int64_t>(at + kBaseTimestampAt);
  header.max_timestamp = ReadBigEndian<int64_t>(at + kMaxTimestampAt);
  header.producer_id = ReadBigEndian<int64_t>(at + kProducerIdAt);
  header.producer_epoch = ReadBigEndian<int16_t>(at + kProducerEpochAt);
  header.base_sequence = ReadBigEndian<int32_t>(at + kBaseSequenceAt);
  header.records_count = ReadBigEndian<int32_t>(at + kRecordsCountAt);
  return header;
}

std::optional<Batch> TakeBatch(absl::string_view* bytes) {
  if (bytes->size() < kBatchHeaderBytes) return std::nullopt;
  Batch batch{ReadBatchHeader(bytes->data()), {}};
  const BatchHeader& header = batch.header;
  if (header.magic != kBatchMagic || header.batch_length < 0 || header.size() < kBatchHeaderBytes ||
      header.size() > bytes->size()) {
    return std::nullopt;
  }
  batch.bytes = bytes->substr(0, header.size());
  bytes->remove_prefix(header.size());
  return batch;
}

bool HasRightCrc(absl::string_view batch) {
  return batch.size() >= kBatchHeaderBytes &&
         Crc32c(batch.substr(kBatchCrcStart)) == ReadBigEndian<uint32_t>(batch.data() + kCrcAt);
}

void SetBaseOffset(int64_t offset, char* batch) { WriteBigEndian(offset, batch); }

void SetLeaderEpoch(int32_t epoch, char* batch) { WriteBigEndian(epoch, batch + kLeaderEpochAt); }

void WriteBatchHeader(const BatchHeader& header, char* at) {
  WriteBigEndian(header.base_offset, at);
  WriteBigEndian(header.batch_length, at + kLengthAt);
  WriteBigEndian(header.partition_leader_epoch, at + kLeaderEpochAt);
  WriteBigEndian(header.magic, at + kMagicAt);
  WriteBigEndian(header.crc, at + kCrcAt);
  WriteBigEndian(header.attributes, at + kBatchCrcStart);
  WriteBigEndian(header.last_offset_delta, at + kLastOffsetDeltaAt);
  WriteBigEndian(header.base_timestamp, at + kBaseTimestampAt);
  WriteBigEndian(header.max_timestamp, at + kMaxTimestampAt);
  WriteBigEndian(header.producer_id, at + kProducerIdAt);
  WriteBigEndian(header.producer_epoch, at + kProducerEpochAt);
  WriteBigEndian(header.base_sequence, at + kBaseSequenceAt);
  WriteBigEndian(header.records_count, at + kRecordsCountAt);
}

uint32_t CrcOf(const BatchHeader& header, absl::string_view records) {
  char bytes[kBatchHeaderBytes];
  WriteBatchHeader(header, bytes);
  const absl::string_view covered(bytes + kBatchCrcStart, kBatchHeaderBytes - kBatchCrcStart);
  return ExtendCrc32c(Crc32c(covered), records);
}

}  // namespace quorate::wire
