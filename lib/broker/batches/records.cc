#include "broker/batches/records.h"

#include <cstdint>
#include <utility>

#include "absl/base/attributes.h"
#include "broker/batches/compression.h"
#include "wire/big_endian.h"

namespace quorate::wire {
namespace {

// Reads a header's key or value: a length, -1 for null, and then the bytes.
void TakeNullable(Reader* in, std::optional<absl::string_view>* bytes) {
  const int64_t length = in->ZigZag();
  if (length < -1) in->Fail();
  if (length >= 0) bytes->emplace(in->Bytes(static_cast<size_t>(length)));
}

// Parses the fields of one record. This is the hot path for every produced record. Unlike Reader, this class is small
// enough to stay in two registers. Each method returns false if the field is malformed or truncated.
class RecordFields {
 public:
  explicit RecordFields(absl::string_view bytes) : at_(bytes.data()), end_(bytes.data() + bytes.size()) {}

  ABSL_ATTRIBUTE_ALWAYS_INLINE bool TakeZigZag(int64_t* out) {
    uint64_t value = 0;
    for (int shift = 0; at_ != end_; shift += 7) {
      const auto byte = static_cast<uint8_t>(*at_++);
      if (shift == 63 && byte > 0x01) return false;
      value |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      *out = static_cast<int64_t>(value >> 1) ^ -static_cast<int64_t>(value & 1);
      return true;
    }
    return false;
  }
  // Reads a length (-1 for null) and then the bytes. `*out` must be nullopt on entry.
  ABSL_ATTRIBUTE_ALWAYS_INLINE bool TakeNullable(std::optional<absl::string_view>* out) {
    int64_t length = 0;
    if (!TakeZigZag(&length) || length < -1 || length > end_ - at_) return false;
    if (length == -1) return true;
    out->emplace(at_, static_cast<size_t>(length));
    at_ += length;
    return true;
  }
  [[nodiscard]] absl::string_view rest() const { return {at_, static_cast<size_t>(end_ - at_)}; }

 private:
  const char* at_;
  const char* end_;
};

// Returns the size of the record at the front of `bytes`, including its length field, or 0 if the record is malformed.
size_t ParseRecord(absl::string_view bytes, RecordView* record) {
  RecordFields front(bytes);
  int64_t length = 0;
  if (!front.TakeZigZag(&length) || length < 1 || static_cast<uint64_t>(length) > front.rest().size()) return 0;
  // Skip the first byte. It holds the record's attributes, and Kafka defines none.
  RecordFields body({front.rest().data() + 1, static_cast<size_t>(length) - 1});
  int64_t offset_delta = 0;
  int64_t headers = 0;
  if (!body.TakeZigZag(&record->timestamp_delta) || !body.TakeZigZag(&offset_delta) ||
      !body.TakeNullable(&record->key) || !body.TakeNullable(&record->value) || !body.TakeZigZag(&headers)) {
    return 0;
  }
  if (offset_delta != static_cast<int32_t>(offset_delta) || headers < 0) return 0;
  record->offset_delta = static_cast<int32_t>(offset_delta);
  record->headers_count = static_cast<int32_t>(headers);
  record->headers = body.rest();
  for (; headers > 0; --headers) {
    std::optional<absl::string_view> key;
    std::optional<absl::string_view> value;
    if (!body.TakeNullable(&key) || !key.has_value() || !body.TakeNullable(&value)) return 0;
  }
  return body.rest().empty() ? bytes.size() - front.rest().size() + static_cast<size_t>(length) : 0;
}

}  // namespace

std::optional<RecordView> RecordReader::Next() {
  std::optional<RecordView> record;  // parsed in place, since copying a record costs more than parsing it
  if (!in_.ok() || in_.rest().empty()) return record;
  if (const size_t size = ParseRecord(in_.rest(), &record.emplace()); size > 0) {
    in_.Bytes(size);
  } else {
    in_.Fail();
    record.reset();
  }
  return record;
}

std::optional<HeaderView> HeaderReader::Next() {
  if (left_ == 0 || !in_.ok()) return std::nullopt;
  --left_;
  std::optional<absl::string_view> key;
  std::optional<absl::string_view> value;
  TakeNullable(&in_, &key);
  if (!key.has_value()) in_.Fail();
  TakeNullable(&in_, &value);
  if (!in_.ok()) return std::nullopt;
  return HeaderView{*key, value};
}

// ---- The records of a stored batch ----------------------------------------------------------------------------------

absl::StatusOr<absl::string_view> DecompressRecords(const Batch& batch, std::string* memory) {
  const auto codec = static_cast<Compression>(batch.header.codec());
  const absl::string_view compressed = batch.records();
  if (codec == Compression::kNone) return compressed;
  // Ignore the configured decompression limits. A stored batch must stay readable even if the limits are lowered.
  absl::StatusOr<std::string> records = Decompress(codec, compressed, INT32_MAX);
  if (!records.ok()) return records.status();
  *memory = *std::move(records);
  return absl::string_view(*memory);
}

std::optional<std::string> MakePortable(const Batch& batch) {
  const auto codec = static_cast<Compression>(batch.header.codec());
  // Check the CRC first. Recompressing computes a new CRC, which would hide any corruption.
  if (IsPortable(codec, batch.records()) || !HasRightCrc(batch.bytes)) return std::nullopt;
  std::string memory;
  const absl::StatusOr<absl::string_view> plain = DecompressRecords(batch, &memory);
  if (!plain.ok()) return std::nullopt;
  BatchHeader header = batch.header;
  const std::string records = CompressRecords(&header, *plain);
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
