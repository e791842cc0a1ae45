#include "wire/batch_records.h"

#include <cstdint>
#include <utility>

#include "wire/big_endian.h"
#include "wire/compression.h"
#include "wire/records.h"

namespace quorate::wire {

absl::StatusOr<absl::string_view> DecompressRecords(const Batch& batch, std::string* memory) {
  const auto codec = static_cast<Compression>(batch.header.codec());
  const absl::string_view compressed = batch.records();
  if (codec == Compression::kNone) return compressed;
  // A stored batch passed the limits that applied when it was written, which may have been higher than today's.
  absl::StatusOr<std::string> records = Decompress(codec, compressed, INT32_MAX);
  if (!records.ok()) return records.status();
  *memory = *std::move(records);
  return absl::string_view(*memory);
}

std::optional<std::string> MakePortable(const Batch& batch) {
  const auto codec = static_cast<Compression>(batch.header.codec());
  // A damaged batch must not get a valid CRC.
  if (IsPortable(codec, batch.records()) || !HasRightCrc(batch.bytes)) return std::nullopt;
  std::string memory;
  const absl::StatusOr<absl::string_view> plain = DecompressRecords(batch, &memory);
  if (!plain.ok()) return std::nullopt;
  const std::string records = Compress(codec, *plain);
  BatchHeader header = batch.header;
  header.batch_length = static_cast<int32_t>(kBatchHeaderBytes - kBatchLengthEnd + records.size());
  header.crc = CrcOf(header, records);
  std::string bytes(kBatchHeaderBytes, '\0');
  WriteBatchHeader(header, bytes.data());
  return bytes + records;
}

std::optional<bool> CommitsTransaction(const Batch& control) {
  RecordReader reader(control.records());
  const std::optional<RecordView> record = reader.Next();
  // The key has a version and a type, both i16: type 0 aborts, 1 commits.
  if (!record.has_value() || !record->key.has_value() || record->key->size() < 4) return std::nullopt;
  const auto type = ReadBigEndian<int16_t>(record->key->data() + 2);
  if (type != 0 && type != 1) return std::nullopt;
  return type == 1;
}

int32_t CoordinatorEpochOf(const Batch& marker) {
  RecordReader reader(marker.records());
  const std::optional<RecordView> record = reader.Next();
  // The value has an i16 version and the i32 epoch.
  if (!record.has_value() || !record->value.has_value() || record->value->size() < 6) return -1;
  return ReadBigEndian<int32_t>(record->value->data() + 2);
}

void WriteNullable(const std::optional<absl::string_view>& bytes, Writer* out) {
  out->ZigZag(bytes.has_value() ? static_cast<int64_t>(bytes->size()) : -1);
  if (bytes.has_value()) out->Bytes(*bytes);
}

}  // namespace quorate::wire
